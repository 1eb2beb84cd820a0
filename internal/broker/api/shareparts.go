package api

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/broker/delivery"
	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Some changes wake nobody, such as new permissions. So each fetch also looks at some idle partitions: at leastSwept, and
// at enough to reach all in sweepPeriod.
const (
	leastSwept  = 64
	sweepPeriod = 10 * time.Second
)

// shareParts are the partitions of a share session. They stay registered with their share partitions between requests, so that
// a fetch costs time for those that may have records, however many are idle.
type shareParts struct {
	waiter  *replica.Waiter // lists the slots of the parts to which something has happened
	unknown *atomic.Int64   // see shareSessions

	parkedMu sync.Mutex // guards parked; taken after all other locks, except the wakers'
	parked   []replica.Waker

	// mu guards the rest. It is held while records are read, which only delays other requests of the same member.
	mu    sync.Mutex
	byID  map[sharePartID]*sharePart
	slots []*sharePart // nil where a part was forgotten
	free  []int32      // those slots
	// unopened and due have the parts in these states. due is a queue, so that the partitions take turns.
	unopened, due []*sharePart
	// holding has the partitions in which the member may hold jobs that count as prefetched.
	holding map[*delivery.Partition]struct{}
	fetches uint32 // how many there were
	swept   time.Time
	cursor  int // the next slot to sweep
	moved   []int32
}

type sharePartID struct {
	topic wire.UUID
	index int32
}

// sharePart is a partition of a share session.
type sharePart struct {
	sharePartID
	slot      int32
	state     sharePartState
	unknown   bool                // it did not exist when it was added, and has not been opened since
	lastFetch uint32              // the latest that has looked at it
	partition *delivery.Partition // nil unless it is due or idle
	watch     replica.Watch
}

type sharePartState uint8

const (
	partUnopened  sharePartState = iota // it has no share partition, so each fetch tries to open one
	partDue                             // it may have records or an error
	partIdle                            // it had neither, and nothing has happened to it since
	partForgotten                       // it has left the session
)

func newShareParts(unknown *atomic.Int64) *shareParts {
	s := &shareParts{
		waiter:  replica.NewWaiter(),
		unknown: unknown,
		byID:    map[sharePartID]*sharePart{},
		holding: map[*delivery.Partition]struct{}{},
	}
	s.waiter.Await(s)
	return s
}

// Wake implements replica.Waker: it wakes the session's parked fetches.
func (s *shareParts) Wake() {
	s.parkedMu.Lock()
	defer s.parkedMu.Unlock()

	for _, w := range s.parked {
		w.Wake()
	}
}

// park makes w wake when a part becomes due, until unpark. Call collect afterwards, since earlier events wake nobody.
func (s *shareParts) park(w replica.Waker) {
	s.parkedMu.Lock()
	defer s.parkedMu.Unlock()

	s.parked = append(s.parked, w)
}

func (s *shareParts) unpark(w replica.Waker) {
	s.parkedMu.Lock()
	defer s.parkedMu.Unlock()

	s.parked = slices.DeleteFunc(s.parked, func(other replica.Waker) bool { return other == w })
}

// update adds and forgets partitions as a request asks.
func (s *shareParts) update(q *wire.ShareFetchRequest, exists func(sharePartID) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.byID == nil { // the session has just ended
		return
	}

	for _, t := range q.Topics {
		for _, p := range t.Partitions {
			if id := (sharePartID{t.TopicId, p.PartitionIndex}); s.byID[id] == nil {
				s.add(&sharePart{sharePartID: id, unknown: !exists(id)})
			}
		}
	}

	before := len(s.byID)
	for _, t := range q.ForgottenTopicsData {
		for _, index := range t.Partitions {
			if p := s.byID[sharePartID{t.TopicId, index}]; p != nil {
				s.forget(p)
			}
		}
	}
	if len(s.byID) < before {
		isForgotten := func(p *sharePart) bool { return p.state == partForgotten }
		s.unopened = slices.DeleteFunc(s.unopened, isForgotten)
		s.due = slices.DeleteFunc(s.due, isForgotten)
	}
}

