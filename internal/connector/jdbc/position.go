package jdbc

import (
	"errors"
	"slices"
	"time"
)

// offsetSkipped is the field of an offset with the seconds to add to the clock's reading at its timestamp. Only a
// time that the clock has skipped needs it, because no point in time has that reading.
const offsetSkipped = "klamm.skipped_seconds"

// position is how far a table has been copied: up to and including the row with this time and number.
type position struct {
	// time is the value that the database compares. In a column without a zone, that is a clock's reading, labelled as
	// UTC.
	time time.Time
	// text is the time as a column of text spells it, if that is known.
	text               string
	number             int64
	hasTime, hasNumber bool
}

func parsePosition(offset map[string]any, clock *time.Location) (p position, err error) {
	known := []string{"incrementing", "timestamp", "timestamp_nanos", offsetSkipped}
	for key, value := range offset {
		if _, ok := value.(int64); !ok || !slices.Contains(known, key) {
			return p, errors.New(`an offset has whole numbers under "incrementing", "timestamp" and "timestamp_nanos", ` +
				"and nothing else")
		}
	}

	p.number, p.hasNumber = offset["incrementing"].(int64)
	if millis, ok := offset["timestamp"].(int64); ok {
		instant := time.UnixMilli(millis)
		if nanos, ok := offset["timestamp_nanos"].(int64); ok {
			instant = time.Unix(instant.Unix(), nanos)
		}

		skipped, _ := offset[offsetSkipped].(int64)
		p.time = reading(instant, clock).Add(time.Duration(skipped) * time.Second)
		p.hasTime = true
	}
	return p, nil
}

func (p position) equal(q position) bool { return p.time.Equal(q.time) && p.number == q.number }

// follows reports whether p is after q, judging by the parts that both have.
func (p position) follows(q position) bool {
	byTime, byNumber := p.hasTime && q.hasTime, p.hasNumber && q.hasNumber
	if byTime && !(byNumber && p.time.Equal(q.time)) {
		return p.time.After(q.time)
	}
	return !byNumber || p.number > q.number
}

// offset returns the position in Confluent's format, or nil if it is the beginning.
func (p position) offset(clock *time.Location) map[string]any {
	if !p.hasTime && !p.hasNumber {
		return nil
	}

	offset := map[string]any{}
	if p.hasNumber {
		offset["incrementing"] = p.number
	}
	if t := p.time; p.hasTime {
		instant := time.Date(t.Year(), t.Month(), t.Day(), t.Hour(), t.Minute(), t.Second(), t.Nanosecond(), clock)
		offset["timestamp"] = instant.UnixMilli()
		offset["timestamp_nanos"] = int64(instant.Nanosecond())
		if skipped := t.Unix() - reading(instant, clock).Unix(); skipped != 0 {
			offset[offsetSkipped] = skipped
		}
	}
	return offset
}

// reading returns what a clock shows at a point in time, labelled as UTC.
func reading(t time.Time, clock *time.Location) time.Time {
	_, seconds := t.In(clock).Zone()
	return t.UTC().Add(time.Duration(seconds) * time.Second)
}

// earliestReading returns the least that a clock shows from t on. That is less than its reading if it is about to go
// back.
func earliestReading(t time.Time, clock *time.Location) time.Time {
	now := reading(t, clock)
	if _, change := t.In(clock).ZoneBounds(); change.After(t) && reading(change, clock).Before(now) {
		return reading(change, clock)
	}
	return now
}
