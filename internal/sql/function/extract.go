package function

import (
	"math/big"

	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/types"
)

func defineExtract(s section) {
	var exact, approximate []*Variant
	for _, kind := range []string{"DATETIME", "DATE", "TIME", "INTERVAL"} {
		params := "field STRING, value " + kind

		v := variant(params+" -> NUMERIC", withCall(func(c *Call, args []any) (any, error) {
			d, err := extract(args[0].(string), args[1], &c.Args[1])
			if err != nil {
				return nil, err
			}
			return d.Fit(c.Result)
		}))
		v.resultFor = extractedType
		exact = append(exact, v)

		if kind != "DATE" {
			approximate = append(approximate, variant(params+" -> DOUBLE", withCall(datePart)))
		}
	}

	s.add("EXTRACT",
		"Returns a field such as year, quarter, month, week, day, dow, isodow, doy, hour, minute, second, "+
			"timezone or epoch. Write EXTRACT(field FROM value).", exact...).inConstantTime()
	s.add("DATE_PART", "Works like EXTRACT, with the field as text.", approximate...).inConstantTime()
}

// extractedType gives a field that is a literal its own scale.
func extractedType(c *Call) types.Type {
	const wholeDigits = 19

	field, isLiteral := c.given[0].Value.(string)
	switch field = unitOf(field); {
	case !isLiteral:
		return types.Numeric()
	case field == "second" || field == "epoch" && c.Args[1].Kind != types.KindDate:
		return types.DecimalOf(wholeDigits+6, 6)
	case field == "millisecond":
		return types.DecimalOf(wholeDigits+3, 3)
	}

	return types.DecimalOf(wholeDigits, 0)
}

func datePart(c *Call, args []any) (any, error) {
	d, err := extract(args[0].(string), args[1], &c.Args[1])
	if err != nil {
		return nil, err
	}

	return d.Float(), nil
}

func extract(field string, v any, of *types.Type) (types.Decimal, error) {
	field = unitOf(field)
	if i, isInterval := v.(types.Interval); isInterval {
		return extractFromInterval(field, i)
	}

	t, err := types.FiniteMicros(v)
	switch {
	case err != nil:
		return types.Decimal{}, err
	case field == "epoch":
		return types.NewDecimal(int64(t), 6), nil
	}

	wall := of.Zone().Wall(t)
	clock := int64(wall.Time())
	if of.Kind == types.KindTime {
		clock = int64(t)
	}

	if d, ok := clockField(field, clock); ok && of.Kind != types.KindDate {
		return d, nil
	}
	if n, ok := calendarField(field, wall); ok && of.Kind != types.KindTime {
		return types.DecimalFromInt(n), nil
	}
	if n, ok := offsetField(field, int64(wall-t)/types.SecondMicros); ok && of.IsInstant() {
		return types.DecimalFromInt(n), nil
	}
	return types.Decimal{}, errNoField(field)
}

func extractFromInterval(field string, i types.Interval) (types.Decimal, error) {
	if field == "epoch" {
		return epochOf(i), nil
	}
	if d, ok := clockField(field, i.Micros); ok {
		return d, nil
	}
	if n, ok := intervalField(field, i); ok {
		return types.DecimalFromInt(n), nil
	}

	return types.Decimal{}, errNoField(field)
}

// errNoField has another code for a field that other types have.
func errNoField(field string) error {
	_, ofClock := clockField(field, 0)
	_, ofCalendar := calendarField(field, 0)
	_, ofOffset := offsetField(field, 0)
	if ofClock || ofCalendar || ofOffset {
		return sqlstate.FeatureNotSupported.Wrap(errUnknownUnit)
	}

	return errUnknownUnit
}

func offsetField(field string, seconds int64) (n int64, known bool) {
	switch field {
	case "timezone":
		return seconds, true
	case "timezone_hour":
		return seconds / 3600, true
	case "timezone_minute":
		return seconds / 60 % 60, true
	}

	return 0, false
}

// epochOf returns the seconds in an interval whose years have 365.25 days.
func epochOf(i types.Interval) types.Decimal {
	const quarterDaySeconds = 6 * 3600

	quarterDays := 1461*int64(i.Months/12) + 120*int64(i.Months%12) + 4*int64(i.Days)
	days := types.DecimalFromInt(quarterDays * quarterDaySeconds)

	return days.Add(types.Decimal{Unscaled: big.NewInt(i.Micros), Scale: 6})
}

func clockField(field string, micros int64) (d types.Decimal, known bool) {
	n := micros % types.MinuteMicros
	switch field {
	case "hour":
		n = micros / types.HourMicros
	case "minute":
		n = micros / types.MinuteMicros % 60
	case "second":
		d.Scale = 6
	case "millisecond":
		d.Scale = 3
	case "microsecond":
	default:
		return d, false
	}

	d.Unscaled = big.NewInt(n)
	return d, true
}

func intervalField(field string, i types.Interval) (n int64, known bool) {
	switch field {
	case "day":
		return int64(i.Days), true
	case "month":
		return int64(i.Months % 12), true
	case "quarter":
		return int64(i.Months%12/3 + 1), true
	}

	if months := types.UnitInterval(field).Months; months > 0 {
		return int64(i.Months / months), true
	}
	return 0, false
}

func calendarField(field string, at moment) (_ int64, known bool) {
	t := types.GoTime(at)

	var n int
	switch field {
	case "day":
		n = t.Day()
	case "month":
		n = int(t.Month())
	case "quarter":
		n = (int(t.Month()) + 2) / 3
	case "year":
		n = t.Year()
	case "decade":
		n = t.Year() / 10
	case "century":
		n = (t.Year() + 99) / 100
	case "millennium":
		n = (t.Year() + 999) / 1000
	case "dow":
		n = int(t.Weekday())
	case "isodow":
		n = (int(t.Weekday())+6)%7 + 1
	case "doy":
		n = t.YearDay()
	case "week":
		_, n = t.ISOWeek()
	case "isoyear":
		n, _ = t.ISOWeek()
	default:
		return 0, false
	}

	return int64(n), true
}
