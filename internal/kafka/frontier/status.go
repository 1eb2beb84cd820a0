package frontier

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// Both limits include a margin for the clocks of two machines.
const (
	// silenceLimit is how long a running connector may go without a heartbeat.
	silenceLimit = 6 * HeartbeatInterval
	// failureLimit is how long a failure counts. A failed task tries again each minute, so after that it is gone, and something
	// without a frontier may have taken its place.
	failureLimit = 3 * time.Minute
)

// Status is what the frontiers say about a topic.
type Status struct {
	// Connector is the connector that has written its frontier last.
	Connector string
	// SourceTime is the time of the database at the frontier. It is zero before the first complete transaction.
	SourceTime time.Time
	// Types is Table.Types for all tables in the topic.
	Types map[string]string
	// Notices say how the records up to the frontier may differ from the tables, each with its remedy.
	Notices []string
	// Snapshot says which snapshot is unfinished, or is empty. It is one of the Notices.
	Snapshot string
	// Defect is one of the Notices that says why the rows are wrong until a copy ends or the user acts, or is empty.
	Defect string
	// Outage says why the frontier does not move, or is empty. HasFailed says that the reason is an error.
	Outage    string
	HasFailed bool
}

// statusOf needs at least one writer.
func statusOf(writers []writer, now time.Time) Status {
	s := Status{Connector: writers[0].Connector}
	if writers[0].SourceTime != 0 {
		s.SourceTime = time.UnixMicro(writers[0].SourceTime)
	}

	// A connector that was created again under another name continues the tables of the old one.
	seen := map[Origin]bool{}
	for _, w := range writers {
		for _, t := range w.tables {
			if seen[t.Origin] {
				continue
			}
			seen[t.Origin] = true

			s.addTable(w.Frontier, t)
			if s.Outage == "" {
				s.Outage = w.outage(t, now)
				s.HasFailed = w.State == Failed && now.Sub(time.UnixMicro(w.WrittenAt)) <= failureLimit
			}
		}
	}

	return s
}

func (s *Status) addTable(f *Frontier, t *Table) {
	if t.Types != nil && s.Types == nil {
		s.Types = map[string]string{}
	}
	maps.Copy(s.Types, t.Types)

	switch t.Copying {
	case Snapshot:
		s.Snapshot = fmt.Sprintf("connector %s has not finished its snapshot of %s", f.Connector, t.Name)
		s.Notices = append(s.Notices, s.Snapshot)
		return
	case Incremental:
		s.Notices = append(s.Notices, fmt.Sprintf("connector %s is still copying %s, so rows may be missing or old",
			f.Connector, t.Name))

		// A copy of a table that is right already changes nothing.
		if slices.ContainsFunc(slices.Concat(f.Differences, t.Differences), func(d Difference) bool { return d.At > t.Repaired }) {
			s.Defect = s.Notices[len(s.Notices)-1]
		}
	}

	if t.Retyped != "" {
		s.Notices = append(s.Notices, fmt.Sprintf("the rows may differ from %s: %s; drop the table in SQL and declare it again, "+
			"and then run: klamm connect snapshot %s %s --stop", t.Name, t.Retyped, shellWord(f.Connector), shellWord(t.Name)))
		s.Defect = s.Notices[len(s.Notices)-1]
	}

	for _, d := range slices.Concat(f.Differences, t.Differences) {
		if d.At > t.Repaired {
			s.Notices = append(s.Notices, fmt.Sprintf("the rows may differ from %s: %s; %s", t.Name, d.Reason, f.remedy(t)))
		}
	}
}

func (f *Frontier) remedy(t *Table) string {
	return fmt.Sprintf("to copy the table again, run: klamm connect snapshot %s %s", shellWord(f.Connector), shellWord(t.Name))
}

func (f *Frontier) outage(t *Table, now time.Time) string {
	name, since := f.Connector, time.UnixMicro(f.WrittenAt).UTC().Format(time.RFC3339)
	details := "; see: klamm connect status " + shellWord(name)

	switch {
	case f.State == Failed:
		return fmt.Sprintf("connector %s has failed%s", name, details)
	case f.State == Waiting:
		return fmt.Sprintf("connector %s is waiting for an outage to end%s", name, details)
	case f.State == Stopped:
		return fmt.Sprintf("connector %s was paused, stopped, restarted or deleted at %s", name, since)
	case !f.isAlive(now):
		return fmt.Sprintf("connector %s has not reported since %s%s", name, since, details)
	case t.Excluded:
		return fmt.Sprintf("connector %s no longer captures %s", name, t.Name)
	}

	return ""
}

func (f *Frontier) isAlive(now time.Time) bool {
	return f.State == Running && now.Sub(time.UnixMicro(f.WrittenAt)) <= silenceLimit
}

// shellWord quotes a name for a command that the user may paste.
func shellWord(name string) string {
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-"
	if strings.Trim(name, plain) == "" {
		return name
	}

	return "'" + strings.ReplaceAll(name, "'", `'\''`) + "'"
}
