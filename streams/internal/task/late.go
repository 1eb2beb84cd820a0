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
	what := "a result of an earlier operator"
	if r.Topic != "" {
		what = "the record in " + r.RecordID.String()
	}

	text := fmt.Sprintf("%s has the time %s, but the clock is at %s", what, FormatTime(r.Time), FormatTime(r.Clock))
	if r.MovedBy.Topic != "" {
		text += fmt.Sprintf("; the latest record is in %s", r.MovedBy)
	}

	return text
}

// FormatTime returns a time for a message.
func FormatTime(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) }

// Late counts and reports a record with a timestamp that an operator cannot process, or not fully, because of its clock.
func (t *Task) Late(c *Clock, timestamp int64) {
	c.late++
	t.Env.OnDrop("late")
	if t.Env.OnLate == nil {
		return
	}

	late := LateRecord{RecordID: t.currentID(), Time: time.UnixMilli(timestamp), Clock: time.UnixMilli(c.Now)}
	if t.latest != nil {
		late.MovedBy = RecordID{t.latest.Topic, t.ID.Partition, t.latestOffset}
	}
	t.Env.OnLate(late)
}

const adviceForLaterRows = "to join as of each record's time, " +
	"give the table's rows earlier timestamps than the records that need them"

// NoteLaterRow warns, once, that a lookup has joined a record with a row from after its time. It does so if other tasks
// write one of the inputs, which makes their order a matter of chance, or if the record is older than a whole AsOfTable.
func (t *Task) NoteLaterRow(lookup *Node, recordTime, rowTime int64) {
	if t.sawLaterRow || t.Env.OnWarning == nil {
		return
	}

	var message string
	switch {
	case t.hasWriters:
		message = "records were joined with later rows of a table, " +
			"because one side comes through a repartition or another query; " +
			adviceForLaterRows + ", and in Go give the table the option AsOf"
	case lookup.AsOf != nil && recordTime < *t.asOf[lookup.AsOf].first:
		message = "records were joined with later rows of a table, because they are older than all its rows; " +
			adviceForLaterRows
	default:
		return
	}

	t.sawLaterRow = true
	t.Env.OnWarning("streams_table_ahead", message,
		fmt.Sprintf("in task %s, a record from %s has met a row from %s",
			t.ID, FormatTime(time.UnixMilli(recordTime)), FormatTime(time.UnixMilli(rowTime))))
}

func (t *Task) currentID() RecordID {
	if t.current == nil {
		return RecordID{}
	}

	return RecordID{t.current.Topic, t.current.Partition, t.current.Offset}
}
