// Package isr is the state machine of one partition's replication. It decides which
// replicas are in sync (the ISR), how far the high watermark may go, and when to ask
// the controller for another ISR. It has no clock, lock or I/O; internal/broker/replica
// runs it.
//
// It follows KIP-101, KIP-497, KIP-903 and KIP-966. The high watermark waits for
// every member of the maximal ISR, which is the current and the proposed one
// together. While fewer than min.insync.replicas are in sync, no record of the
// leader's own epoch is committed; see Reach.
package isr

import (
	"fmt"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
)

// Partition is the controller's latest decision about a partition.
type Partition struct {
	Replicas, ISR               []int32
	ELR                         []int32 // outside the ISR, but with all committed records (KIP-966)
	Adding                      []int32 // the replicas that a reassignment is adding
	Leader                      int32
	LeaderEpoch, PartitionEpoch int32
	Handover                    bool // the leader is about to be replaced on purpose
}

// Member is a member of a proposed ISR. BrokerEpoch is the one it last fetched with,
// or -1 if unknown. The controller does not add a replica that has restarted since
// (KIP-903).
type Member struct {
	ID          int32
	BrokerEpoch int64
}

// Change is a new ISR to ask the controller for, with AlterPartition. Its members are
// in the order of the replicas.
type Change struct {
	LeaderEpoch, PartitionEpoch int32
	ISR                         []Member
}

func (c *Change) has(id int32) bool {
	return c != nil && slices.ContainsFunc(c.ISR, func(m Member) bool { return m.ID == id })
}

// Fetch is what a leader learns from a follower's fetch.
type Fetch struct {
	// Replica is the follower's broker id.
	Replica int32
	// LeaderEpoch is the leader epoch that the follower knows. It must be the current one.
	LeaderEpoch int32
	// BrokerEpoch is the follower's, or -1 if it does not send one (before KIP-903).
	BrokerEpoch int64
	// Offset is where it wants to read. It has everything before.
	Offset int64
}

// follower is what the leader knows about another replica.
type follower struct {
	id          int32
	end         int64     // its log end by its last fetch; -1 before the first in this leader epoch
	start       int64     // where its log started by that fetch
	brokerEpoch int64     // of that fetch
	caughtUp    time.Time // when it last had the leader's whole log
	// lastEnd is the leader's log end at the time of the last fetch. If the next fetch
	// starts there or later, the follower keeps up, even if it never reaches the end.
	lastEnd   int64
	lastFetch time.Time
	barred    bool // the controller would refuse it now, see Admit
	lost      bool // it cannot reach this broker, see NoteUnreachable
	recopying bool // it was told to empty its log, and has not done so yet; see Recopies

	keepsUp bool // its last fetch had all that the leader had at the one before, a short time earlier
	held    bool // the high watermark waits for it, since heldAt; see Hold
	heldAt  time.Time
}

// State is the replication state of one partition on one broker.
type State struct {
	self       int32
	part       Partition
	followers  []follower
	pending    *Change // proposed, without an answer yet; may be nil
	epochStart int64   // log end at the start of this leader epoch
	shown      int64   // no earlier leader's high watermark was beyond it; at most epochStart
	watermark  int64
	asked      time.Time // when a change was last proposed
	pause      time.Time // no change is proposed before, because the last one was refused
	refusals   int       // in a row
	maxLag     time.Duration
	minISR     int
	// required is the offset from which followers must have the records, if requires is set; see Require.
	required int64
	requires bool
}

// RefusalPause is how long a leader waits after it proposed a change that was refused. A replica that
// the controller does not accept yet, such as one that is starting, would otherwise be proposed all the time.
const RefusalPause = 250 * time.Millisecond

// New returns the state of broker self's replica, which has no role yet. watermark is
// the last known high watermark, and maxLag is replica.lag.time.max.ms.
func New(self int32, watermark int64, maxLag time.Duration) *State {
	return &State{self: self, watermark: watermark, maxLag: maxLag, part: Partition{Leader: -1, LeaderEpoch: -1, PartitionEpoch: -1}, minISR: 1}
}

// Clone returns a copy that changes on its own. Tests use it to try all that can happen next.
func (s *State) Clone() *State {
	c := *s
	c.followers = slices.Clone(s.followers)
	return &c
}

// Leading reports whether this broker leads the partition.
func (s *State) Leading() bool { return s.part.Leader == s.self && s.part.LeaderEpoch >= 0 }

// Leader returns the leader's broker id, -1 for none.
func (s *State) Leader() int32 { return s.part.Leader }

// LeaderEpoch returns the current leader epoch, or -1 before the first decision.
func (s *State) LeaderEpoch() int32 { return s.part.LeaderEpoch }

