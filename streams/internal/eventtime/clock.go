package eventtime

import "slices"

// Kind says what drives a clock.
type Kind int

// The kinds of clocks.
const (
	// EventTime is the stream time, or the watermark if a source of the task has watermarks.
	EventTime Kind = iota
	// WallTime is the clock of the machine.
	WallTime
	// Register is a number that only its operator changes.
	Register
)

// Clock is the time by which an operator closes windows and drops late records. It is committed with the task's offsets.
type Clock struct {
	// Now is NoTime at first.
	Now int64
	// Ending is set while the clock advances at the end of bounded input. The operator must emit its open windows and keep their
	// state, because Now goes back afterwards.
	Ending bool
	// CloseDelay is how long after its end a window closes. Java commits the end up to which it has emitted final results, and
	// Resume needs the delay to turn that into a time of this clock.
	CloseDelay int64
	// Hold must be set, while the task is created, by an operator that holds records or results back.
	Hold Hold
	// Impatient may be set then too. The clock does not wait for what other operators hold once their input has run out.
	Impatient bool
	// StartsAtSeen may be set then for a register. If the task has run without it, it starts at the highest timestamp of that
	// run.
	StartsAtSeen bool
	// Late counts the late records, also of earlier runs.
	Late int64

	task      *Task
	name      string
	operator  int
	kind      Kind
	observes  bool
	onAdvance func(before int64)

	// Now follows seen, which is the highest timestamp or watermark so far, up to limit. That may go back, but Now does not.
	seen, limit int64
	sources     []*Input // whose records reach the operator
	inputs      []*Input // whose next records may be older
	holders     []*Clock // of the operators before this one that hold something back
}

// Hold describes what an operator holds back. No later clock of its task passes that.
type Hold struct {
	// Delay is how much older than the clock its results can be.
	Delay int64
	// Oldest returns a time before which it holds nothing. It is called for each record.
	Oldest func() int64
	// Refresh makes Oldest exact. It is set for an operator that holds input records, and then the readers of the task's output
	// wait for those too, even if the task has no more input.
	Refresh func()
}

// NewClock adds a clock for an operator. name must be unique in the task and stable, like the name of a store. onAdvance is
// called whenever the task moves the clock, with its previous time. Observe does not call it.
func (t *Task) NewClock(operator int, name string, kind Kind, onAdvance func(before int64)) *Clock {
	c := &Clock{
		Now:       NoTime,
		task:      t,
		name:      name,
		operator:  operator,
		kind:      kind,
		observes:  kind == EventTime && !t.o.Watermarks,
		onAdvance: onAdvance,
		seen:      NoTime,
		limit:     EndOfTime,
	}
	t.clocks = append(t.clocks, c)
	return c
}

// IsStreamTime reports whether the records that reach the operator move the clock.
func (c *Clock) IsStreamTime() bool { return c.observes }

// IsHeld reports whether the clock is behind a record that it has observed, because older ones may still be on their way.
func (c *Clock) IsHeld() bool { return c.seen > c.Now }

// Observe tells the clock the timestamp of a record that has reached the operator, and returns its previous time. With stream
// time, that is what moves the clock, as in Java. If the clock is held back, it follows later and calls onAdvance.
func (c *Clock) Observe(timestamp int64) (before int64) {
	before = c.Now
	if c.observes && timestamp <= c.task.ceiling {
		c.seen = max(c.seen, timestamp)
		if !c.task.leaping {
			c.Now = max(c.Now, min(timestamp, c.limit))
		}
	}
	return before
}

// Resumed returns the highest timestamp that the inputs of the clock had when the task started, or NoTime.
func (c *Clock) Resumed() int64 {
	resumed := int64(NoTime)
	for _, in := range c.sources {
		resumed = max(resumed, in.resumed)
	}
	return resumed
}

// NoteLack says that an operator's results up to a time lack some updates, because it has got their records too late.
func (t *Task) NoteLack(until int64) {
	// Without a current record, the operator has got one that was held since before the task started.
	for _, in := range t.inputs {
		if in == t.current || t.current == nil {
			in.lacks = max(in.lacks, until)
		}
	}
}

// Lacks returns the time up to which the inputs of the clock may lack updates, because they were merged or compacted.
func (c *Clock) Lacks() (until int64) {
	for _, in := range c.sources {
		until = max(until, in.lacks)
	}
	return until
}

// IsBehindGap reports whether Input.IsBehindGap holds for an input of the clock.
func (c *Clock) IsBehindGap() bool { return slices.ContainsFunc(c.sources, (*Input).IsBehindGap) }

func (c *Clock) advance(now int64) {
	if before := c.Now; now > before {
		c.Now = now
		c.onAdvance(before)
	}
}

// oldestOf returns a time before which some operators hold nothing.
func oldestOf(holders []*Clock) int64 {
	oldest := int64(EndOfTime)
	for _, c := range holders {
		if !c.observes || max(c.seen, c.Now) != NoTime { // otherwise no record has reached it
			oldest = min(oldest, c.Hold.Oldest())
		}
	}
	return oldest
}
