package postgres

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/debezium"
)

const (
	day   = 24 * time.Hour
	epoch = "1970-01-01 00:00:00"
)

// temporalCodec returns nil unless the type is a date, a time or an interval. digits is -1 if the column does not limit them.
func temporalCodec(config connect.Config, name string, digits int) *codec {
	mode := config.String(debezium.KeyTimeMode)
	inMillis := digits >= 0 && digits <= 3
	named := func(t connect.Type, name string) *connect.Schema { return debezium.Named(t, "time."+name) }
	// Debezium has these numbers for the infinities.
	const lastDay, firstDay, lastMilli, firstMilli = 2146033979, -2147472691, 9223372036825200000, -9223372036832400000
	switch {
	case name == "date" && mode == "connect":
		return instantCodec(connect.DateSchema(), midnight(firstDay), midnight(lastDay), func(t time.Time) time.Time { return t })
	case name == "date":
		return instantCodec(named(connect.TypeInt32, "Date"), firstDay, lastDay, func(t time.Time) int32 { return int32(t.Unix() / 86400) })
	case name == "timestamp" && mode == "connect":
		first, last := time.UnixMilli(firstMilli).UTC(), time.UnixMilli(lastMilli).UTC()
		return instantCodec(connect.TimestampSchema(), first, last, func(t time.Time) time.Time { return t.Truncate(time.Millisecond) })
	case name == "timestamp" && inMillis:
		return instantCodec(named(connect.TypeInt64, "Timestamp"), firstMilli, lastMilli, time.Time.UnixMilli)
	case name == "timestamp":
		return microsCodec(named(connect.TypeInt64, "MicroTimestamp"))
	case name == "timestamptz":
		c := instantCodec(named(connect.TypeString, "ZonedTimestamp"), "-infinity", "infinity", zonedFormat(digits))
		c.zero = "1970-01-01T00:00:00Z"
		return c
	case name == "time" && mode == "connect":
		return clockCodec(connect.TimeSchema(), func(d time.Duration) any { return time.UnixMilli(d.Milliseconds()).UTC() })
	case name == "time" && inMillis && mode == "adaptive":
		return clockCodec(named(connect.TypeInt32, "Time"), func(d time.Duration) any { return int32(d.Milliseconds()) })
	case name == "time":
		return clockCodec(named(connect.TypeInt64, "MicroTime"), func(d time.Duration) any { return d.Microseconds() })
	case name == "timetz":
		return clockCodec(named(connect.TypeString, "ZonedTime"), func(d time.Duration) any {
			return midnight(0).Add(d).Format("15:04:05.999999Z")
		})
	case name == "interval" && config.String(keyIntervalMode) == "string":
		return intervalCodec(named(connect.TypeString, "Interval"), interval.text)
	case name == "interval" && config.String(keyIntervalMode) == "numeric":
		return intervalCodec(named(connect.TypeInt64, "MicroDuration"), interval.micros)
	case name == "interval":
		return intervalCodec(named(connect.TypeInt64, "MicroDuration"), interval.exactMicros)
	}
	return nil
}

func midnight(days int64) time.Time { return time.Unix(days*86400, 0).UTC() }

// zonedFormat gives ISO 8601 with the column's digits, and a sign before a year that has more than four.
func zonedFormat(digits int) func(time.Time) string {
	if digits < 0 {
		digits = 6
	}
	layout := strings.TrimSuffix("2006-01-02T15:04:05."+strings.Repeat("0", digits), ".") + "Z"
	return func(t time.Time) string {
		if t.Year() > 9999 {
			return "+" + t.Format(layout)
		}
		return t.Format(layout)
	}
}

func instantCodec[T any](schema *connect.Schema, first, last T, convert func(time.Time) T) *codec {
	return newCodec(schema, epoch, func(text string) (any, error) {
		switch text {
		case "-infinity":
			return first, nil
		case "infinity":
			return last, nil
		}
		t, err := parseInstant(text)
		return convert(t), err
	})
}