// PartitionEpoch returns the partition epoch of the latest decision, or -1 before the first.
func (s *State) PartitionEpoch() int32 { return s.part.PartitionEpoch }

// Handover reports whether the controller has asked the leader to hand over.
func (s *State) Handover() bool { return s.part.Handover }

// Watermark returns the high watermark. Every in-sync replica has the log up to there.
func (s *State) Watermark() int64 { return s.watermark }

// CaughtUp reports whether the leader's high watermark has reached every earlier leader's. Until then, one of them may
// have shown a later one to consumers (KIP-207). They were at most where this log ended at the election; see also Complete.
func (s *State) CaughtUp() bool { return s.watermark >= s.shown }

// Complete notes that a follower had all committed records at its last fetch, so no earlier high watermark was beyond its end.
// The caller has to know that the follower is in the ISR or the ELR in the broker epoch of that fetch. This state does not:
// the follower may have restarted and lost records since the latest decision that it has.
func (s *State) Complete(id int32, brokerEpoch int64) {
	// A log that ends before the high watermark is an old copy, and proves nothing.
	if f := s.follower(id); f != nil && f.brokerEpoch == brokerEpoch && f.end >= s.watermark {
		s.shown = min(s.shown, f.end)
	}
}

// ISR returns the in-sync replicas by the controller's latest decision. The caller
// must not change the slice.
func (s *State) ISR() []int32 { return s.part.ISR }

// Replicas returns how many replicas the partition has.
func (s *State) Replicas() int { return len(s.part.Replicas) }

// Adding returns the number of replicas that a reassignment is adding.
func (s *State) Adding() int { return len(s.part.Adding) }

// SetMinISR sets min.insync.replicas.
func (s *State) SetMinISR(n int) { s.minISR = n }

// EffectiveMinISR returns min.insync.replicas, or the number of replicas if that is smaller.
// As in the controller, replicas that are being added do not count yet.
func (s *State) EffectiveMinISR() int {
	return min(s.minISR, max(1, len(s.part.Replicas)-len(s.part.Adding)))
}

// UnderMinISR reports whether there are too few in-sync replicas for acks=all.
func (s *State) UnderMinISR() bool { return len(s.part.ISR) < s.EffectiveMinISR() }

// Become applies a decision of the controller. end is the end of this broker's log.
// Become reports whether a new leader epoch starts in which this broker leads. The log
// must note its start before the first append (KAFKA-7415). Only the epochs tell what
// is new, since a leader may be replaced by itself (KAFKA-7164). Older decisions than
// the current one are ignored.
func (s *State) Become(p Partition, end int64, now time.Time) (newLeadership bool) {
	if p.LeaderEpoch < s.part.LeaderEpoch || p.LeaderEpoch == s.part.LeaderEpoch && p.PartitionEpoch <= s.part.PartitionEpoch {
		return false
	}
	epochMoved := p.LeaderEpoch > s.part.LeaderEpoch
	if epochMoved || !slices.Equal(p.ISR, s.part.ISR) {
		s.pause, s.refusals = time.Time{}, 0
	}
	s.part = p
	s.pending = nil
	if p.Leader != s.self {
		s.followers = nil
		return false
	}
	if epochMoved {
		s.epochStart, s.shown = end, end
		s.followers = nil
	}
	old := s.followers
	s.followers = nil
	for _, id := range p.Replicas {
		if id == s.self {
			continue
		}
		f := follower{id: id, end: -1, brokerEpoch: -1, caughtUp: now, lastEnd: -1, lastFetch: now}
		if i := slices.IndexFunc(old, func(o follower) bool { return o.id == id }); i >= 0 {
			f = old[i]
		}
		if slices.Contains(p.ISR, id) {
			f.held, f.heldAt = false, time.Time{}
		}
		s.followers = append(s.followers, f)
	}
	return epochMoved
}

