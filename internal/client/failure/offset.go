package failure

import (
	"fmt"
	"strconv"
	"time"
)

// A number looks like a time if that is at most this many years before or after now. Round numbers that scripts use for
// "everything", such as 1000000000 and 2147483647, are outside of that.
const yearsBefore, yearsAfter = 20, 1

// TimeAsOffset returns a failure if an offset is after end and looks like a time, and otherwise nil. end is the greatest end
// offset of the partitions that it applies to.
func TimeAsOffset(offset, end int64, now time.Time) error {
	if offset <= end {
		return nil
	}

	for _, t := range readingsOf(offset, now.Location()) {
		if isNear(t, now) {
			return &Error{
				Code: CodeUsage,
				What: fmt.Sprintf("offset %d looks like a time", offset),
				Why:  fmt.Sprintf("a number without @ is an offset, and the records end at offset %d", end),
				Try:  "write the time as @" + t.UTC().Format(time.RFC3339Nano),
			}
		}
	}

	return nil
}

// SecondsAsMillis returns a failure if a time in 1970 would be near now had its milliseconds been seconds, and otherwise nil.
func SecondsAsMillis(t, now time.Time) error {
	meant := time.Unix(t.UnixMilli(), 0)
	if t.UTC().Year() != 1970 || !isNear(meant, now) {
		return nil
	}

	return &Error{
		Code: CodeUsage,
		What: fmt.Sprintf("the time @%d is in 1970", t.UnixMilli()),
		Why:  "a number after @ counts milliseconds, and this one looks like seconds",
		Try:  "write the time as @" + meant.UTC().Format(time.RFC3339),
	}
}

// readingsOf returns the times that a number may stand for: a count since 1970, or the digits of a date.
func readingsOf(n int64, zone *time.Location) []time.Time {
	times := []time.Time{time.Unix(n, 0), time.UnixMilli(n), time.UnixMicro(n), time.Unix(0, n)}
	for _, layout := range []string{"20060102", "200601021504", "20060102150405"} {
		if t, err := time.ParseInLocation(layout, strconv.FormatInt(n, 10), zone); err == nil {
			times = append(times, t)
		}
	}

	return times
}

func isNear(t, now time.Time) bool {
	return t.After(now.AddDate(-yearsBefore, 0, 0)) && t.Before(now.AddDate(yearsAfter, 0, 0))
}
