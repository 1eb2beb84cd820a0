package streams_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/klamm/klamm/streams"
	"github.com/klamm/klamm/streams/streamstest"
)

const day = 24 * time.Hour

func zone(t *testing.T, name string) *time.Location {
	t.Helper()
	location, err := time.LoadLocation(name)
	if err != nil {
		t.Fatal(err)
	}
	return location
}

func parseTime(t *testing.T, text string) time.Time {
	t.Helper()
	parsed, err := time.Parse("2006-01-02T15:04Z07:00", text)
	if err != nil {
		t.Fatal(err)
	}
	return parsed
}

func TestWindowsWithAnOffset(t *testing.T) {
	runScenarios(t, []scenario{
		{"tumbling", reduced(streams.Tumbling(10 * ms).Offset(3 * ms)), []string{
			"in a=1@2 -> a[-7,3]=1@2", "in a=2@3 -> a[3,13]=2@3", "in a=3@2", "in a=4@12 -> a[3,13]=24@12",
		}},
		{"final and negative", reduced(streams.Tumbling(10 * ms).Offset(-7 * ms).Grace(ms).Final()), []string{
			"in a=1@2", "in a=2@3", "in a=3@0", "in a=4@4 -> a[-7,3]=13@2", "finish -> a[3,13]=24@4",
		}},
		{"hopping", reduced(streams.Hopping(10*ms, 5*ms).Offset(ms)), []string{
			"in a=1@20 -> a[11,21]=1@20 a[16,26]=1@20", "in a=2@21 -> a[16,26]=12@21 a[21,31]=2@21",
			"in a=3@20 -> a[16,26]=123@21",
		}},
	})
}

func TestWindowsFollowTheClockOfTheirZone(t *testing.T) {
	days, hours := streams.Tumbling(day), streams.Tumbling(time.Hour)
	for _, c := range []struct {
		zone     string
		windows  streams.Windows
		at, want string
	}{
		{"Europe/Berlin", days, "2026-03-29T23:59+02:00", "03-29T00:00+01:00 23h0m0s"},
		{"Europe/Berlin", days, "2026-10-25T23:30+01:00", "10-25T00:00+02:00 25h0m0s"},
		{"Europe/Berlin", days, "1970-01-01T01:00+01:00", "01-01T00:00+01:00 24h0m0s"},
		{"Europe/Berlin", days, "2040-12-31T12:00+01:00", "12-31T00:00+01:00 24h0m0s"},
		{"Europe/Berlin", days.Offset(6 * time.Hour), "2026-03-29T05:59+02:00", "03-28T06:00+01:00 23h0m0s"},
		{"Europe/Berlin", days.Offset(150 * time.Minute), "2026-03-29T03:00+02:00", "03-29T03:00+02:00 23h30m0s"},
		{"Europe/Berlin", days.Offset(150 * time.Minute), "2026-10-25T02:10+01:00", "10-25T02:30+02:00 25h0m0s"},
		{"Europe/Berlin", hours, "2026-10-25T02:30+02:00", "10-25T02:00+02:00 1h0m0s"},
		{"Europe/Berlin", hours, "2026-10-25T02:30+01:00", "10-25T02:00+01:00 1h0m0s"},
		{"Europe/Berlin", streams.Tumbling(7 * day).Offset(4 * day), "2026-03-29T12:00+02:00", "03-23T00:00+01:00 167h0m0s"},
		{"Europe/Berlin", streams.Hopping(2*day, day), "2026-03-30T00:00+02:00",
			"03-29T00:00+01:00 47h0m0s 03-30T00:00+02:00 48h0m0s"},
		{"Asia/Kolkata", hours, "2026-01-01T10:59+05:30", "01-01T10:00+05:30 1h0m0s"},
		{"America/Havana", days, "2025-11-02T00:30-05:00", "11-02T00:00-04:00 25h0m0s"},
		{"America/Sao_Paulo", days, "2018-11-04T01:00-02:00", "11-04T01:00-02:00 23h0m0s"},
		{"Australia/Lord_Howe", hours, "2025-04-06T01:45+10:30", "04-06T01:00+11:00 1h30m0s"},
		{"Pacific/Apia", days, "2011-12-31T00:00+14:00", "12-31T00:00+14:00 24h0m0s"},
	} {
		location := zone(t, c.zone)
		w := c.windows.In(location)

		var got []string
		for start, end := range w.Containing(parseTime(t, c.at)) {
			got = append(got, fmt.Sprint(start.In(location).Format("01-02T15:04Z07:00"), " ", end.Sub(start)))
			if !w.End(start).Equal(end) {
				t.Errorf("%s at %s: End is %v, want %v", c.zone, c.at, w.End(start), end)
			}
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s at %s: got %v, want %s", c.zone, c.at, got, c.want)
		}
	}
}

