package mysql

import (
	"bytes"
	"errors"
	"strings"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/binlog"
	"github.com/klamm/klamm/internal/connector/debezium"
)

const epoch = "1970-01-01 00:00:00"

const errZeroDate = debezium.Inexact("a date has the month or the day 0")

// instantCodec approximates a date with a zero month or day by null, or by the epoch if the column cannot be null.
func instantCodec(config connect.Config, a attribute) codec {
	schema, convert := instantType(a, config.String(debezium.KeyTimeMode))
	adjust := config.Bool(keyTimeAdjuster)
	return codec{schema, func(cell []byte) (any, error) {
		parts, micros := splitTime(cell)
		year, month, day := parts[0], time.Month(parts[1]), parts[2]
		switch {
		case (month == 0 || day == 0) && a.Nullable:
			return nil, errZeroDate
		case month == 0 || day == 0:
			return convert(time.Unix(0, 0).UTC()), errZeroDate
		case adjust && year < 70:
			year += 2000
		case adjust && year < 100:
			year += 1900
		}
		t := time.Date(year, month, day, parts[3], parts[4], parts[5], micros*1000, time.UTC)
		if t.Day() != day {
			return nil, errors.New("the date does not exist")
		}
		return convert(t), nil
	}}
}

func instantType(a attribute, mode string) (*connect.Schema, func(time.Time) any) {
	switch {
	case a.Type == binlog.Timestamp:
		layout := strings.TrimSuffix("2006-01-02T15:04:05."+strings.Repeat("0", a.Scale), ".") + "Z"
		return debezium.Named(connect.TypeString, "time.ZonedTimestamp"), func(t time.Time) any { return t.Format(layout) }
	case a.Type == binlog.Date && mode == "connect":
		return connect.DateSchema(), func(t time.Time) any { return t }
	case a.Type == binlog.Date:
		return debezium.Named(connect.TypeInt32, "time.Date"), func(t time.Time) any { return int32(t.Unix() / 86400) }
	case mode == "connect":
		return connect.TimestampSchema(), func(t time.Time) any { return t.Truncate(time.Millisecond) }
	case a.Scale <= 3:
		return debezium.Named(connect.TypeInt64, "time.Timestamp"), func(t time.Time) any { return t.UnixMilli() }
	}
	return debezium.Named(connect.TypeInt64, "time.MicroTimestamp"), func(t time.Time) any { return t.UnixMicro() }
}

// clockCodec reads a TIME, which can be negative and have hundreds of hours.
func clockCodec(config connect.Config) codec {
	schema, inDay := debezium.Named(connect.TypeInt64, "time.MicroTime"), config.String(debezium.KeyTimeMode) == "connect"
	if inDay {
		schema = connect.TimeSchema()
	}
	return codec{schema, func(cell []byte) (any, error) {
		cell, negative := bytes.CutPrefix(cell, []byte("-"))
		parts, fraction := splitTime(cell)
		micros := int64((parts[0]*60+parts[1])*60+parts[2])*1e6 + int64(fraction)
		switch {
		case inDay && (negative || parts[0] >= 24):
			return nil, errors.New("the value is no time of day, so it needs " + debezium.KeyTimeMode + "=adaptive_time_microseconds")
		case inDay:
			return time.UnixMilli(micros / 1000).UTC(), nil
		case negative:
			return -micros, nil
		}
		return micros, nil
	}}
}

// splitTime returns the numbers of a date or a time in order, and its fraction of a second.
func splitTime(text []byte) (parts [6]int, micros int) {
	text, fraction, _ := bytes.Cut(text, []byte("."))
	i := 0
	for _, c := range text {
		if c < '0' || c > '9' {
			i = min(i+1, len(parts)-1)
		} else {
			parts[i] = parts[i]*10 + int(c-'0')
		}
	}
	for i := range 6 {
		if micros *= 10; i < len(fraction) {
			micros += int(fraction[i] - '0')
		}
	}
	return parts, micros
}
