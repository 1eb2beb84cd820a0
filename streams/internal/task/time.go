package task

import "math"

// EndOfTime is the time of all clocks at the end of bounded input. Adding a window's size to it does not overflow.
const EndOfTime = math.MaxInt64 / 4

// TimeKind says what drives a clock or a timer.
type TimeKind int

// The kinds of time.
const (
	// EventTime is the stream time, or the watermark if a source of the task has watermarks.
	EventTime TimeKind = iota
	// WallTime is the clock of the machine.
	WallTime
	// manual is the kind of a register, which only its operator changes.
	manual
)

// timeline is the time of a task.
type timeline struct {
	streamTime     int64 // the highest timestamp of any input
	usesWatermarks bool
	watermark      int64
	clocks         []*Clock
	timers         []*Timer
}

// Clock is the time by which an operator closes windows and drops late records. It is committed with the task's offsets.
type Clock struct {
	// Now is the time in ms since 1970, or NoTime.
	Now int64
	// Ending is set while OnAdvance runs at the end of bounded input. The operator must emit its open windows and keep their
	// state, because Now goes back afterwards.
	Ending bool
	// CloseDelay is how long after its end a window closes. Java commits the end up to which it has emitted final results, and
	// Resume needs the delay to turn that into a time of this clock.
	CloseDelay int64

	name      string
	node      *Node
	kind      TimeKind
	observes  bool
	onAdvance func(before int64)
}

// NewClock adds a clock for an operator. name must be unique in the task and stable, like the name of a store. onAdvance is called
// whenever the task moves the clock, with its previous time. Observe does not call it.
func (t *Task) NewClock(node *Node, name string, kind TimeKind, onAdvance func(before int64)) *Clock {
	c := &Clock{Now: NoTime, name: name, node: node, kind: kind, observes: kind == EventTime && !t.usesWatermarks, onAdvance: onAdvance}
	t.clocks = append(t.clocks, c)
	return c
}

// NewRegister adds a number that an operator sets, and that is committed like a clock. It starts as NoTime, and must not be lower.
func (t *Task) NewRegister(node *Node, name string) *int64 {
	return &t.NewClock(node, name, manual, func(int64) {}).Now
}

// IsStreamTime reports whether the records that reach the operator move the clock.
func (c *Clock) IsStreamTime() bool { return c.observes }

// Detached runs f as a timer runs: a failure is not the current record's fault, so skipping that record cannot lose f's results.
func (t *Task) Detached(f func()) {
	current := t.current
	t.current = nil
	f()
	t.current = current
}

// Observe tells the clock the timestamp of a record that has reached the operator, and returns its previous time. With stream
// time, that is what moves the clock, as in Java.
func (c *Clock) Observe(timestamp int64) (before int64) {
	before = c.Now
	if c.observes {
		c.Now = max(c.Now, timestamp)
	}
	return before
}

func (c *Clock) advance(now int64) {
	if before := c.Now; now > before {
		c.Now = now
		c.onAdvance(before)
	}
}

// Timer calls a function at intervals.
type Timer struct {
	kind     TimeKind
	interval int64
	due      int64
	fire     func(now int64)
	stopped  bool
}

// Schedule starts a timer. As in Java, a timer in event time first fires with the first record, and then at multiples of the
// interval, which is in ms. Intervals that were missed do not fire.
func (t *Task) Schedule(kind TimeKind, interval int64, fire func(now int64)) *Timer {
	timer := &Timer{kind: kind, interval: interval, fire: fire}
	if kind == WallTime {
		timer.due = t.Env.Now() + interval
	}
	t.timers = append(t.timers, timer)
	return timer
}

// Stop stops the timer.
func (timer *Timer) Stop() { timer.stopped = true }

// EventTime returns the task's watermark or stream time, or NoTime.
func (t *Task) EventTime() int64 {
	if t.usesWatermarks {
		return t.watermark
	}
	return t.streamTime
}

// Tick lets the wall clock act. caughtUp reports whether an input is known to have no more records. It is only asked about inputs
// that have been quiet for long, so that an outage does not count as idleness.
func (t *Task) Tick(caughtUp func(*Input) bool) error {
	now := t.Env.Now()
	return t.guard(func() {
		t.current, t.Headers = nil, nil
		if t.usesWatermarks {
			t.advanceEventTime(t.idleWatermark(now, caughtUp))
		}
		t.advanceClocks(WallTime, now)
		t.fireTimers(WallTime, now)
	})
}

// Finish closes all windows, because the input has ended.
func (t *Task) Finish() error {
	if err := t.Flush(); err != nil {
		return err
	}
	return t.guard(func() {
		t.current, t.Headers, t.changed = nil, nil, true
		for _, c := range t.clocks {
			if c.kind == manual {
				continue
			}
			before := c.Now
			c.Ending = true
			c.advance(EndOfTime)
			c.Now, c.Ending = before, false
		}
	})
}

// idleWatermark marks quiet inputs as idle. If all are, it returns a watermark that has moved on with the wall clock.
func (t *Task) idleWatermark(now int64, caughtUp func(*Input) bool) int64 {
	allIdle, lastSeen, lead := true, int64(0), int64(NoTime)
	for _, in := range t.Inputs {
		w := in.watermarks()
		in.idle = w.IdleAfter > 0 && in.Empty() && now-in.lastSeen >= w.IdleAfter && caughtUp(in)
		allIdle, lastSeen = allIdle && in.idle, max(lastSeen, in.lastSeen)
		if in.time != NoTime {
			lead = max(lead, in.time-w.MaxOutOfOrder, 0)
		}
	}
	if !allIdle || lead == NoTime {
		return math.MinInt64
	}
	// From the last event, not from the wall clock itself, so that a pause in old data does not make the rest of it late.
	return lead + now - lastSeen
}

// advanceEventTime moves the watermark to the slowest active input, or to at least floor, and fires the timers in event time.
func (t *Task) advanceEventTime(floor int64) {
	if t.usesWatermarks {
		slowest := int64(math.MaxInt64)
		for _, in := range t.Inputs {
			if !in.idle {
				slowest = min(slowest, in.time-in.watermarks().MaxOutOfOrder)
			}
		}
		if slowest != math.MaxInt64 {
			floor = max(floor, slowest)
		}
		t.watermark = max(t.watermark, floor)
		t.advanceClocks(EventTime, t.watermark)
	}
	if now := t.EventTime(); len(t.timers) > 0 && now != NoTime {
		t.fireTimers(EventTime, now)
	}
}

// advanceClocks goes downstream, so that what an operator emits is not late for the next one.
func (t *Task) advanceClocks(kind TimeKind, now int64) {
	for _, c := range t.clocks {
		if c.kind == kind {
			c.advance(now)
		}
	}
}

func (t *Task) fireTimers(kind TimeKind, now int64) {
	for _, timer := range t.timers {
		if timer.kind == kind && !timer.stopped && now >= timer.due {
			timer.due += ((now-timer.due)/timer.interval + 1) * timer.interval
			timer.fire(now)
		}
	}
}

func (in *Input) watermarks() Watermarks {
	if in.Source.Watermarks == nil {
		return Watermarks{}
	}
	return *in.Source.Watermarks
}
