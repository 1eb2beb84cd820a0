package table

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/foundation/text"
)

const (
	clockLayout = "15:04:05.999999999"
	wallLayout  = time.DateOnly + "T" + clockLayout
	// Spreadsheets count the days of the years 1970 to 2099 with these numbers.
	firstSerialDay, lastSerialDay = 25569, 73050
)

// times reads a column whose field is a date or a time.
type times struct {
	accepts schema.Kinds
	zone    *time.Location // of timestamps that name none

	dayFirst, monthFirst bool  // a date with slashes can only be read in this way
	largest              int64 // of the cells that are numbers
	zoneless             cell  // the first timestamp that is read in zone
}

// newTimes returns nil unless a field takes one kind of time, and no other text or number.
func newTimes(accepts schema.Kinds, zone *time.Location) *times {
	switch accepts &^ (schema.Null | schema.Millis | schema.Micros | schema.Nanos) {
	case schema.Date, schema.DateParts, schema.TimeOfDay, schema.Timestamp, schema.LocalTimestamp:
		return &times{accepts: accepts, zone: zone}
	}
	return nil
}

func (ts *times) observe(content string) {
	if n, err := text.ParseInt(content, 64); err == nil {
		ts.largest = max(ts.largest, n)
	}
	if first, second, _, ok := cutSlashDate(content); ok {
		ts.dayFirst = ts.dayFirst || first > 12
		ts.monthFirst = ts.monthFirst || second > 12
	}
}

// cutSlashDate returns the first two numbers of a date such as 01/02/2026, and what follows them.
func cutSlashDate(content string) (first, second int, rest string, ok bool) {
	parts := strings.SplitN(content, "/", 3)
	if len(parts) < 3 || len(parts[0]) > 2 {
		return 0, 0, "", false
	}

	first, firstErr := strconv.Atoi(parts[0])
	second, secondErr := strconv.Atoi(parts[1])
	return first, second, parts[2], firstErr == nil && secondErr == nil
}

// disambiguate rewrites a date with slashes so that it has one reading, if the column's dates agree on their order.
func (ts *times) disambiguate(content string) string {
	day, month, rest, ok := cutSlashDate(content)
	if !ok || ts.dayFirst == ts.monthFirst || max(day, month) > 12 {
		return content
	}

	if ts.monthFirst {
		day, month = month, day
	}
	return fmt.Sprintf("%d.%d.%s", day, month, rest)
}

// appendValue appends a cell that is not empty as JSON.
func (ts *times) appendValue(b []byte, at cell) ([]byte, error) {
	if n, err := text.ParseInt(at.content, 64); err == nil && ts.accepts.PerSecond() > 0 {
		return strconv.AppendInt(b, n, 10), ts.checkCount(n)
	}

	content := ts.disambiguate(at.content)
	switch {
	case ts.accepts.Has(schema.DateParts) && isStructure(content):
		return append(b, content...), nil
	case ts.accepts.Has(schema.DateParts):
		t, err := text.ParseDate(content)
		return fmt.Appendf(b, `{"year":%d,"month":%d,"day":%d}`, t.Year(), t.Month(), t.Day()), err
	case ts.accepts.Has(schema.Date):
		t, err := text.ParseDate(content)
		return quote(b, t.Format(time.DateOnly)), err
	case ts.accepts.Has(schema.TimeOfDay):
		t, err := text.ParseClock(content)
		return quote(b, t.Format(clockLayout)), err
	}

	timestamp, err := ts.timestamp(cell{at.line, content})
	return quote(b, timestamp), err
}

func (ts *times) timestamp(at cell) (string, error) {
	isLocal := ts.accepts.Has(schema.LocalTimestamp)
	if _, err := time.Parse(time.RFC3339, at.content); err == nil && !isLocal {
		return at.content, nil // JSON Schema stores the spelling
	}

	t, hasZone, err := text.ParseWallTime(at.content)
	switch {
	case err != nil:
		return "", err
	case isLocal && hasZone:
		return "", fmt.Errorf("%q has a zone, which a local timestamp cannot hold; remove it", at.content)
	case isLocal:
		return t.Format(wallLayout), nil
	case hasZone:
		return t.Format(time.RFC3339Nano), nil
	}

	ts.zoneless.keepFirst(at)
	wall := t.Format(wallLayout)
	t, _ = time.ParseInLocation(wallLayout, wall, ts.zone) // it has that layout

	shows := func(shift time.Duration) bool { return t.Add(shift).Format(wallLayout) == wall }
	if !shows(0) || shows(time.Hour) || shows(-time.Hour) {
		return "", fmt.Errorf("a change of the clocks skips or repeats %q; add an offset such as +01:00", at.content)
	}
	return t.UTC().Format(time.RFC3339Nano), nil
}

// checkCount refuses a number that probably does not count the field's units.
func (ts *times) checkCount(n int64) error {
	const day, year = 24 * 60 * 60, 365 * 24 * 60 * 60
	seconds := n / ts.accepts.PerSecond()

	if ts.accepts.Has(schema.TimeOfDay) {
		if n < 0 || seconds > day || n > 0 && ts.largest <= 23_59_59 {
			return errors.New("a number would count fractions of a second since midnight; write a time such as 15:04:05")
		}
		return nil
	}

	isSpelled := text.SpellsDate(n) || text.SpellsDate(n/1_00_00_00)
	isSerialDay := n >= firstSerialDay && ts.largest <= lastSerialDay
	hasLargerUnit := n >= 1e9 && seconds < year/12
	hasSmallerUnit := seconds > 10_000*year && n < 4e18 // the largest numbers stand for "never"
	if isSpelled || isSerialDay || hasLargerUnit || hasSmallerUnit {
		return fmt.Errorf("in the field's unit, %d is a time in the year %d; write one such as 2026-01-31T15:04:05Z",
			n, time.Unix(seconds, 0).UTC().Year())
	}
	return nil
}
