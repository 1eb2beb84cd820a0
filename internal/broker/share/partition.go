// Package share is the state of one share partition: which records of a partition a share group still has to process,
// who holds them, and how often they were delivered (KIP-932, KIP-1191).
//
// A Partition decides and does nothing else. It is told the time, what members ask and what was read from the log. The
// share coordinator keeps its durable part: Write says what to send there, and Written how that ended. Deliveries that
// are under way are soft state. After a failover, records that a member held are available again, except for the jobs of a
// queue whose holder was stored.
//
// The records from the start offset on are kept as runs: neighbours in the same state. An offset that the coordinator
// knows nothing about was never delivered, so a new leader reads it again.
package share

import (
	"fmt"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/protocol/wire"
)

// State is the delivery state of a record, as the share coordinator stores it.
type State int8

// The states of a record.
const (
	Available    State = 0 // to be delivered
	Acquired     State = 1 // held by a member; never stored
	Acknowledged State = 2 // processed
	Archiving    State = 3 // given up on, but not yet on the dead letter topic
	Archived     State = 4 // given up on, or never a record
)

// Options are the settings of a share group. They may change between calls.
type Options struct {
	// MaxDeliveries is how often a record is delivered before the group gives up on it.
	MaxDeliveries int16
	// Lock is how long a member may hold a record.
	Lock time.Duration
	// MaxLocks is how many records after the start offset may be under way. With a Delay or an order, only those count that
	// members hold, and MaxWaiting limits the ones that wait.
	MaxLocks, MaxWaiting int
	// Delay is how long a record is held back after a member has released it, or its lock has run out. It doubles with each
	// delivery, up to MaxDelay.
	Delay, MaxDelay time.Duration
	// DeadLetters says that records which the group gives up on go to a dead letter topic.
	DeadLetters bool
	// Ordered says that no two members hold records of the same key, and that each key's records are delivered in order.
	Ordered bool
	// OnePerKey says that an ordered group holds at most one record of each key.
	OnePerKey bool
	// Queue says that the records are the jobs of a queue. The options below need it.
	Queue bool
	// MaxRun is how long Extend lets a living member keep a job. 0 means that locks are fixed.
	MaxRun time.Duration
	// Notes says that the coordinator keeps due times, holders and reasons.
	Notes bool
}

// Partition is the state of a share partition. It is not safe for concurrent use.
type Partition struct {
	start int64 // the first record that is not done
	end   int64 // where records begin that nobody has asked for yet
	runs  []run // all records from start to end, in order

	written int64  // start, as the coordinator has it
	sending int64  // start, in the write that is under way
	writing bool   // a write is under way
	writes  uint64 // how many were begun

	// wide says that any number of records may be finished behind one that waits. Then neighbours that are done are joined, here
	// and at the coordinator, however they ended.
	wide bool

	dropped  Dropped          // since the last TakeDropped
	expired  int64            // since the last TakeExpired
	finished Finished         // since the last TakeFinished
	lapsed   map[string]int64 // since the last TakeLapsed
	overdue  bool             // a run may be overdue

	noted []wire.ReadShareGroupStateResponseStateBatch // the loaded batches that have a note, until Resume

	soonest time.Time        // when Expire has something to do, or earlier; zero for never
	keys    map[int64]uint64 // what a record's key hashes to, if the group is ordered; 0 means that it has none
}

// run is neighbouring records in the same state.
type run struct {
	first, last int64
	state       State
	deliveries  int16
	hold                  // zero unless the state is Acquired
	until       time.Time // when the member's lock ends; otherwise and while settling, when the record is available again
	phase       phase
	settling    bool // acknowledged, which counts once it is written; the member holds the records until then
	then        State
	rejected    bool   // the member said that the records cannot be processed
	reason      string // why the jobs of a queue are dead
}

// phase says how far the coordinator knows of a run's state.
type phase uint8

const (
	stored phase = iota // or nothing to store
	queued              // for the next write
	sent                // in the write that is under way
)

// done reports whether the group has finished with the records.
func (r *run) done() bool { return r.state == Acknowledged || r.state == Archived }

// free reports whether a member can acquire the records.
func (r *run) free(now time.Time) bool { return r.state == Available && !r.until.After(now) }

func (r *run) len() int { return int(r.last - r.first + 1) }

// compare says whether the run is before an offset, has it, or is behind it.
func (r run) compare(at int64) int {
	switch {
	case r.last < at:
		return -1
	case r.first > at:
		return 1
	}
	return 0
}

// like reports whether both runs have everything in common except their place.
func (r *run) like(o *run) bool {
	if r.state != o.state || r.until != o.until {
		return false
	}

	moved := *o
	moved.first, moved.last = r.first, r.last
	return *r == moved
}

// New returns a share partition of which nothing was delivered before start. The coordinator has no start offset yet.
func New(start int64) *Partition {
	return &Partition{start: start, end: start, written: -1}
}

// Load returns a share partition as the coordinator has stored it. It keeps the batches until Resume.
func Load(start int64, batches []wire.ReadShareGroupStateResponseStateBatch) (*Partition, error) {
	p := &Partition{start: start, end: start, written: start}
	for _, b := range batches {
		state := State(b.DeliveryState)
		switch {
		case b.FirstOffset > b.LastOffset, b.FirstOffset < p.end:
			return nil, fmt.Errorf("share: the stored records %d to %d do not follow on %d", b.FirstOffset, b.LastOffset, p.end)
		case state != Available && state != Acknowledged && state != Archiving && state != Archived:
			return nil, fmt.Errorf("share: the stored records %d to %d have an unknown state %d", b.FirstOffset, b.LastOffset, state)
		}
		p.extend(b.FirstOffset-1, run{})
		p.extend(b.LastOffset, run{state: state, deliveries: b.DeliveryCount})
		if b.Tags != nil {
			p.noted = append(p.noted, b)
		}
	}
	p.settle()
	return p, nil
}

