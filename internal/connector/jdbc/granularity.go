package jdbc

import (
	"errors"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/klamm/klamm/connect"
)

// granularity is a value of timestamp.granularity. It says what a source makes of a timestamp.
type granularity string

const (
	keyGranularity    = "timestamp.granularity"
	logicalTimestamps = "connect_logical"
)

func granularityKey() connect.Key {
	return connect.Key{
		Name: keyGranularity, Default: logicalTimestamps,
		Values: []string{
			logicalTimestamps, "micros_long", "micros_string", "micros_iso_datetime_string",
			"nanos_long", "nanos_string", "nanos_iso_datetime_string",
		},
		Doc: "Whether a timestamp keeps milliseconds in Connect's type, or all digits in a number or a string. " +
			"If it is not set, a finer timestamp stops the task.",
	}
}

func (g granularity) schema() *connect.Schema {
	if strings.HasSuffix(string(g), "_long") {
		return &connect.Schema{Type: connect.TypeInt64}
	}
	return &connect.Schema{Type: connect.TypeString}
}

// value converts a timestamp. zone is the time zone of a text, which does not show it.
func (g granularity) value(t time.Time, zone *time.Location) (any, error) {
	unit, form, _ := strings.Cut(string(g), "_")
	count, layout := t.UnixMicro(), "2006-01-02T15:04:05.000000"
	if unit == "nanos" {
		count = t.UnixNano()
		layout += "000"
	}

	switch {
	case form == "iso_datetime_string":
		return t.In(zone).Format(layout), nil
	case unit == "nanos" && (t.Before(time.Unix(0, math.MinInt64)) || t.After(time.Unix(0, math.MaxInt64))):
		return nil, errors.New("nanoseconds reach only from 1677 to 2262; set timestamp.granularity to microseconds")
	case form == "string":
		return strconv.FormatInt(count, 10), nil
	}
	return count, nil
}
