package task

import (
	"math"
	"slices"
)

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
	watermark      int64    // without watermarks, the stream time up to the limit
	clocks         []*Clock // they move from upstream to downstream, so that what an operator emits is not late for the next one
	timers         []*Timer

	limit   int64 // what the writers of the inputs allow; it may go back, but no clock does
	ceiling int64 // later timestamps move no clock
	// leaping is set while the clocks take a large step, one after another. The results of one operator must not move the next
	// clock meanwhile, or the results of another operator, or of a join's other side, would be late.
	leaping bool
	// mayBeHeld says that a clock may be held back even without writers: it was committed that way, or a table was read ahead.
	mayBeHeld bool

	// The record that has set streamTime, if it was processed since the task's start.
	latest       *Input
	latestOffset int64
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
	// Hold is how much older than the clock the operator's results can be, because it holds them back.
	Hold int64

	timeline *timeline
	seen     int64 // the highest timestamp that was observed; Now stays behind it while the limit does
	late     int64 // records, also of earlier runs
	name     string
	node     *Node
	kind     TimeKind
	observes bool
	// beforeLoop says that the task feeds one of its own inputs, whose records do not reach this operator. Its watermark
	// leaves such inputs out, because their records may depend on what the operator holds back.
	beforeLoop bool
	onAdvance  func(before int64)
}

// NewClock adds a clock for an operator. name must be unique in the task and stable, like the name of a store. onAdvance is called
// whenever the task moves the clock, with its previous time. Observe does not call it.
func (t *Task) NewClock(node *Node, name string, kind TimeKind, onAdvance func(before int64)) *Clock {
	c := &Clock{
		Now:       NoTime,
		timeline:  &t.timeline,
		seen:      NoTime,
		name:      name,
		node:      node,
		kind:      kind,
		observes:  kind == EventTime && !t.usesWatermarks,
		onAdvance: onAdvance,
	}
	t.clocks = append(t.clocks, c)
	return c
}

// NewRegister adds a number that an operator sets, and that is committed like a clock. It starts as NoTime, and must not be lower.
func (t *Task) NewRegister(node *Node, name string) *int64 {
	return &t.NewClock(node, name, manual, func(int64) {}).Now
}

// IsStreamTime reports whether the records that reach the operator move the clock.
func (c *Clock) IsStreamTime() bool { return c.observes }

// IsHeld reports whether the clock is behind a record that it has observed, because older ones may still be on their way.
func (c *Clock) IsHeld() bool { return c.seen > c.Now }

// Detached runs f as a timer runs: a failure is not the current record's fault, so skipping that record cannot lose f's results.
func (t *Task) Detached(f func()) {
	current := t.current
	t.current = nil
	f()
	t.current = current
}

// Observe tells the clock the timestamp of a record that has reached the operator, and returns its previous time. With stream
// time, that is what moves the clock, as in Java. If the clock is held back, it follows later and calls onAdvance.
func (c *Clock) Observe(timestamp int64) (before int64) {
	before = c.Now
	if c.observes && timestamp <= c.timeline.ceiling {
		c.seen = max(c.seen, timestamp)
		if !c.timeline.leaping {
			c.Now = max(c.Now, min(timestamp, c.timeline.limit))
		}
	}
	return before
}

// observe moves the time of an input and the stream time to the current record.
func (t *Task) observe(in *Input) {
	if t.currentTime > t.ceiling {
		if t.Env.OnTimeAhead != nil {
			t.Env.OnTimeAhead(t.currentID(), t.currentTime)
		}
		return
	}

	in.time = max(in.time, t.currentTime)
	if t.currentTime > t.streamTime {
		t.streamTime = t.currentTime
		t.latest, t.latestOffset = in, t.current.Offset
	}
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
	return max(t.watermark, min(t.streamTime, t.limit))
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
		t.advanceWallClocks(now)
		t.fireTimers(WallTime, now)
	})
}

