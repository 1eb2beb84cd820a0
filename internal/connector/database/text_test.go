package database

import (
	"fmt"
	"math"
	"strings"
	"testing"
)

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
