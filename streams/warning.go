package streams

import (
	"time"

	"github.com/klamm/klamm/streams/internal/task"
)

// Warning is a kind of event that may have changed or delayed the results, such as late records.
type Warning struct {
	// Event is its name in the log.
	Event string `json:"event"`
	// Message describes the latest one, which happened at Time.
	Message string    `json:"message"`
	Time    time.Time `json:"time"`
	// Count is how often it has happened. What is repeated after a failure counts again.
	Count int64 `json:"count"`
}

// Warnings returns what has happened in this instance since its start. They are logged too.
func (a *App) Warnings() []Warning {
	all := []Warning{}
	for _, w := range a.instance.Warnings() {
		all = append(all, Warning{Event: w.Event, Message: w.Message, Time: w.Time, Count: w.Count})
	}

	return all
}

// RecordID says where a record is. The zero value is none.
type RecordID struct {
	Topic     string
	Partition int32
	Offset    int64
}

// LateRecord is a record that has come after its window had closed, or after its matches had expired.
type LateRecord struct {
	// RecordID is the input record. It is zero for the result of a timer or of a window that has closed.
	RecordID
	// Time is the record's time, and Clock the operator's.
	Time, Clock time.Time
	// MovedBy is the record with the highest time that the task has read. It is zero if that was before the task's last start.
	MovedBy RecordID
}

// String says what is late, and why.
func (r LateRecord) String() string {
	late := task.LateRecord{RecordID: task.RecordID(r.RecordID), Time: r.Time, Clock: r.Clock, MovedBy: task.RecordID(r.MovedBy)}
	return late.String()
}

func publicLate(r task.LateRecord) LateRecord {
	return LateRecord{RecordID: RecordID(r.RecordID), Time: r.Time, Clock: r.Clock, MovedBy: RecordID(r.MovedBy)}
}
