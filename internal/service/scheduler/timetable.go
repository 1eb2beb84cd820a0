package scheduler

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/delays"
	"github.com/klamm/klamm/internal/protocol/recurring"
)

const (
	// scheduleEntries is how many entries take as much memory as a schedule.
	scheduleEntries = 48
	// A transaction has at most so many schedules. It takes no further one once they have maxTurnBytes.
	maxTurnSchedules = 200
	maxTurnBytes     = 1 << 20
	// A schedule is appended again once it keeps so many offsets from being removed, and so many more for each schedule.
	// The second number keeps the copies themselves from causing further ones.
	maxHeldOffsets      = 1000
	heldOffsetsPerEntry = 16
)

// timetable is the machine that knows when the schedules of a delay topic need a transaction. It changes only by reading
// the topic, also after the scheduler's own writes. So it is the same after a restart, and in any client.
type timetable struct {
	schedules recurring.Table
	places    map[string]place // by name
	next      int64            // the offset after the records that were read
	summary   *summary         // nil after a change
}

// place is what the scheduler knows about a schedule besides its state.
type place struct {
	entry           // of its last record, with the time of the append
	notBefore int64 // the end of the pause after a failure
}

// summary saves looking at all schedules in each step.
type summary struct {
	turnAt  int64 // when the first needs a transaction
	nextRun int64
	oldest  int64 // the lowest offset that one depends on
	// oldestNotBefore is the end of that schedule's pause.
	oldestNotBefore int64
	err             error // of one that cannot run
}

func newTimetable() *timetable {
	return &timetable{schedules: recurring.Table{}, places: map[string]place{}}
}

// add takes a committed record of a schedule, unless it has been read before.
func (t *timetable) add(r *kgo.Record) error {
	if r.Offset < t.next {
		return nil
	}

	name, err := delays.ApplySchedule(t.schedules, r)
	if err != nil {
		return err
	}

	t.next = r.Offset + 1
	t.summary = nil
	if _, exists := t.schedules[name]; !exists {
		delete(t.places, name)
		return nil
	}

	e, err := entryOf(r)
	t.places[name] = place{entry: e}
	return err
}

// skipTo notes that no further record lies below an offset.
func (t *timetable) skipTo(offset int64) { t.next = max(t.next, offset) }

// neededFrom returns the offset from which the partition must keep its records.
func (t *timetable) neededFrom() int64 { return min(t.next, t.summarize().oldest) }

// turnAt returns when take has something to return. jobsFrom is the offset below which no delayed record is pending.
func (t *timetable) turnAt(jobsFrom int64) int64 {
	all := t.summarize()
	if t.holdsLog(all.oldest, jobsFrom) {
		return min(all.turnAt, all.oldestNotBefore)
	}

	return all.turnAt
}

// take returns up to limit schedules that need a transaction now, sorted by offset.
func (t *timetable) take(now, jobsFrom int64, limit int) (turns []turn) {
	for name, s := range t.schedules {
		p := t.places[name]
		if p.turnAt(s) <= now || p.notBefore <= now && t.holdsLog(s.From, jobsFrom) {
			turns = append(turns, turn{Schedule: s, place: p})
		}
	}

	// The earliest runs go first, so that frequent schedules cannot keep another one waiting.
	slices.SortFunc(turns, func(a, b turn) int { return cmp.Or(cmp.Compare(a.Next, b.Next), cmp.Compare(a.Offset, b.Offset)) })

	count, bytes := 0, 0
	for ; count < min(len(turns), limit) && bytes < maxTurnBytes; count++ {
		turns[count].run = turns[count].Due(now)
		bytes += turns[count].size()
	}

	turns = turns[:count]
	slices.SortFunc(turns, func(a, b turn) int { return cmp.Compare(a.Offset, b.Offset) })
	return turns
}

// postpone keeps take from returning a schedule before a time, unless it changes.
func (t *timetable) postpone(name string, until int64) {
	t.places[name] = place{entry: t.places[name].entry, notBefore: until}
	t.summary = nil
}

func (t *timetable) holdsLog(from, jobsFrom int64) bool {
	return from < jobsFrom-maxHeldOffsets-heldOffsetsPerEntry*int64(len(t.schedules))
}

func (t *timetable) summarize() *summary {
	if t.summary != nil {
		return t.summary
	}

	all := &summary{turnAt: never, nextRun: never, oldest: never}
	for _, s := range t.schedules {
		p := t.places[s.Name]
		all.turnAt = min(all.turnAt, p.turnAt(s))
		if s.From < all.oldest {
			all.oldest = s.From
			all.oldestNotBefore = p.notBefore
		}

		if s.Err != nil {
			all.err = scheduleError(s.Name, s.Err)
		} else {
			all.nextRun = min(all.nextRun, s.Next)
		}
	}

	t.summary = all
	return all
}

// turnAt returns when a schedule has to be appended again: for its next run, so that it does not keep old records on the disk,
// or at once if it depends on records that a client has replaced.
func (p place) turnAt(s recurring.Schedule) int64 {
	at := p.due() + renewAge
	switch {
	case s.From < s.Offset:
		at = 0
	case s.Err == nil:
		at = min(at, s.Next)
	}

	return max(at, p.notBefore)
}
