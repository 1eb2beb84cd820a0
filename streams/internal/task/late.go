package task

import (
	"fmt"
	"time"
)

// RecordID says where a record is. The zero value is none.
type RecordID struct {
	Topic     string
	Partition int32
	Offset    int64
}

// String returns the id for a message.
func (id RecordID) String() string {
	return fmt.Sprintf("topic %s, partition %d, offset %d", id.Topic, id.Partition, id.Offset)
}

// name returns the subject of a sentence about the record.
func (id RecordID) name() string {
	if id.Topic == "" {
		return "a result of an earlier operator"
	}
	return "the record in " + id.String()
}

// LateRecord is a record that has come after its operator's clock had passed it.
type LateRecord struct {
	// RecordID is the input record. It is zero if a timer or a closing window has caused the late one.
	RecordID
	Time, Clock time.Time
	// MovedBy has the highest timestamp that the task has read. It is zero if that was before the task's last start.
	MovedBy RecordID
}

// String says what is late, and why.
func (r LateRecord) String() string {
	text := fmt.Sprintf("%s has the time %s, but the clock is at %s", r.name(), FormatTime(r.Time), FormatTime(r.Clock))
	if r.MovedBy.Topic != "" {
		text += fmt.Sprintf("; the latest record is in %s", r.MovedBy)
	}

	return text
}

// FormatTime returns a time for a message.
func FormatTime(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) }

// Late counts and reports a record with a timestamp that an operator cannot process, or not fully, because of its clock.
func (t *Task) Late(c *Clock, timestamp int64) {
	c.Late++
	t.Env.OnDrop("late")
	if t.Env.OnLate == nil {
		return
	}

	late := LateRecord{RecordID: t.currentID(), Time: time.UnixMilli(timestamp), Clock: time.UnixMilli(c.Now)}
	late.MovedBy = t.latest
	t.Env.OnLate(late)
}

// Doubt reports that the result of the current record may be wrong. The message must be constant. facts gets a name for the
// record.
func (t *Task) Doubt(event, message string, facts func(record string) string) {
	if t.Env.OnDoubt == nil {
		return
	}

	id := t.currentID()
	t.Env.OnDoubt(event, message, func() string { return facts(id.name()) })
}

func (t *Task) currentID() RecordID {
	if t.current == nil {
		return RecordID{}
	}

	return RecordID{t.current.Topic, t.current.Partition, t.current.Offset}
}
