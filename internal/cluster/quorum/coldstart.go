package quorum

import (
	"maps"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"
)

// coldStart guards the elections between a voter's start and its first leader.
//
// A voter that was restored from an old copy does not know what it has forgotten. With another voter that is behind, it could
// elect a leader that lacks committed entries. So a voter that has just started stands only if all voters agree that its log is
// as good as theirs. One election timeout after the first has agreed, a majority is enough again.
type coldStart struct {
	term   uint64                     // that the grants are for
	grants map[uint64]*raftpb.Message // pre-votes that raft has not seen yet, by voter
	until  time.Time                  // when a majority is enough; zero before the first grant
	over   bool                       // there has been a leader since the start
}

// admit returns the messages that raft may see now that m has arrived.
func (v *voter) admit(m *raftpb.Message, now time.Time) []*raftpb.Message {
	if v.store.live || v.coldStart.over || m.GetType() != raftpb.MsgPreVoteResp || m.GetReject() {
		return []*raftpb.Message{m}
	}
	return v.coldStart.grant(m, len(v.membership.voters)-1, now, v.opt.ElectionTimeout)
}

// grant holds a pre-vote back until all other voters have granted theirs, or the wait is over. It returns those to count now.
func (c *coldStart) grant(m *raftpb.Message, others int, now time.Time, wait time.Duration) (granted []*raftpb.Message) {
	if c.until.IsZero() {
		c.until = now.Add(wait)
	}
	if c.grants == nil || m.GetTerm() != c.term {
		c.term, c.grants = m.GetTerm(), map[uint64]*raftpb.Message{}
	}
	c.grants[m.GetFrom()] = m
	if len(c.grants) < others && now.Before(c.until) {
		return nil
	}
	for _, id := range slices.Sorted(maps.Keys(c.grants)) {
		granted = append(granted, c.grants[id])
	}
	return granted
}
