package jdbc

import (
	"errors"
	"time"
)

// position is how far a table has been copied: up to and including the row with this time and number.
type position struct {
	time      time.Time // zero if the mode has none
	number    int64
	hasNumber bool
}

func (p position) equal(q position) bool { return p.time.Equal(q.time) && p.number == q.number }

// offset returns the position in Confluent's format, or nil if it is the beginning.
func (p position) offset() map[string]any {
	offset := map[string]any{}
	if p.hasNumber {
		offset["incrementing"] = p.number
	}
	if !p.time.IsZero() {
		offset["timestamp"], offset["timestamp_nanos"] = p.time.UnixMilli(), int64(p.time.Nanosecond())
	}
	if len(offset) == 0 {
		return nil
	}
	return offset
}

func parsePosition(offset map[string]any) (p position, err error) {
	for key, value := range offset {
		if _, ok := value.(int64); !ok || key != "incrementing" && key != "timestamp" && key != "timestamp_nanos" {
			return p, errors.New(`an offset has whole numbers under "incrementing", "timestamp" and "timestamp_nanos", and nothing else`)
		}
	}
	p.number, p.hasNumber = offset["incrementing"].(int64)
	if millis, ok := offset["timestamp"].(int64); ok {
		p.time = time.UnixMilli(millis)
		if nanos, ok := offset["timestamp_nanos"].(int64); ok {
			p.time = time.Unix(p.time.Unix(), nanos)
		}
	}
	return p, nil
}
