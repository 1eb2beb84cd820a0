package function

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/types"
)

// NamesOfNow are the functions that return the current time, with spaces between them.
const NamesOfNow = "NOW TRANSACTION_TIMESTAMP STATEMENT_TIMESTAMP CLOCK_TIMESTAMP"

var errUnknownUnit = sqlstate.InvalidParameterValue.Errorf(
	"the unit is unknown, or does not apply to this type; use one such as 'day' or 'hour'")

// moment is how functions calculate with a time of any type and precision.
type moment = types.MicroTimestamp

func defineStandardTimes(s section) {
	s.addNames(NamesOfNow, "Returns the start of the statement, or in a query that keeps running the current time. "+
		"CURRENT_TIMESTAMP, LOCALTIMESTAMP and CURRENT_DATE follow it.", cost{},
		variant("-> TIMESTAMP",
			onMoments(body(func([]any) (any, error) { return moment(time.Now().UnixMicro()), nil }))))

	s.add("DATE_TRUNC", "Returns the start of a unit such as 'hour', 'week' or 'month', in the session's zone or in "+
		"another.",
		variant("unit STRING, time DATETIME -> DATETIME", inZone(2, truncateInZone)),
		variant("unit STRING, time INSTANT, zone STRING -> TIMESTAMP", inZone(2, truncateInZone)),
		variant("unit STRING, span INTERVAL -> INTERVAL", tryTwo(truncateInterval))).readOnly()
	s.add("DATE_BIN", "Returns the start of the bin that has a time, where one bin starts at the origin.",
		variant("width INTERVAL, time DATETIME, origin DATETIME -> DATETIME", onMoments(withCall(dateBin))))
	s.add("ROUND_TIME", "Rounds the seconds to some digits, as a cast to timestamp(digits) does.",
		variant("time DATETIME, digits INTEGER -> DATETIME", onMoments(withCall(roundTime))),
		variant("time TIME, digits INTEGER -> TIME", onMoments(withCall(roundTime))))

	defineExtract(s)

	otherKind := func(args []types.Type) types.Type {
		return types.Type{Kind: types.KindTimestamp, Local: !args[1].Local}
	}
	s.add("TIMEZONE", "Returns the wall clock of a zone at an instant, or the instant of a wall clock. It is also "+
		"written time AT TIME ZONE zone.",
		variant("zone STRING, time DATETIME -> DATETIME", inZone(0, atTimeZone)).returning(otherKind),
		variant("offset INTERVAL, time DATETIME -> DATETIME", inZone(0, atTimeZone)).returning(otherKind))
	s.add("AGE", "Returns the years, months, days and time from the second argument to the first. AGE(time) counts "+
		"up to the start of today.",
		variant("later DATETIME, earlier DATETIME -> INTERVAL", onMoments(withCall(age))))
	s.add("ISFINITE", "Reports whether a timestamp is neither infinity nor -infinity.",
		variant("time DATETIME -> BOOLEAN", onMoments(withOne(func(t moment) bool { return !t.IsInfinite() }))))
	s.add("OVERLAPS",
		"Reports whether two periods share a moment. It is also written (start, end) OVERLAPS (start, end).",
		variant("start T, end T, other_start T, other_end T -> BOOLEAN", body(overlaps)).withNulls())

	defineTimeConstructors(s)
}

// onMoments adapts code that takes each date, time and timestamp as a moment, and that returns one in the same way.
func onMoments(bind binder) binder {
	return func(c *Call) Body {
		inner, converted := bind(c), make([]any, len(c.Args))

		return func(args []any) (_ any, err error) {
			defer clear(converted)

			for i, v := range args {
				if _, isMoment := v.(moment); !isMoment && c.Args[i].IsTemporal() {
					if v, err = types.Micros(v); err != nil {
						return nil, err
					}
				}
				converted[i] = v
			}

			v, err := inner(converted)
			if t, isMoment := v.(moment); isMoment && err == nil {
				return t.As(&c.Result)
			}
			return v, err
		}
	}
}

// inZone is onMoments for code that needs a zone: the argument at an index, or without it the zone of the result.
func inZone(index int, f func(c *Call, args []any, zone *types.Zone) (moment, error)) binder {
	return onMoments(func(c *Call) Body {
		find := remember(c, types.FindZoneOrAbbreviation)

		return func(args []any) (_ any, err error) {
			zone := c.Result.Zone()
			switch given := optional[any](args, index, nil).(type) {
			case string:
				zone, err = find(given)
			case types.Interval:
				zone, err = types.ZoneAt(given)
			}
			if err != nil {
				return nil, err
			}

			return f(c, args, zone)
		}
	})
}

// unitOf is types.TimeUnit for text of any length.
func unitOf(word string) string { return types.TimeUnit(word[:min(len(word), 32)]) }

func truncateInZone(_ *Call, args []any, zone *types.Zone) (moment, error) {
	unit, t := types.UnitInterval(unitOf(args[0].(string))), args[1].(moment)
	wall := zone.Wall(t)

	switch {
	case unit == types.Interval{}:
		return 0, errUnknownUnit
	case t.IsInfinite():
		return t, nil
	case unit.Micros != 0: // an hour that the clock repeats stays two hours
		return truncate(wall, unit) - (wall - t), nil
	}
	return zone.Instant(truncate(wall, unit)), nil
}

