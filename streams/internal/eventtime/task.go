package eventtime

import (
	"math"
	"slices"
)

// Wait is why a task has no record to process.
type Wait int

// The waits. From WaitTable on, the next record has arrived but cannot be processed yet.
const (
	// NoWait says that the next record can be processed.
	NoWait Wait = iota
	// WaitRecords says that the task has processed all that it knows of.
	WaitRecords
	// WaitFetch says that an input has records that have not arrived, and may be the oldest.
	WaitFetch
	// WaitWriter says that the task is far ahead of another writer of its output.
	WaitWriter
	// WaitTable says that a table may lack updates from before the next record of a stream.
	WaitTable
	// WaitGrace says that such updates may still be written.
	WaitGrace
)

// Options describe a task.
type Options struct {
	Plan      *Plan
	Partition int32
	// Watermarks says that a source of its stage has watermarks.
	Watermarks bool
	// MaxTimeAhead is how far a record may be ahead of the wall clock and still move a clock; 0 means no limit.
	MaxTimeAhead int64
	// Bounded says that the task will be finished.
	Bounded bool
	// OnAdvance is called after the clocks have followed a record, a proof or the wall clock.
	OnAdvance func()
}

// Task is the time of one task. After its inputs and clocks are added, Connect must be called.
type Task struct {
	// Changed says that the task has something to commit. The machine only sets it.
	Changed bool
	// Merges says that an operator may merge the updates of a key.
	Merges bool

	o      Options
	inputs []*Input
	clocks []*Clock // they move from upstream to downstream, so that what an operator emits is not late for the next one
	timers Clock    // the time of the task as a whole
	sinks  []sink

	// polls says that the task needs a Poller, reorders that it does not always take the oldest record next, and limited that
	// something can hold a clock back.
	polls, reorders, limited bool
	// leaping is set while the clocks take a large step, one after another. The results of one operator must not move the next
	// clock meanwhile, or the results of another operator, or of a join's other side, would be late.
	leaping  bool
	finished bool
	ceiling  int64 // later timestamps move no clock

	// lastPoll is the latest poll that has begun, and newest the first that began after all processed records had arrived.
	lastPoll, newest int64

	current *Input // of the latest record
	wait    Wait
	waiting *Input  // the stream of WaitTable and WaitGrace
	awaited *lookup // what it waits for
	lead    lead
	stall   stall
}

// NewTask returns a task without inputs and clocks.
func NewTask(o Options) *Task {
	t := &Task{o: o, ceiling: math.MaxInt64, wait: WaitRecords}
	t.timers = Clock{Now: NoTime, task: t, seen: NoTime, limit: EndOfTime, onAdvance: func(int64) {}}
	return t
}

// AddInput adds a partition of a source. watermarks is nil for stream time.
func (t *Task) AddInput(topic string, watermarks *Watermarks, now int64) *Input {
	in := &Input{
		Topic:     topic,
		Position:  -1,
		partition: t.o.Partition,
		rule:      t.o.Plan.rules[topic],
		time:      NoTime,
		resumed:   NoTime,
		lastSeen:  now,
		frontier:  newFrontier(),
	}
	if watermarks != nil {
		in.watermarks, in.active = *watermarks, true
	}

	t.inputs = append(t.inputs, in)
	return in
}

// AddPartition is AddInput for a task that reads all partitions of its sources, by stream time.
func (t *Task) AddPartition(topic string, partition int32) *Input {
	in := t.AddInput(topic, nil, 0)
	in.partition = partition
	in.Position = 0
	return in
}

// Connect applies the plan to the inputs and clocks.
func (t *Task) Connect() {
	slices.SortStableFunc(t.clocks, func(a, b *Clock) int { return a.operator - b.operator })

	lookups := map[*rule][]lookup{} // the partitions of a topic share them
	for _, in := range t.inputs {
		if lookups[in.rule] == nil {
			lookups[in.rule] = t.lookupsOf(in.rule)
		}

		in.lookups = lookups[in.rule]
		t.reorders = t.reorders || len(in.lookups) > 0
		t.polls = t.polls || t.reorders || in.rule.written
	}

	t.limited = t.polls
	for _, c := range t.clocks {
		c.sources = t.inputsOf(c.operator)
		if c.kind == EventTime {
			t.connectClock(c)
		}
	}

	// The watermark of a table that is read ahead says nothing about the streams.
	t.timers.inputs = t.inputs
	if streams := slices.DeleteFunc(slices.Clone(t.inputs), isAhead); t.o.Watermarks && len(streams) > 0 {
		t.timers.inputs = streams
	}

	t.connectSinks()
	t.updateLimits()
}

// lookupsOf returns a lookup for each input that the records of a source wait for.
func (t *Task) lookupsOf(source *rule) (lookups []lookup) {
	for _, r := range source.lookups {
		holders := holdersOfRecords(t.holdersOf(r.tables...))
		for _, table := range t.inputs {
			if table.Topic == r.topic {
				lookups = append(lookups, lookup{r.Lookup, table, holders, len(r.tables) == 0})
			}
		}
	}
	return lookups
}

// connectClock gives a clock what holds it back. Besides the inputs that reach it, those are the ones that are read in step with
// them, unless they may wait for this clock.
func (t *Task) connectClock(c *Clock) {
	c.inputs = slices.Clone(c.sources)
	if !slices.ContainsFunc(c.inputs, isAhead) {
		for _, in := range t.inputs {
			if !in.rule.ahead && !in.rule.looped {
				c.inputs = appendNew(c.inputs, in)
			}
		}
	}

	c.holders = slices.DeleteFunc(t.holdersOf(c.operator), func(other *Clock) bool {
		return other.operator == c.operator || c.Impatient && !other.Impatient
	})
	t.limited = t.limited || len(c.holders) > 0
}

