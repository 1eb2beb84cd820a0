package task

import "github.com/klamm/klamm/internal/protocol/taskmeta"

// shiftEntry has Input.shift.
const shiftEntry = "klamm>shift"

// Offset is the progress of an input, as the group stores it. The metadata has the task's clocks and the formats of its stores.
type Offset struct {
	Offset   int64
	Metadata string
}

// Changed reports whether the task has anything to commit.
func (t *Task) Changed() bool { return t.changed }

// Touch notes a change that no input record has caused.
func (t *Task) Touch() { t.changed = true }

// Committed notes that Offset was committed for all inputs.
func (t *Task) Committed() { t.changed = false }

// Offset returns what to commit for an input. The metadata gets the notes that it has room for.
func (t *Task) Offset(in *Input, notes ...taskmeta.Entry) Offset {
	var m taskmeta.Metadata
	m.SetProgress(t.progress(in))
	if in.shift > 0 {
		m.Add(shiftEntry, in.shift)
	}

	for _, c := range t.clocks {
		m.Add(taskmeta.ClockPrefix+c.name, c.Now)
		if c.seen > c.Now {
			m.Add(taskmeta.ClockPrefix+c.name+taskmeta.SeenSuffix, c.seen)
		}
	}

	for _, s := range t.Env.Topology.Subtopologies[t.ID.Subtopology].Stores {
		m.AddIfRoom(formatPrefix+s.Name+":"+s.Format, 0)
	}
	for _, note := range notes {
		m.AddIfRoom(note.Name, note.Value)
	}
	for _, c := range t.clocks {
		if c.late > 0 {
			m.AddIfRoom(taskmeta.LatePrefix+c.name, c.late)
		}
	}

	return Offset{in.Position, m.Encode()}
}

// Resume continues an input at a committed offset. It ignores metadata that it cannot read, such as what a reset writes.
func (t *Task) Resume(in *Input, o Offset) {
	in.Position = o.Offset
	m, ok := taskmeta.Parse(o.Metadata)
	if !ok {
		return
	}

	progress := m.Progress()
	in.time = progress.Seen
	in.shift, _ = m.Get(shiftEntry)
	t.streamTime = max(t.streamTime, in.time)
	if in.upstream != nil {
		in.upstream.bound = progress.Time
	}

	// The last run may have read a table ahead.
	if len(in.asOf) > 0 {
		t.noteReadAhead()
	}

	for _, c := range t.clocks {
		c.resume(&m)
		t.mayBeHeld = t.mayBeHeld || c.IsHeld()
		if c.kind == EventTime && t.usesWatermarks && !c.beforeLoop {
			t.watermark = max(t.watermark, c.Now)
		}
	}
}

func (c *Clock) resume(m *taskmeta.Metadata) {
	late, _ := m.Get(taskmeta.LatePrefix + c.name)
	c.late = max(c.late, late)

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
