package recurring

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

func mustParse(t *testing.T, expression, zone string) Calendar {
	t.Helper()
	c, err := ParseCalendar(expression, zone)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestRunsAroundChangesOfTheClock(t *testing.T) {
	for _, c := range []struct{ why, cron, zone, after, want string }{
		{"a skipped time", "30 2 * * *", "Europe/Berlin", "2027-03-27T12:00:00Z", "03-28T03:00+02:00 03-29T02:30+02:00"},
		{"skipped times", "0,30 2,3 * * *", "Europe/Berlin", "2027-03-27T12:00:00Z", "03-28T03:00+02:00 03-28T03:30+02:00"},
		{"a repeated time", "30 2 * * *", "Europe/Berlin", "2027-10-30T12:00:00Z", "10-31T02:30+02:00 11-01T02:30+01:00"},
		{"added while it repeats", "30 2 * * *", "Europe/Berlin", "2027-10-31T01:10:00Z", "11-01T02:30+01:00"},
		{"every hour, forward", "*/15 * * * *", "Europe/Berlin", "2027-03-28T00:30:00Z", "03-28T01:45+01:00 03-28T03:00+02:00"},
		{"every hour, back", "*/15 * * * *", "Europe/Berlin", "2027-10-31T00:30:00Z", "10-31T02:45+02:00 10-31T02:00+01:00"},
		{"no midnight", "@daily", "America/Havana", "2027-03-13T12:00:00Z", "03-14T01:00-04:00 03-15T00:00-04:00"},
		{"two midnights", "@daily", "America/Havana", "2027-11-06T12:00:00Z", "11-07T00:00-04:00 11-08T00:00-05:00"},
		{"half an hour", "15 2 * * *", "Australia/Lord_Howe", "2027-10-02T00:00:00Z", "10-03T02:30+11:00 10-04T02:15+11:00"},
		{"a skipped day", "0 9 * * *", "Pacific/Apia", "2011-12-29T20:00:00Z", "12-31T00:00+14:00 12-31T09:00+14:00"},
		{"the end of a leap year", "0 9 * * *", "Europe/Berlin", "2040-12-30T12:00:00Z", "12-31T09:00+01:00 01-01T09:00+01:00"},
		{"day or weekday", "0 0 13 * FRI", "UTC", "2027-01-09T00:00:00Z", "01-13T00:00Z 01-15T00:00Z"},
		{"the last day", "0 0 L * *", "UTC", "2028-02-01T00:00:00Z", "02-29T00:00Z 03-31T00:00Z"},
		{"eight years", "0 0 29 2 *", "UTC", "2096-03-01T00:00:00Z", "02-29T00:00Z"},
	} {
		calendar := mustParse(t, c.cron, c.zone)
		at, _ := time.Parse(time.RFC3339, c.after)

		var got []string
		for range strings.Fields(c.want) {
			at = calendar.Next(at)
			got = append(got, at.Format("01-02T15:04Z07:00"))
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: %q in %s runs at %s, want %s", c.why, c.cron, c.zone, got, c.want)
		}
	}
}

func TestWhatCouldNotRunIsRefused(t *testing.T) {
	for _, c := range []struct{ cron, zone, want string }{
		{"", "UTC", "cron expression"},
		{"* * * *", "UTC", "such as"},
		{"61 * * * *", "UTC", "61"},
		{"*/0 * * * *", "UTC", "cron expression"},
		{"*/90 * * * *", "UTC", "cron expression"},
		{"0 0 30 2 *", "UTC", "never occurs"},
		{"0 0 31W 2 *", "UTC", "no day ever matches"},
		{"@every 5m", "UTC", "no times of the day"},
		{"@reboot", "UTC", "cron expression"},
		{"0 3 * * ? *", "UTC", "another dialect"},
		{"TZ=UTC", "UTC", "no part of it"},
		{strings.Repeat("1,", 200) + "1 * * * *", "UTC", "more than 256 bytes"},
		{"@daily", "", "time zone"},
		{"@daily", "Local", "time zone"},
		{"@daily", "localtime", "time zone"},
		{"@daily", "Europe", "time zone"},
		{"@daily", "Europe/../UTC", "time zone"},
		{"@daily", "Mars/Olympus", "such as Europe/Berlin"},
	} {
		if _, err := ParseCalendar(c.cron, c.zone); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%.30q in %q: got %v, want %q", c.cron, c.zone, err, c.want)
		}
	}
}

// modelField is a field of an expression, with the values that it matches.
type modelField struct {
	text   string
	values []int
}