func isAhead(in *Input) bool { return in.rule.ahead }

// input returns nil if the task has no partition of a topic.
func (t *Task) input(topic string) *Input {
	if i := slices.IndexFunc(t.inputs, func(in *Input) bool { return in.Topic == topic }); i >= 0 {
		return t.inputs[i]
	}
	return nil
}

// inputsOf returns the inputs whose records reach some operators.
func (t *Task) inputsOf(operators ...int) []*Input {
	topics := t.o.Plan.own.sources(operators...)
	return slices.DeleteFunc(slices.Clone(t.inputs), func(in *Input) bool { return !slices.Contains(topics, in.Topic) })
}

// holdersOf returns the clocks that hold something back on the way to some operators, including their own.
func (t *Task) holdersOf(operators ...int) []*Clock {
	path := t.o.Plan.own.path(operators...)
	return slices.DeleteFunc(slices.Clone(t.clocks), func(c *Clock) bool {
		return c.kind != EventTime || c.Hold.Oldest == nil || !slices.Contains(path, c.operator)
	})
}

func holdersOfRecords(holders []*Clock) []*Clock {
	return slices.DeleteFunc(slices.Clone(holders), func(c *Clock) bool { return c.Hold.Refresh == nil })
}

// Next returns the input whose record comes next, or nil and the reason. It may move the clocks.
func (t *Task) Next(now int64) (*Input, Wait) {
	if t.o.MaxTimeAhead > 0 {
		t.ceiling = now + t.o.MaxTimeAhead
	}

	if t.applyProofs() {
		t.follow()
	}

	var in *Input
	in, t.wait = t.choose()
	if in == nil && t.reorders {
		t.follow() // a backlog that held the clocks back may have ended
	}
	return in, t.wait
}

// applyProofs skips what is no record, applies the proofs that the inputs have reached, and reports whether there were any.
func (t *Task) applyProofs() (applied bool) {
	for _, in := range t.inputs {
		if !in.head.offered && in.Position < in.fetched {
			in.Position = in.fetched
			t.Changed = true
		}

		if in.frontier.isDue(in.Position) {
			before := t.progress(in)
			in.frontier.advance(in.Position)
			t.Changed = t.Changed || t.progress(in) != before
			applied = true
		}
	}
	return applied
}

// choose returns the input with the oldest record, or a table that this record waits for.
func (t *Task) choose() (oldest *Input, _ Wait) {
	if t.lead.pausedBy != "" {
		return nil, WaitWriter
	}

	for _, in := range t.inputs {
		switch {
		case !in.head.offered && in.fetched < in.end:
			return nil, WaitFetch
		case in.head.offered && (oldest == nil || in.precedes(oldest)):
			oldest = in
		}
	}

	switch {
	case oldest == nil:
		return nil, WaitRecords
	case len(oldest.lookups) == 0:
		return oldest, NoWait
	}
	return t.chooseFor(oldest)
}

// precedes orders the next records of two inputs. A stream meets the updates that have its own time.
func (in *Input) precedes(other *Input) bool {
	return in.head.time < other.head.time || in.head.time == other.head.time && other.rule.stream && !in.rule.stream
}

// chooseFor returns a stream if its next record can be looked up, and otherwise a table that lacks updates.
func (t *Task) chooseFor(stream *Input) (*Input, Wait) {
	var table *Input
	wait := NoWait
	for i := range stream.lookups {
		l := &stream.lookups[i]
		w := l.wait(stream, t.newest)
		if w == NoWait {
			continue
		}

		if wait != WaitTable {
			wait = w
			t.waiting, t.awaited = stream, l
		}
		if l.table.head.offered && (table == nil || l.table.precedes(table)) {
			table = l.table
		}
	}

	switch {
	case wait == NoWait:
		return stream, NoWait
	case table != nil:
		return table, NoWait
	}
	return nil, wait
}

// Begin must be called before the operators get the record that Next has chosen. It reports whether the record moves the time,
// which it does not if it is too far ahead of the wall clock.
func (t *Task) Begin(in *Input, now int64) (moves bool) {
	t.Changed = true
	t.current = in
	t.lead.records++
	in.lastSeen, in.idle = now, false

	if moves = in.head.time <= t.ceiling; moves {
		in.time = max(in.time, in.head.time)
	}
	if moves && !t.o.Watermarks {
		t.timers.seen = max(t.timers.seen, in.time)
	}
	if in.head.offset < in.gapEnd {
		in.lacks = max(in.lacks, in.time)
	}

	if t.polls {
		t.newest = max(t.newest, min(in.arrived().poll, t.lastPoll+1))
	}
	if t.limited {
		t.updateLimits()
	}
	if !t.o.Watermarks {
		t.timers.Now = max(t.timers.Now, min(t.timers.seen, t.timers.limit))
	}
	return moves
}

// End must be called after that record has passed the operators, and the input has passed it. shift is how much older than the
// record its oldest result was, or negative if it had none.
func (t *Task) End(in *Input, shift int64) {
	if shift >= 0 {
		in.shift = shift
	}

	if t.limited || t.o.Watermarks {
		t.follow()
	} else {
		t.o.OnAdvance()
	}
}

// HasWriters reports whether known applications write one of the task's inputs.
func (t *Task) HasWriters() bool {
	return slices.ContainsFunc(t.inputs, func(in *Input) bool { return in.rule.written })
}

// Now returns the task's watermark or stream time, or NoTime.
func (t *Task) Now() int64 { return t.timers.Now }
