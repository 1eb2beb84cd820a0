package eventtime

import (
	"math"
	"slices"
)

// updateLimits sets how far each clock may move with the next record.
func (t *Task) updateLimits() {
	t.updateFrontiers()

	t.timers.limit = t.limitOf(&t.timers)
	for _, c := range t.clocks {
		if c.kind == EventTime {
			c.limit = t.limitOf(c)
		}
	}
}

// updateFrontiers adds what the processed records prove.
func (t *Task) updateFrontiers() {
	for _, in := range t.inputs {
		switch {
		case !in.rule.written:
		case in.frontier.isFree(t.newest):
			in.frontier.pass(t.seenWith(in))
		case !in.rule.mixed:
			in.frontier.time = max(in.frontier.time, in.time)
		}
	}
}

// seenWith returns the highest timestamp of an input and of those that are read in step with it.
func (t *Task) seenWith(in *Input) int64 {
	seen := in.time
	for _, other := range t.inputs {
		if !other.rule.ahead && !in.rule.ahead {
			seen = max(seen, other.time)
		}
	}
	return seen
}

// limitOf returns a time before which no more records reach a clock. A watermark includes what its inputs allow.
func (t *Task) limitOf(c *Clock) int64 {
	limit := oldestOf(c.holders)
	if t.o.Watermarks {
		return limit
	}

	for _, in := range c.inputs {
		isFree := c.Impatient && in.frontier.isFree(t.newest)
		if !isFree && (in.rule.mixed || in.rule.written && len(t.inputs) > 1) {
			limit = min(limit, in.frontier.limit(t.newest))
		}

		switch {
		case !t.reorders:
		case in.head.offered:
			limit = min(limit, max(in.time, in.head.time))
		case in.hasBacklog():
			limit = min(limit, in.time)
		}
	}
	return limit
}

// follow moves the clocks as far as they may go.
func (t *Task) follow() {
	t.updateFrontiers()

	t.leaping = true
	for _, c := range t.clocks {
		if c.kind == EventTime {
			t.release(c)
		}
	}
	t.leaping = false

	t.release(&t.timers)
	t.o.OnAdvance()
}

// release moves one clock. Those before it must have moved, because that changes what they hold.
func (t *Task) release(c *Clock) {
	if t.o.Watermarks {
		c.seen = max(c.seen, t.watermarkOf(c))
	}

	c.limit = t.limitOf(c)
	if now := min(c.seen, c.limit); now > c.Now {
		t.Changed = t.Changed || c.observes
		c.advance(now)
	}
}

// watermarkOf returns the lowest watermark of the clock's active inputs, or NoTime if none is active.
func (t *Task) watermarkOf(c *Clock) int64 {
	watermark := int64(math.MaxInt64)
	for _, in := range c.inputs {
		if !in.isIdle() {
			watermark = min(watermark, in.provedTime(t.newest)-in.watermarks.MaxOutOfOrder)
		}
	}

	if watermark == math.MaxInt64 {
		return NoTime
	}
	return min(watermark, heldBefore(c))
}

func (in *Input) isIdle() bool { return in.idle && !in.hasBacklog() }

// heldBefore returns the time of the oldest record that the writers of a clock's idle inputs hold.
func heldBefore(c *Clock) int64 {
	held := int64(EndOfTime)
	for _, in := range c.inputs {
		if in.idle {
			held = min(held, in.frontier.held)
		}
	}
	return held
}

// Tick lets the wall clock act. caughtUp reports whether the input with an index is known to have no more records. It is only
// asked about inputs that have been quiet for long, so that an outage does not count as idleness.
func (t *Task) Tick(now int64, caughtUp func(input int) bool) {
	if t.o.Watermarks {
		t.noteIdleInputs(now, caughtUp)

		t.timers.seen = max(t.timers.seen, idleWatermark(&t.timers, now))
		for _, c := range t.clocks {
			if c.kind == EventTime {
				c.seen = max(c.seen, idleWatermark(c, now))
			}
		}
		t.follow()
	}

	for _, c := range t.clocks {
		if c.kind == WallTime {
			c.advance(now)
		}
	}
}

func (t *Task) noteIdleInputs(now int64, caughtUp func(input int) bool) {
	for i, in := range t.inputs {
		after := in.watermarks.IdleAfter
		quiet := after > 0 && !in.hasBacklog() && now-in.lastSeen >= after
		idle := quiet && (!in.rule.written || in.frontier.idle) && caughtUp(i)

		t.Changed = t.Changed || idle != in.idle // the readers of the output have to know
		in.idle = idle
	}
}

// idleWatermark returns a watermark that has moved on with the wall clock if all inputs of a clock are idle, or else NoTime.
func idleWatermark(c *Clock, now int64) int64 {
	lastSeen, lead := int64(0), int64(NoTime)
	for _, in := range c.inputs {
		if !in.idle {
			return NoTime
		}

		lastSeen = max(lastSeen, in.lastSeen)
		if in.time != NoTime {
			lead = max(lead, in.time-in.watermarks.MaxOutOfOrder, 0)
		}
	}

	if lead == NoTime {
		return NoTime
	}
	// From the last event, not from the wall clock itself, so that a pause in old data does not make the rest of it late.
	return min(lead+now-lastSeen, heldBefore(c))
}

// UsesWallClock reports whether Tick can have an effect.
func (t *Task) UsesWallClock() bool {
	return slices.ContainsFunc(t.inputs, func(in *Input) bool { return in.watermarks.IdleAfter > 0 }) ||
		slices.ContainsFunc(t.clocks, func(c *Clock) bool { return c.kind == WallTime })
}

// Settle makes the operators look at what they hold, and lets the later clocks follow. It must be called once the stores are
// restored, and then after some records, because a record that leaves an operator does not always tell.
func (t *Task) Settle() {
	moved := false
	for _, c := range t.clocks {
		if c.Hold.Refresh != nil {
			before := c.Hold.Oldest()
			c.Hold.Refresh()
			moved = moved || c.Hold.Oldest() != before
		}
	}

	if moved {
		t.Changed = true
		t.follow()
	}
}

// Finish closes all windows, because the input has ended.
func (t *Task) Finish() {
	t.Changed, t.finished = true, true

	// What closes by the records' own time must stay closed in the next run.
	for _, in := range t.inputs {
		in.End()
		in.frontier.advance(in.Position)
	}
	t.follow()

	t.leaping = true
	for _, c := range t.clocks {
		if c.kind == Register {
			continue
		}

		if c.observes {
			c.advance(c.seen) // with what the operators before it have just emitted
		}

		before := c.Now
		c.Ending = true
		c.advance(EndOfTime)
		c.Now, c.Ending = before, false
	}
	t.leaping = false
}
