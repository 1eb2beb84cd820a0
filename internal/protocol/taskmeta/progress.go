package taskmeta

import (
	"fmt"
	"hash/crc32"
	"math"
)

// The entries of Progress. Each is left out while it has its usual value, so offsets without them, as from Java,
// have a meaning too.
const (
	seenEntry        = "klamm>seen"
	innerDelayEntry  = "klamm>inner-delay"
	outputDelayEntry = "klamm>output-delay"
	pendingEntry     = "klamm>pending"
	activeEntry      = "klamm>active"
	lacksEntry       = "klamm>lacks"
	mergedEntry      = "klamm>merged"
	// These are followed by the checksum of a topic's name, which may be too long for the metadata.
	heldPrefix = "klamm>held:"
	openPrefix = "klamm>open:"
)

// Progress tells the readers of a task's output how far the event time of one of its inputs has advanced. Times are in ms.
type Progress struct {
	// Time is a time before which the input has no more records, apart from the disorder within a partition. It may be NoTime.
	Time int64
	// Seen is the highest timestamp that the task has read. It is after Time while a slower task upstream holds the input back,
	// and before it if those tasks have got further without writing to this partition.
	Seen int64
	// InnerDelay is how much older than Time the task's next records for the application's own sources can be. OutputDelay is the
	// same for all topics that it writes.
	InnerDelay, OutputDelay int64
	// Pending says that the task may write more even if its offset is at the end of the partition.
	Pending bool
	// Active says that the input has watermarks and is not idle.
	Active bool
	// Lacks is the time up to which the input may lack updates, because they were merged or compacted, and Merged the time up to
	// which the task itself has merged some. Each is 0 if there is none.
	Lacks, Merged int64
}

// SetProgress sets the time and adds entries.
func (m *Metadata) SetProgress(p Progress) {
	m.Time = p.Time
	if p.Seen != p.Time {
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
	if p.Lacks > 0 {
		m.Add(lacksEntry, p.Lacks)
	}
	if p.Merged > 0 {
		m.Add(mergedEntry, p.Merged)
	}
}

// Progress returns what SetProgress has set.
func (m *Metadata) Progress() Progress {
	p := Progress{Time: m.Time, Seen: m.Time}
	for _, e := range m.Entries {
		switch e.Name {
		case seenEntry:
			p.Seen = max(e.Value, NoTime)
		case innerDelayEntry:
			p.InnerDelay = max(e.Value, 0)
		case outputDelayEntry:
			p.OutputDelay = max(e.Value, 0)
		case pendingEntry:
			p.Pending = true
		case activeEntry:
			p.Active = true
		case lacksEntry:
			p.Lacks = max(e.Value, 0)
		case mergedEntry:
			p.Merged = max(e.Value, 0)
		}
	}

	return p
}

// Holding says what a task's operators hold for a topic. Each time is None if they hold nothing of that kind.
type Holding struct {
	// Records is the time of the oldest input record, as in an outer join. Results is the lowest time that any held result may
	// have, such as that of an open window.
	Records, Results int64
}

// None is later than any time.
const None = math.MaxInt64 / 4

// AddHolding adds the entries for a topic.
func (m *Metadata) AddHolding(topic string, h Holding) {
	if h.Records < None {
		m.Add(topicEntry(heldPrefix, topic), h.Records)
	}
	if h.Results < h.Records {
		m.Add(topicEntry(openPrefix, topic), h.Results)
	}
}

// Holding returns what AddHolding has added.
func (m *Metadata) Holding(topic string) Holding {
	h := Holding{None, None}
	if time, ok := m.Get(topicEntry(heldPrefix, topic)); ok {
		h = Holding{time, time}
	}
	if time, ok := m.Get(topicEntry(openPrefix, topic)); ok {
		h.Results = time
	}
	return h
}

func topicEntry(prefix, topic string) string {
	return fmt.Sprintf("%s%08x", prefix, crc32.ChecksumIEEE([]byte(topic)))
}
