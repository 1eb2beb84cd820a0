package humanize

import (
	"testing"
	"time"
)

func TestSizesAndDurationsAreReadAndSaidAsPeopleDo(t *testing.T) {
	for n, want := range map[int64]string{0: "0 B", 999: "999 B", 1000: "1.0 kB", 9999: "10 kB", 1_234_567: "1.2 MB", 999_999_999: "1.0 GB", 61_000_000_000: "61 GB"} {
		if got := Bytes(n); got != want {
			t.Errorf("%d: %s, want %s", n, got, want)
		}
	}
	for d, want := range map[time.Duration]string{
		0: "0 ms", 40 * time.Millisecond: "40 ms", 1500 * time.Millisecond: "1.5 s", 59 * time.Second: "59 s", 61 * time.Second: "1 min 1 s", time.Hour: "1 h",
		25*time.Hour + 30*time.Minute: "25 h 30 min", 50 * time.Hour: "2 d 2 h", -time.Second: "-1 s",
	} {
		if got := Duration(d); got != want {
			t.Errorf("%s: %s, want %s", d, got, want)
		}
	}
	for s, want := range map[string]time.Duration{"500ms": 500 * time.Millisecond, "90s": 90 * time.Second, "36h": 36 * time.Hour, "10d": 240 * time.Hour, "1d12h": 36 * time.Hour, "1.5h": 90 * time.Minute, "2w": 336 * time.Hour} {
		if got, err := ParseDuration(s); err != nil || got != want {
			t.Errorf("%s: %s, %v", s, got, err)
		}
	}
	for _, bad := range []string{"", "5", "h", "-1h", "1x", "1h 2m", "999999999w", "1..5h"} {
		if d, err := ParseDuration(bad); err == nil {
			t.Errorf("%q is %s", bad, d)
		}
	}
	for s, want := range map[string]int64{"512": 512, "64kB": 64000, "64k": 64000, "500MB": 500e6, "1GiB": 1 << 30, "1.5Ki": 1536, "2 MiB": 2 << 20, "1b": 1} {
		if got, err := ParseSize(s); err != nil || got != want {
			t.Errorf("%s: %d, %v", s, got, err)
		}
	}
	for _, bad := range []string{"", "x", "1XB", "-1", "1kk", "9999999999P"} {
		if n, err := ParseSize(bad); err == nil {
			t.Errorf("%q is %d", bad, n)
		}
	}
}

func TestTimesAreReadInTheZoneOfNow(t *testing.T) {
	now := time.Date(2026, 3, 1, 12, 0, 0, 0, time.FixedZone("", 3600))
	for s, want := range map[string]string{
		"-1h": "2026-03-01T10:00:00Z", "-7d": "2026-02-22T11:00:00Z", "now": "2026-03-01T11:00:00Z", "2026-01-01": "2025-12-31T23:00:00Z",
		"2026-01-01T00:00:01Z": "2026-01-01T00:00:01Z", "1767225600000": "2026-01-01T00:00:00Z", "2026-01-01 10:00:00": "2026-01-01T09:00:00Z",
	} {
		if got, err := ParseTime(s, now); err != nil || got.UTC().Format(time.RFC3339) != want {
			t.Errorf("%s: %s, %v", s, got, err)
		}
	}
	for _, bad := range []string{"", "soon", "2026-13-01", "--1h", "-"} {
		if _, err := ParseTime(bad, now); err == nil {
			t.Errorf("%q was accepted", bad)
		}
	}
}
