package types

import (
	"bytes"
	"math"
	"testing"
)

func TestOrderedBytesSortAsTheirValuesCompare(t *testing.T) {
	var decimals []any
	for _, text := range []string{
		"0", "0.00", "1", "1.0", "1.01", "10", "9.9", "0.001", "-1", "-1.00", "-1.01", "-0.1", "1e30", "-1e30",
	} {
		d, _ := ParseDecimal(text)
		decimals = append(decimals, d)
	}

	for _, values := range [][]any{
		{false, true},
		{
			int32(0), int64(0), int32(-1), int64(255), int64(256), int64(-256), int64(-257),
			int64(math.MaxInt64), int64(math.MinInt64),
		},
		{0.0, math.Copysign(0, -1), 1.5, -1.5, 1e-320, math.Inf(1), math.Inf(-1), math.NaN(), -math.NaN()},
		decimals,
		{"", "\x00", "\x00\x00", "\x01", "\x02", "a", "a\x00", "ab", "\xff"},
		{Date(0), Date(-1), Timestamp(0), Timestamp(-1), MicroTimestamp(-1), MicroTimestamp(1000), Timestamp(1), Infinity},
		{Interval{Days: 1}, Interval{Micros: DayMicros}, Interval{Months: 1}, Interval{Days: 30}, Interval{Micros: -1}},
		{[]any{}, []any{nil}, []any{""}, []any{"", ""}, []any{"a"}, []any{"a", nil}},
		{Struct{nil, "a"}, Struct{int32(1), nil}, Struct{int32(1), "a"}},
	} {
		values = append(values, nil)
		for _, a := range values {
			for _, b := range values {
				x, y := AppendOrdered(nil, a), AppendOrdered(nil, b)
				reversed := bytes.Compare(AppendReversed(nil, b), AppendReversed(nil, a))

				if want := Compare(a, b); bytes.Compare(x, y) != want || reversed != want || want != 0 && bytes.HasPrefix(x, y) {
					t.Errorf("%#v and %#v compare as %d, and have the bytes %x and %x", a, b, want, x, y)
				}
			}
		}
	}
}
