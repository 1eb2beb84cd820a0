package function

import (
	"cmp"
	"math"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/types"
)

func defineTimeConstructors(s section) {
	const date, clock = "year BIGINT, month BIGINT, day BIGINT", "hour BIGINT, minute BIGINT, seconds DOUBLE"

	s.add("MAKE_DATE", "Returns a date.",
		variant(date+" -> DATE", onMoments(body(func(args []any) (any, error) { return makeDate(args) }))))
	s.add("MAKE_TIME", "Returns a time of day.",
		variant(clock+" -> TIME", onMoments(withCall(func(c *Call, args []any) (any, error) {
			t, err := makeTime(args)
			return timeOrMoment(c, t), err
		}))))
	s.add("MAKE_TIMESTAMP", "Returns a timestamp without a time zone.",
		variant(date+", "+clock+" -> TIMESTAMP", inZone(6, makeTimestamp)).returning(
			func([]types.Type) types.Type { return types.LocalTimestamp() }))
	s.add("MAKE_TIMESTAMPTZ", "Returns the instant of a wall clock in the session's zone or in another.",
		variant(date+", "+clock+", zone STRING? -> TIMESTAMP", inZone(6, makeTimestamp)))
	s.add("MAKE_INTERVAL", "Returns an interval. Its arguments can have names, as in MAKE_INTERVAL(days => 3).",
		variant("years BIGINT?, months BIGINT?, weeks BIGINT?, days BIGINT?, hours BIGINT?, mins BIGINT?, "+
			"secs DOUBLE? -> INTERVAL", body(makeInterval)))

	const justified = "span INTERVAL -> INTERVAL"
	s.add("JUSTIFY_HOURS", "Turns each 24 hours into a day.", variant(justified, tryOne(justifyHours)))
	s.add("JUSTIFY_DAYS", "Turns each 30 days into a month.", variant(justified, tryOne(justifyDays)))
	s.add("JUSTIFY_INTERVAL", "Does both, and gives all parts one sign.", variant(justified, tryOne(justify)))
}

// dateOf returns the start of a day, if the calendar has it.
func dateOf(year, month, day int) (moment, error) {
	t := time.Date(year, time.Month(month), day, 0, 0, 0, 0, time.UTC)
	if t.Year() != year || int(t.Month()) != month || t.Day() != day || year < 1 || year > 9999 {
		return 0, sqlstate.DatetimeFieldOverflow.Errorf("the calendar has no such date")
	}

	return moment(t.UnixMicro()), nil
}

func fromSeconds(seconds float64) (moment, error) {
	if math.IsNaN(seconds) {
		return 0, errOutsideDomain
	}

	return moment(types.Truncate(math.RoundToEven(seconds * types.SecondMicros))).Checked()
}

func makeDate(args []any) (moment, error) {
	return dateOf(clamped(args[0].(int64)), clamped(args[1].(int64)), clamped(args[2].(int64)))
}

func makeTime(args []any) (moment, error) {
	hour, minute := args[0].(int64), args[1].(int64)
	seconds, err := fromSeconds(args[2].(float64))

	t := moment(hour*types.HourMicros+minute*types.MinuteMicros) + seconds
	isNegative := hour < 0 || minute < 0 || seconds < 0
	if err != nil || isNegative || hour > 24 || minute > 59 || seconds > types.MinuteMicros || t > types.DayMicros {
		return 0, sqlstate.DatetimeFieldOverflow.Errorf("a day has no such time")
	}

	return t, nil
}

func makeTimestamp(_ *Call, args []any, zone *types.Zone) (moment, error) {
	date, dateErr := makeDate(args)
	clock, clockErr := makeTime(args[3:])

	if strings.IndexAny(optional(args, 6, ""), "+-") == 0 { // here an offset counts eastwards
		return zone.Wall(date + clock), cmp.Or(dateErr, clockErr)
	}
	return zone.Instant(date + clock), cmp.Or(dateErr, clockErr)
}

func makeInterval(args []any) (any, error) {
	units := [...]string{"year", "month", "week", "day", "hour", "minute", "second"}

	var sum types.Interval
	for i, n := range args {
		part, err := types.UnitInterval(units[i]).Scale(types.Float(n), 1)
		if err == nil {
			sum, err = sum.Add(part)
		}
		if err != nil {
			return nil, err
		}
	}

	return sum, nil
}

func justifyHours(i types.Interval) (types.Interval, error) {
	days, micros := carry(int64(i.Days), i.Micros, types.DayMicros)
	return types.IntervalOf(int64(i.Months), days, micros)
}

func justifyDays(i types.Interval) (types.Interval, error) {
	months, days := carry(int64(i.Months), int64(i.Days), 30)
	return types.IntervalOf(months, days, i.Micros)
}

func justify(i types.Interval) (types.Interval, error) {
	days, micros := carry(30*int64(i.Months)+int64(i.Days), i.Micros, types.DayMicros)
	return types.IntervalOf(days/30, days%30, micros)
}

// carry moves whole large units out of the small ones, and gives both the same sign.
func carry(large, small, perLarge int64) (_, _ int64) {
	large += small / perLarge
	small %= perLarge

	switch {
	case large > 0 && small < 0:
		return large - 1, small + perLarge
	case large < 0 && small > 0:
		return large + 1, small - perLarge
	}
	return large, small
}
