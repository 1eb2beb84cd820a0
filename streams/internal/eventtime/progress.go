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
	// inputs are those whose records reach it, and holders the clocks of the operators that keep records on the way.
	inputs  []*Input
	holders []*Clock
}

// delay says how the operators between an input and some sinks hold results back.
type delay struct {
	longest int64
	holders []*Clock
}

func (t *Task) connectSinks() {
	for i, op := range t.o.Plan.own.Operators {
		if op.Writes == "" {
			continue
		}

		inputs, holders := t.inputsOf(i), t.holdersOf(i)
		for _, in := range inputs {
			in.output.add(holders)
			if t.o.Plan.isWritten(op.Writes) {
				in.inner.add(holders)
			}
		}

		if len(inputs) > 0 {
			t.sinks = append(t.sinks, sink{op.Writes, inputs, holdersOfRecords(holders)})
		}
	}
}

func (p *Plan) isWritten(topic string) bool { return p.rules[topic] != nil && p.rules[topic].written }

// add adds the operators on the way to one sink.
func (d *delay) add(holders []*Clock) {
	var sum int64
	for _, c := range holders {
		sum = min(sum+c.Hold.Delay, EndOfTime)
	}

	d.longest = max(d.longest, sum)
	d.holders = appendNew(d.holders, holders...)
}

// behind returns how much older than an input's time the results can be. An operator's clock may lag far behind that, because
// it has had no record for long or waits for another input, so what it holds counts too.
func (d *delay) behind(time int64) int64 { return max(d.longest, time-oldestOf(d.holders)) }

// progress returns what the readers of the task's output may rely on.
func (t *Task) progress(in *Input) taskmeta.Progress {
	p := taskmeta.Progress{
		Time:    in.time,
		Seen:    in.time,
		Pending: t.o.Bounded && !t.finished && in.output.longest > 0,
		Active:  in.active && !in.idle && !t.finished,
		Lacks:   in.lacks,
		Merged:  in.merged,
	}
	if in.rule.written {
		p.Time = in.frontier.time
		p.Pending = p.Pending || !in.frontier.isDrained(t.newest)
	}

	p.InnerDelay = max(in.inner.behind(p.Time), in.shift)
	p.OutputDelay = max(in.output.behind(p.Time), in.shift)
	return p
}

// held returns the time of the oldest record that the operators hold between an input and a topic, or EndOfTime.
func (t *Task) held(in *Input, topic string) int64 {
	held := int64(EndOfTime)
	for _, s := range t.sinks {
		if s.topic == topic && slices.Contains(s.inputs, in) {
			held = min(held, oldestOf(s.holders))
		}
	}
	return held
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
		if held := t.held(in, s.topic); held < EndOfTime {
			m.SetHeld(s.topic, held)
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