// microsCodec refuses the last 30 years of PostgreSQL's range, which counts from 2000.
func microsCodec(schema *connect.Schema) *codec {
	wrapping := instantCodec(schema, math.MinInt64, math.MaxInt64, time.Time.UnixMicro)
	return newCodec(schema, epoch, func(text string) (any, error) {
		if year, _, _ := strings.Cut(text, "-"); len(year) == 6 && year >= "294247" {
			return nil, errors.New("its microseconds since 1970 need more than 64 bits")
		}
		return wrapping.parse(text)
	})
}

// parseInstant reads a date with an optional time, such as "0044-03-15 12:00:00+00 BC".
func parseInstant(text string) (time.Time, error) {
	text, bc := strings.CutSuffix(text, " BC")
	date, clock, hasClock := strings.Cut(text, " ")
	var parts [3]int
	for i := range parts {
		var part string
		part, date, _ = strings.Cut(date, "-")
		n, err := strconv.Atoi(part)
		if err != nil {
			return time.Time{}, errSyntax
		}
		parts[i] = n
	}
	if bc {
		parts[0] = 1 - parts[0]
	}
	t := time.Date(parts[0], time.Month(parts[1]), parts[2], 0, 0, 0, 0, time.UTC)
	if !hasClock {
		return t, nil
	}
	d, err := parseClock(clock)
	return t.Add(d), err
}

func clockCodec(schema *connect.Schema, convert func(time.Duration) any) *codec {
	return newCodec(schema, "00:00:00", func(text string) (any, error) {
		d, err := parseClock(text)
		return convert(d), err
	})
}

// parseClock returns the time since midnight UTC for a text such as "13:14:15.5+05:30".
func parseClock(text string) (time.Duration, error) {
	if i := strings.IndexAny(text, "+-"); i > 0 {
		local, err := parseClock(text[:i])
		if err != nil || strings.ContainsAny(text[i+1:], "+-") {
			return 0, errSyntax
		}
		zone, err := parseClock(text[i+1:])
		if text[i] == '-' {
			zone = -zone
		}
		return local - zone, err
	}
	var total time.Duration
	for unit := time.Hour; text != ""; unit /= 60 {
		var part string
		part, text, _ = strings.Cut(text, ":")
		n, err := strconv.ParseFloat(part, 64)
		if err != nil {
			return 0, errSyntax
		}
		total += time.Duration(math.Round(n * float64(unit)))
	}
	return total, nil
}

// interval holds years, months, days, hours, minutes and seconds.
type interval [6]float64

// intervalCodec reads ISO 8601, such as P1Y-2MT3.5S.
func intervalCodec(schema *connect.Schema, convert func(interval) (any, error)) *codec {
	return newCodec(schema, "PT0S", func(text string) (any, error) {
		var v interval
		date, clock, _ := strings.Cut(strings.TrimPrefix(text, "P"), "T")
		for i, unit := range []string{"Y", "M", "D", "H", "M", "S"} {
			if i == 3 {
				date += clock
			}
			if number, rest, found := strings.Cut(date, unit); found {
				var err error
				if v[i], err = strconv.ParseFloat(number, 64); err != nil {
					return nil, errSyntax
				}
				date = rest
			}
		}
		if date != "" {
			return nil, errSyntax
		}
		return convert(v)
	})
}

// micros counts a month as a twelfth of 365.25 days.
func (v interval) micros() (any, error) {
	seconds := (v[0]*12+v[1])*365.25/12*day.Seconds() + v[2]*day.Seconds() + v[3]*3600 + v[4]*60
	if math.Abs(seconds+v[5]) >= math.MaxInt64/1e6 {
		return nil, errors.New("the interval is too long for microseconds, and needs " + keyIntervalMode + "=string")
	}

	return int64(math.Round(seconds))*1e6 + int64(math.Round(v[5]*1e6)), nil
}

// exactMicros is micros for a user who has not asked for months of a fixed length.
func (v interval) exactMicros() (any, error) {
	micros, err := v.micros()
	if err == nil && v[0]*12+v[1] != 0 {
		err = debezium.Inexact("a month has no fixed length, so it needs " + keyIntervalMode +
			"=string, or numeric for an average")
	}

	return micros, err
}

func (v interval) text() (any, error) {
	seconds := strconv.FormatFloat(v[5], 'f', -1, 64)
	return fmt.Sprintf("P%.0fY%.0fM%.0fDT%.0fH%.0fM%sS", v[0], v[1], v[2], v[3], v[4], seconds), nil
}
