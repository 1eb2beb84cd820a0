// Package current decides which record gives a table's key its row. Scans, lookups and materialized views all ask it, so
// they agree.
package current

import (
	"cmp"

	"github.com/klamm/klamm/internal/kafka/frontier"
	"github.com/klamm/klamm/internal/sql/format"
)

// Version is the last record of a key in one partition. A key is only in several after its topic or its partitioner has
// changed.
type Version struct {
	Partition int32
	// Timestamp is the record's, in milliseconds since 1970.
	Timestamp int64
	// Position is empty unless the record is a change event.
	Position format.LogPosition
}

// Compare orders the versions of a key, the current one last. Offsets only order the records of one partition, so
// timestamps decide between partitions.
func Compare(a, b Version) int {
	return cmp.Or(cmp.Compare(a.Timestamp, b.Timestamp), cmp.Compare(a.Partition, b.Partition))
}

// Removals are what has removed rows of a table without a record for their keys. The zero value removes none.
type Removals struct {
	// Truncated is the position of the latest TRUNCATE.
	Truncated format.LogPosition
	// Replaced has the start of the last complete snapshot of each origin; see frontier.Bound.
	Replaced map[frontier.Origin]int64
}

// Removes reports whether the row of a change event is gone.
func (r Removals) Removes(p format.LogPosition) bool {
	if p == "" {
		return false
	}

	captured := p.CapturedAt()
	return !p.IsAfter(r.Truncated) || captured != 0 && captured < r.Replaced[p.Origin()]
}

// Truncate takes the position of a TRUNCATE, and reports whether it is the latest so far.
func (r *Removals) Truncate(at format.LogPosition) bool {
	isLatest := at.IsAfter(r.Truncated)
	if isLatest {
		r.Truncated = at
	}

	return isLatest
}

// Row returns the index of the version that gives a key its row or deletes it. It returns -1 if there is none, or if that
// one was removed. The order of the versions does not matter.
func Row[T any](versions []T, describe func(T) Version, removals Removals) int {
	latest := -1
	for i, v := range versions {
		if latest < 0 || Compare(describe(versions[latest]), describe(v)) < 0 {
			latest = i
		}
	}

	if latest >= 0 && removals.Removes(describe(versions[latest]).Position) {
		return -1
	}
	return latest
}
