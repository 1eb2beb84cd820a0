package text

import (
	"errors"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/testing/mutate"
)

func TestCommonSpellingsGiveTheSameTime(t *testing.T) {
	local := time.FixedZone("", 3600)
	for want, spellings := range map[string][]string{
		"2026-01-31T15:04:05Z": {
			"2026-01-31T15:04:05Z", "2026-01-31 15:04:05Z", "2026-01-31T15:04:05+0000", "2026-01-31t15:04:05z", "2026-01-31 17:04:05+02",
			"2026-01-31 16:04:05", " 2026-01-31 15:04:05 UTC ", "2026-01-31 10:04:05 -0500 EST", "2026-01-31 15:04:05 +0000 UTC",
			"2026-01-31T16:04:05+01:00[Europe/Berlin]", "20260131T150405Z", "Sat, 31 Jan 2026 15:04:05 GMT", "2026/01/31 16:04:05",
			"31.01.2026 16:04:05", "1/31/2026 4:04:05 PM", "31/01/2026 16:04:05", "January 31, 2026, 4:04:05\u202fpm",
		},
		"2026-01-31T15:04:05.25Z": {"2026-01-31 15:04:05.250+00:00", "2026-01-31 16:04:05,25"},
		"2026-02-01T23:00:00Z":    {"2026-02-02", "20260202", "2/2/2026", "02-Feb-2026", "2026-02-01T23:00Z"},
	} {
		for _, s := range spellings {
			if got, err := ParseTime(s, local); err != nil || got.UTC().Format(time.RFC3339Nano) != want {
				t.Errorf("%q: %s, %v; want %s", s, got, err, want)
			}
		}
	}
}

func TestATimeIsNeverGuessed(t *testing.T) {
	if _, err := ParseTime("01/02/2026 10:00", time.UTC); !errors.Is(err, ErrAmbiguousDate) {
		t.Errorf("an ambiguous date: %v", err)
	}
	for _, s := range []string{"", "31/01/26", "2026-02-30", "2026-01-31 15:04:05 CST", "2026-01-31T15:04[Europe/Berlin]", "15:04"} {
		if got, err := ParseTime(s, time.UTC); err == nil {
			t.Errorf("%q is read as %s", s, got)
		}
	}
}

func FuzzParseTime(f *testing.F) {
	mutate.Add(f, 100, "Sat, 31 Jan 2026 15:04:05 +0100 CET")
	mutate.Add(f, 100, "2026-01-31T16:04:05+01:00[Europe/Berlin]")
	f.Fuzz(func(t *testing.T, s string) {
		got, err := ParseTime(s, time.UTC)
		if year := got.UTC().Year(); err != nil || year < 0 || year > 9999 {
			return
		}
		if again, err := ParseTime(got.UTC().String(), time.Local); err != nil || !again.Equal(got) {
			t.Fatalf("%s is read again as %s, %v", got, again, err)
		}
	})
}
