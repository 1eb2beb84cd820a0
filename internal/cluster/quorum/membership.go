package quorum

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"
)

// membership is the list of voters as of the last applied entry, and this node's place in it. It belongs to the loop, except
// for current.
type membership struct {
	opt  *Options
	self uint64 // this node's raft id

	members members
	voters  map[uint64]Voter     // members.voters by raft id
	peers   map[uint64]Voter     // everybody who has been a voter since the start; never shrinks
	seen    map[uint64]time.Time // when a message of a voter last arrived

	current atomic.Pointer[members] // members, for other goroutines
}

func newMembership(o *Options) *membership {
	return &membership{
		opt: o, self: Voter{Directory: o.Directory}.raftID(),
		voters: map[uint64]Voter{}, peers: map[uint64]Voter{}, seen: map[uint64]time.Time{},
	}
}

// setMembers replaces the voters.
func (ms *membership) setMembers(m members) {
	ms.members = m
	clear(ms.voters)
	for _, v := range m.voters {
		ms.voters[v.raftID()] = v
	}
	for _, v := range m.all() {
		ms.peers[v.raftID()] = v
	}
	ms.current.Store(&m)
}

// votes reports whether this node votes. One that is about to lose its vote still does.
func (ms *membership) votes() bool {
	_, stays := ms.voters[ms.self]
	_, goes := members{voters: ms.members.old}.find(ms.self)
	return stays || goes
}

// alone reports whether this is the only voter.
func (ms *membership) alone() bool {
	_, votes := ms.voters[ms.self]
	return votes && len(ms.voters) == 1 && ms.members.old == nil
}

// awaitsVote implements Quorum.AwaitsVote. Any goroutine may call it.
func (ms *membership) awaitsVote() bool {
	return slices.ContainsFunc(ms.current.Load().all(), func(v Voter) bool {
		return v.ID == ms.opt.NodeID && v.Directory != ms.opt.Directory
	})
}

// moved reports whether the list of voters has other endpoints for this one than it has now.
func (ms *membership) moved() bool {
	me, votes := ms.voters[ms.self]
	return votes && ms.opt.Endpoints != nil && !slices.Equal(me.Endpoints, ms.opt.Endpoints)
}

// majoritySeen returns the latest time since which a majority of the voters was heard. This voter counts as heard now.
func (ms *membership) majoritySeen(now time.Time) time.Time {
	times := make([]time.Time, 0, mostVoters)
	for id := range ms.voters {
		if id == ms.self {
			times = append(times, now)
		} else {
			times = append(times, ms.seen[id])
		}
	}

	slices.SortFunc(times, time.Time.Compare)
	return times[(len(times)-1)/2]
}

// rank returns this voter's place among those that can lead, in the order of their node ids.
func (ms *membership) rank(dead uint64) time.Duration {
	rank := 0
	for id, v := range ms.voters {
		if id != dead && v.ID < ms.opt.NodeID {
			rank++
		}
	}
	return time.Duration(rank)
}

// leaderLeft reports whether the leader lost its vote. It has resigned then, and says no more.
func (ms *membership) leaderLeft(lead uint64) bool {
	_, leads := ms.voters[lead]
	_, known := ms.peers[lead]
	return ms.votes() && !leads && known && ms.members.old == nil
}

func votersString(voters []Voter) (s []string) {
	for _, v := range voters {
		s = append(s, fmt.Sprintf("%d@%s", v.ID, v.Directory))
	}
	return s
}
