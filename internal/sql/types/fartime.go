package types

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// ErrFarTime is wrapped by the warning about a time that probably comes from a number in another unit.
var ErrFarTime = errors.New("so its number may count another unit")

// IsFarTime reports whether some milliseconds since 1970 look like a present time in another unit.
func IsFarTime(ms int64) bool {
	// The last day of 9999 is a usual way to say "never", in any time zone.
	const afterYear9999 = 253402300800000 + 2*DayMillis
	// These are seconds from 2008 to 2039. A real time in those twelve days of 1970, such as a birth, is usually a whole minute.
	const firstSeconds, lastSeconds, minute = 1_200_000_000, 2_200_000_000, 60_000

	return ms >= afterYear9999 || ms >= firstSeconds && ms <= lastSeconds && ms%minute != 0
}

// IsFarDate reports whether a date is after the year 9999, as one is whose number counts seconds instead of days.
func IsFarDate(d Date) bool { return d > 0 && IsFarTime(int64(d)*DayMillis) }

// FarTimeIn returns the milliseconds of the first timestamp in a value that IsFarTime, or 0.
func FarTimeIn(v any) (ms int64) {
	switch v := v.(type) {
	case Timestamp:
		ms = int64(v)
	case MicroTimestamp:
		if !v.IsInfinite() {
			ms = int64(v) / 1000
		}
	case Struct:
		return FarTimeIn([]any(v))
	case []any:
		if i := slices.IndexFunc(v, func(item any) bool { return FarTimeIn(item) != 0 }); i >= 0 {
			return FarTimeIn(v[i])
		}
	case Map:
		if i := slices.IndexFunc(v, func(e Entry) bool { return FarTimeIn(e.Value) != 0 }); i >= 0 {
			return FarTimeIn(v[i].Value)
		}
	}

	if !IsFarTime(ms) {
		return 0
	}
	return ms
}

// FarTimeWarning says that something has a far time, as in "the column A has", and what to do.
func FarTimeWarning(what string, ms int64, remedy string) error {
	return fmt.Errorf("%s a time in the year %d, %w; %s", what, time.UnixMilli(ms).UTC().Year(), ErrFarTime, remedy)
}
