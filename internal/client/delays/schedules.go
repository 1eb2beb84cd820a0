package delays

import (
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/protocol/recurring"
)

// IsSchedule reports whether a record of a delay topic belongs to a schedule, and so is not to be delivered.
func IsSchedule(r *kgo.Record) bool {
	headers := scheduleHeaders(r)
	return headers.IsSchedule()
}

// ApplySchedule updates a table with the next record of a schedule, and returns the schedule's name.
func ApplySchedule(table recurring.Table, r *kgo.Record) (name string, err error) {
	headers := scheduleHeaders(r)
	e, err := headers.Entry()
	if err != nil {
		return "", err
	}

	table.Apply(e, r.Offset, r.Timestamp.UnixMilli())
	return e.Name, nil
}

// ScheduleName returns the name of the schedule that a record belongs to, or "".
func ScheduleName(r *kgo.Record) string {
	headers := scheduleHeaders(r)
	if !headers.IsSchedule() {
		return ""
	}

	e, _ := headers.Entry() // a malformed record belongs to none
	return e.Name
}

func scheduleHeaders(r *kgo.Record) (headers recurring.Headers) {
	for _, h := range r.Headers {
		headers.Add(h.Key, h.Value)
	}
	return headers
}
