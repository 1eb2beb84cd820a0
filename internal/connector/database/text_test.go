package database

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/klamm/klamm/connect"
)

func TestWholeFloatsFitAColumnOfIntegers(t *testing.T) {
	pg := &DB{Dialect: postgres()}
	for _, c := range []struct {
		value        any
		column, want string
	}{
		{2e6, "int4", "2000000"},
		{float32(-1 << 30), "int8", "-1073741824"},
		{float64(math.MinInt64), "int8", "-9223372036854775808"},
		{float64(1 << 63), "int8", "9.223372036854776e+18"},
		{1.5, "int8", "1.5"},
		{math.NaN(), "int8", "NaN"},
		{2e6, "text", "2e+06"},
	} {
		schema := &connect.Schema{Type: connect.TypeFloat64}
		if _, isNarrow := c.value.(float32); isNarrow {
			schema.Type = connect.TypeFloat32
		}

		parameter, err := pg.Converter(schema, Column{Type: c.column})(c.value)
		if got := pg.Argument(parameter); got != c.want || err != nil {
			t.Errorf("%v into %s gives %q and %v, want %q", c.value, c.column, got, err, c.want)
		}
	}
}

func FuzzNumbersAreSpelledAsByFmt(f *testing.F) {
	for _, x := range []float64{0, 0.1, 1e-5, 123456, 1e6, 1e20, 1e21, 5e-324, math.NaN(), math.Inf(1), math.Inf(-1)} {
		f.Add(math.Float64bits(x))
	}

	f.Fuzz(func(t *testing.T, bits uint64) {
		for _, v := range []any{math.Float64frombits(bits), int64(bits), int32(bits), int8(bits), bits%2 == 0} {
			if got := postgres().Argument(v); got != fmt.Sprint(v) {
				t.Errorf("%T %[1]v is spelled %v", v, got)
			}
		}
	})
}

func FuzzTextStaysOneFieldOrElement(f *testing.F) {
	for _, text := range []string{"", `\N`, `\.`, "a\tb\r\n", `"NULL"`, "Zoë \x00\xff and a longer \\ tail"} {
		f.Add(text)
	}

	field := strings.NewReplacer(`\`, `\\`, "\t", `\t`, "\r", `\r`, "\n", `\n`)
	element := strings.NewReplacer(`\`, `\\`, `"`, `\"`)

	f.Fuzz(func(t *testing.T, text string) {
		if got := string(AppendCopyField(nil, text)); got != field.Replace(text) {
			t.Errorf("the field for %q is %q", text, got)
		}
		if got := quoteElement(text); got != `"`+element.Replace(text)+`"` {
			t.Errorf("the element for %q is %q", text, got)
		}
	})
}
