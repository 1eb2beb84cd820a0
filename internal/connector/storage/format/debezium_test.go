package format_test

import (
	"strings"
	"testing"

	"github.com/parquet-go/parquet-go"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/storage/format"
	"github.com/klamm/klamm/internal/data/values"
)

func TestParquetHasDebeziumsTypesOnlyIfAsked(t *testing.T) {
	decimal := structOf("scale", &connect.Schema{Type: connect.TypeInt32},
		"value", &connect.Schema{Type: connect.TypeBytes})
	decimal.Name = "io.debezium.data.VariableScaleDecimal"

	for _, c := range []struct {
		name         string
		value        any
		column, cell string // no column for an error
	}{
		{"Date", int32(-3), "DATE", "-3"},
		{"Date", int32(2146033979), "DATE", "2147483647"},
		{"IsoDate", "1969-12-30Z", "DATE", "-2"},
		{"IsoDate", "-infinity", "DATE", "-2147483647"},
		{"Time", int32(5), "TIME(isAdjustedToUTC=false,unit=MILLIS)", "5"},
		{"NanoTime", int64(5), "TIME(isAdjustedToUTC=false,unit=NANOS)", "5"},
		{"MicroTime", int64(-1), "", "negative"},
		{"ZonedTime", "00:00:01+01:00", "TIME(isAdjustedToUTC=true,unit=MICROS)", "82801000000"},
		{"Timestamp", int64(-9223372036832400000), "TIMESTAMP(isAdjustedToUTC=false,unit=MILLIS)",
			"-9223372036854775807"},
		{"IsoTimestamp", "+10000-01-01T00:00Z", "TIMESTAMP(isAdjustedToUTC=false,unit=MICROS)", "253402300800000000"},
		{"ZonedTimestamp", "1970-01-01T01:00:00.000001+01:00", "TIMESTAMP(isAdjustedToUTC=true,unit=MICROS)", "1"},
		{"ZonedTimestamp", "1970-01-01T00:00:00.0000001Z", "", "microseconds"},
		{"ZonedTimestamp", "+300000-01-01T00:00:00Z", "", "microseconds"},
		{"ZonedTimestamp", "", "", "ISO 8601"},
		{"", row(decimal, int32(1), []byte{0xff}), "DECIMAL(38,2)", strings.Repeat("f", 31) + "6"},
		{"", row(decimal, int32(3), []byte{10}), "DECIMAL(38,2)", strings.Repeat("0", 31) + "1"},
		{"", row(decimal, int32(3), []byte{11}), "", format.KeyVariableScale},
		{"", row(decimal, int32(-36), []byte{1}), "", format.KeyVariableScale},
	} {
		s := structOf("v", decimal)
		if c.name != "" {
			s = structOf("v", &connect.Schema{Type: values.TypeOf(c.value), Name: "io.debezium.time." + c.name})
		}

		plain := parquet.NewReader(mustEncode(t, format.Parquet{Codec: "none"}, s, row(s, c.value))).Schema().String()
		file, err := encode(format.Parquet{Codec: "none", DebeziumTypes: true, VariableScale: 2}, s, row(s, c.value))
		if err != nil {
			if c.column != "" || !strings.Contains(err.Error(), c.cell) {
				t.Errorf("%+v: %v", c, err)
			}
			continue
		}

		typed, cell := parquet.NewReader(file).Schema().String(), cells(t, file)[0]
		if !strings.Contains(typed, c.column) || strings.Contains(plain, c.column) || cell != c.cell+"/0/0" {
			t.Errorf("%+v: got %s in %s, and by default %s", c, cell, typed, plain)
		}
	}
}
