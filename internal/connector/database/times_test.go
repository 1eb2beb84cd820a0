package database

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/connect"
)

func TestJavasNamesOfZones(t *testing.T) {
	const minute = 60
	for name, want := range map[string]int{
		"": 0, "Z": 0, "GMT+8": 480, "UTC-03:30": -210, "GMT+0545": 345, "+08:00": 480, "Etc/GMT+8": -480, "IST": 330, "Asia/Tokyo": 540,
	} {
		zone, err := LoadZone(name)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if _, got := time.Date(2025, 1, 1, 0, 0, 0, 0, zone).Zone(); got != want*minute {
			t.Errorf("%s is %d seconds from UTC, want %d minutes", name, got, want)
		}
	}

	for _, name := range []string{"GMT+19", "GMT+8:60", "Mars/Olympus"} {
		if _, err := LoadZone(name); err == nil {
			t.Errorf("%s is accepted", name)
		}
	}
}

func TestConnectsDatesBeforeChristHaveTheirEra(t *testing.T) {
	pg := &DB{Dialect: postgres(), Zone: time.FixedZone("", 3600)}
	for _, c := range []struct {
		schema *connect.Schema
		column string
		value  time.Time
		want   string
	}{
		{connect.DateSchema(), "date", time.Date(-43, 3, 15, 0, 0, 0, 0, time.UTC), "0044-03-15 BC"},
		{connect.DateSchema(), "date", time.Date(1, 1, 1, 0, 0, 0, 0, time.UTC), "0001-01-01"},
		{connect.TimestampSchema(), "timestamptz", time.Date(0, 2, 29, 12, 0, 0, 0, time.UTC), "0001-02-29 12:00:00 BC"},
		{connect.TimestampSchema(), "timestamp", time.Date(-43, 3, 15, 12, 0, 0, 5e6, time.UTC), "0044-03-15 13:00:00.005 BC"},
		{connect.TimestampSchema(), "timestamp", time.Date(0, 12, 31, 23, 0, 0, 0, time.UTC), "0001-01-01 00:00:00"},
	} {
		got, err := pg.Parameter(c.schema, c.value, Column{Type: c.column})
		if got != c.want || err != nil {
			t.Errorf("%v into %s gives %q and %v, want %q", c.value, c.column, got, err, c.want)
		}
	}
}

func TestDebeziumsValuesBecomeWhatTheyMean(t *testing.T) {
	zone := time.FixedZone("", 3600)
	pg, my := &DB{Dialect: postgres(), Zone: zone}, &DB{Dialect: mysql(), Zone: zone}
	for _, c := range []struct {
		db           *DB
		name, column string
		value        any
		want         string
	}{
		{my, "time.Date", "date", int32(20101), "2025-01-13"},
		{my, "time.Date", "int", int32(20101), "20101"},
		{my, "time.Date", "date", int32(infiniteDays), "error: MySQL has no infinite"},
		{my, "time.Date", "date", int32(-800000), "error: MySQL has only the years"},
		{pg, "time.Date", "date", int32(-735160), "0044-03-15 BC"},
		{pg, "time.IsoDate", "date", "2025-01-13Z", "2025-01-13"},
		{my, "time.Time", "time", int32(3723004), "01:02:03.004"},
		{my, "time.MicroTime", "time", int64(-3020399000000), "-838:59:59"},
		{my, "time.MicroTime", "time", int64(3020400000000), "error: the time is beyond"},
		{pg, "time.MicroTime", "time", int64(-1), "error: the time is negative or longer"},
		{pg, "time.MicroTime", "time", int64(86400000000), "24:00:00"},
		{my, "time.MicroTime", "date", int64(1), "error: a time does not fit"},
		{my, "time.ZonedTime", "time", "01:02:03Z", "01:02:03"},
		{pg, "time.MicroDuration", "interval", int64(90061000001), "25:01:01.000001"},
		{my, "time.Interval", "time", "P1Y", "error: an interval"},
		{my, "time.NanoTimestamp", "datetime", int64(-1000), "1969-12-31 23:59:59.999999"},
		{pg, "time.Timestamp", "timestamptz", int64(0), "1969-12-31 23:00:00"},
		{pg, "time.MicroTimestamp", "timestamp", int64(math.MinInt64), "-infinity"},
		{my, "time.ZonedTimestamp", "datetime", "1970-01-01T00:00:00Z", "1970-01-01 01:00:00"},
		{my, "time.ZonedTimestamp", "timestamp", "2024-02-29T02:00:00+02:00", "2024-02-29 00:00:00"},
		{pg, "time.ZonedTimestamp", "timestamptz", "+12345-06-07T00:00:00Z", "12345-06-07 00:00:00"},
		{pg, "time.ZonedTimestamp", "timestamptz", "-0043-03-15T12:00:00Z", "0044-03-15 12:00:00 BC"},
		{pg, "time.ZonedTimestamp", "timestamptz", "", "error: the value is no timestamp"},
		{pg, "time.ZonedTimestamp", "text", "1970-01-01T00:00:00Z", "1970-01-01T00:00:00Z"},
		{my, "plain", "date", int32(20101), "error: the value is a number without a unit"},
		{my, "plain", "date", int32(20250113), "20250113"},
		{my, "plain", "time", int32(3723), "error: the value is a number without a unit"},
		{my, "data.Bits", "bit", []byte{1, 4}, "[4 1]"},
		{pg, "data.Bits", "bit", []byte{1, 4}, "010000000001"},
		{pg, "data.Json", "hstore", `{"a\"":null,"b":"c"}`, `"a\""=>NULL, "b"=>"c"`},
	} {
		schema := &connect.Schema{Name: "io.debezium." + c.name, Parameters: map[string]string{"length": "12"}}
		parameter, err := c.db.Parameter(schema, c.value, Column{Type: c.column})
		if got := fmt.Sprint(parameter); err == nil && got != c.want || err != nil && !strings.HasPrefix("error: "+err.Error(), c.want) {
			t.Errorf("%s %v into %s's %s gives %q and %v, want %q", c.name, c.value, c.db.Name, c.column, got, err, c.want)
		}
	}
}
