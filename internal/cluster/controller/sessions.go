package controller

import (
	"time"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/slowdisk"
)

// Sessions remember when each broker last sent a heartbeat, which brokers the failure detector has given up, and which
// log directories cannot be written to.
// They are not replicated: a new active controller gives every broker a new session. The zero value is empty. Only
// one goroutine at a time may use it.
type Sessions struct {
	last  map[int32]session
	since map[int32]time.Time // when brokers became active
	lost  map[int32]bool
	disks map[int32]disks // of brokers with slow or unwritable log directories
	aside slowdisk.List   // see SetAside
	// unheard are the brokers that were not fenced when the cluster went down, and have sent no heartbeat since.
	unheard    map[int32]bool
	reports    reports
	conditions conditions
	handovers  map[handoverID]time.Time // when those under way are overdue
	declined   map[handoverID]time.Time // until when leaders that have declined a handover are not asked again
	leaving    map[int32]int64          // the epochs of the brokers that are about to stop
	failures   map[int32]failures
	teams      reportedUsage
}

type session struct {
	epoch int64
	at    time.Time
}

// Reset gives every broker in the image that is not fenced a new session, which begins now. None of them is given up
// any more: the failure detector begins anew too, and says so only of those that it has given up since. Nor is any disk
// full, until its broker says so again.
func (s *Sessions) Reset(img *metadata.Image, now time.Time) {
	old := s.since
	s.last, s.since, s.lost, s.disks = map[int32]session{}, map[int32]time.Time{}, nil, nil
	for _, b := range img.Brokers() {
		if !b.Fenced {
			s.last[b.ID] = session{b.Epoch, now}
			s.since[b.ID] = now
			if at, ok := old[b.ID]; ok {
				s.since[b.ID] = at
			}
		}
	}
}

// TakeOver prepares the sessions of a new active controller. If its node is still starting, the other nodes have probably
// been down as well, so no broker is assumed to be alive until it is heard.
func (s *Sessions) TakeOver(img *metadata.Image, starting bool) {
	s.unheard, s.reports, s.handovers = map[int32]bool{}, nil, nil
	s.conditions, s.teams = nil, reportedUsage{}
	s.declined, s.leaving = nil, nil
	for _, b := range img.Brokers() {
		if starting && !b.Fenced {
			s.unheard[b.ID] = true
		}
	}
}

// activated notes that a broker is no longer fenced.
func (s *Sessions) activated(id int32, now time.Time) {
	if s.since == nil {
		s.since = map[int32]time.Time{}
	}
	s.since[id] = now
}

// Renew notes a heartbeat that a broker sent at that time in one of its epochs. Older heartbeats than the last one
// change nothing.
func (s *Sessions) Renew(id int32, epoch int64, at time.Time) {
	if s.last == nil {
		s.last = map[int32]session{}
	}
	if old := s.last[id]; old.epoch > epoch || old.epoch == epoch && old.at.After(at) {
		return
	}
	s.last[id] = session{epoch, at}
	delete(s.unheard, id)
}

// NextExpiry returns when the next session ends, if its broker sends no heartbeat before; false when there
// are no sessions.
func (s *Sessions) NextExpiry(timeout time.Duration) (at time.Time, ok bool) {
	for _, v := range s.last {
		if end := v.at.Add(timeout); !ok || end.Before(at) {
			at, ok = end, true
		}
	}
	return at, ok
}

// begin starts the session of a broker that has just registered, and so can be reached.
func (s *Sessions) begin(id int32, epoch int64, now time.Time) {
	s.end(id)
	s.reached(id)
	s.Renew(id, epoch, now)
}

func (s *Sessions) end(id int32) {
	delete(s.last, id)
	delete(s.disks, id)
	delete(s.since, id)
}

// valid reports whether the broker sent a heartbeat in that epoch within the timeout.
func (s *Sessions) valid(id int32, epoch int64, now time.Time, timeout time.Duration) bool {
	v, ok := s.last[id]
	return ok && v.epoch == epoch && now.Sub(v.at) < timeout
}

// lose notes that the failure detector has given up a broker, and reached that the broker answers.
func (s *Sessions) lose(id int32) {
	s.end(id)
	if s.lost == nil {
		s.lost = map[int32]bool{}
	}
	s.lost[id] = true
}

func (s *Sessions) reached(id int32) { delete(s.lost, id) }

func (s *Sessions) unreachable(id int32) bool { return s.lost[id] }
