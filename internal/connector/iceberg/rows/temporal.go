package rows

import (
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/storage/format"
	"github.com/klamm/klamm/internal/data/values"
)

const (
	microsPerSecond = 1_000_000
	microsPerHour   = 3600 * microsPerSecond
	microsPerDay    = 24 * microsPerHour
	// Infinity is the largest number of a type, or its negative, as in DuckDB and the storage sinks' files.
	infiniteMicros = math.MaxInt64
	infiniteDays   = math.MaxInt32
)

// temporalOrCut is temporal for a value that may have nanoseconds, which Iceberg's format version 2 lacks.
func (e *Encoder) temporalOrCut(c *column, s *connect.Schema, v any) (int64, error) {
	n, err := temporal(c, s, v)
	if err == nil {
		return n, nil
	}

	n, cutErr := temporal(c, s, withoutNanos(s, v))
	switch {
	case cutErr != nil:
		return 0, err
	case e.options.Cut == nil:
		return 0, c.errorf("the value has nanoseconds, and the column ends at microseconds; "+
			"to cut them off, set %s=warn", KeyRounding)
	}

	e.options.Cut(c.field.Name)
	return n, nil
}

// withoutNanos returns a time that ends at microseconds, and any other value as it is.
func withoutNanos(s *connect.Schema, v any) any {
	switch v := v.(type) {
	case time.Time:
		return v.Truncate(time.Microsecond)
	case int64:
		if logicalOf(s).unit == time.Nanosecond {
			return v - (v%1000+1000)%1000
		}
	case string:
		before, after, _ := strings.Cut(v, ".")
		if digits := len(after) - len(strings.TrimLeft(after, "0123456789")); digits > 6 {
			return before + "." + after[:6] + after[digits:]
		}
	}
	return v
}

// temporal returns the days of a date column's value, or the microseconds of a time or a timestamp column's.
func temporal(c *column, s *connect.Schema, v any) (int64, error) {
	l := logicalOf(s)
	matches := l.kind == c.kind || l.anyZone && c.kind == kindTimestamp

	var micros int64
	var ok bool
	switch v := v.(type) {
	case time.Time:
		if !matches && l.kind != kindUnknown {
			return 0, errMismatch(c, s, v)
		}
		micros, ok = exactMicros(v)
	case string:
		switch {
		case l.kind == kindUnknown:
			micros, ok = parseMicros(c.kind, v)
		case matches:
			micros, ok = debeziumMicros(c.kind, v)
		default:
			return 0, errMismatch(c, s, v)
		}
	default:
		// A plain number is refused, because nothing says what it counts.
		n, isNumber := values.Int(v)
		if !isNumber || !matches {
			return 0, errMismatch(c, s, v)
		}
		if c.kind == kindDate {
			return finiteOr(n, format.InfiniteDays, infiniteDays), nil
		}
		micros, ok = scaledMicros(n, l.unit)
	}

	switch {
	case !ok:
	case c.kind == kindTime && (micros < 0 || micros >= microsPerDay):
		return 0, c.errorf("the time is negative or reaches 24 hours; %s", remedy)
	case c.kind != kindDate:
		return micros, nil
	case micros == infiniteMicros || micros == -infiniteMicros:
		return micros / infiniteMicros * infiniteDays, nil
	case micros%microsPerDay == 0:
		return micros / microsPerDay, nil
	}
	return 0, c.errorf("the value is not a valid %s, is out of range, or is more precise than the column, which ends at "+
		"microseconds (text must be ISO 8601, with an offset only for timestamptz); %s", c.typeName(), remedy)
}

// finiteOr returns n, or infinity with its sign if it is as far from zero as the limit.
func finiteOr(n, limit, infinity int64) int64 {
	switch {
	case n >= limit:
		return infinity
	case n <= -limit:
		return -infinity
	}
	return n
}

func scaledMicros(n int64, unit time.Duration) (micros int64, ok bool) {
	switch n = finiteOr(n, format.InfiniteUnits, infiniteMicros); {
	case unit == time.Microsecond || n == infiniteMicros || n == -infiniteMicros:
		return n, true
	case unit == time.Nanosecond:
		return n / 1000, n%1000 == 0
	}
	return n * 1000, n <= math.MaxInt64/1000 && n >= math.MinInt64/1000
}

func exactMicros(t time.Time) (micros int64, ok bool) {
	// Debezium's infinity arrives like this when it uses Connect's timestamps.
	if seconds := t.Unix(); seconds >= format.InfiniteUnits/1000 || seconds <= -format.InfiniteUnits/1000 {
		return finiteOr(seconds, 1, infiniteMicros), true
	}

	micros, ok = wholeMicros(t.Unix(), t.Nanosecond()/1000)
	return micros, ok && t.Nanosecond()%1000 == 0
}

func wholeMicros(seconds int64, fraction int) (micros int64, ok bool) {
	const limit = math.MaxInt64 / microsPerSecond
	return seconds*microsPerSecond + int64(fraction), seconds < limit && seconds > -limit
}

// debeziumMicros reads Debezium's text, which has an offset even if the value is local.
func debeziumMicros(k kind, text string) (micros int64, ok bool) {
	if k == kindTime {
		text = "1970-01-01T" + text
	}

	// The general parser allocates, and only unusual years and infinity need it.
	if t, err := time.Parse(time.RFC3339, text); err == nil {
		return exactMicros(t)
	}
	micros, err := format.ISOMicros(text)
	return micros, err == nil
}

// parseMicros reads ISO 8601. It neither drops an offset nor assumes one.
func parseMicros(k kind, text string) (micros int64, ok bool) {
	// Go's parser drops the digits after the ninth.
	if point := strings.IndexAny(text, ".,"); point >= 0 {
		fraction := text[point+1:]
		if len(fraction)-len(strings.TrimLeft(fraction, "0123456789")) > 9 {
			return 0, false
		}
	}

	if len(text) > len(time.DateOnly) && text[len(time.DateOnly)] == ' ' {
		text = strings.Replace(text, " ", "T", 1)
	}

	var layouts []string
	switch k {
	case kindDate:
		layouts = []string{time.DateOnly}
	case kindTime:
		text = "1970-01-01T" + text
		fallthrough
	case kindTimestamp:
		layouts = []string{"2006-01-02T15:04:05", "2006-01-02T15:04"}
	default:
		layouts = []string{time.RFC3339, "2006-01-02T15:04:05Z0700", "2006-01-02T15:04:05Z07", "2006-01-02T15:04Z07:00"}
	}

	for _, layout := range layouts {
		if t, err := time.Parse(layout, text); err == nil {
			return exactMicros(t)
		}
	}
	return 0, false
}

// appendClock appends a time of day as HH:MM:SS with the digits of its fraction, and reports false for other values.
// MySQL's times may be negative or exceed a day.
func appendClock(dst []byte, l logical, v any) (_ []byte, ok bool) {
	n, ok := values.Int(v)
	if t, isTime := v.(time.Time); isTime {
		n, ok = t.UnixNano(), true
		l.unit = time.Nanosecond
	}
	if !ok || l.kind != kindTime || l.unit == 0 {
		return nil, false
	}

	units := uint64(n)
	if n < 0 {
		dst = append(dst, '-')
		units = -units
	}
	perSecond := uint64(time.Second / l.unit)
	seconds, nanos := units/perSecond, units%perSecond*uint64(l.unit)

	if seconds < 10*3600 {
		dst = append(dst, '0')
	}
	dst = strconv.AppendUint(dst, seconds/3600, 10)
	return time.Unix(int64(seconds%3600), int64(nanos)).UTC().AppendFormat(dst, ":04:05.999999999"), true
}
