// Package recurring has what brokers, the scheduler and clients agree on about schedules, which send a job at the times of a
// cron expression.
//
// A schedule is a record in the first partition of its queue's delay topic. The record has the job's key, value and headers.
// The last committed record with a name decides: a client adds, changes or removes a schedule by appending one, and the
// scheduler appends one with the new progress in the transaction that sends a job.
//
// The expression is the value of delay.HeaderDeliverAt, which releases before 0.8 only know as a number. So their brokers
// refuse a schedule, and their schedulers stop at one. Neither can take it for a job.
package recurring

import (
	"fmt"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/queue"
)

// The headers of a schedule, besides delay.HeaderDeliverAt.
const (
	// HeaderName has its name. Its jobs have this header too.
	HeaderName = "x-schedule"
	// HeaderZone has its time zone. Without it, that is DefaultZone.
	HeaderZone = "x-schedule-zone"
	// HeaderProgress has its Progress. The scheduler adds it.
	HeaderProgress = "klamm-schedule-progress"
)

// Never, in place of an expression, removes a schedule.
const Never = "never"

// Partition is the partition of a delay topic that has the schedules. It does not depend on the number of partitions.
const Partition = 0

// progressFormat begins with its version.
const progressFormat = "1 %d %d"

var validName = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9._-]{0,99}$`)
})

// Entry is what the headers of a record say about a schedule.
type Entry struct {
	// Name, Cron and Zone define it. Cron may be Never.
	Name, Cron, Zone string
	// Progress is nil unless the scheduler has written the record.
	Progress *Progress
}

// Progress says how far a schedule has got. Its times are milliseconds since 1970.
type Progress struct {
	// After is the time until which no run is owed.
	After int64
	// Last is the time of the last run, or 0.
	Last int64
}

// String returns the value of HeaderProgress.
func (p Progress) String() string { return fmt.Sprintf(progressFormat, p.After, p.Last) }

// Headers collects the headers of a record. The zero value has none.
type Headers struct {
	name, cron, zone, progress field
}

// field is the value of a header, and how often the record has it.
type field struct {
	value []byte
	count int
}

// Add takes one header, and keeps its value. It does not allocate.
func (h *Headers) Add(key string, value []byte) {
	var f *field
	switch key {
	case HeaderName:
		f = &h.name
	case delay.HeaderDeliverAt:
		f = &h.cron
	case HeaderZone:
		f = &h.zone
	case HeaderProgress:
		f = &h.progress
	default:
		return
	}

	*f = field{value: value, count: f.count + 1}
}

// IsSchedule reports whether the record belongs to a schedule. One without an expression is a job, even if it has HeaderName.
func (h *Headers) IsSchedule() bool {
	if h.name.count == 0 {
		return false
	}

	for _, c := range h.cron.value {
		if c < '0' || c > '9' {
			return true
		}
	}
	return false
}

// Entry returns what the headers of a schedule say. It does not check the expression and the zone.
func (h *Headers) Entry() (Entry, error) {
	if max(h.name.count, h.cron.count, h.zone.count, h.progress.count) > 1 {
		return Entry{}, fmt.Errorf("it repeats a header of its schedule; send each of %s, %s and %s once",
			HeaderName, delay.HeaderDeliverAt, HeaderZone)
	}

	e := Entry{Name: string(h.name.value), Cron: Normalize(string(h.cron.value)), Zone: DefaultZone}
	if h.zone.count > 0 {
		e.Zone = string(h.zone.value)
	}
	if h.progress.count == 0 {
		return e, CheckName(e.Name)
	}

	var p Progress
	text := string(h.progress.value)
	_, err := fmt.Sscanf(text, progressFormat, &p.After, &p.Last)
	if err != nil || p.String() != text || p.Last < 0 || p.After < p.Last || p.After > delay.MaxDue {
		return Entry{}, fmt.Errorf("header %s is %.60q, which this release cannot read; leave it to the scheduler",
			HeaderProgress, text)
	}

	e.Progress = &p
	return e, CheckName(e.Name)
}

// Check returns an error if a schedule could never run.
func (e Entry) Check() error {
	if e.Cron == Never {
		return nil
	}

	_, err := ParseCalendar(e.Cron, e.Zone)
	return err
}

// IsHeader reports whether a header belongs to a schedule and not to its job.
func IsHeader(key string) bool {
	return key == HeaderName || key == HeaderZone || key == HeaderProgress || key == delay.HeaderDeliverAt
}

// CheckHeader returns an error if the record of a schedule cannot have a header.
func CheckHeader(key string) error {
	switch lower := strings.ToLower(key); {
	case lower == queue.HeaderID:
		return fmt.Errorf("each job of a schedule gets an id of its own; leave the header %s out", key)
	case IsHeader(key):
	case IsHeader(lower): // ignoring a zone would run the jobs at other times
		return fmt.Errorf("the name of header %s has capitals; write it in lower case", key)
	case delay.IsHeader(lower):
		return fmt.Errorf("the expression of a schedule says when its jobs are due; leave the header %s out", key)
	}

	return nil
}

// Normalize returns an expression with single spaces between its fields.
func Normalize(expression string) string { return strings.Join(strings.Fields(expression), " ") }

// CheckName returns an error if a schedule cannot have a name.
func CheckName(name string) error {
	if !validName().MatchString(name) {
		return fmt.Errorf("a schedule cannot be named %.60q; use up to 100 letters, digits, '.', '_' and '-', "+
			"and begin with a letter or a digit", name)
	}

	return nil
}

// JobID returns the id of the job that a schedule sends for a time. It is the same if a restored queue sends that job again.
func JobID(queue, name string, run time.Time) string {
	return queue + "/" + name + "@" + run.UTC().Format(time.RFC3339)
}
