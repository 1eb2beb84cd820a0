package streams

import (
	"math"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/streams/internal/task"
)

// farFuture is the time from which every zone counts as UTC, so that the ends of its periods cannot overflow.
const farFuture = task.EndOfTime / 2

// grid places tumbling and hopping windows on the wall clock of a time zone. All times are in ms since 1970.
//
// A window starts when the clock first reaches or skips offset plus a multiple of advance, and ends when it has moved on by size.
// A change of the clock by a multiple of advance leaves the starts where they are, so it is ignored.
type grid struct {
	size, advance, offset int64
	location              *time.Location
	recent                atomic.Pointer[zonePeriod] // saves a lookup in the zone for almost every record
}

// zonePeriod is a time in which the clock of a zone does not change. It includes its start and not its end.
type zonePeriod struct {
	start, end int64
	utcOffset  int64
	shift      int64 // how far the clock was put forward at the start
}

// firstStart returns the start of the earliest window that ends after t.
func (g *grid) firstStart(t int64) int64 {
	start := g.lastStart(t - g.size)
	for g.after(start, g.size) > t {
		start = g.lastStart(start - 1)
	}

	for g.after(start, g.size) <= t {
		start = g.after(start, g.advance)
	}
	return start
}

// lastStart returns the start of the latest window that starts at or before t.
func (g *grid) lastStart(t int64) int64 {
	for {
		p := g.period(t)
		start := g.align(t+p.utcOffset) - p.utcOffset
		if p.start == math.MinInt64 {
			return start
		}

		// A start that the clock has skipped moves to the change, and one that it repeats belongs to the period before.
		shift := p.shift
		if shift%g.advance == 0 {
			shift = 0
		}
		if start >= p.start-shift {
			return max(start, p.start)
		}
		t = p.start - 1
	}
}

// after returns when the clock has moved on by d from the start of a window. d is at least advance.
func (g *grid) after(start, d int64) int64 {
	p := g.period(start)
	local := g.align(start+p.utcOffset) + d

	for local-p.utcOffset >= p.end && p.end != math.MaxInt64 {
		p = g.period(p.end)
		if p.shift%g.advance == 0 {
			local += p.shift
		}
	}
	return max(local-p.utcOffset, p.start)
}

// startOf returns the start of the window with an id.time. Stores have no negative times, so the last window that starts before
// 1970 has the id 0.
func (g *grid) startOf(id int64) int64 {
	if id == 0 {
		return g.lastStart(0)
	}
	return id
}

// maxStretch returns by how much a window may be longer than its size.
func (g *grid) maxStretch() int64 {
	horizon := time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC).UnixMilli() // later years only repeat the rules

	var drift, highest, stretch int64
	for p := g.period(0); p.end < horizon; {
		p = g.period(p.end)
		if p.shift%g.advance != 0 {
			drift += p.shift
		}
		highest = max(highest, drift)
		stretch = max(stretch, highest-drift)
	}
	return stretch
}

// align rounds a time of the wall clock down to the start of a window.
func (g *grid) align(local int64) int64 { return local - floorMod(local-g.offset, g.advance) }

func (g *grid) period(t int64) *zonePeriod {
	if p := g.recent.Load(); p != nil && p.start <= t && t < p.end {
		return p
	}

	p := &zonePeriod{start: farFuture, end: math.MaxInt64}
	if t < farFuture {
		p = g.lookUpPeriod(t)
	}
	if p.start != math.MinInt64 {
		p.shift = p.utcOffset - g.utcOffset(p.start-1)
	}

	g.recent.Store(p)
	return p
}

func (g *grid) lookUpPeriod(t int64) *zonePeriod {
	p := &zonePeriod{start: math.MinInt64, end: farFuture, utcOffset: g.utcOffset(t)}
	start, end := time.UnixMilli(t).In(g.location).ZoneBounds()
	if !start.IsZero() {
		p.start = start.UnixMilli()
	}
	if !end.IsZero() {
		p.end = min(end.UnixMilli(), farFuture)
	}

	// Where a zone has rules instead of a list of changes, package time ends the last period of a leap year a day early.
	if p.end <= t {
		p.start = p.end
		p.end += (24 * time.Hour).Milliseconds()
	}
	return p
}

func (g *grid) utcOffset(t int64) int64 {
	_, seconds := time.UnixMilli(t).In(g.location).Zone()
	return int64(seconds) * 1000
}

func floorMod(a, b int64) int64 { return (a%b + b) % b }
