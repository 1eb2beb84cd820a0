package timeformat_test

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/data/timeformat"
	"github.com/klamm/klamm/internal/testing/mutate"
)

func TestDatePatternsReadWhatTheyWrite(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for _, text := range []string{
		"yyyyMMddHHmmssSSS", "EEE, d MMM yyyy h:m:s.S a z", "yyyy-D'T'k:mm:ss.SSSXXX", "MMMM d yyyy K a m s S Z",
	} {
		pattern, err := timeformat.SimpleDateFormat.Compile(text)
		if err != nil {
			t.Fatal(err)
		}
		for range 1000 {
			want := time.UnixMilli(r.Int64N(8e12) - 2e12).UTC()
			if got, err := pattern.Parse(pattern.Format(want), time.UTC); err != nil || !got.Equal(want) {
				t.Fatalf("%s: %q is %v, %v", text, pattern.Format(want), got, err)
			}
		}
	}
}

func TestJodaPatternsHaveCalendarYearsAndISOWeeks(t *testing.T) {
	pattern, err := timeformat.Joda.Compile("'year'=YYYY/MM/dd xxxx-'W'ww-e")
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
		if pattern, err := timeformat.SimpleDateFormat.Compile(text); err == nil {
			at, _ := pattern.Parse(input, time.UTC)
			if pattern.Format(at) == "" && len(strings.Trim(text, "'")) > 0 {
				t.Errorf("%q writes nothing", text)
			}
		}
	})
}

func TestDialectsDifferAsInJava(t *testing.T) {
	at := time.Date(2024, 12, 29, 1, 2, 3, 45e6, time.UTC) // a Sunday
	for _, c := range []struct {
		dialect       timeformat.Dialect
		pattern, want string
	}{
		{timeformat.DateTimeFormatter, "u S MMMMM YYYY-ww[ 'o''clock']", "2024 0 D 2025-01 o'clock"},
		{timeformat.SimpleDateFormat, "u S MMMMM YYYY-ww[ 'o''clock'] zzzz", "7 45 December 2025-01[ o'clock] Coordinated Universal Time"},
		{timeformat.SimpleDateFormat, "yyyy-MM-dd HH:mm:ss:SSS", "2024-12-29 01:02:03:045"},
		{timeformat.SimpleDateFormat, "d MMM ''yy HH'h'mm", "29 Dec '24 01h02"},
		{timeformat.Joda, "e MMMMM YYYY-ww ''", "7 December 2024-52 '"},
	} {
		pattern, err := c.dialect.Compile(c.pattern)
		if err != nil {
			t.Fatal(err)
		}
		if got := pattern.Format(at); got != c.want {
			t.Errorf("%s: got %q, want %q", c.pattern, got, c.want)
		}
	}
}
