package table

import (
	"encoding/json"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/formats"
)

func TestACellIsWhatAPersonMeansOrIsRefused(t *testing.T) {
	const (
		money     = schema.Number | schema.Decimal
		clock     = schema.TimeOfDay | schema.Millis
		timestamp = schema.Timestamp | schema.Millis
	)
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}

	for _, c := range []struct {
		kinds       schema.Kinds
		cells, want string // want is the first value, or a part of the error
	}{
		{money, "12,50", "12.50"},
		{money, "+007.5", "7.5"},
		{money, "−.5", "-0.5"},
		{money, "123456789012345678901", "123456789012345678901"},
		{money, "1|n/a", `line 3: field v: "n/a" is not a number`},
		{money, "é", "is not a number"},
		{money, "-", "is not a number"},
		{money, "+-5", "is not a number"},
		{money, "+1,234", "can be 1234 or 1.234"},
		{schema.Date, "31.01.2026", `"2026-01-31"`},
		{schema.Date, "20260131", `"2026-01-31"`},
		{schema.Date, "2026-01-31 00:00:00", `"2026-01-31"`},
		{schema.Date, "01/02/2026|31/01/2026", `"2026-02-01"`},
		{schema.Date, "01/02/2026|01/31/2026", `"2026-01-02"`},
		{schema.Date, "01/02/2026", "can be read both ways"},
		{schema.Date, "01/02/2026|01/31/2026|31/01/2026", "can be read both ways"},
		{schema.Date, "31.02.2026", "line 2: field v: "},
		{schema.Date, "46053", "line 2: field v: "},
		{schema.Date, "31.01.2026 15:04", "has a time of day"},
		{schema.Date | schema.String, "soon", `"soon"`},
		{clock, "3:04 PM", `"15:04:00"`},
		{clock, "1230|45000000", "1230"},
		{clock, "1230", "since midnight"},
		{timestamp, "31.01.2026 15:04", `"2026-01-31T14:04:00Z"`},
		{timestamp, "2026-01-31 15:04 UTC", `"2026-01-31T15:04:00Z"`},
		{timestamp, "1769871845000", "1769871845000"},
		{timestamp, "1769871845", "in the year 1970"},
		{timestamp, "1769871845000000", "in the year 58055"},
		{timestamp, "20260131", "in the year 1970"},
		{timestamp, "46053", "in the year 1970"},
		{timestamp, "29.03.2026 02:30", "skips or repeats"},
		{timestamp, "25.10.2026 02:30", "skips or repeats"},
		{schema.LocalTimestamp, "29.03.2026 02:30", `"2026-03-29T02:30:00"`},
		{schema.LocalTimestamp, "2026-01-31T15:04:05Z", "has a zone"},
	} {
		content := "id;v\nx;" + strings.ReplaceAll(c.cells, "|", "\nx;")
		got, _, err := read(content, ReadOptions{Fields: map[string]schema.Kinds{"v": c.kinds}, Zone: berlin})

		right := err != nil && strings.Contains(err.Error(), c.want)
		if json.Valid([]byte(c.want)) {
			right = strings.HasPrefix(got, `{"id":"x","v":`+c.want+"}")
		}
		if !right {
			t.Errorf("%s: got %s and the error %v, want %s", c.cells, got, err, c.want)
		}
	}
}

func TestEveryFormatTakesASpreadsheetsHeadersAndDates(t *testing.T) {
	const content = "Order ID;DAY;At\n7;31.01.2026;31.01.2026 15:04\n"
	for format, c := range map[schema.Type]struct{ text, day string }{
		schema.Avro: {
			`{"type":"record","name":"O","fields":[{"name":"order_id","type":"int"},
			{"name":"day","type":["null",{"type":"int","logicalType":"date"}]},
			{"name":"at","type":{"type":"long","logicalType":"timestamp-micros"}}]}`,
			`"2026-01-31"`,
		},
		schema.Protobuf: {
			`syntax = "proto3"; import "google/protobuf/timestamp.proto"; import "google/type/date.proto";
			message O { int32 order_id = 1; google.type.Date day = 2; google.protobuf.Timestamp at = 3; }`,
			`{"year":2026,"month":1,"day":31}`,
		},
		schema.JSON: {
			`{"properties":{"order_id":{"type":"integer"},"day":{"type":"string","format":"date"},
			"at":{"type":["null","string"],"format":"date-time"}}}`,
			`"2026-01-31"`,
		},
	} {
		s, err := formats.Parse(format, c.text, nil)
		if err != nil {
			t.Fatal(err)
		}

		value, notes, err := read(content, ReadOptions{Fields: s.FieldKinds(""), Key: "Order ID", Zone: time.UTC})
		want := `{"order_id":7,"day":` + c.day + `,"at":"2026-01-31T15:04:00Z"}` + "\n"
		if value != want || !strings.Contains(notes, "column at has times without a zone") {
			t.Errorf("%s: got %s with the notes %q and the error %v", format, value, notes, err)
		}
		if _, err := s.AppendPayload(nil, []byte(value), ""); err != nil {
			t.Errorf("%s: %v", format, err)
		}
	}
}

func TestAHeaderThatFitsTwoFieldsIsRefused(t *testing.T) {
	o := ReadOptions{Fields: map[string]schema.Kinds{"id": schema.Number, "ID": schema.Number}}
	if _, _, err := read("Id\n1\n", o); err == nil || !strings.Contains(err.Error(), "the field ID or id") {
		t.Errorf("got %v", err)
	}
}
