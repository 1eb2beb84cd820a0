package text

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// ParseWallTime is ParseTime that reports whether the text has a zone. A time without one is returned in UTC.
func ParseWallTime(s string) (t time.Time, hasZone bool, err error) {
	none := time.FixedZone("none", 1) // no text has an offset of one second
	t, err = ParseTime(s, none)
	if err != nil || t.Location() != none {
		return t, err == nil, err
	}

	return t.Add(time.Second).UTC(), false, nil
}

// ParseDate parses a date as ParseTime does, and returns its start in UTC. It refuses a time of day other than the
// midnight that spreadsheets add.
func ParseDate(s string) (time.Time, error) {
	if t, err := time.Parse(time.DateOnly, s); err == nil {
		return t, nil
	}

	t, err := ParseTime(s, time.UTC)
	if err != nil {
		return t, err
	}
	if t.Hour()+t.Minute()+t.Second()+t.Nanosecond() != 0 {
		return t, fmt.Errorf("%.100q has a time of day, which a date cannot hold; remove it", s)
	}

	return time.Date(t.Year(), t.Month(), t.Day(), 0, 0, 0, 0, time.UTC), nil
}

// ParseClock parses a time of day without a zone, such as 15:04:05.5 or 3:04 PM. It returns it on 1970-01-01 in UTC.
func ParseClock(s string) (time.Time, error) {
	normal := strings.Join(strings.Fields(strings.ToUpper(s)), " ")
	for _, layout := range []string{"15:04:05", "15:04", "3:04:05 PM", "3:04 PM", "3:04PM"} {
		if t, err := time.Parse(layout, normal); err == nil {
			return t.AddDate(1970, 0, 0), nil
		}
	}

	return time.Time{}, fmt.Errorf("%.100q is not a time of day such as 15:04:05", s)
}

// SpellsDate reports whether the digits of a number are a date from 1900 to 2199, as in 20260131.
func SpellsDate(n int64) bool {
	if n < 1900_00_00 || n >= 2200_00_00 {
		return false
	}

	_, err := time.Parse("20060102", strconv.FormatInt(n, 10))
	return err == nil
}
