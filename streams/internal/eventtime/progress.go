package eventtime

import (
	"slices"

	"github.com/klamm/klamm/internal/protocol/taskmeta"
)

// shiftEntry has Input.shift.
const shiftEntry = "klamm>shift"

// sink is a topic that the task writes.
type sink struct {
	topic string
	// inputs are those whose records reach it. holders are the clocks of the operators that hold something back on the way, and
	// keepers are the holders that keep input records.
	inputs           []*Input
	holders, keepers []*Clock
}

func (t *Task) connectSinks() {
	own := t.o.Plan.own
	for _, op := range own.Operators {
		isKnown := func(s sink) bool { return s.topic == op.Writes }
		if op.Writes == "" || slices.ContainsFunc(t.sinks, isKnown) {
			continue
		}

		writers := own.sinks(op.Writes)
		s := sink{topic: op.Writes, inputs: t.inputsOf(writers...), holders: t.holdersOf(writers...)}
		s.keepers = holdersOfRecords(s.holders)
		if len(s.inputs) > 0 {
			t.sinks = append(t.sinks, s)
			t.addDelays(&s)
		}
	}
}

// addDelays tells the inputs of a sink how long the operators in between hold results back.
func (t *Task) addDelays(s *sink) {
	var delay int64
	for _, c := range s.holders {
		delay = min(delay+c.Hold.Delay, EndOfTime)
	}

	for _, in := range s.inputs {
		in.outputDelay = max(in.outputDelay, delay)
		if t.o.Plan.isWritten(s.topic) {
			in.innerDelay = max(in.innerDelay, delay)
		}
	}
}

func (p *Plan) isWritten(topic string) bool { return p.rules[topic] != nil && p.rules[topic].written }

// holding returns what the operators hold for the sink. That may be far older than the delay suggests, if one of them has had no
// record for long. It must not count for another sink, whose records the same operator may be waiting for.
func (s *sink) holding() taskmeta.Holding {
	return taskmeta.Holding{Records: oldestOf(s.keepers), Results: oldestOf(s.holders)}
}

// progress returns what the readers of the task's output may rely on.
func (t *Task) progress(in *Input) taskmeta.Progress {
	p := taskmeta.Progress{
		Time:        in.time,
		Seen:        in.time,
		Pending:     t.o.Bounded && !t.finished && in.outputDelay > 0,
		Active:      in.active && !in.idle && !t.finished,
		InnerDelay:  max(in.innerDelay, in.shift),
		OutputDelay: max(in.outputDelay, in.shift),
		Lacks:       in.lacks,
		Merged:      in.merged,
	}
	if in.rule.written {
		p.Time = in.frontier.time
		p.Pending = p.Pending || !in.frontier.isDrained(t.newest)
	}
	return p
}

// Save adds what the task must commit with the offset of an input.
func (t *Task) Save(in *Input, m *taskmeta.Metadata) {
	if t.Merges {
		in.merged = max(in.merged, in.time)
	}
	m.SetProgress(t.progress(in))

	if in.shift > 0 {
		m.Add(shiftEntry, in.shift)
	}
	for _, s := range t.sinks {
		if slices.Contains(s.inputs, in) {
			m.AddHolding(s.topic, s.holding())
		}
	}

	for _, c := range t.clocks {
		m.Add(taskmeta.ClockPrefix+c.name, c.Now)
		if c.seen > c.Now {
			m.Add(taskmeta.ClockPrefix+c.name+taskmeta.SeenSuffix, c.seen)
		}
	}
}

// SaveCounts adds the numbers of late records, as far as there is room.
func (t *Task) SaveCounts(m *taskmeta.Metadata) {
	for _, c := range t.clocks {
		if c.Late > 0 {
			m.AddIfRoom(taskmeta.LatePrefix+c.name, c.Late)
		}
	}
}

// Resume continues with what was committed with the offset of an input.
func (t *Task) Resume(in *Input, m *taskmeta.Metadata) {
	p := m.Progress()
	in.time, in.resumed = p.Seen, p.Seen
	in.frontier.time = p.Time
	in.lacks, in.merged = p.Lacks, p.Merged
	in.shift, _ = m.Get(shiftEntry)

	if !t.o.Watermarks {
		t.timers.seen = max(t.timers.seen, in.time)
	}
	for _, c := range t.clocks {
		c.resume(m)
		t.limited = t.limited || c.IsHeld()

		if t.o.Watermarks && c.kind == EventTime && len(c.inputs) >= len(t.timers.inputs) {
			t.timers.Now = max(t.timers.Now, c.Now)
		}
	}

	if !t.o.Watermarks {
		t.timers.Now = t.resumedTime()
	}
}

// resumedTime returns the stream time of a task that does not know yet whether its inputs have a backlog.
func (t *Task) resumedTime() int64 {
	now := t.timers.seen
	for _, in := range t.inputs {
		if in.rule.written {
			now = min(now, in.frontier.time)
		}
		if len(in.lookups) > 0 {
			now = min(now, in.time)
		}
	}
	return now
}

func (c *Clock) resume(m *taskmeta.Metadata) {
	late, _ := m.Get(taskmeta.LatePrefix + c.name)
	c.Late = max(c.Late, late)

	now, ok := m.Get(taskmeta.ClockPrefix + c.name)
	if !ok && c.StartsAtSeen {
		now, ok = m.Progress().Seen, true
	}
	if !ok && c.kind != EventTime {
		return
	}

	if !ok {
		// Java wrote the offset. It emits final results only once a second, and notes under the store's name how far it has got.
		// Its other operators have emitted what had closed by the partition's time.
		now = m.Time
		if emitted, ok := m.Get(c.name); ok {
			now = emitted + c.CloseDelay
		}
	}
	c.Now = max(c.Now, now)

	if seen, ok := m.Get(taskmeta.ClockPrefix + c.name + taskmeta.SeenSuffix); ok {
		c.seen = max(c.seen, seen)
	}
}
