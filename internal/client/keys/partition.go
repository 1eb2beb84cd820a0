package keys

import (
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/protocol/lookup"
)

// quickScan is how long a scan of the newest records may take without being followed by another one. Within that time, a
// broker would have to take a record, roll its segment and compact it.
const quickScan = time.Second

// step is what a search does next in a partition.
type step int

const (
	asking   step = iota // the leader searches
	scanning             // the client fetches the records
	done
)

// partition is the state of one partition in a search.
//
// A pass goes backwards from the end of the partition. Meanwhile a key may get a new record, and compaction may then remove
// the old one before the pass has reached it. The key would seem to be missing although it has existed all the time. So the
// next pass searches what was appended during the last one, until compaction cannot have seen that.
type partition struct {
	index               int32
	leader, leaderEpoch int32
	step                step
	// isScanned says that the leader has no index. Every pass is a scan then.
	isScanned bool

	start int64 // of the partition
	held  int64 // how many offsets an open transaction hides
	last  map[int]*kgo.Record

	// These describe the current pass. It has searched from before up to end, and stops at from.
	from, before, end int64
	passes            int
	began             time.Time
	found             int   // how many keys have a record in it
	sealed            int64 // the greatest lookup.Result.Sealed
	hasFetched        bool  // it has scanned, so sealed is outdated
	window            int64 // how many offsets the next scan reads
}

func newPartition(index int32) *partition {
	p := &partition{index: index}
	p.beginPass(0)
	return p
}

// partitionWithin returns a partition whose only pass searches a span.
func partitionWithin(span records.Span) *partition {
	p := newPartition(span.Partition)
	p.start, p.from = span.Start, span.Start
	p.before, p.end = span.End, span.End
	return p
}

// beginPass starts to search from the end of the partition back to an offset.
func (p *partition) beginPass(from int64) {
	p.from, p.before = from, lookup.FromEnd
	p.passes++
	p.began = time.Now()
	p.found, p.sealed = 0, 0
	p.hasFetched, p.window = false, firstWindow

	p.step = asking
	if p.isScanned {
		p.step = scanning
	}
}

// keep makes a record the last one of a key.
func (p *partition) keep(key int, r *kgo.Record) {
	if p.last == nil {
		p.last = map[int]*kgo.Record{}
	}

	if old := p.last[key]; old == nil || old.Offset < p.from {
		p.found++
	}
	p.last[key] = r
}

// mayBeOvertaken reports whether compaction may have used records after the end of the pass that has just ended.
func (p *partition) mayBeOvertaken() bool {
	switch {
	case p.end <= p.from: // nothing was appended, or an open transaction holds back both the search and compaction
		return false
	case p.hasFetched:
		return p.passes == 1 || time.Since(p.began) > quickScan
	}
	return p.sealed > p.end
}
