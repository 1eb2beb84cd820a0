package types

import (
	"cmp"
	"math"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/sql/sqlstate"
)

// MicroTime is a number of microseconds since midnight, up to a whole day.
type MicroTime int64

// MicroTimestamp is a number of microseconds since 1970: in UTC, or on the wall clock if its type is Local.
type MicroTimestamp int64

// The timestamps that are after and before all others.
const (
	Infinity         MicroTimestamp = math.MaxInt64
	NegativeInfinity MicroTimestamp = math.MinInt64
)

// The timestamps that arithmetic may give: the years 1 to 9999.
const (
	firstTimestamp MicroTimestamp = -62135596800_000000
	lastTimestamp  MicroTimestamp = 253402300799_999999
)

var errTimeRange = sqlstate.DatetimeFieldOverflow.Errorf("%w for times, which is the years 1 to 9999", ErrOutOfRange)

// Instant returns Postgres's timestamp with time zone.
func Instant() Type { return Type{Kind: KindTimestamp, Micro: true} }

// WallClock returns Postgres's timestamp without time zone.
func WallClock() Type { return Type{Kind: KindTimestamp, Local: true, Micro: true} }

// TimeOfDay returns Postgres's time.
func TimeOfDay() Type { return Type{Kind: KindTime, Micro: true} }

// IsInstant reports whether the type is a TIMESTAMP with a time zone, in any precision.
func (t Type) IsInstant() bool { return t.Kind == KindTimestamp && !t.Local }

// HasMicros reports whether the type, or a type inside it, has microseconds.
func (t Type) HasMicros() bool { return t.Contains(func(t Type) bool { return t.Micro }) }

// WithMicros returns a TIME or a TIMESTAMP with microseconds, and any other type as it is.
func (t Type) WithMicros() Type {
	t.Micro = t.Kind == KindTime || t.Kind == KindTimestamp
	return t
}

// WithoutMicros returns the type with milliseconds in place of all microseconds inside it.
func (t Type) WithoutMicros() Type {
	return t.Rewrite(func(t Type) Type {
		t.Micro = false
		return t
	})
}

// Micros returns a date, a time or a timestamp in microseconds. It fails for one that is too far from 1970.
func Micros(v any) (MicroTimestamp, error) {
	if t, ok := v.(MicroTimestamp); ok {
		return t, nil
	}

	millis, rest := splitMillis(v)
	if millis >= math.MaxInt64/1000 || millis <= math.MinInt64/1000 {
		return 0, errTimeRange
	}
	return MicroTimestamp(1000*millis + rest), nil
}

// FiniteMicros is Micros for calculations that have no result for an infinite timestamp.
func FiniteMicros(v any) (MicroTimestamp, error) {
	t, err := Micros(v)
	if t.IsInfinite() {
		return 0, errTimeRange
	}

	return t, err
}

// As returns the timestamp as a value of a DATE, a TIME or a TIMESTAMP. It rounds down, and applies no time zone.
func (t MicroTimestamp) As(to *Type) (any, error) {
	switch {
	case to.Kind == KindTimestamp && to.Micro:
		return t, nil
	case t.IsInfinite():
		return nil, errTimeRange
	case to.Kind == KindDate:
		return t.Date(), nil
	case to.Kind == KindTimestamp:
		return Timestamp(FloorDiv(int64(t), 1000)), nil
	case to.Micro:
		return t.Time(), nil
	}

	return Time(t.Time() / 1000), nil
}

// IsInfinite reports whether the timestamp is Infinity or NegativeInfinity.
func (t MicroTimestamp) IsInfinite() bool { return t == Infinity || t == NegativeInfinity }

// Date returns the day of the timestamp.
func (t MicroTimestamp) Date() Date { return Date(FloorDiv(int64(t), DayMicros)) }

// Time returns the timestamp's time of day.
func (t MicroTimestamp) Time() MicroTime { return MicroTime((t%DayMicros + DayMicros) % DayMicros) }