// close forgets all partitions for good. It waits for a fetch that reads records.
func (s *shareParts) close() {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, p := range s.byID {
		p.detach()
		s.uncount(p)
	}

	s.byID = nil
	s.slots, s.free = nil, nil
	s.unopened, s.due = nil, nil
}

// The following methods need mu to be held.

func (s *shareParts) add(p *sharePart) {
	if last := len(s.free) - 1; last >= 0 {
		p.slot = s.free[last]
		s.free = s.free[:last]
	} else {
		p.slot = int32(len(s.slots))
		s.slots = append(s.slots, nil)
	}

	s.slots[p.slot] = p
	s.byID[p.sharePartID] = p
	s.unopened = append(s.unopened, p)
	if p.unknown {
		s.unknown.Add(1)
	}
}

func (s *shareParts) forget(p *sharePart) {
	p.detach()
	p.state = partForgotten

	s.slots[p.slot] = nil
	s.free = append(s.free, p.slot)
	delete(s.byID, p.sharePartID)
	s.uncount(p)
}

// uncount makes a part no longer count as unknown.
func (s *shareParts) uncount(p *sharePart) {
	if p.unknown {
		p.unknown = false
		s.unknown.Add(-1)
	}
}

// beginFetch makes some idle parts due, and returns the number of a new fetch.
func (s *shareParts) beginFetch(now time.Time) uint32 {
	elapsed := min(now.Sub(s.swept), sweepPeriod)
	count := max(int(time.Duration(len(s.slots))*elapsed/sweepPeriod), leastSwept)
	s.swept = now

	for range min(count, len(s.slots)) {
		s.cursor = (s.cursor + 1) % len(s.slots)
		s.markDue(s.slots[s.cursor])
	}

	s.fetches++
	return s.fetches
}

// collect makes the parts due to which something has happened.
func (s *shareParts) collect() {
	s.moved = s.waiter.Moved(s.moved[:0], func(slot int32) *replica.Watch {
		if p := s.at(slot); p != nil {
			return &p.watch
		}
		return nil
	})

	for _, slot := range s.moved {
		s.markDue(s.at(slot))
	}
}

// at returns the part in a slot, or nil.
func (s *shareParts) at(slot int32) *sharePart {
	if int(slot) >= len(s.slots) {
		return nil
	}
	return s.slots[slot]
}

func (s *shareParts) markDue(p *sharePart) {
	if p != nil && p.state == partIdle {
		p.state = partDue
		s.due = append(s.due, p)
	}
}

// open calls try for each part without a share partition. Those to which it attaches one are due.
func (s *shareParts) open(try func(*sharePart)) {
	s.unopened = slices.DeleteFunc(s.unopened, func(p *sharePart) bool {
		try(p)
		if p.partition == nil {
			return false
		}

		s.uncount(p)
		p.state = partDue
		s.due = append(s.due, p)
		return true
	})
}

// visit calls look once for each part that is due, for as long as wanted returns true. A part stays due, behind all others,
// unless look detaches it or reports that it is idle. An event during the look is listed by the waiter, so it is not lost.
func (s *shareParts) visit(wanted func() bool, look func(*sharePart) (idle bool)) {
	for left := len(s.due); left > 0 && wanted(); left-- {
		p := s.due[0]
		s.due = s.due[1:]

		switch idle := look(p); {
		case p.partition == nil:
			p.state = partUnopened
			s.unopened = append(s.unopened, p)
		case idle:
			p.state = partIdle
		default:
			s.due = append(s.due, p)
		}
	}
}

// attach gives a part its share partition. From now on, the waiter lists the part when it may have new records.
func (p *sharePart) attach(partition *delivery.Partition, waiter *replica.Waiter) {
	p.partition = partition
	p.watch.Start(partition.Replica(), waiter, p.slot, replica.OnWatermark)
	partition.Watch(delivery.OnRecords, &p.watch)
}

func (p *sharePart) detach() {
	if p.partition != nil {
		p.partition.Unwatch(&p.watch)
		p.watch.Stop()
		p.partition = nil
	}
}
