package text

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// ErrAmbiguousDate matches the error for a date such as 01/02/2026.
var ErrAmbiguousDate = errors.New("the day and the month can be read both ways; write the date as YYYY-MM-DD")

// maxTime is more than the length of any spelling of a time.
const maxTime = 100

// ParseTime parses a date, or a date and time, in a common spelling: ISO 8601 and what databases, programming languages,
// mail and spreadsheets make of it. A time without a zone is in loc. It refuses what it would have to guess: dates such as
// 01/02/2026, years with two digits, and abbreviations of zones other than UTC and GMT.
func ParseTime(s string, loc *time.Location) (time.Time, error) {
	if t, err := time.Parse(time.RFC3339Nano, s); err == nil {
		return t, nil
	}
	if len(s) <= maxTime {
		normal, loc := normalizeTime(s, loc)
		first, firstOK := parseLayouts(normal, loc, "1/2/2006")
		second, secondOK := parseLayouts(normal, loc, "2/1/2006")
		switch {
		case firstOK && secondOK && !first.Equal(second):
			return time.Time{}, fmt.Errorf("%q: %w", s, ErrAmbiguousDate)
		case firstOK:
			return first, nil
		case secondOK:
			return second, nil
		}
		if t, ok := parseLayouts(normal, loc, "2006-1-2", "2006/1/2", "2006.1.2", "20060102", "2.1.2006",
			"2 Jan 2006", "2 January 2006", "2-Jan-2006", "Jan 2 2006", "January 2 2006"); ok {
			return t, nil
		}
	}
	return time.Time{}, fmt.Errorf("%.100q is not a time such as 2026-01-31T15:04:05Z or 2026-01-31", s)
}

// normalizeTime reduces a spelling to date, time and offset in upper case, with single spaces. It returns the zone for a
// time without an offset.
func normalizeTime(s string, loc *time.Location) (string, *time.Location) {
	s = strings.ToUpper(s)
	if before, _, ok := strings.Cut(s, "["); ok && strings.HasSuffix(s, "]") && hasOffset(before) {
		s = before // Java adds the zone's name to the offset
	}
	words := strings.Fields(strings.ReplaceAll(s, ", ", " "))
	if len(words) > 1 && isWeekday(words[0]) {
		words = words[1:]
	}
	if n := len(words) - 1; n > 0 && (words[n] == "UTC" || words[n] == "GMT") {
		words, loc = words[:n], time.UTC
	} else if n > 1 && isOffset(words[n-1]) && strings.Trim(words[n], "ABCDEFGHIJKLMNOPQRSTUVWXYZ") == "" {
		words = words[:n] // Go adds the zone's abbreviation to the offset
	}
	return strings.Join(words, " "), loc
}

// hasOffset reports whether s ends in Z or an offset such as +01:00.
func hasOffset(s string) bool {
	return strings.HasSuffix(s, "Z") || len(s) > 6 && isOffset(s[len(s)-6:])
}

// isOffset reports whether s is an offset such as +0100 or -05:00.
func isOffset(s string) bool {
	_, err := strconv.Atoi(strings.Replace(s, ":", "", 1))
	return err == nil && (s[0] == '+' || s[0] == '-')
}

// isWeekday reports whether s is the English name of a day in upper case, or its first three letters.
func isWeekday(s string) bool {
	for day := range time.Weekday(7) {
		if name := strings.ToUpper(day.String()); s == name || s == name[:3] {
			return true
		}
	}
	return false
}

// parseLayouts parses s as one of the dates, followed by any time of day and any offset.
func parseLayouts(s string, loc *time.Location, dates ...string) (time.Time, bool) {
	for _, date := range dates {
		t, err := time.ParseInLocation(date, s, loc)
		if err == nil {
			return t, true
		}
		if bad, ok := errors.AsType[*time.ParseError](err); !ok || !strings.Contains(bad.Message, "extra text") {
			continue // the date itself does not match
		}
		for _, clock := range []string{"T15:04:05", " 15:04:05", "T15:04", " 15:04", "T150405", " 3:04:05 PM", " 3:04 PM"} {
			for _, zone := range []string{"", "Z07:00", "Z0700", "Z07", " Z07:00", " Z0700", " Z07"} {
				if t, err := time.ParseInLocation(date+clock+zone, s, loc); err == nil {
					return t, true
				}
			}
		}
	}
	return time.Time{}, false
}

// AppendMillis appends a time in UTC, as in 2026-01-31T15:04:05.000Z. The library is much faster without the fraction.
func AppendMillis(b []byte, t time.Time) []byte {
	b = t.UTC().AppendFormat(b, time.RFC3339)
	ms := t.Nanosecond() / int(time.Millisecond)
	return append(b[:len(b)-len("Z")], '.', byte('0'+ms/100), byte('0'+ms/10%10), byte('0'+ms%10), 'Z')
}
