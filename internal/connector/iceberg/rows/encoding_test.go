package rows

import (
	"strings"
	"testing"
)

func TestADeclaredEncodingSaysWhatPlainValuesMean(t *testing.T) {
	for _, test := range []struct {
		declared string
		value    any
		want     string
	}{
		{"timestamptz/millis", 1767323045123.456, "v:timestamptz v=1767323045123456"},
		{"timestamptz/millis", "1970-01-01T00:00:01Z", "v:timestamptz v=1000000"},
		{"timestamptz/millis", 0.0001, "has nanoseconds"},
		{"timestamp/seconds", -1.5, "v:timestamp v=-1500000"},
		{"timestamp/seconds", int64(1767323045123456), "no valid time"},
		{"list<date>/days", []any{int64(-3), nil}, "v:list<element:date> v=[-3 null]"},
		{"date/millis", int64(1), "not a valid date"},
		{"string/millis", 11045123.456, `v:string v="03:04:05.123456"`},
		{"binary/base64", "YWJj", "v:binary v=0x616263"},
		{"binary/base64", "a", "not base64"},
		{"long/millis", nil, "the encoding of"},
		{"date/weeks", nil, "the encoding of"},
	} {
		types, err := ParseTypes("v:" + test.declared)
		if err != nil {
			wantError(t, err, test.want)
			continue
		}

		tb := newTable(t, Options{Types: types})
		row, err := tb.encode(Input{Value: object{"v": test.value}})
		if err != nil || !strings.HasPrefix(test.want, "v:") {
			wantError(t, err, test.want)
			continue
		}

		f := tb.write(row)
		wantEqual(t, tb.columns()+" "+tb.read(f, f.Size())[0], test.want)
	}
}
