package group

import (
	"bytes"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

type syncRequest struct {
	group, memberID            string
	instance                   *string
	generation                 int32
	protocolType, protocolName *string
	assignments                map[string][]byte
}

// Sync returns the decision on a SyncGroup. The reply is a *wire.SyncGroupResponse.
// Followers wait for the leader's assignment, which is stored before any member gets
// its part.
func Sync(req *wire.SyncGroupRequest) Decision {
	q := &syncRequest{
		group: owned(req.GroupId), memberID: owned(req.MemberId), instance: ownedPtr(req.GroupInstanceId),
		generation: req.GenerationId, protocolType: ownedPtr(req.ProtocolType), protocolName: ownedPtr(req.ProtocolName),
		assignments: make(map[string][]byte, len(req.Assignments)),
	}
	for i := range req.Assignments {
		a := &req.Assignments[i]
		q.assignments[owned(a.MemberId)] = bytes.Clone(a.Assignment)
	}
	return decide(func(r *run) { r.sync(q) })
}

func (r *run) sync(q *syncRequest) {
	if g := find[*consumerGroup](r.m, q.group); g != nil {
		g.sync(r, q)
		return
	}
	g := find[*classic](r.m, q.group)
	if c := g.checkSync(q); c != code.None {
		r.reply(syncError(c))
		return
	}
	mem := g.byID[q.memberID]
	g.synced(mem)
	if g.unsynced == 0 {
		r.m.deadlines.Stop(&g.sync)
	}
	if g.state == Stable {
		r.reply(g.assigned(mem))
		return
	}
	r.superseded(mem, r.env.Ticket)
	if g.leader == mem.id {
		r.assign(g, q.assignments)
	}
}

// checkSync returns an error unless the request comes from a member in the current
// generation.
func (g *classic) checkSync(q *syncRequest) code.Error {
	if q.group == "" {
		return code.InvalidGroupId
	}
	if g == nil {
		return code.UnknownMemberId
	}
	if c := g.check(q.memberID, q.instance); c != code.None {
		return c
	}
	switch {
	case q.generation != g.generation:
		return code.IllegalGeneration
	case q.protocolType != nil && *q.protocolType != g.protocolType,
		q.protocolName != nil && g.protocol != nil && *q.protocolName != *g.protocol:
		return code.InconsistentGroupProtocol
	case g.state == PreparingRebalance:
		return code.RebalanceInProgress
	}
	return code.None
}

// assign takes over the leader's assignment.
func (r *run) assign(g *classic, assignments map[string][]byte) {
	for _, mem := range g.members {
		mem.assignment = assignments[mem.id]
	}
	r.m.setState(g, Stable, r.nowMs())
	value := g.value()
	if len(value) > r.m.o.MaxRecordBytes {
		// It can never be stored. The members fail, and those that come back try again.
		r.m.setState(g, CompletingRebalance, r.nowMs())
		for _, mem := range g.members {
			mem.assignment = nil
		}
		r.answerSyncs(g, code.UnknownServerError)
		r.prepareRebalance(g)
		return
	}
	r.record(groupKey(g.id), value)
	r.m.stats.Rebalances[Classic]++
	r.answerSyncs(g, code.None)
}

// Heartbeat returns the decision on a Heartbeat. The reply is a *wire.HeartbeatResponse.
func Heartbeat(req *wire.HeartbeatRequest) Decision { return new(Beat).Decision(req) }

// Beat makes decisions on Heartbeats, one after another, and uses its memory again for each.
type Beat struct {
	req      *wire.HeartbeatRequest
	response wire.HeartbeatResponse
	decision Decision
}

// Decision is Heartbeat for the next request, after the reply to the last one was received and used.
func (b *Beat) Decision(req *wire.HeartbeatRequest) Decision {
	if b.decision.Decide == nil {
		b.decision = read(b.decide)
		b.decision.Keep = func() {
			q := *b.req
			q.GroupId, q.MemberId, q.GroupInstanceId = owned(q.GroupId), owned(q.MemberId), ownedPtr(q.GroupInstanceId)
			b.req = &q
		}
	}
	b.req = req
	return b.decision
}

func (b *Beat) decide(r *run) {
	b.response = wire.HeartbeatResponse{ErrorCode: int16(r.heartbeat(b.req.GroupId, b.req.MemberId, b.req.GroupInstanceId, b.req.GenerationId))}
	r.reply(&b.response)
}

func (r *run) heartbeat(group, id string, instance *string, generation int32) code.Error {
	if group == "" {
		return code.InvalidGroupId
	}
	if g := find[*consumerGroup](r.m, group); g != nil {
		return g.heartbeat(r, id, instance, generation)
	}
	g := find[*classic](r.m, group)
	if g == nil {
		return code.UnknownMemberId
	}
	if c := g.check(id, instance); c != code.None {
		return c
	}
	if generation != g.generation {
		return code.IllegalGeneration
	}
	r.m.keepAlive(g.byID[id], r.env.Now)
	if g.state == PreparingRebalance {
		return code.RebalanceInProgress
	}
	return code.None
}

// Leave returns the decision on a LeaveGroup. The reply is a *wire.LeaveGroupResponse.
// The instance id alone is enough to remove a static member.
func Leave(req *wire.LeaveGroupRequest, version int16) Decision {
	group := owned(req.GroupId)
	members := make([]wire.LeaveGroupResponseMemberResponse, 0, max(1, len(req.Members)))
	for i := range req.Members {
		members = append(members, wire.LeaveGroupResponseMemberResponse{
			MemberId: owned(req.Members[i].MemberId), GroupInstanceId: ownedPtr(req.Members[i].GroupInstanceId),
		})
	}
	if version < leaveBatch {
		members = append(members[:0], wire.LeaveGroupResponseMemberResponse{MemberId: owned(req.MemberId)})
	}
	return decide(func(r *run) {
		resp := &wire.LeaveGroupResponse{Members: members}
		if c := r.leave(group, members); c != code.None {
			resp.ErrorCode, resp.Members = int16(c), []wire.LeaveGroupResponseMemberResponse{}
		} else if version < leaveBatch {
			resp.ErrorCode = members[0].ErrorCode
		}
		r.reply(resp)
	})
}

// leaveBatch is the version of LeaveGroup that removes several members, each with its own
// error.
const leaveBatch = 3

func (r *run) leave(group string, members []wire.LeaveGroupResponseMemberResponse) code.Error {
	if group == "" {
		return code.InvalidGroupId
	}
	if g := find[*consumerGroup](r.m, group); g != nil {
		g.leave(r, members)
		return code.None
	}
	g := find[*classic](r.m, group)
	if g == nil {
		for i := range members {
			members[i].ErrorCode = int16(code.UnknownMemberId)
		}
		return code.None
	}
	before := len(g.members)
	for i := range members {
		members[i].ErrorCode = int16(r.leaveOne(g, members[i].MemberId, members[i].GroupInstanceId))
	}
	if len(g.members) < before {
		r.rebalance(g)
	} else {
		r.maybeCompleteJoin(g) // it may have waited for an id that was never used
	}
	return code.None
}

func (r *run) leaveOne(g *classic, id string, instance *string) code.Error {
	var mem *member
	switch {
	case id == "":
		if instance != nil {
			mem = g.static[*instance]
		}
		if mem == nil {
			return code.UnknownMemberId
		}
	case g.pending[id] != nil:
		r.m.forgetPending(g.pending[id])
		return code.None
	default:
		if c := g.check(id, instance); c != code.None {
			return c
		}
		mem = g.byID[id]
	}
	r.because(g.id, "%s has left", mem.id)
	r.dropMember(g, mem)
	return code.None
}