// Checked returns the timestamp, or an error if its year is not from 1 to 9999.
func (t MicroTimestamp) Checked() (MicroTimestamp, error) {
	if t < firstTimestamp || t > lastTimestamp {
		return 0, errTimeRange
	}

	return t, nil
}

// Add returns a later timestamp. Months and days count on the wall clock of a zone, so a day can have 23 hours. A day
// that the new month lacks becomes its last one.
func (t MicroTimestamp) Add(i Interval, zone *Zone) (MicroTimestamp, error) {
	const mostYears = 10_000 // more could overflow

	if t.IsInfinite() {
		return t, nil
	}
	isTooLong := math.Abs(float64(i.Months)) > 12*mostYears || math.Abs(float64(i.Days)) > 366*mostYears
	if _, err := t.Checked(); err != nil || isTooLong {
		return 0, errTimeRange
	}

	if i.Months != 0 {
		wall := zone.Wall(t)
		year, month, day := GoTime(wall).Date()
		last := time.Date(year, month+time.Month(i.Months)+1, 0, 0, 0, 0, 0, time.UTC)
		date := last.AddDate(0, 0, min(day-last.Day(), 0))
		t = zone.Instant(MicroTimestamp(date.UnixMicro() + int64(wall.Time())))
	}
	if i.Days != 0 {
		t = zone.Instant(zone.Wall(t) + MicroTimestamp(i.Days)*DayMicros)
	}

	return (t + MicroTimestamp(i.Micros)).Checked()
}

// Sub returns the days and the time from an earlier timestamp.
func (t MicroTimestamp) Sub(earlier MicroTimestamp) (Interval, error) {
	micros := int64(t - earlier)
	if t.IsInfinite() || earlier.IsInfinite() || micros < 0 != (t < earlier) {
		return Interval{}, errIntervalRange
	}

	return IntervalOf(0, micros/DayMicros, micros%DayMicros)
}

// String is like Timestamp.String, with three more digits if they are not 0.
func (t MicroTimestamp) String() string {
	switch t {
	case Infinity:
		return "infinity"
	case NegativeInfinity:
		return "-infinity"
	}

	return strings.TrimSuffix(GoTime(t).Format("2006-01-02T15:04:05.000000"), "000")
}

// String is like Time.String, but keeps the fraction of a second.
func (t MicroTime) String() string { return strings.TrimSuffix(clockText(uint64(t)), ":00") }

// FloorDiv divides by a positive number, and rounds down.
func FloorDiv(a, b int64) int64 {
	if a%b < 0 {
		return a/b - 1
	}

	return a / b
}

// splitMillis returns a date, a time or a timestamp as milliseconds, and the microseconds after those.
func splitMillis(v any) (millis, rest int64) {
	switch v := v.(type) {
	case Date:
		return int64(v) * DayMillis, 0
	case Time:
		return int64(v), 0
	case MicroTime:
		return int64(v) / 1000, int64(v) % 1000
	case MicroTimestamp:
		return FloorDiv(int64(v), 1000), (int64(v)%1000 + 1000) % 1000
	}

	return int64(v.(Timestamp)), 0
}

func compareTimes(a, b any) int {
	millis, rest := splitMillis(a)
	otherMillis, otherRest := splitMillis(b)

	return cmp.Or(cmp.Compare(millis, otherMillis), cmp.Compare(rest, otherRest))
}

// castTime returns the conversion between two temporal types, or nil. The zone of an instant gives its wall clock.
func castTime(from, to Type) Conversion {
	if from.Kind == KindTime && to.Kind != KindTime || from.Kind == KindDate && to.Kind == KindTime {
		return nil
	}

	return func(v any) (any, error) {
		t, err := Micros(v)
		if err != nil {
			return nil, err
		}

		if from.IsInstant() != to.IsInstant() {
			t = to.zone.Instant(from.zone.Wall(t))
		}
		return t.As(&to)
	}
}
