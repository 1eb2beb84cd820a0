package taskmeta

// The entries of Progress. Each is left out while it has its usual value, so the offsets of Java and of 0.4 have a meaning too.
const (
	seenEntry        = "klamm>seen"
	innerDelayEntry  = "klamm>inner-delay"
	outputDelayEntry = "klamm>output-delay"
	pendingEntry     = "klamm>pending"
	activeEntry      = "klamm>active"
)

// Progress tells the readers of a task's output how far the event time of one of its inputs has advanced. Times are in ms.
type Progress struct {
	// Time is a time before which the input has no more records, apart from the disorder within a partition. It may be NoTime.
	Time int64
	// Seen is the highest timestamp that the task has read. It is after Time while a slower task upstream holds the input back.
	Seen int64
	// InnerDelay is how much older than Time the task's next records for the application's own sources can be. OutputDelay is the
	// same for all topics that it writes.
	InnerDelay, OutputDelay int64
	// Pending says that the task may write more even if its offset is at the end of the partition.
	Pending bool
	// Active says that the input has watermarks and is not idle.
	Active bool
}

// SetProgress sets the time and adds entries.
func (m *Metadata) SetProgress(p Progress) {
	m.Time = p.Time
	if p.Seen > p.Time {
		m.Add(seenEntry, p.Seen)
	}
	if p.InnerDelay > 0 {
		m.Add(innerDelayEntry, p.InnerDelay)
	}
	if p.OutputDelay > 0 {
		m.Add(outputDelayEntry, p.OutputDelay)
	}
	if p.Pending {
		m.Add(pendingEntry, 1)
	}
	if p.Active {
		m.Add(activeEntry, 1)
	}
}

// Progress returns what SetProgress has set.
func (m *Metadata) Progress() Progress {
	p := Progress{Time: m.Time, Seen: m.Time}
	for _, e := range m.Entries {
		switch e.Name {
		case seenEntry:
			p.Seen = max(p.Seen, e.Value)
		case innerDelayEntry:
			p.InnerDelay = max(e.Value, 0)
		case outputDelayEntry:
			p.OutputDelay = max(e.Value, 0)
		case pendingEntry:
			p.Pending = true
		case activeEntry:
			p.Active = true
		}
	}

	return p
}
