package task

import (
	"github.com/klamm/klamm/internal/protocol/taskmeta"
	"github.com/klamm/klamm/streams/internal/eventtime"
)

// Offset is the progress of an input, as the group stores it. The metadata has the task's clocks and the formats of its stores.
type Offset = eventtime.Offset

// Changed reports whether the task has anything to commit.
func (t *Task) Changed() bool { return t.Time.Changed }

// Touch notes a change that no input record has caused.
func (t *Task) Touch() { t.Time.Changed = true }

// Committed notes that Offset was committed for all inputs.
func (t *Task) Committed() { t.Time.Changed = false }

// Offset returns what to commit for an input. The metadata gets the notes that it has room for.
func (t *Task) Offset(in *Input, notes ...taskmeta.Entry) Offset {
	var m taskmeta.Metadata
	t.Time.Save(in.Input, &m)
	t.addNotes(&m, notes)
	t.Time.SaveCounts(&m)

	return Offset{Offset: in.Position, Metadata: m.Encode()}
}

// addNotes adds the formats of the task's stores and some notes to the metadata of an offset, as far as it has room.
func (t *Task) addNotes(m *taskmeta.Metadata, notes []taskmeta.Entry) {
	for _, s := range t.Env.Topology.Subtopologies[t.ID.Subtopology].Stores {
		m.AddIfRoom(formatPrefix+s.Name+":"+s.Format, 0)
	}
	for _, note := range notes {
		m.AddIfRoom(note.Name, note.Value)
	}
}

// Resume continues an input at a committed offset. It ignores metadata that it cannot read, such as what a reset writes.
func (t *Task) Resume(in *Input, o Offset) {
	in.Position = o.Offset
	if m, ok := taskmeta.Parse(o.Metadata); ok {
		t.Time.Resume(in.Input, &m)
		t.latestTime = max(t.latestTime, m.Progress().Seen)
	}
}
