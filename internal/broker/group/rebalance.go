package group

import (
	"slices"
	"time"

	"github.com/klamm/klamm/internal/broker/machine"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// rebalance asks the members to rejoin. If they have been asked before, it continues
// once all of them have.
func (r *run) rebalance(g *classic) {
	switch g.state {
	case Empty, Stable, CompletingRebalance:
		r.prepareRebalance(g)
	case PreparingRebalance:
		r.maybeCompleteJoin(g)
	}
}

func (r *run) prepareRebalance(g *classic) {
	if g.state == CompletingRebalance {
		for _, mem := range g.members {
			mem.assignment = nil
		}
		r.answerSyncs(g, code.RebalanceInProgress)
	}
	r.endSyncPhase(g)
	first := g.state == Empty
	r.m.setState(g, PreparingRebalance, r.nowMs())
	if first {
		// The group is new: more members are probably about to join.
		g.grew = false
		g.delay = r.m.o.InitialDelay
		g.remaining = max(g.rebalanceTimeout()-g.delay, 0)
		g.timer.Of = func(r *run) { r.initialDelayOver(g) }
		r.m.deadlines.Set(&g.timer, r.env.Now.Add(g.delay))
		return
	}
	r.waitForJoins(g)
	r.maybeCompleteJoin(g)
}

// minJoinWait is the shortest timeout of a join phase. The phase restarts while only absent static members remain, so a
// rebalance timeout of 0 would keep Expire from returning.
const minJoinWait = 100 * time.Millisecond

func (r *run) waitForJoins(g *classic) {
	g.timer.Of = func(r *run) { r.completeJoin(g) }
	r.m.deadlines.Set(&g.timer, r.env.Now.Add(max(g.rebalanceTimeout(), minJoinWait)))
}

// maybeCompleteJoin ends the join phase if all members have rejoined. The first join
// phase of a group only ends after its delay.
func (r *run) maybeCompleteJoin(g *classic) {
	if g.state != PreparingRebalance || g.previous == Empty || g.joining < len(g.members) {
		return
	}
	// A client that was given an id should join any moment. If it doesn't, it must not
	// hold back the others.
	switch soon := g.lastPending.Add(pendingGrace); {
	case len(g.pending) == 0 || !soon.After(r.env.Now):
		r.completeJoin(g)
	case soon.Before(g.timer.Due()):
		r.m.deadlines.Set(&g.timer, soon)
	}
}

// initialDelayOver ends the first join phase, or extends it if members joined during
// the last delay and the rebalance timeout leaves time for more.
func (r *run) initialDelayOver(g *classic) {
	if !g.grew || g.remaining == 0 {
		r.completeJoin(g)
		return
	}
	g.grew = false
	delay := min(r.m.o.InitialDelay, g.remaining)
	g.remaining = max(g.remaining-g.delay, 0)
	g.delay = delay
	r.m.deadlines.Set(&g.timer, r.env.Now.Add(delay))
}

// completeJoin starts the next generation. Dynamic members that have not rejoined are
// removed; static ones stay until their session expires.
func (r *run) completeJoin(g *classic) {
	r.m.deadlines.Stop(&g.timer)
	for _, mem := range slices.Clone(g.members) {
		if mem.joining == 0 && mem.instance == nil {
			r.m.remove(g, mem)
		}
	}
	if len(g.members) > 0 && !g.leaderJoined() {
		r.waitForJoins(g)
		return
	}
	g.generation++
	r.endSyncPhase(g)
	if len(g.members) == 0 {
		g.protocol = nil
		r.m.setState(g, Empty, r.nowMs())
		if g.stored != nil {
			g.learnTopics()
			r.store(g)
			return
		}
		// Nobody ever got an assignment, so there is nothing to remember.
		g.generation, g.protocolType = 0, ""
		g.learnTopics()
		r.m.forgetUnused(g)
		return
	}
	chosen := g.vote()
	g.protocol = &chosen
	r.m.setState(g, CompletingRebalance, r.nowMs())
	g.learnTopics()
	for _, mem := range g.members {
		r.answerJoin(g, mem, g.joined(mem, g.leader == mem.id))
		r.m.keepAlive(mem, r.env.Now)
		mem.isNew = false
		mem.unsynced = true
		g.unsynced++
	}
	r.m.deadlines.Set(&g.sync, r.env.Now.Add(g.rebalanceTimeout()))
}

// leaderJoined makes sure that the leader is a member that has rejoined. It returns
// false if there is none.
func (g *classic) leaderJoined() bool {
	if mem := g.byID[g.leader]; mem != nil && mem.joining != 0 {
		return true
	}
	for _, mem := range g.members {
		if mem.joining != 0 {
			g.leader = mem.id
			return true
		}
	}
	return false
}

// joined returns the response to a JoinGroup in the current generation.
func (g *classic) joined(mem *member, withMembers bool) *wire.JoinGroupResponse {
	protocolType := g.protocolType // the response outlives this decision
	resp := &wire.JoinGroupResponse{
		GenerationId: g.generation, ProtocolType: &protocolType, ProtocolName: g.protocol,
		Leader: g.leader, MemberId: mem.id, Members: []wire.JoinGroupResponseJoinGroupResponseMember{},
	}
	if withMembers {
		for _, other := range g.members {
			resp.Members = append(resp.Members, wire.JoinGroupResponseJoinGroupResponseMember{
				MemberId: other.id, GroupInstanceId: other.instance, Metadata: g.metadata(other),
			})
		}
	}
	return resp
}

func joinError(memberID string, c code.Error) *wire.JoinGroupResponse {
	return &wire.JoinGroupResponse{
		ErrorCode: int16(c), GenerationId: -1, MemberId: memberID,
		Members: []wire.JoinGroupResponseJoinGroupResponseMember{},
	}
}

func syncError(c code.Error) *wire.SyncGroupResponse {
	return &wire.SyncGroupResponse{ErrorCode: int16(c), Assignment: []byte{}}
}

// park keeps a JoinGroup until the next generation. An earlier one of the same member
// is answered, because the member has given up on it.
func (r *run) park(g *classic, mem *member) {
	r.answerJoin(g, mem, joinError(mem.id, code.RebalanceInProgress))
	mem.joining = r.env.Ticket
	if mem.joining != 0 {
		g.joining++
	}
}

func (r *run) answerJoin(g *classic, mem *member, resp *wire.JoinGroupResponse) {
	if mem.joining != 0 {
		r.out.Reply(mem.joining, resp)
		mem.joining = 0
		g.joining--
	}
}

func (r *run) answerSync(mem *member, resp *wire.SyncGroupResponse) {
	if mem.syncing != 0 {
		r.out.Reply(mem.syncing, resp)
		mem.syncing = 0
	}
}

// answerSyncs answers every parked SyncGroup with the error c, or with the member's
// assignment if c is None.
func (r *run) answerSyncs(g *classic, c code.Error) {
	for _, mem := range g.members {
		if mem.syncing == 0 {
			continue
		}
		resp := syncError(c)
		if c == code.None {
			resp = g.assigned(mem)
		}
		r.answerSync(mem, resp)
		r.m.keepAlive(mem, r.env.Now)
	}
}

// assigned returns the response to a SyncGroup.
func (g *classic) assigned(mem *member) *wire.SyncGroupResponse {
	protocolType := g.protocolType
	return &wire.SyncGroupResponse{ProtocolType: &protocolType, ProtocolName: g.protocol, Assignment: mem.assignment}
}

func (r *run) endSyncPhase(g *classic) {
	for _, mem := range g.members {
		mem.unsynced = false
	}
	g.unsynced = 0
	r.m.deadlines.Stop(&g.sync)
}

// expireSession removes a member that has been silent for too long. A member with a
// parked call is alive, unless it is new: then its client cannot tell us that it has
// given up.
func (r *run) expireSession(g *classic, mem *member) {
	if !mem.isNew && (mem.joining != 0 || mem.syncing != 0) {
		return
	}
	r.because(g.id, "%s was removed: its session has expired", mem.id)
	r.dropMember(g, mem)
	r.rebalance(g)
}

func (r *run) expirePending(p *pendingMember) {
	r.m.forgetPending(p)
	r.maybeCompleteJoin(p.group)
}

// expireSync removes the members that never asked for their assignment.
func (r *run) expireSync(g *classic) {
	if g.unsynced == 0 || g.state != CompletingRebalance && g.state != Stable {
		return
	}
	for _, mem := range slices.Clone(g.members) {
		if mem.unsynced {
			r.because(g.id, "%s was removed: it never asked for its assignment", mem.id)
			r.dropMember(g, mem)
		}
	}
	r.prepareRebalance(g)
}

// dropMember removes a member and answers its parked calls, so that it can join again
// as a new member.
func (r *run) dropMember(g *classic, mem *member) {
	r.answerJoin(g, mem, joinError("", code.UnknownMemberId))
	r.answerSync(mem, syncError(code.UnknownMemberId))
	r.m.remove(g, mem)
}

// newMemberJoinTimeout limits how long the JoinGroup of a new member stays parked. The
// member cannot send heartbeats yet, and its client may have given up.
const newMemberJoinTimeout = 5 * time.Minute

// superseded answers a member's earlier SyncGroup that is still parked.
func (r *run) superseded(mem *member, next machine.Ticket) {
	r.answerSync(mem, syncError(code.RebalanceInProgress))
	mem.syncing = next
}