func randomField(r *rand.Rand, low, high int) modelField {
	span := func(from, to, step int) (values []int) {
		for v := from; v <= to; v += step {
			values = append(values, v)
		}
		return values
	}

	// Low values are more likely, because clocks change at night.
	a := low + r.IntN(1+r.IntN(high-low+1))
	b := a + r.IntN(high-a+1)
	switch r.IntN(6) {
	case 0:
		return modelField{strconv.Itoa(a), []int{a}}
	case 1:
		return modelField{fmt.Sprintf("%d,%d", a, b), []int{a, b}}
	case 2:
		return modelField{fmt.Sprintf("%d-%d", a, b), span(a, b, 1)}
	case 3:
		step := 2 + r.IntN((high-low)/2)
		return modelField{fmt.Sprintf("*/%d", step), span(low, high, step)}
	}
	return modelField{"*", span(low, high, 1)}
}

// modelRuns watches a wall clock minute by minute, and returns the runs between two times.
func modelRuns(minute, hour, day, weekday modelField, zone *time.Location, from, to time.Time) (runs []time.Time) {
	matches := func(w time.Time) bool {
		onDay, onWeekday := slices.Contains(day.values, w.Day()), slices.Contains(weekday.values, int(w.Weekday()))
		isDay := onDay || onWeekday
		if day.text[0] == '*' || weekday.text[0] == '*' {
			isDay = onDay && onWeekday
		}
		return isDay && slices.Contains(hour.values, w.Hour()) && slices.Contains(minute.values, w.Minute())
	}
	reading := func(t time.Time) time.Time {
		t = t.In(zone)
		return time.Date(t.Year(), t.Month(), t.Day(), t.Hour(), t.Minute(), 0, 0, time.UTC)
	}

	highest := reading(from)
	for t := from.Add(time.Minute); t.Before(to); t = t.Add(time.Minute) {
		now := reading(t)
		reached := false
		for highest.Before(now) {
			highest = highest.Add(time.Minute)
			reached = reached || matches(highest)
		}

		if isHourly := len(hour.values) == 24; isHourly && matches(now) || !isHourly && reached {
			runs = append(runs, t)
		}
	}

	return runs
}

func TestTheCalendarAgreesWithAClockThatIsWatchedEachMinute(t *testing.T) {
	zones := []string{
		"Europe/Berlin", "America/New_York", "America/Havana", "America/Santiago", "Australia/Lord_Howe", "Pacific/Chatham",
		"Africa/Casablanca", "Antarctica/Troll", "Asia/Beirut", "America/Nuuk",
	}

	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 0))
		minute, hour := randomField(r, 0, 59), randomField(r, 0, 23)
		day, weekday := randomField(r, 1, 31), randomField(r, 0, 6)
		expression := fmt.Sprintf("%s %s %s * %s", minute.text, hour.text, day.text, weekday.text)
		c := mustParse(t, expression, zones[r.IntN(len(zones))])

		_, change := time.Date(2024+r.IntN(20), time.Month(1+r.IntN(12)), 1, 0, 0, 0, 0, c.zone).ZoneBounds()
		if change.IsZero() {
			continue
		}
		change = change.Truncate(time.Minute) // zone files have a mark in 2038 that changes nothing
		from, to := change.Add(-30*time.Hour), change.Add(30*time.Hour)
		want := modelRuns(minute, hour, day, weekday, c.zone, from, to)

		var got []time.Time
		for at := c.Next(from); at.Before(to); at = c.Next(at) {
			got = append(got, at)
		}
		if !slices.EqualFunc(got, want, time.Time.Equal) {
			t.Fatalf("seed %d: %q in %s runs at\n%v, want\n%v", seed, expression, c.zone, got, want)
		}

		// The runs are the same from whatever moment they are worked out.
		for range 20 {
			now := change.Add(time.Duration(r.Int64N(int64(6*time.Hour))) - 3*time.Hour)
			i := slices.IndexFunc(want, now.Before)
			if i >= 0 && !c.Next(now).Equal(want[i]) || i > 0 && !c.Latest(want[0], now).Equal(want[i-1]) {
				t.Fatalf("seed %d: at %v, %q in %s runs next at %v and ran last at %v",
					seed, now, expression, c.zone, c.Next(now), c.Latest(want[0], now))
			}
		}
	}
}

func FuzzCalendar(f *testing.F) {
	f.Add("30 2 * * MON-FRI", "Europe/Berlin", uint32(1_806_195_600))
	f.Add("*/5 * * L,15W 2 FRI#5", "Australia/Lord_Howe", uint32(0))
	f.Add("0 0 29 2 */7", "Pacific/Apia", uint32(1<<32-1))
	f.Add("@hourly", "Etc/GMT+12", uint32(7))

	f.Fuzz(func(t *testing.T, expression, zone string, seconds uint32) {
		c, err := ParseCalendar(expression, zone)
		if err != nil {
			return
		}

		after := time.Unix(int64(seconds), 0)
		next := c.Next(after)
		if !next.After(after) || !c.Next(next.Add(-time.Second)).Equal(next) || !c.Latest(next, next).Equal(next) {
			t.Errorf("after %v, the next run is at %v", after, next)
		}
	})
}
