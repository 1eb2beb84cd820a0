package values_test

import (
	"testing"

	"github.com/klamm/klamm/internal/data/values"
	"github.com/klamm/klamm/internal/testing/mutate"
)

func TestParseInfersTypes(t *testing.T) {
	for text, want := range map[string]string{
		"true": "boolean", "-128": "int8", "128": "int16", "4294967296": "int64", "1.5": "float32", "0.123456789012": "float64",
		"1.50": "bytes", "2024-02-29": "int32", "2024-02-29T01:02:03.004Z": "int64", "01:02:03.004Z": "int32",
		"007": "string", "+1": "string", "1e3": "string", "True": "string", "": "string",
	} {
		if s, _ := values.Parse(text); string(s.Type) != want {
			t.Errorf("%q has the type %s, want %s", text, s.Type, want)
		}
	}
}

// A header that passes through a sink's transforms keeps its text.
func FuzzParse(f *testing.F) {
	for _, seed := range []string{"-12.50", "1.0E10", "2024-02-29T01:02:03.004Z", "99999999999999999999"} {
		mutate.Add(f, 200, seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if _, v := values.Parse(text); values.Format(v) != text {
			t.Errorf("%q became %q", text, values.Format(v))
		}
	})
}
