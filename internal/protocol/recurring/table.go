package recurring

import "time"

// Table has the schedules of a queue by their names.
type Table map[string]Schedule

// Schedule is the state of a schedule. Its times are milliseconds since 1970.
type Schedule struct {
	// Name, Cron and Zone define it.
	Name, Cron, Zone string
	Progress
	// Next is its first run after Progress.After. It is 0 if Err is not nil.
	Next int64
	// Err says why this process cannot work out its times, for example because it lacks a new zone.
	Err error

	// Offset is that of its last record, which has the job.
	Offset int64
	// From is the offset of the first record that the state depends on. It is before Offset if a client has replaced the
	// schedule, until the scheduler has written its progress down again.
	From int64
}

// Apply takes the next committed record of a schedule, with its offset and its timestamp.
func (t Table) Apply(e Entry, offset, appended int64) {
	if e.Cron == Never {
		delete(t, e.Name)
		return
	}

	s := Schedule{Name: e.Name, Cron: e.Cron, Zone: e.Zone, Offset: offset, From: offset}
	switch old, replaces := t[e.Name]; {
	case e.Progress != nil:
		s.Progress = *e.Progress
	case !replaces:
		s.After = appended
	case old.Cron == e.Cron && old.Zone == e.Zone:
		// A program that adds its schedules whenever it starts must not cancel a run that is due at that moment.
		s.Progress = old.Progress
		s.From = old.From
	default:
		s.Progress = Progress{After: max(appended, old.Last), Last: old.Last} // the clock may have gone back
		s.From = old.From
	}

	calendar, err := ParseCalendar(s.Cron, s.Zone)
	if err == nil {
		s.Next = calendar.Next(time.UnixMilli(s.After)).UnixMilli()
	}

	s.Err = err
	t[e.Name] = s
}

// Due returns the time of the run that is owed now, or 0. Of several that were missed, that is the last.
func (s Schedule) Due(now int64) int64 {
	if s.Err != nil || now < s.Next {
		return 0
	}

	calendar, err := ParseCalendar(s.Cron, s.Zone)
	if err != nil { // the machine's zone files have changed since Apply
		return s.Next
	}
	return calendar.Latest(time.UnixMilli(s.Next), time.UnixMilli(now)).UnixMilli()
}