// Fetched notes a follower's fetch. end is the end of the leader's log. A fetch counts
// only in the current leader epoch, and not if the follower has restarted since,
// because its disk may have lost what it had then (KIP-903).
//
//	code.NotLeaderOrFollower  this broker does not lead, or the follower has restarted since
//	code.FencedLeaderEpoch    the follower knows an older leader epoch, or none
//	code.UnknownLeaderEpoch   the follower knows a newer one, or is not a replica as far as this broker knows
func (s *State) Fetched(q Fetch, end int64, now time.Time) error {
	switch {
	case !s.Leading():
		return code.NotLeaderOrFollower
	case q.LeaderEpoch < s.part.LeaderEpoch:
		return code.FencedLeaderEpoch
	case q.LeaderEpoch > s.part.LeaderEpoch:
		return code.UnknownLeaderEpoch
	}
	f := s.follower(q.Replica)
	if f == nil {
		return code.UnknownLeaderEpoch
	}
	if q.BrokerEpoch >= 0 && q.BrokerEpoch < f.brokerEpoch {
		return code.NotLeaderOrFollower
	}
	switch {
	case q.Offset >= end:
		f.caughtUp = now
	case f.lastEnd >= 0 && q.Offset >= f.lastEnd && f.lastFetch.After(f.caughtUp):
		f.caughtUp = f.lastFetch // it now has what the leader had then
	}
	f.keepsUp = f.lastEnd >= 0 && q.Offset >= f.lastEnd && now.Sub(f.lastFetch) < HoldTimeout
	f.end, f.brokerEpoch = q.Offset, q.BrokerEpoch
	f.lastEnd, f.lastFetch = end, now
	return nil
}

// Starts notes where a follower's log starts, and reports whether that has moved.
func (s *State) Starts(id int32, at int64) (moved bool) {
	f := s.follower(id)
	if f == nil || f.start == at {
		return false
	}
	f.start = at
	return true
}

// Start returns the offset before which no in-sync replica has records. own is where this broker's log starts.
func (s *State) Start(own int64) int64 {
	for i := range s.followers {
		if f := &s.followers[i]; s.counts(f) {
			own = min(own, f.start)
		}
	}
	return own
}

// counts reports whether a follower is in sync, or may be soon.
func (s *State) counts(f *follower) bool {
	return slices.Contains(s.part.ISR, f.id) || s.pending.has(f.id)
}

// Replicated reports whether all in-sync followers have the log up to end, even if they are too few to commit it.
func (s *State) Replicated(end int64) bool {
	for i := range s.followers {
		if f := &s.followers[i]; s.counts(f) && max(f.end, s.watermark) < end {
			return false
		}
	}
	return true
}

// Reach returns how far Advance would move the high watermark.
//
// With too few in-sync replicas, the ELR counts too, but only for the records of earlier epochs. The last leader may have
// committed those without telling anybody, and a replica with a full disk can confirm them although it cannot join the ISR.
// They are as safe as any: enough replicas have them, among them all that can be elected.
func (s *State) Reach(own int64) int64 {
	under := s.UnderMinISR()
	if !s.Leading() || under && len(s.part.ISR)+len(s.part.ELR) < s.EffectiveMinISR() {
		return s.watermark
	}
	if under {
		own = min(own, s.epochStart)
	}

	for i := range s.followers {
		if f := &s.followers[i]; s.counts(f) || f.held || under && slices.Contains(s.part.ELR, f.id) {
			own = min(own, f.end)
		}
	}
	return max(own, s.watermark)
}

// Advance moves the leader's high watermark as far as the rules allow, and reports
// whether it moved. own is how far this broker's log counts: up to its flushed end for
// a durable topic, and to its written end for others.
func (s *State) Advance(own int64) bool {
	before := s.watermark
	s.watermark = s.Reach(own)
	return s.watermark > before
}

// Follow sets a follower's high watermark to the leader's, but not beyond own, the end
// of its log, and reports whether it moved. It never moves back, although a new
// leader's may be behind until its followers have fetched.
func (s *State) Follow(leaderWatermark, own int64) bool {
	to := min(leaderWatermark, own)
	if s.Leading() || to <= s.watermark {
		return false
	}
	s.watermark = to
	return true
}

// Cut lowers the high watermark to end after the log was truncated there. That happens
// only after an unclean election, or if this replica had lost committed records.
func (s *State) Cut(end int64) { s.watermark = min(s.watermark, end) }

// Raise lifts the high watermark to the log's start, which can move beyond it when
// records are deleted or the log is reset.
func (s *State) Raise(start int64) { s.watermark = max(s.watermark, start) }