func truncate(t moment, unit types.Interval) moment {
	if unit.Months == 0 {
		const monday = 4 * types.DayMicros
		return binOf(t, monday, int64(unit.Days)*types.DayMicros+unit.Micros)
	}

	first := int64(0)
	if unit.Months >= 1200 {
		first = 12 // centuries start in the year 1
	}

	year, month, _ := types.GoTime(t).Date()
	months := types.FloorDiv(int64(year)*12+int64(month)-1-first, int64(unit.Months))*int64(unit.Months) + first
	return moment(time.Date(0, time.Month(months+1), 1, 0, 0, 0, 0, time.UTC).UnixMicro())
}

func binOf(t, origin moment, widthMicros int64) moment {
	return origin + moment(types.FloorDiv(int64(t-origin), widthMicros)*widthMicros)
}

func truncateInterval(unit string, i types.Interval) (types.Interval, error) {
	length := types.UnitInterval(unitOf(unit))
	if length == (types.Interval{}) || length.Days > 1 {
		return i, errUnknownUnit
	}

	return i.Truncate(length), nil
}

func dateBin(c *Call, args []any) (any, error) {
	width := args[0].(types.Interval)
	days, rest := width.Span()
	micros := days*types.DayMicros + rest

	switch {
	case width.Months != 0:
		return nil, sqlstate.FeatureNotSupported.Errorf("the width cannot have months or years; use DATE_TRUNC")
	case micros <= 0 || micros/types.DayMicros != days:
		return nil, sqlstate.DatetimeFieldOverflow.Errorf("the width must be above 0, and within the range of times")
	case width.For(&c.Result) != width:
		return nil, errors.New("the width must be whole milliseconds")
	case args[1].(moment).IsInfinite():
		return args[1], nil
	}

	origin, err := args[2].(moment).Checked()
	if err != nil {
		return nil, err
	}
	return binOf(args[1].(moment), origin, micros).Checked()
}

// roundTime rounds a half away from the start of 2000, as Postgres does.
func roundTime(c *Call, args []any) (any, error) {
	const year2000 = 946_684_800 * types.SecondMicros

	t, unit := args[0].(moment), power10(6-min(max(int(args[1].(int32)), 0), 6))
	switch {
	case t.IsInfinite():
		return t, nil
	case c.Result.Kind == types.KindTimestamp && t < year2000:
		return -binOf(-t+moment(unit/2), 0, unit), nil
	}

	return timeOrMoment(c, binOf(t+moment(unit/2), 0, unit)), nil
}

// timeOrMoment keeps the time 24:00, which a moment would turn into 00:00.
func timeOrMoment(c *Call, t moment) any {
	if c.Result.Equal(types.TimeOfDay()) {
		return types.MicroTime(t)
	}

	return t
}

func atTimeZone(c *Call, args []any, zone *types.Zone) (moment, error) {
	if c.Args[1].Local {
		return zone.Instant(args[1].(moment)), nil
	}

	return zone.Wall(args[1].(moment)), nil
}

func age(c *Call, args []any) (any, error) {
	later, laterErr := types.FiniteMicros(args[0])
	earlier, earlierErr := types.FiniteMicros(args[1])
	if err := cmp.Or(laterErr, earlierErr); err != nil {
		return nil, err
	}

	zone := c.Args[0].Zone()
	if later < earlier {
		return subtractFields(zone.Wall(earlier), zone.Wall(later)).Neg()
	}
	return subtractFields(zone.Wall(later), zone.Wall(earlier)), nil
}

// subtractFields subtracts field by field. It borrows the days of the earlier date's month.
func subtractFields(later, earlier moment) types.Interval {
	a, b := types.GoTime(later), types.GoTime(earlier)
	months := 12*(a.Year()-b.Year()) + int(a.Month()-b.Month())
	days := a.Day() - b.Day()
	micros := int64(later.Time() - earlier.Time())

	if micros < 0 {
		micros += types.DayMicros
		days--
	}
	if days < 0 {
		days += time.Date(b.Year(), b.Month()+1, 0, 0, 0, 0, 0, time.UTC).Day()
		months--
	}

	return types.Interval{Months: int32(months), Days: int32(days), Micros: micros}
}

// overlaps takes the bounds of a period in any order. A period includes its start, but not its end.
func overlaps(args []any) (any, error) {
	first := slices.SortedFunc(slices.Values(args[:2]), types.Compare) // NULL is last
	second := slices.SortedFunc(slices.Values(args[2:]), types.Compare)

	order := types.Compare(first[0], second[0])
	if order > 0 {
		first, second = second, first
	}

	switch {
	case order != 0 && first[1] != nil && types.Compare(second[0], first[1]) < 0:
		return true, nil
	case first[1] == nil || second[1] == nil:
		return nil, nil
	}
	return order == 0, nil
}
