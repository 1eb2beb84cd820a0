package quorum

import (
	"sync/atomic"
	"time"
)

// observer decides when this node has to fetch the log, because no leader sends it: it has no vote, or it has lost touch with
// the voters. Its fetcher does the fetching. It belongs to the loop, except for position and turned.
type observer struct {
	opt        *Options
	membership *membership // read only
	store      *store      // read only

	told    status    // who leads according to a voter; used while this node has no vote
	removed bool      // it has lost its vote, and asks for another only in place of a lost disk of its own
	alien   time.Time // since when no known voter leads; zero if one does
	lost    bool      // it has to ask who the voters are, because they may have changed while it was down

	position atomic.Pointer[position] // read by the fetcher; nil without Options.Call
	turned   chan struct{}            // holds one token when the fetcher's task may have changed
}

// position is how far this node is, for the goroutine that fetches.
type position struct {
	next        int64 // everything before this offset is committed and applied
	epoch       int32 // of the record before it
	leader      int32 // -1 when unknown
	leaderEpoch int32
	voters      []Voter
	follow      bool // no leader sends this node the log, so it has to fetch it
	join        bool // it would like to vote
	moved       bool // the list of voters has an old address of it
}

func newObserver(o *Options, ms *membership, st *store) *observer {
	return &observer{opt: o, membership: ms, store: st, turned: make(chan struct{}, 1)}
}

// fetcher returns a fetcher that leaves what it gets in the loop's inbox.
func (o *observer) fetcher(in *inbox) *fetcher {
	return &fetcher{opt: o.opt, log: o.opt.Logger, inbox: in, position: &o.position, turned: o.turned}
}

// start begins the wait for a known leader.
func (o *observer) start(now time.Time) { o.alien = now }

// leaderChanged notes whether raft's new leader is a voter that this node knows.
func (o *observer) leaderChanged(known bool) {
	switch {
	case known:
		o.alien, o.lost = time.Time{}, false
	case o.alien.IsZero():
		o.alien = time.Now()
	}
}

// checkLeader decides whether to stop waiting for a leader to send the log. lead is raft's leader, or 0.
func (o *observer) checkLeader(lead uint64, now time.Time) {
	if _, known := o.membership.peers[lead]; known {
		o.alien = time.Time{}
	}
	// It waits in vain if the leader sends to an old address of this voter, or if it cannot answer a leader that it does not know.
	o.lost = !o.alien.IsZero() && (o.membership.moved() || lead != 0 || now.Sub(o.alien) > 2*o.opt.ElectionTimeout)
}

// lostVote notes that this node was removed from the voters. last is its status as a voter.
func (o *observer) lostVote(last status, leading bool) {
	o.removed = true
	if o.told = last; leading {
		o.told = status{leader: -1, epoch: last.epoch}
	}
}

// accept reports whether a response is still wanted, and notes the leader that it names if so.
func (o *observer) accept(f *fetched) bool {
	if !o.position.Load().follow {
		return false
	}
	o.told = status{leader: f.leader, epoch: f.epoch, known: f.leader >= 0}
	return true
}

// wantsVote reports whether this node could get a vote: the one that its lost disk had, or a further one.
func (o *observer) wantsVote() bool {
	return o.membership.awaitsVote() || !o.removed && len(o.membership.members.voters) < mostVoters
}

// update gives the fetcher this node's position, and wakes it if its task has changed.
func (o *observer) update(s *status, leading bool) {
	if o.opt.Call == nil {
		return
	}
	votes := o.membership.votes()
	p := position{
		next: int64(o.store.applied) + 1, epoch: int32(o.store.appliedTerm), leader: s.leader, leaderEpoch: s.epoch,
		voters: o.membership.members.voters,
		follow: !votes || o.lost,
		join:   o.opt.AutoJoin && !votes && o.store.live && o.wantsVote() && len(o.opt.Endpoints) > 0,
		moved:  votes && !leading && s.known && o.membership.moved(),
	}
	if old := o.position.Load(); old != nil && old.follow == p.follow && old.moved == p.moved {
		o.position.Store(&p)
		return
	}
	o.position.Store(&p)
	select {
	case o.turned <- struct{}{}:
	default:
	}
}
