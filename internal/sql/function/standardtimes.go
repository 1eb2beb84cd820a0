package function

import (
	"errors"
	"math"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/data/timeformat"
	"github.com/klamm/klamm/internal/sql/types"
)

var errUnknownUnit = errors.New("the unit is unknown, or does not apply to this type; use one such as 'day' or 'hour'")

func defineStandardTimes(s section) {
	s.add("NOW", "Returns the start of the statement, or in a query that keeps running the current time. "+
		"CURRENT_TIMESTAMP, LOCALTIMESTAMP and CURRENT_DATE follow it.",
		variant("-> TIMESTAMP", body(func([]any) (any, error) { return types.Timestamp(time.Now().UnixMilli()), nil })))

	s.add("DATE_TRUNC", "Returns the start of a unit such as 'hour', 'week' or 'month', in UTC or in another zone.",
		variant("unit STRING, time DATETIME -> DATETIME", tryTwo(truncate)),
		variant("unit STRING, time DATETIME, zone STRING -> TIMESTAMP", truncateInZone),
		variant("unit STRING, span INTERVAL -> INTERVAL", tryTwo(truncateInterval))).readOnly()
	s.add("DATE_BIN", "Returns the start of the bin that has a time, where one bin starts at the origin.",
		variant("width INTERVAL, time DATETIME, origin DATETIME -> DATETIME", body(dateBin)))

	defineExtract(s)

	s.add("TIMEZONE", "Returns the wall clock of a zone at an instant, or the instant of a wall clock. It is also "+
		"written time AT TIME ZONE zone.", variant("zone STRING, time DATETIME -> DATETIME", atTimeZone).returning(
		func(args []types.Type) types.Type {
			return types.Type{Kind: types.KindTimestamp, Local: !args[1].Local}
		}))
	s.add("AGE", "Returns the years, months, days and time from the second argument to the first.",
		variant("later DATETIME, earlier DATETIME -> INTERVAL", tryTwo(age)))
	s.add("MAKE_DATE", "Returns a date.", variant("year BIGINT, month BIGINT, day BIGINT -> DATE", body(
		func(args []any) (any, error) {
			t, err := dateOf(clamped(args[0].(int64)), clamped(args[1].(int64)), clamped(args[2].(int64)))
			return t.Date(), err
		})))
}

// dateOf returns the start of a day, if the calendar has it.
func dateOf(year, month, day int) (types.Timestamp, error) {
	t := time.Date(year, time.Month(month), day, 0, 0, 0, 0, time.UTC)
	if t.Year() != year || int(t.Month()) != month || t.Day() != day || year < 1 || year > 9999 {
		return 0, errors.New("the calendar has no such date")
	}

	return types.Timestamp(t.UnixMilli()), nil
}

func fromSeconds(seconds float64) (types.Timestamp, error) {
	micros := types.Truncate(math.RoundToEven(seconds * types.SecondMicros))
	if math.IsNaN(seconds) {
		return 0, errOutsideDomain
	}

	return types.Timestamp(floorDiv(micros, 1000)).Checked()
}

func floorDiv(a, b int64) int64 {
	if a%b < 0 {
		return a/b - 1
	}

	return a / b
}

// unitOf is types.TimeUnit for text of any length.
func unitOf(word string) string { return types.TimeUnit(word[:min(len(word), 32)]) }

func truncate(unit string, t types.Timestamp) (types.Timestamp, error) {
	length := types.UnitInterval(unitOf(unit))
	if length.Months == 0 {
		const monday = 4 * types.DayMillis

		millis := int64(length.Days)*types.DayMillis + (length.Micros+999)/1000
		if millis == 0 {
			return 0, errUnknownUnit
		}
		return types.Timestamp(floorDiv(int64(t)-monday, millis)*millis + monday), nil
	}

	first := int64(0)
	if length.Months >= 1200 {
		first = 12 // centuries start in the year 1
	}

	year, month, _ := types.GoTime(t).Date()
	months := floorDiv(int64(year)*12+int64(month)-1-first, int64(length.Months))*int64(length.Months) + first
	return types.Timestamp(time.Date(0, time.Month(months+1), 1, 0, 0, 0, 0, time.UTC).UnixMilli()), nil
}

