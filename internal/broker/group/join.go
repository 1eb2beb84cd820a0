package group

import (
	"bytes"
	"fmt"
	"math/rand/v2"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Versions of JoinGroup in which the responses change.
const (
	joinNeedsMemberID  = 4 // the first response only assigns a member id (KIP-394)
	joinSkipAssignment = 9 // a static leader is told not to assign again (KIP-814)
)

// joinRequest is a JoinGroup that no longer refers to the request's buffer.
type joinRequest struct {
	group, memberID  string
	instance         *string
	sessionTimeout   int32
	rebalanceTimeout int32
	protocolType     string
	protocols        []protocol
	version          int16
	client           Client
}

// Join returns the decision on a JoinGroup. The reply is a *wire.JoinGroupResponse, and
// usually comes when the next generation starts. From version 4 on, a dynamic member
// that joins without an id first gets one with MEMBER_ID_REQUIRED.
func Join(req *wire.JoinGroupRequest, version int16, c Client) Decision {
	q := &joinRequest{
		group: owned(req.GroupId), memberID: owned(req.MemberId), instance: ownedPtr(req.GroupInstanceId),
		sessionTimeout: req.SessionTimeoutMs, rebalanceTimeout: req.RebalanceTimeoutMs,
		protocolType: owned(req.ProtocolType), protocols: make([]protocol, 0, len(req.Protocols)),
		version: version, client: Client{ID: owned(c.ID), Host: owned(c.Host)},
	}
	if version == 0 { // it has one timeout for both
		q.rebalanceTimeout = q.sessionTimeout
	}
	seen := make(map[string]bool, len(req.Protocols))
	for i := range req.Protocols {
		if p := &req.Protocols[i]; !seen[p.Name] { // one vote for each
			q.protocols = append(q.protocols, protocol{owned(p.Name), bytes.Clone(p.Metadata)})
			seen[p.Name] = true
		}
	}
	return decide(func(r *run) { r.join(q) })
}

func (r *run) join(q *joinRequest) {
	m := r.m
	switch {
	case q.group == "":
		r.reply(joinError(q.memberID, code.InvalidGroupId))
		return
	case int64(q.sessionTimeout) < m.o.MinSessionTimeout.Milliseconds() || int64(q.sessionTimeout) > m.o.MaxSessionTimeout.Milliseconds():
		r.reply(joinError(q.memberID, code.InvalidSessionTimeout))
		return
	}
	if other := m.groups[q.group]; other != nil && other.kind() != Classic {
		switch consumers, ok := other.(*consumerGroup); {
		case ok && len(consumers.members) > 0:
			consumers.join(r, q)
			return
		case other.kind() != Consumer && other.kind() != Streams || other.status() != Empty:
			r.reply(joinError(q.memberID, code.InconsistentGroupProtocol))
			return
		case q.memberID == "": // nobody is left, so a classic group can take the id
			other.delete(r)
		}
	}
	g := find[*classic](m, q.group)
	if g == nil {
		if q.memberID != "" {
			r.reply(joinError(q.memberID, code.UnknownMemberId))
			return
		}
		if err := r.checkNotQueue(q.group, code.InconsistentGroupProtocol); err != nil {
			r.reply(joinError(q.memberID, code.Of(err)))
			return
		}
		g = m.create(q.group)
	}
	switch {
	case !g.accepts(q.memberID, m.o.MaxSize) || !g.canStore(q, m.o.MaxRecordBytes):
		if p := g.pending[q.memberID]; p != nil {
			m.usePending(p)
		}
		mem := g.byID[q.memberID]
		if mem != nil {
			r.because(g.id, "%s was refused: the group is full", mem.id)
			r.dropMember(g, mem)
		}
		r.reply(joinError("", code.GroupMaxSizeReached))
		if mem != nil {
			r.rebalance(g)
		} else {
			r.maybeCompleteJoin(g) // its id may have been the last one to wait for
		}
	case q.memberID == "":
		r.joinNew(g, q)
	default:
		r.joinExisting(g, q)
	}
	m.forgetUnused(g)
}

// accepts reports whether group.max.size has room for the member. During a rebalance
// only members that have rejoined count, so if the limit was lowered, the last ones to
// rejoin are refused.
func (g *classic) accepts(id string, limit int) bool {
	mem := g.byID[id]
	switch g.state {
	case PreparingRebalance:
		return mem != nil && mem.joining != 0 || g.joining < limit
	case CompletingRebalance, Stable:
		return mem != nil || len(g.members) < limit
	}
	return true
}

// canStore reports whether the group's record still has room with what the member says
// about itself. Otherwise one large member would end the group for everybody.
func (g *classic) canStore(q *joinRequest, limit int) bool {
	all := 0
	for i := range q.protocols {
		all += len(q.protocols[i].metadata)
	}
	size := g.bytes + recordSize(q.client, q.protocols)
	mem := g.byID[q.memberID]
	if mem == nil && q.instance != nil {
		mem = g.static[*q.instance]
	}
	if mem != nil {
		size -= recordSize(mem.client, mem.protocols)
	}
	return all <= limit && size <= limit
}

func (r *run) joinNew(g *classic, q *joinRequest) {
	if !g.supports(q.protocolType, q.protocols) {
		r.reply(joinError("", code.InconsistentGroupProtocol))
		return
	}
	name := q.client.ID
	if q.instance != nil {
		name = *q.instance
	}
	id := idPrefix(name) + "-" + newUUID(r.env.Rand)
	switch {
	case q.instance != nil && g.static[*q.instance] != nil:
		r.replaceStatic(g, g.static[*q.instance], id, q)
	case q.instance == nil && q.version >= joinNeedsMemberID:
		r.m.expect(g, id, q.client.Host, r.env, milliseconds(q.sessionTimeout))
		r.reply(joinError(id, code.MemberIdRequired))
	default:
		r.addMember(g, id, q)
	}
}

func (r *run) addMember(g *classic, id string, q *joinRequest) {
	if len(g.members) == 0 {
		g.protocolType = q.protocolType
	}
	if g.state == PreparingRebalance && g.previous == Empty {
		g.grew = true
	}
	mem := &member{
		id: id, instance: q.instance, client: q.client, protocols: q.protocols,
		rebalanceTimeout: q.rebalanceTimeout, sessionTimeout: q.sessionTimeout, isNew: true,
	}
	r.m.add(g, mem)
	r.park(g, mem)
	r.m.deadlines.Set(&mem.session, r.env.Now.Add(newMemberJoinTimeout))
	r.because(g.id, "%s has joined", id)
	r.rebalance(g)
}

func (r *run) joinExisting(g *classic, q *joinRequest) {
	if !g.supports(q.protocolType, q.protocols) {
		r.reply(joinError(q.memberID, code.InconsistentGroupProtocol))
		return
	}
	if g.pending[q.memberID] != nil && q.instance == nil {
		r.addMember(g, q.memberID, q)
		return
	}
	if c := g.check(q.memberID, q.instance); c != code.None {
		r.reply(joinError(q.memberID, c))
		return
	}
	mem := g.byID[q.memberID]
	switch g.state {
	case PreparingRebalance:
		r.rejoin(g, mem, q)
	case CompletingRebalance:
		if !sameProtocols(mem.protocols, q.protocols) {
			r.rejoin(g, mem, q)
			return
		}
		// It may have missed the response to its last JoinGroup.
		r.reply(g.joined(mem, g.leader == mem.id))
	case Stable:
		// A leader that rejoins wants a new assignment, even if its metadata is the same.
		if g.leader == mem.id || !sameProtocols(mem.protocols, q.protocols) {
			r.rejoin(g, mem, q)
			return
		}
		r.reply(g.joined(mem, false))
	default:
		r.reply(joinError(q.memberID, code.UnknownMemberId))
	}
}

func (r *run) rejoin(g *classic, mem *member, q *joinRequest) {
	if g.state != PreparingRebalance {
		r.because(g.id, "%s asked for a new assignment", mem.id)
	}
	g.update(mem, q)
	r.park(g, mem)
	r.rebalance(g)
}

func (g *classic) update(mem *member, q *joinRequest) {
	g.support(mem, -1)
	mem.protocols = q.protocols
	g.support(mem, 1)
	mem.rebalanceTimeout, mem.sessionTimeout = q.rebalanceTimeout, q.sessionTimeout
}

// replaceStatic gives a new id to a static member that comes back without one, and
// fences the old id. A stable group does not rebalance if its protocol stays the same.
func (r *run) replaceStatic(g *classic, old *member, id string, q *joinRequest) {
	r.answerJoin(g, old, &wire.JoinGroupResponse{
		ErrorCode: int16(code.FencedInstanceId), GenerationId: -1, MemberId: old.id,
		Members: []wire.JoinGroupResponseJoinGroupResponseMember{},
	})
	r.answerSync(old, syncError(code.FencedInstanceId))
	leaderBefore := g.leader
	mem := r.m.rename(g, old, id)
	r.m.keepAlive(mem, r.env.Now)
	g.update(mem, q)
	switch g.state {
	case Stable:
		if g.protocol == nil || g.vote() != *g.protocol {
			r.park(g, mem)
			r.prepareRebalance(g)
			return
		}
		r.store(g)
		leads := g.leader == mem.id
		resp := g.joined(mem, leads && q.version >= joinSkipAssignment)
		if q.version >= joinSkipAssignment {
			resp.SkipAssignment = leads
		} else {
			// With the old id as the leader, the member asks for its assignment and sends none.
			resp.Leader = leaderBefore
		}
		r.reply(resp)
	case CompletingRebalance:
		// The leader may be assigning partitions to the old id right now.
		r.park(g, mem)
		r.prepareRebalance(g)
	default:
		r.park(g, mem)
		r.maybeCompleteJoin(g)
	}
}

// rename replaces old by the same member with another id.
func (m *Machine) rename(g *classic, old *member, id string) *member {
	m.deadlines.Stop(&old.session)
	mem := new(member)
	*mem = *old
	mem.id = id
	mem.session = deadline{Of: func(r *run) { r.expireSession(g, mem) }}
	for i := range g.members {
		if g.members[i] == old {
			g.members[i] = mem
		}
	}
	delete(g.byID, old.id)
	g.byID[id] = mem
	g.static[*mem.instance] = mem
	if g.leader == old.id {
		g.leader = id
	}
	return mem
}

// newUUID returns a random UUID (RFC 9562, version 4) as text.
func newUUID(r *rand.Rand) string {
	var b [16]byte
	for i := 0; i < len(b); i += 8 {
		v := r.Uint64()
		for j := range 8 {
			b[i+j] = byte(v >> (8 * j))
		}
	}
	b[6] = b[6]&0x0f | 0x40
	b[8] = b[8]&0x3f | 0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}