func TestDailyCountsEqualThoseByLocalDate(t *testing.T) {
	location := zone(t, "America/New_York")
	count := func(_, _ string, n int64) int64 { return n + 1 }

	for _, first := range []string{"2026-03-07T00:00Z", "2026-10-31T00:00Z"} {
		for _, opts := range [][]streams.Option{nil, {streams.Cached(8)}} {
			w := streams.Tumbling(day).In(location).Final()
			b := streams.NewBuilder()
			streams.AggregateWindows(streams.Window(from(b, "in").GroupByKey(), w), count, opts...).ToStream().To("out")
			d := streamstest.New(t, b, streamstest.Options{CrashAfter: func(n int) bool { return n%40 == 0 }})

			want := map[string]int64{}
			for i := range 4 * 48 {
				when := parseTime(t, first).Add(time.Duration(i) * 30 * time.Minute)
				streamstest.NewTopic[string, string](d, "in").PipeAt("k", "v", when)
				want[when.In(location).Format(time.DateOnly)+" 00:00:00 to 00:00:00"]++
			}
			d.Finish()

			out := streamstest.NewTopic[streams.Windowed[string], int64](d, "out")
			out.Keys = streams.WindowedSerde(streamstest.NewTopic[string, string](d, "in").Keys, w)
			got := map[string]int64{}
			for _, r := range out.Read() {
				got[r.Key.Start.In(location).Format(time.DateTime)+" to "+r.Key.End.In(location).Format(time.TimeOnly)] += r.Value
			}
			if !maps.Equal(got, want) {
				t.Errorf("\n got %v\nwant %v", got, want)
			}
		}
	}
}

func TestOnlyTumblingAndHoppingWindowsCanBeMoved(t *testing.T) {
	for want, w := range map[string]streams.Windows{
		"Offset is only for tumbling": streams.Sessions(day).Offset(time.Hour),
		"In is only for tumbling":     streams.Sliding(day).In(time.UTC),
		"In needs a time zone":        streams.Tumbling(day).In(nil),
		"at least a millisecond":      streams.Tumbling(0).Offset(time.Hour),
	} {
		_, err := streams.New(countLines(w), streams.Config{ApplicationID: "app", Brokers: []string{"unused:1"}})
		expectError(t, err, want)
	}
}

func TestWindowsInAZoneLeaveNoGapAndAgreeWithEachOther(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]string{
		"Europe/Berlin": "2026-10-25T01:00Z", "America/New_York": "2026-03-08T07:00Z", "Australia/Lord_Howe": "2025-04-05T15:00Z",
		"Pacific/Apia": "2011-12-30T10:00Z", "Antarctica/Troll": "2045-10-29T01:00Z", "Asia/Kathmandu": "1985-12-31T18:30Z",
	} {
		for _, advance := range []time.Duration{25 * time.Minute, time.Hour, 90 * time.Minute, 7 * time.Hour, day} {
			for _, overlap := range []time.Duration{1, 3} {
				w := streams.Hopping(overlap*advance, advance).In(zone(t, name)).Offset(10 * time.Minute)

				// Each window must contain exactly the times between its bounds.
				const step = 5 * time.Minute
				first := parseTime(t, change).Add(-4 * advance).Truncate(step)
				last := first.Add(8 * advance)
				covered := map[[2]time.Time]time.Duration{}
				for when := first; when.Before(last); when = when.Add(step) {
					var n time.Duration
					for start, end := range w.Containing(when) {
						covered[[2]time.Time{start, end}] += step
						n++
					}
					if n < 1 || n > overlap {
						t.Fatalf("%s, advance %v: %v is in %d windows", name, advance, when, n)
					}
				}

				for bounds, got := range covered {
					if !bounds[0].Before(first) && !bounds[1].After(last) && got != bounds[1].Sub(bounds[0]) {
						t.Errorf("%s, advance %v: the window %v contains %v", name, advance, bounds, got)
					}
				}
			}
		}
	}
}