// Propose returns the change of the ISR that is due, or nil. selfEpoch is this broker's
// own epoch. A follower joins if it has reached both the high watermark and the start
// of this leader epoch with a fetch in that epoch. It leaves if it has not caught up
// for longer than the allowed lag, wherever its log ends: on an idle partition, a dead
// follower has everything too. It leaves earlier if it is unreachable.
//
// There is one proposed change at a time. The high watermark waits for its members
// until Become brings the controller's decision, or Refused ends it.
func (s *State) Propose(selfEpoch int64, now time.Time) *Change {
	if !s.Leading() || s.pending != nil || now.Before(s.pause) {
		return nil
	}
	var joining, leaving []int32
	for i := range s.followers {
		f := &s.followers[i]
		switch belongs, member := s.belongs(f, now), slices.Contains(s.part.ISR, f.id); {
		case belongs && !member:
			joining = append(joining, f.id)
		case member && !belongs:
			leaving = append(leaving, f.id)
		}
	}
	leaving = s.withUnreachable(leaving)
	if len(joining)+len(leaving) == 0 {
		return nil
	}
	if s.refusals > 0 {
		joining = inTurn(joining, len(leaving) > 0, s.refusals)
	}
	c := &Change{LeaderEpoch: s.part.LeaderEpoch, PartitionEpoch: s.part.PartitionEpoch}
	for _, id := range s.part.Replicas {
		if id == s.self {
			c.ISR = append(c.ISR, Member{id, selfEpoch})
		} else if slices.Contains(joining, id) || slices.Contains(s.part.ISR, id) && !slices.Contains(leaving, id) {
			c.ISR = append(c.ISR, Member{id, s.follower(id).brokerEpoch})
		}
	}
	s.pending, s.asked = c, now
	return c
}

// inTurn picks the joining followers to propose after a number of refusals: each one alone, and then none if others are leaving.
// The controller refuses a whole change because of one follower, such as one with a full disk, and does not say which.
func inTurn(joining []int32, leaving bool, refusals int) []int32 {
	turns := len(joining)
	if leaving {
		turns++
	}
	if i := refusals % turns; i < len(joining) {
		return joining[i : i+1]
	}
	return nil
}

// Admit notes which of the followers outside the ISR the controller would accept now: those that
// are alive and have not restarted since their last fetch. One of the others would have it refuse
// the whole change. Without Admit, all are accepted.
func (s *State) Admit(accepted func(id int32, brokerEpoch int64) bool) {
	for i := range s.followers {
		f := &s.followers[i]
		f.barred = !accepted(f.id, f.brokerEpoch)
	}
}

// Joins reports whether a follower that is not in the ISR has caught up, so that a change may be due.
func (s *State) Joins(id int32, now time.Time) bool {
	if !s.Leading() || s.pending != nil || slices.Contains(s.part.ISR, id) {
		return false
	}
	f := s.follower(id)
	return f != nil && s.reached(f) && now.Sub(f.caughtUp) <= s.maxLag
}

// Pending returns the proposed change that is not decided yet, or nil.
func (s *State) Pending() *Change { return s.pending }

// reached reports whether a follower outside the ISR has all that a member needs.
func (s *State) reached(f *follower) bool {
	return f.end >= 0 && f.end >= s.watermark && f.end >= s.epochStart && !s.mustRecopy(f)
}

// belongs reports whether a follower should be in the ISR.
func (s *State) belongs(f *follower, now time.Time) bool {
	if now.Sub(f.caughtUp) > s.maxLag || f == s.nextToRecopy() {
		return false
	}
	return slices.Contains(s.part.ISR, f.id) || !f.barred && !f.lost && s.reached(f)
}

// Refused withdraws a proposed change that the controller has refused for good, with
// INELIGIBLE_REPLICA or OPERATION_NOT_ATTEMPTED. If the response was lost instead, the
// change may have been made. It then stays proposed, is sent again, and ends with
// Become. The next change has to wait longer with each refusal, also if Become has
// brought the refusal's trace in the metadata before.
func (s *State) Refused(c *Change) {
	if s.pending == c {
		s.pending = nil
	}
	if c.LeaderEpoch == s.part.LeaderEpoch {
		s.pause = s.asked.Add(RefusalPause << min(s.refusals, 5))
		s.refusals++
	}
}

// Refusals returns how many changes in a row the controller has refused.
func (s *State) Refusals() int { return s.refusals }

// Followers calls visit for every other replica, with its log end, -1 if unknown, and
// the time when it was last caught up.
func (s *State) Followers(visit func(id int32, end int64, caughtUp time.Time)) {
	for i := range s.followers {
		visit(s.followers[i].id, s.followers[i].end, s.followers[i].caughtUp)
	}
}

func (s *State) follower(id int32) *follower {
	for i := range s.followers {
		if s.followers[i].id == id {
			return &s.followers[i]
		}
	}
	return nil
}

// String describes the state for tests and logs.
func (s *State) String() string {
	pending := "none"
	if s.pending != nil {
		pending = fmt.Sprint(s.pending.ISR)
	}
	return fmt.Sprintf("leader=%d epoch=%d/%d isr=%v pending=%s hw=%d", s.part.Leader, s.part.LeaderEpoch, s.part.PartitionEpoch, s.part.ISR, pending, s.watermark)
}
