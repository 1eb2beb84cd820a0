package types

import (
	"cmp"
	"fmt"
	"math"
	"strings"

	"github.com/klamm/klamm/internal/sql/sqlstate"
)

// The lengths of units, in microseconds.
const (
	SecondMicros = 1_000_000
	MinuteMicros = 60 * SecondMicros
	HourMicros   = 60 * MinuteMicros
	DayMicros    = 24 * HourMicros
)

// monthDays is the length of a month where an interval has no date to start from.
const monthDays = 30

var errIntervalRange = sqlstate.DatetimeFieldOverflow.Errorf("%w for INTERVAL", ErrOutOfRange)

// Interval is a span of time. As in Postgres, its parts are separate, because months differ in length.
type Interval struct {
	Months, Days int32
	Micros       int64
}

// IntervalOf returns an interval if its parts fit.
func IntervalOf(months, days, micros int64) (Interval, error) {
	if months != int64(int32(months)) || days != int64(int32(days)) {
		return Interval{}, errIntervalRange
	}

	return Interval{Months: int32(months), Days: int32(days), Micros: micros}, nil
}

// Add returns the sum.
func (i Interval) Add(other Interval) (Interval, error) {
	micros := i.Micros + other.Micros
	if micros > i.Micros != (other.Micros > 0) {
		return Interval{}, errIntervalRange
	}

	return IntervalOf(int64(i.Months)+int64(other.Months), int64(i.Days)+int64(other.Days), micros)
}

// Neg returns the interval with the other sign.
func (i Interval) Neg() (Interval, error) {
	if i.Micros == math.MinInt64 {
		return Interval{}, errIntervalRange
	}

	return IntervalOf(-int64(i.Months), -int64(i.Days), -i.Micros)
}

// Scale returns the interval times a factor, divided by a divisor. A fraction of a month becomes days, and a fraction
// of a day becomes time.
func (i Interval) Scale(factor, divisor float64) (Interval, error) {
	const daySeconds = DayMicros / SecondMicros

	if divisor == 0 {
		return Interval{}, ErrDivisionByZero
	}

	toMicroseconds := func(f float64) float64 { return math.RoundToEven(f*SecondMicros) / SecondMicros }
	months, monthFraction := math.Modf(float64(i.Months) * factor / divisor)
	days, dayFraction := math.Modf(float64(i.Days) * factor / divisor)

	extraDays := toMicroseconds(monthFraction * monthDays)
	seconds := toMicroseconds((dayFraction + extraDays - math.Trunc(extraDays)) * daySeconds)
	days += math.Trunc(extraDays) + math.Trunc(seconds/daySeconds)
	seconds = math.Mod(seconds, daySeconds)

	micros := math.RoundToEven(float64(i.Micros)*factor/divisor + float64(seconds*SecondMicros))
	if !(max(math.Abs(months), math.Abs(days), math.Abs(micros)) < math.MaxInt64) {
		return Interval{}, errIntervalRange
	}

	return IntervalOf(int64(months), int64(days), int64(micros))
}

// For returns the interval without the microseconds that a type of times lacks.
func (i Interval) For(t *Type) Interval {
	if !t.Micro {
		i.Micros -= i.Micros % 1000
	}

	return i
}

// times returns a whole number of a unit. Unlike Scale, it is exact for any number.
func (i Interval) times(n int64) (Interval, error) {
	if i.Micros == 0 {
		return i.Scale(float64(n), 1)
	}
	if n*i.Micros/i.Micros != n {
		return Interval{}, errIntervalRange
	}

	return Interval{Micros: n * i.Micros}, nil
}

// Compare orders intervals by their length, with 30 days in a month.
func (i Interval) Compare(other Interval) int {
	days, micros := i.Span()
	otherDays, otherMicros := other.Span()

	return cmp.Or(cmp.Compare(days, otherDays), cmp.Compare(micros, otherMicros))
}

// Span returns the length as days and a rest that is not negative. Equal intervals have equal spans.
func (i Interval) Span() (days, micros int64) {
	days = int64(i.Months)*monthDays + int64(i.Days) + i.Micros/DayMicros
	micros = i.Micros % DayMicros
	if micros < 0 {
		return days - 1, micros + DayMicros
	}

	return days, micros
}

// String returns the interval as Postgres writes it, such as 1 year 2 mons 3 days 04:05:06.
func (i Interval) String() string {
	var parts []string
	plus := "" // a positive part after a negative one shows its sign
	for n, count := range []int32{i.Months / 12, i.Months % 12, i.Days} {
		if count == 0 {
			continue
		}

		part := fmt.Sprint(count, " ", []string{"year", "mon", "day"}[n])
		if count != 1 {
			part += "s"
		}

		if count < 0 {
			parts, plus = append(parts, part), "+"
		} else {
			parts, plus = append(parts, plus+part), ""
		}
	}

	if i.Micros < 0 {
		parts = append(parts, "-"+clockText(-uint64(i.Micros)))
	} else if i.Micros > 0 || parts == nil {
		parts = append(parts, plus+clockText(uint64(i.Micros)))
	}

	return strings.Join(parts, " ")
}

func clockText(micros uint64) string {
	text := fmt.Sprintf("%02d:%02d:%02d", micros/HourMicros, micros/MinuteMicros%60, micros/SecondMicros%60)
	return text + strings.TrimRight(fmt.Sprintf(".%06d", micros%SecondMicros), ".0")
}
