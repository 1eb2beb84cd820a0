package types

import (
	"strings"
	"time"

	"github.com/klamm/klamm/internal/sql/sqlstate"
)

// DayMillis is the length of a day.
const DayMillis = 24 * 60 * 60 * 1000

// Date is a number of days since 1970.
type Date int32

// Time is a number of milliseconds since midnight.
type Time int32

// Timestamp is a number of milliseconds since 1970 in UTC.
type Timestamp int64

// Millis returns a date, a time or a timestamp in whole milliseconds.
func Millis(v any) int64 {
	millis, _ := splitMillis(v)
	return millis
}

// GoTime returns a date, a time or a timestamp in UTC. A time is on the first day of 1970.
func GoTime(v any) time.Time {
	millis, rest := splitMillis(v)
	return time.UnixMilli(millis).Add(time.Duration(rest) * time.Microsecond).UTC()
}

// Date returns the day of the timestamp.
func (t Timestamp) Date() Date { return Date((int64(t) - int64(t.Time())) / DayMillis) }

// Time returns the timestamp's time of day.
func (t Timestamp) Time() Time { return Time((t%DayMillis + DayMillis) % DayMillis) }

// String returns a date such as 2026-12-31.
func (d Date) String() string { return GoTime(d).Format(time.DateOnly) }

// String returns a time such as 23:59:01, and leaves out the seconds if they are 0. Like ksqlDB, it drops the milliseconds.
func (t Time) String() string { return strings.TrimSuffix(GoTime(t).Format(time.TimeOnly), ":00") }

// String returns a timestamp such as 2026-12-31T23:59:01.000.
func (t Timestamp) String() string { return GoTime(t).Format("2006-01-02T15:04:05.000") }

// ParseTimestamp reads ISO 8601, with a T or a space before the time. Any parts at the end may be missing. The default zone is UTC.
func ParseTimestamp(text string) (Timestamp, error) {
	t, err := ParseISO8601(text)
	if err != nil {
		return 0, err
	}

	return Timestamp(t.UnixMilli()), nil
}

// ParseISO8601 is ParseTimestamp with all digits and the offset.
func ParseISO8601(text string) (time.Time, error) {
	usual := text // package time has a shortcut for this layout
	if len(text) == len(time.DateOnly) {
		usual += "T00:00:00Z"
	}
	if t, err := time.Parse(time.RFC3339, usual); err == nil {
		return t, nil
	}

	date, clock, _ := strings.Cut(strings.Replace(strings.TrimSpace(text), " ", "T", 1), "T")
	zone := "Z"
	if i := strings.IndexAny(clock, "Z+-"); i >= 0 {
		clock, zone = strings.TrimSpace(clock[:i]), clock[i:]
	}
	date += strings.Repeat("-01", max(2-strings.Count(date, "-"), 0))
	if clock == "" {
		clock = "00"
	}
	clock += strings.Repeat(":00", max(2-strings.Count(clock, ":"), 0))
	for _, zoneLayout := range []string{"Z07:00", "Z0700", "Z07"} {
		if t, err := time.Parse("2006-01-02T15:04:05"+zoneLayout, date+"T"+clock+zone); err == nil {
			return t, nil
		}
	}
	return time.Time{}, sqlstate.InvalidDatetimeFormat.Errorf(
		"the text is not a timestamp such as 2026-12-31T23:59:01.000")
}

// ParseDate reads a date such as 2026-12-31. The day and the month may be missing.
func ParseDate(text string) (Date, error) {
	t, err := ParseTimestamp(text)
	if err != nil || strings.Contains(text, ":") {
		return 0, sqlstate.InvalidDatetimeFormat.Errorf("the text is not a date such as 2026-12-31")
	}
	return t.Date(), nil
}

// ParseTime reads a time such as 23:59:01.5. The seconds may be missing.
func ParseTime(text string) (Time, error) {
	t, err := ParseTimestamp("1970-01-01T" + strings.TrimSpace(text))
	if err != nil || !strings.Contains(text, ":") {
		return 0, sqlstate.InvalidDatetimeFormat.Errorf("the text is not a time such as 23:59:01")
	}
	return t.Time(), nil
}
