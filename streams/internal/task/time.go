package task

import (
	"slices"

	"github.com/klamm/klamm/streams/internal/eventtime"
)

// Operators use these names of package eventtime.
type (
	// Clock is the time of an operator.
	Clock = eventtime.Clock
	// Hold describes what an operator holds back.
	Hold = eventtime.Hold
	// TimeKind says what drives a clock or a timer.
	TimeKind = eventtime.Kind
	// Watermarks say how a source's event time advances.
	Watermarks = eventtime.Watermarks
	// Lookup says how a stream meets a table.
	Lookup = eventtime.Lookup
)

// The kinds of time, and the times that no record has.
const (
	EventTime = eventtime.EventTime
	WallTime  = eventtime.WallTime
	Register  = eventtime.Register
	NoTime    = eventtime.NoTime
	EndOfTime = eventtime.EndOfTime
)

// NewClock adds a clock for an operator, as in eventtime.Task.NewClock.
func (t *Task) NewClock(node *Node, name string, kind TimeKind, onAdvance func(before int64)) *Clock {
	return t.Time.NewClock(node.index, name, kind, onAdvance)
}

// NewRegister adds a number that an operator sets, and that is committed like a clock. It starts as NoTime, and must not be lower.
func (t *Task) NewRegister(node *Node, name string) *int64 {
	return &t.NewClock(node, name, Register, nil).Now
}

// Detached runs f as a timer runs: a failure is not the current record's fault, so skipping that record cannot lose f's results.
func (t *Task) Detached(f func()) {
	current := t.current
	t.current = nil
	f()
	t.current = current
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
func (t *Task) EventTime() int64 { return t.Time.Now() }

// Tick lets the wall clock act. caughtUp reports whether the input with an index is known to have no more records.
func (t *Task) Tick(caughtUp func(input int) bool) error {
	now := t.Env.Now()
	return t.guard(func() {
		t.current, t.Headers = nil, nil
		t.settleOnce()
		t.Time.Tick(now, caughtUp)
		t.fireTimers(WallTime, now)
	})
}

// UsesWallClock reports whether Tick can have an effect.
func (t *Task) UsesWallClock() bool { return t.Time.UsesWallClock() || t.HasTimers(WallTime) }

// HasTimers reports whether a timer of a kind is running.
func (t *Task) HasTimers(kind TimeKind) bool {
	return slices.ContainsFunc(t.timers, func(timer *Timer) bool { return timer.kind == kind && !timer.stopped })
}

// Finish closes all windows, because the input has ended.
func (t *Task) Finish() error {
	if err := t.Flush(); err != nil {
		return err
	}
	return t.guard(func() {
		t.current, t.Headers = nil, nil
		t.Time.Finish()
	})
}

// settleOnce lets the operators find what they hold in their restored stores.
func (t *Task) settleOnce() {
	if !t.settled {
		t.settled = true
		t.Time.Settle()
	}
}

func (t *Task) fireEventTimers() {
	if len(t.timers) > 0 && t.EventTime() != NoTime {
		t.fireTimers(EventTime, t.EventTime())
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
