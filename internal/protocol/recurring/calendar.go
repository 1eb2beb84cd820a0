package recurring

import (
	"errors"
	"fmt"
	"regexp"
	"sort"
	"strings"
	"sync"
	"time"
	_ "time/tzdata" // for machines without zone files

	"github.com/netresearch/go-cron"
)

// DefaultZone is the zone of a schedule that names none. It is the same on every machine.
const DefaultZone = "UTC"

const (
	// syntax is that of crontab(5), with optional seconds and with Quartz's L, W and #.
	syntax = cron.SecondOptional | cron.Minute | cron.Hour | cron.Dom | cron.Month | cron.Dow | cron.Descriptor |
		cron.Extended | cron.DowOrDom | cron.StepWildcard | cron.StrictDays
	// searchYears covers the longest pause of any expression: 29 February can take 40 years to fall on a weekday again.
	searchYears = 41

	maxCronBytes = 256
	allHours     = 1<<24 - 1
)

// zoneName keeps other files of the machine's zone folder out, such as localtime.
var zoneName = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^[A-Z][\w+-]{0,30}(/[A-Z][\w+-]{0,30}){0,2}$`)
})

// Calendar says when a schedule runs.
//
// The library only matches readings of a wall clock, which it gets as times in UTC. Its own handling of zones would run a
// nightly job twice when an hour repeats. A Calendar has two rules instead:
//
//   - An expression for every hour runs whenever the clock shows a matching time. So it keeps its pace through a change.
//   - Any other runs when the clock reaches or passes a matching time for the first time. So a repeated time runs once, and
//     skipped times give one run at the change.
type Calendar struct {
	spec *cron.SpecSchedule
	zone *time.Location
}

// ParseCalendar reads a cron expression and the name of a time zone.
func ParseCalendar(expression, zone string) (Calendar, error) {
	spec, err := parseCron(expression)
	if err != nil {
		return Calendar{}, fmt.Errorf("the cron expression %.60q is invalid: %.200s; "+
			`write minute, hour, day, month and weekday, such as "30 2 * * MON-FRI"`, expression, err)
	}

	location, err := LoadZone(zone)
	return Calendar{spec: spec, zone: location}, err
}

// LoadZone returns the time zone with a name.
func LoadZone(name string) (*time.Location, error) {
	if zoneName().MatchString(name) && name != "Local" {
		if location, err := time.LoadLocation(name); err == nil {
			return location, nil
		}
	}

	return nil, fmt.Errorf("the time zone %.60q is unknown; use a name such as Europe/Berlin or UTC", name)
}

func parseCron(expression string) (*cron.SpecSchedule, error) {
	switch {
	case len(expression) > maxCronBytes:
		return nil, fmt.Errorf("it has more than %d bytes", maxCronBytes)
	case strings.Contains(expression, "="):
		return nil, errors.New("the time zone is no part of it")
	case strings.Contains(expression, "?"):
		// Quartz and EventBridge need it. The first numbers the weekdays differently, and the second ends with a year.
		return nil, errors.New("it has a ?, so it is in another dialect")
	}

	parsed, err := cron.MustNewParser(syntax).WithMaxSearchYears(searchYears).Parse(expression)
	if err != nil {
		return nil, err
	}

	spec, ok := parsed.(*cron.SpecSchedule)
	if !ok {
		return nil, errors.New("it names no times of the day")
	}

	spec.Location = time.UTC
	if spec.Next(time.Unix(0, 0).UTC()).IsZero() {
		return nil, errors.New("no day ever matches it")
	}
	return spec, nil
}

// Next returns the first run after a time, in the calendar's zone.
func (c Calendar) Next(after time.Time) time.Time {
	after = after.Truncate(time.Second)
	isHourly := c.spec.Hour&allHours == allHours

	var wanted time.Time // a reading of the clock
	if !isHourly {
		wanted = c.spec.Next(c.latestReading(after))
	}

	// Each pass covers a period in which the zone keeps its offset.
	for start := after.Add(time.Second); ; {
		offset, end := c.period(start)
		if isHourly {
			wanted = c.spec.Next(start.UTC().Add(offset - time.Second))
		}

		run := wanted.Add(-offset)
		if run.Before(start) { // the clock has skipped it
			run = start
		}
		if end.IsZero() || run.Before(end) {
			return run.In(c.zone)
		}
		start = end
	}
}

// Latest returns the last run that is not after now. first must be such a run.
func (c Calendar) Latest(first, now time.Time) time.Time {
	if c.Next(first).After(now) {
		return first
	}

	at := func(seconds int) time.Time { return first.Add(time.Duration(seconds) * time.Second) }
	isLast := func(seconds int) bool { return c.Next(at(seconds)).After(now) }
	return at(sort.Search(int(now.Sub(first)/time.Second), isLast))
}

// period returns the zone's offset at a time, and a later time until which it lasts at least. That is zero if it never changes.
func (c Calendar) period(t time.Time) (offset time.Duration, end time.Time) {
	t = t.In(c.zone)
	_, seconds := t.Zone()
	_, end = t.ZoneBounds()

	// For a zone with a yearly rule, package time ends the last period of a leap year one day early.
	if !end.IsZero() && !end.After(t) {
		end = t.Add(time.Hour)
	}
	return time.Duration(seconds) * time.Second, end
}

// latestReading returns the highest reading of the clock until a time. That is an earlier one while an hour repeats.
func (c Calendar) latestReading(t time.Time) time.Time {
	reading := func(t time.Time) time.Time {
		offset, _ := c.period(t)
		return t.UTC().Add(offset)
	}

	latest := reading(t)
	if start, _ := t.In(c.zone).ZoneBounds(); !start.IsZero() {
		if before := reading(start.Add(-time.Second)); before.After(latest) {
			return before
		}
	}
	return latest
}
