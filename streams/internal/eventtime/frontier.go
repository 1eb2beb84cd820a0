package eventtime

import (
	"math"
	"slices"
	"sort"
)

// maxProofs limits the proofs that wait for an input with a backlog. A later proof includes the earlier ones, so leaving one out
// only makes the clocks move in larger steps.
const maxProofs = 4096

// moment is the start of a poll. Whatever the poll finds was read after it.
type moment struct {
	// poll counts from 1.
	poll int64
	// at is the wall clock.
	at int64
}

// never is the moment after all others.
var never = moment{math.MaxInt64, EndOfTime}

// completion says that a topic has the results of all that existed at a moment, apart from the records that its writers hold.
type completion struct {
	moment
	held int64 // the time of the oldest of those, or EndOfTime
	seen int64 // the highest timestamp that the task had read in its partition at that moment
}

// proof is what is known about an input from an offset on.
type proof struct {
	offset int64
	// time is a time before which no further record is, apart from the disorder in the writers' own input.
	time int64
	// polled is nil for a proof from the commits of the task's own thread.
	polled *polled
}

// polled is what else a poll has found.
type polled struct {
	poll int64
	// drained says that the writers have processed all their input, and idle that no watermark of theirs holds the time back
	// either. Neither says anything about records that have arrived since the poll began.
	drained, idle bool
	// seen is the task's time when the poll began.
	seen int64
	// held is the time of the oldest record that the writers hold, or EndOfTime.
	held     int64
	complete completion
}

// frontier is a queue of proofs in the order of their offsets, and the sum of those that the task has reached.
type frontier struct {
	queue []proof

	time      int64
	held      int64
	drainedAt int64 // the latest poll if it found the writers drained, or -1
	idle      bool
	complete  completion
}

func newFrontier() frontier { return frontier{time: NoTime, held: EndOfTime, drainedAt: -1} }

// add queues a proof.
func (f *frontier) add(p proof) {
	if p.polled != nil {
		f.idle = f.idle && p.polled.idle
	}

	i := sort.Search(len(f.queue), func(i int) bool { return f.queue[i].offset > p.offset })
	switch full := len(f.queue) >= maxProofs; {
	case p.polled == nil && full:
	case p.polled != nil && i > 0 && (full || f.queue[i-1].offset == p.offset):
		p.time = max(p.time, f.queue[i-1].time)
		f.queue[i-1] = p
	default:
		f.queue = slices.Insert(f.queue, i, p)
	}
}

// isDue reports whether an input at a position has reached a proof.
func (f *frontier) isDue(position int64) bool {
	return len(f.queue) > 0 && f.queue[0].offset <= position
}

// advance applies the proofs up to a position.
func (f *frontier) advance(position int64) {
	for ; f.isDue(position); f.queue = f.queue[1:] {
		f.time = max(f.time, f.queue[0].time)
		if p := f.queue[0].polled; p != nil {
			f.apply(p)
		}
	}
}

func (f *frontier) apply(p *polled) {
	f.held = p.held
	f.idle = p.idle
	f.complete = p.complete

	f.drainedAt = -1
	if p.drained {
		f.drainedAt = p.poll
	}
	if p.idle {
		f.pass(p.seen)
	}
}

// pass lets the time follow the task's, because writers that have nothing to do hold nobody back.
func (f *frontier) pass(seen int64) { f.time = max(f.time, min(seen, f.held)) }

// isDrained reports whether the writers were drained after a poll had begun.
func (f *frontier) isDrained(poll int64) bool { return f.drainedAt >= poll }

// isFree reports whether the writers hold nothing back, for records that had arrived when a poll began.
func (f *frontier) isFree(poll int64) bool { return f.idle && f.isDrained(poll) }

// limit returns how far such records may move a clock.
func (f *frontier) limit(poll int64) int64 {
	if f.isFree(poll) {
		return max(f.time, f.held)
	}
	return f.time
}