// Start returns the start offset: the group is done with everything before it.
func (p *Partition) Start() int64 { return p.start }

// InFlight returns how many records after the start offset have been delivered or looked at.
func (p *Partition) InFlight() int { return int(p.end - p.start) }

// Unfinished is neighbouring records that were delivered and are not done.
type Unfinished struct {
	First, Last int64
	State       State // Available, Acquired or Archiving
	Deliveries  int16
	// Member is who holds the records, or empty.
	Member string
	// Until is when the member's lock ends or when the records are available again; zero if there is no such time.
	Until time.Time
}

// Unfinished returns the records that were delivered and are not done, in the order of their offsets. There are at most
// most entries.
func (p *Partition) Unfinished(most int) (list []Unfinished) {
	for _, r := range p.runs {
		if !r.done() && r.deliveries > 0 && len(list) < most {
			list = append(list, Unfinished{r.first, r.last, r.state, r.deliveries, r.member, r.until})
		}
	}
	return list
}

// NextExpiry returns when Expire should be called next; zero means never. It may be too early.
func (p *Partition) NextExpiry() time.Time { return p.soonest }

// Expire releases the records whose lock has run out, and reports whether there are records to acquire that were not
// available before.
func (p *Partition) Expire(now time.Time, o *Options) (more bool) {
	if p.soonest.IsZero() || p.soonest.After(now) {
		return false
	}
	p.soonest = time.Time{}
	for i := range p.runs {
		r := &p.runs[i]
		switch {
		case r.until.IsZero() || r.settling:
		case r.until.After(now):
			p.expect(r.until)
		case r.state == Available:
			r.until, more = time.Time{}, true
		default:
			more = p.endLock(r, now, o) || more
		}
	}
	p.settle()
	return more
}

// Leave releases everything that a member holds, because its session has ended.
func (p *Partition) Leave(member string, o *Options) {
	for i := range p.runs {
		if r := &p.runs[i]; r.state == Acquired && r.member == member && !r.settling {
			p.release(r, o, reasonLeft)
		}
	}
	p.settle()
}

// StartMoved drops the records before start, where the log now begins, even if a member holds them.
func (p *Partition) StartMoved(start int64) {
	if start <= p.start {
		return
	}
	if start >= p.end {
		p.runs, p.end = nil, start
	} else {
		p.runs = slices.Delete(p.runs, 0, p.cut(start))
	}
	p.start = start
	p.settle()
}

// release ends the delivery of records that a member holds without an answer.
func (p *Partition) release(r *run, o *Options, reason string) {
	if r.inherited {
		r.deliveries--
		r.state = Available
	} else {
		r.state = p.after(r, o)
	}
	if r.state == Archiving && o.Queue {
		r.reason = reason
	}

	r.hold, r.until = hold{}, time.Time{}
	r.phase = queued
}

// after returns the state of records that were delivered and not processed.
func (p *Partition) after(r *run, o *Options) State {
	switch {
	case r.deliveries < o.MaxDeliveries:
		return Available
	case o.DeadLetters:
		return Archiving
	}

	p.dropped = Dropped{Records: p.dropped.Records + int64(r.len()), Last: r.last}
	return Archived
}

// expect makes NextExpiry return at or earlier.
func (p *Partition) expect(at time.Time) {
	if p.soonest.IsZero() || at.Before(p.soonest) {
		p.soonest = at
	}
}

// extend appends the records from end to last, if there are any.
func (p *Partition) extend(last int64, r run) {
	if last >= p.end {
		r.first, r.last = p.end, last
		p.runs = append(p.runs, r)
		p.end = last + 1
	}
}

// cut makes a run begin at an offset, and returns its index. The offset is between start and end; at the end, the index
// is the number of runs.
func (p *Partition) cut(at int64) int {
	i, exact := slices.BinarySearchFunc(p.runs, at, run.compare)
	if !exact || p.runs[i].first == at {
		return i
	}
	p.runs = slices.Insert(p.runs, i+1, p.runs[i])
	p.runs[i].last, p.runs[i+1].first = at-1, at
	return i + 1
}

// between returns the runs from first to last, as far as there are any. They are cut to begin and end there.
func (p *Partition) between(first, last int64) []run {
	first, last = max(first, p.start), min(last, p.end-1)
	if first > last {
		return nil
	}
	from := p.cut(first)
	return p.runs[from:p.cut(last+1)]
}

// settle moves the start offset past everything that is done, and joins neighbours. Every change ends with it.
func (p *Partition) settle() {
	kept := p.runs[:0]
	for i := range p.runs {
		r, n := &p.runs[i], len(kept)
		switch {
		case n == 0 && r.done():
			p.start = r.last + 1
		case n > 0 && kept[n-1].like(r):
			kept[n-1].last = r.last
		case n > 0 && p.wide && r.done() && kept[n-1].done() && r.phase == stored && kept[n-1].phase == stored:
			kept[n-1].absorb(r)
		case n == i: // it stays in its place, and a queue can have thousands of these
			kept = kept[:n+1]
		default:
			kept = append(kept, *r)
		}
	}
	clear(p.runs[len(kept):])
	p.runs = kept
	p.forgetKeys()
}