func truncateInterval(unit string, i types.Interval) (types.Interval, error) {
	length := types.UnitInterval(unitOf(unit))
	if length == (types.Interval{}) || length.Days > 1 {
		return i, errUnknownUnit
	}

	return i.Truncate(length), nil
}

func truncateInZone(c *Call) Body {
	find := remember(c, standardZone)

	return func(args []any) (any, error) {
		zone, err := find(args[2].(string))
		if err != nil {
			return nil, err
		}

		unit, t := args[0].(string), args[1].(types.Timestamp)
		offset := offsetAt(t, zone)
		start, err := truncate(unit, t+offset)
		if types.UnitInterval(unitOf(unit)).Micros != 0 { // an hour that the clock repeats stays two hours
			return start - offset, err
		}
		return instantOf(start, zone), err
	}
}

func dateBin(args []any) (any, error) {
	width := args[0].(types.Interval)
	millis := int64(width.Days)*types.DayMillis + width.Micros/1000
	if width.Months != 0 || millis <= 0 || width.Micros%1000 != 0 {
		return nil, errors.New("the width must be whole milliseconds above 0; for months or years, use DATE_TRUNC")
	}

	t, origin := args[1].(types.Timestamp), args[2].(types.Timestamp)
	return (origin + types.Timestamp(floorDiv(int64(t-origin), millis)*millis)).Checked()
}

// standardZone finds a zone as Postgres does. An offset counts westwards, as in POSIX, and an abbreviation has no
// summer time.
func standardZone(name string) (*time.Location, error) {
	upper := strings.ToUpper(name)
	switch upper {
	case "WET":
		return time.UTC, nil
	case "CET", "MET", "BST", "WEST":
		return time.FixedZone(name, 3600), nil
	case "CEST", "EET":
		return time.FixedZone(name, 2*3600), nil
	}

	if sign := strings.IndexAny(name, "+-"); sign >= 0 && sign <= len("UTC") {
		return timeformat.Zone(strings.NewReplacer("+", "-", "-", "+").Replace(upper))
	}
	if zone, err := timeformat.Zone(name); err == nil {
		return zone, nil
	}
	if zone, err := timeformat.Zone(upper); err == nil {
		return zone, nil
	}
	return timeformat.Zone(capitalizeWords(name))
}

func offsetAt(t types.Timestamp, zone *time.Location) types.Timestamp {
	_, seconds := types.GoTime(t).In(zone).Zone()
	return types.Timestamp(seconds) * 1000
}

// instantOf returns when a zone's clock shows a time. A time that it skips or repeats counts as winter time.
func instantOf(wall types.Timestamp, zone *time.Location) types.Timestamp {
	after := offsetAt(wall+types.DayMillis, zone)
	if offsetAt(wall-after, zone) == after {
		return wall - after
	}

	return wall - offsetAt(wall-types.DayMillis, zone)
}

func atTimeZone(c *Call) Body {
	find := remember(c, standardZone)

	return func(args []any) (any, error) {
		zone, err := find(args[0].(string))
		if err != nil {
			return nil, err
		}

		t := args[1].(types.Timestamp)
		if c.Args[1].Local {
			return instantOf(t, zone), nil
		}
		return t + offsetAt(t, zone), nil
	}
}

// age subtracts field by field. It borrows the days of the earlier date's month.
func age(later, earlier types.Timestamp) (types.Interval, error) {
	if later < earlier {
		reversed, _ := age(earlier, later)
		return reversed.Neg()
	}

	a, b := types.GoTime(later), types.GoTime(earlier)
	months := 12*(a.Year()-b.Year()) + int(a.Month()-b.Month())
	days := a.Day() - b.Day()
	millis := int64(later.Time() - earlier.Time())

	if millis < 0 {
		millis += types.DayMillis
		days--
	}
	if days < 0 {
		days += time.Date(b.Year(), b.Month()+1, 0, 0, 0, 0, 0, time.UTC).Day()
		months--
	}

	return types.Interval{Months: int32(months), Days: int32(days), Micros: 1000 * millis}, nil
}