// UsesWallClock reports whether Tick can have an effect.
func (t *Task) UsesWallClock() bool {
	return slices.ContainsFunc(t.Inputs, func(in *Input) bool { return in.Source.canIdle() }) ||
		slices.ContainsFunc(t.clocks, func(c *Clock) bool { return c.kind == WallTime }) ||
		slices.ContainsFunc(t.timers, func(timer *Timer) bool { return timer.kind == WallTime && !timer.stopped })
}

// Finish closes all windows, because the input has ended.
func (t *Task) Finish() error {
	if err := t.Flush(); err != nil {
		return err
	}
	return t.guard(func() {
		t.current, t.Headers = nil, nil
		t.changed, t.finished = true, true

		// What closes by the records' own time must stay closed in the next run.
		for _, in := range t.Inputs {
			t.EndInput(in)
		}
		if t.applyBounds() || t.isAhead {
			t.followLimit()
		}

		t.leaping = true
		defer func() { t.leaping = false }()
		for _, c := range t.clocks {
			if c.kind == manual {
				continue
			}

			t.release(c)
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
		quiet := in.Source.canIdle() && in.Empty() && now-in.lastSeen >= w.IdleAfter
		idle := quiet && (in.upstream == nil || in.upstream.idle) && caughtUp(in)
		t.changed = t.changed || idle != in.idle // the readers of the output have to know
		in.idle = idle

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
		all, outside := t.slowestInputs()
		t.watermark = max(t.watermark, floor, all)
		for _, c := range t.clocks {
			if c.beforeLoop {
				c.advance(max(t.watermark, outside))
			} else if c.kind == EventTime {
				c.advance(t.watermark)
			}
		}
	} else if t.hasWriters || t.mayBeHeld {
		t.releaseClocks()
	}

	if len(t.timers) > 0 && t.EventTime() != NoTime {
		t.fireTimers(EventTime, t.EventTime())
	}
}

// slowestInputs returns the lowest watermark of the active inputs, and of those that the task does not feed itself. Each is
// math.MinInt64 if there is no such input.
func (t *Task) slowestInputs() (all, outside int64) {
	all, outside = math.MaxInt64, math.MaxInt64
	for _, in := range t.Inputs {
		if in.idle {
			continue
		}

		watermark := in.boundedTime() - in.watermarks().MaxOutOfOrder
		all = min(all, watermark)
		if !in.looped {
			outside = min(outside, watermark)
		}
	}

	if all == math.MaxInt64 {
		all = math.MinInt64
	}
	if outside == math.MaxInt64 {
		outside = math.MinInt64
	}

	return all, outside
}

// findLoops marks the inputs that the task feeds itself, and the clocks before them.
func (t *Task) findLoops(sub *Subtopology) {
	topology := t.Env.Topology
	cycle := topology.Cycle(sub)
	isLooped := func(in *Input) bool { return in.looped }
	for _, in := range t.Inputs {
		writes := func(other *Subtopology) bool { return topology.Writes(other, in.Topic) }
		in.looped = in.Source.Topic.Internal && slices.ContainsFunc(cycle, writes)
	}

	for _, c := range t.clocks {
		c.beforeLoop = c.kind == EventTime && c.Hold > 0 &&
			slices.ContainsFunc(t.Inputs, isLooped) && !slices.ContainsFunc(t.inputsOf(c.node), isLooped)
	}
}

// releaseClocks moves the clocks in stream time that were held back, as far as the limit allows.
func (t *Task) releaseClocks() {
	t.watermark = t.EventTime()
	t.mayBeHeld = false
	t.leaping = true
	for _, c := range t.clocks {
		t.release(c)
	}
	t.leaping = false
}

func (t *Task) release(c *Clock) {
	if c.seen > c.Now && t.limit > c.Now {
		t.changed = true
		c.advance(min(c.seen, t.limit))
	}
}

func (t *Task) advanceWallClocks(now int64) {
	for _, c := range t.clocks {
		if c.kind == WallTime {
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
