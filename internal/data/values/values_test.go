package values_test

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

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

func TestDatePatternsReadWhatTheyWrite(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for _, text := range []string{"yyyyMMddHHmmssSSS", "EEE, d MMM yyyy h:m:s.S a z", "yyyy-D'T'k:mm:ss.SSSXXX", "MMMM d yyyy K a m s S Z"} {
		pattern, err := values.ParseDatePattern(text)
		if err != nil {
			t.Fatal(err)
		}
		for range 1000 {
			want := time.UnixMilli(r.Int64N(8e12) - 2e12)
			if got, err := pattern.Parse(pattern.Format(want)); err != nil || !got.Equal(want) {
				t.Fatalf("%s: %q is %v, %v", text, pattern.Format(want), got, err)
			}
		}
	}
}

func TestJodaPatternsHaveCalendarYearsAndISOWeeks(t *testing.T) {
	pattern, err := values.ParseJodaPattern("'year'=YYYY/MM/dd xxxx-'W'ww-e")
	if err != nil {
		t.Fatal(err)
	}
	for day, want := range map[time.Time]string{
		time.Date(2024, 12, 30, 0, 0, 0, 0, time.UTC): "year=2024/12/30 2025-W01-1",
		time.Date(2021, 1, 3, 0, 0, 0, 0, time.UTC):   "year=2021/01/03 2020-W53-7",
	} {
		if got := pattern.Format(day); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func FuzzDatePattern(f *testing.F) {
	mutate.Add(f, 500, "yyyy-MM-dd'T'HH:mm:ss.SSSZ EEE a", "2024-02-29T01:02:03.004+0100 Thu AM")
	f.Fuzz(func(t *testing.T, text, input string) {
		if pattern, err := values.ParseDatePattern(text); err == nil {
			at, _ := pattern.Parse(input)
			if pattern.Format(at) == "" && len(strings.Trim(text, "'")) > 0 {
				t.Errorf("%q writes nothing", text)
			}
		}
	})
}
