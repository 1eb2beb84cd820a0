package quorum

import (
	"math/rand/v2"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// election decides when this voter stands for election while nobody leads. Raft's own timeout is made for a
// leader that fell silent, and waits for one to two seconds. When it is known that nobody leads, because the
// process has just started, the leader's process died, or it resigned, there is nothing to wait for. The
// voters then stand one after another, so that they do not take each other's votes. PreVote makes an attempt
// harmless while somebody does lead.
type election struct {
	step  time.Duration // between the first attempts of two voters
	rand  *rand.Rand
	timer *time.Timer
	armed bool
	tries int
	stood time.Time     // when this voter last asked for votes
	vote  time.Duration // how long it took to make the latest vote durable
	gave  time.Time     // when that was done
	took  time.Duration // the same, or on a leader how long it took the voters that have elected it
	yield time.Time     // until when another voter that stands comes first

	// What a dead leader sent before it died may still arrive, and is dropped until then.
	dead  uint64
	until time.Time
}

// newElection returns an election that has not begun.
func newElection(timeout time.Duration, seed uint64) election {
	e := election{step: timeout / 20, rand: rand.New(rand.NewPCG(seed, 1)), timer: time.NewTimer(time.Hour)}
	e.timer.Stop()
	return e
}

// stand lets this voter stand after a time.
func (e *election) stand(after time.Duration) {
	e.timer.Reset(after)
	e.armed = true
}

// again returns the time until the next attempt. The first ones follow quickly, for the case that the others
// have not noticed yet that the leader is gone; the time doubles up to four steps.
func (e *election) again() time.Duration {
	wait := e.step / 8 << min(e.tries, 5)
	return wait/2 + time.Duration(e.rand.Int64N(int64(wait)+1))
}

// settled ends the election, because somebody leads.
func (e *election) settled() {
	if e.armed {
		e.timer.Stop()
	}
	e.armed, e.tries = false, 0
}

// watchLeader begins an election when nobody leads, and ends it when somebody does.
func (v *voter) watchLeader(now time.Time) {
	e := &v.election
	switch {
	case v.lead != 0 || !v.membership.votes() || !v.leaving.IsZero():
		e.settled()
	case !e.armed:
		e.stand(max(v.membership.rank(e.dead)*e.step, e.yield.Sub(now)))
	}
}

// campaign stands for election, and arranges the next attempt in case that this one fails.
func (v *voter) campaign(now time.Time) error {
	e := &v.election
	e.armed = false
	if v.lead != 0 {
		return nil
	}
	wait := 4*e.vote - now.Sub(e.gave) // the one that has this vote may still be collecting others
	if v.rn.BasicStatus().RaftState == raft.StateCandidate {
		// The others may be busy making their votes durable.
		wait = max(v.opt.Starvation.Stretch(5*e.step, now), 4*e.vote) - now.Sub(e.stood)
		if wait > 0 {
			wait += e.again() // or two candidates that have tied would stand at the same instant again
		}
	}
	if wait > 0 {
		e.stand(wait)
		return nil
	}
	if err := v.rn.Campaign(); err != nil {
		return err
	}
	e.tries++
	e.stand(e.again())
	return nil
}

// forget gives up a leader that the failure detector found dead.
func (v *voter) forget(ids []int32, now time.Time) error {
	peer, ok := v.membership.voters[v.lead]
	if !ok || v.leading || !slices.Contains(ids, peer.ID) {
		return nil
	}
	v.log.Warn("the active controller is dead; electing another one", "event", "controller_dead", "node", peer.ID, "epoch", v.store.term)
	v.election.dead, v.election.until = v.lead, now.Add(4*v.election.step)
	return v.rn.ForgetLeader()
}

// late reports whether a message is what a dead leader had sent before it died.
func (e *election) late(m *raftpb.Message, term uint64, now time.Time) bool {
	if e.dead == 0 {
		return false
	}
	if now.After(e.until) {
		e.dead = 0
		return false
	}
	return m.GetFrom() == e.dead && m.GetTerm() <= term && (m.GetType() == raftpb.MsgHeartbeat || m.GetType() == raftpb.MsgApp)
}

// heard notes that another voter stands for election, which then comes first.
func (e *election) heard(m *raftpb.Message, now time.Time) {
	if t := m.GetType(); t != raftpb.MsgPreVote && t != raftpb.MsgVote {
		return
	}
	wait := 2*e.step + e.again()
	e.yield = now.Add(wait)
	if e.armed {
		e.stand(wait)
	}
}

// sent notes that this voter refused another one because that one's log is behind. So it should lead itself.
func (e *election) sent(m *raftpb.Message) {
	if m.GetType() == raftpb.MsgPreVoteResp && m.GetReject() && e.armed {
		e.stand(0)
	}
}

// leave hands the leadership to the voter that is best prepared. It reports whether there is one.
func (v *voter) leave(now time.Time) bool {
	var best, match uint64
	for id, p := range v.rn.Status().Progress {
		recent := now.Sub(v.membership.seen[id]) < v.opt.ElectionTimeout*3/4 // more than between two heartbeats at rest
		_, votes := v.membership.voters[id]
		if votes && id != v.membership.self && recent && (best == 0 || p.Match > match || p.Match == match && id < best) {
			best, match = id, p.Match
		}
	}
	if best == 0 {
		return false
	}
	v.log.Info("handing over the active controller", "event", "controller_leaving", "to", v.membership.voters[best].ID, "epoch", v.store.term)
	v.rn.TransferLeader(best)
	return true
}
