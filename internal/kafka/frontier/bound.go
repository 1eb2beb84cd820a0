package frontier

import (
	"bytes"
	"fmt"
	"slices"
	"time"
)

// abandonedAfter is when a frontier that others have written past no longer gives a notice.
const abandonedAfter = 24 * time.Hour

// Bound says how far a topic with a frontier may be read.
type Bound struct {
	Status
	// Ends has an offset for each partition. One may be beyond the last stable offset, until a marker arrives.
	Ends []int64
	// Written has the offsets after the connector's last records, which may be within a transaction of the database.
	// It is nil unless IsConsistent.
	Written []int64
	// IsConsistent is false if Ends are only the last stable offsets.
	IsConsistent bool
	// IsCopy says that the frontier's offsets are about another topic of this name.
	IsCopy bool
	// IsEmpty says that the first snapshot is unfinished, so the frontier has no state of the table yet.
	IsEmpty bool
	// Replaced has, by origin, the time from which rows count that were captured. It is in microseconds since 1970.
	Replaced map[Origin]int64
}

// IsBefore reports whether the frontier has yet to reach some offsets.
func (b Bound) IsBefore(offsets []int64) bool {
	for i, offset := range offsets {
		if i < len(b.Written) && b.Ends[i] < min(offset, b.Written[i]) {
			return true
		}
	}

	return false
}

// observation is a topic as a reader has found it.
type observation struct {
	name string
	id   [16]byte
	// stable has the last stable offsets from before the frontiers were read, and high the high watermarks from after that.
	// high is nil unless a frontier is ahead of stable.
	stable, high []int64
	// hasForeign says that a record follows the last one that the owner has written.
	hasForeign bool
	// deletesEnd has, by partition, how far only the deletes of erasures follow that record. It lacks those without any.
	deletesEnd map[int]int64
}

// ownerOf returns the writer that has the latest records of a topic, or nil if no offsets are about this topic.
//
// A restore or a failover gives a topic a new id, and keeps its offsets. Until the connector runs again, the old frontier
// still tells where the last whole transaction ends. It counts if the topic has all its records, and boundOf drops it unless
// the topic ends there too.
func ownerOf(writers []writer, o observation) (owner *writer) {
	var most int64
	for i, w := range writers {
		if w.offsets == nil || !o.isSame(w) && !w.offsets.isWithin(o.stable) {
			continue
		}

		var written int64
		for _, p := range w.offsets.Partitions {
			written += p.Written
		}
		if owner == nil || o.isSame(w) && !o.isSame(*owner) || o.isSame(w) == o.isSame(*owner) && written > most {
			owner, most = &writers[i], written
		}
	}

	return owner
}

// isSame reports whether a writer has offsets for the topic with this id.
func (o observation) isSame(w writer) bool {
	return w.offsets != nil && bytes.Equal(w.offsets.ID, o.id[:])
}

// isWithin reports whether all records that the task has written are before some ends.
func (t *Topic) isWithin(ends []int64) bool {
	for i, p := range t.Partitions {
		if i >= len(ends) || p.Written > ends[i] {
			return false
		}
	}

	return true
}

// At returns the offsets of a partition. They are zero for one that was added later.
func (t *Topic) At(partition int) Offsets {
	if partition >= len(t.Partitions) {
		return Offsets{}
	}

	return t.Partitions[partition]
}

// isAheadOf reports whether the frontier is beyond some ends. A nil topic is not.
func (t *Topic) isAheadOf(ends []int64) bool {
	if t == nil {
		return false
	}

	for i, p := range t.Partitions {
		if p.End > 0 && (i >= len(ends) || p.End > ends[i]) {
			return true
		}
	}
	return false
}

// boundOf decides how far a topic is read. It needs at least one writer.
func boundOf(writers []writer, o observation, now time.Time) Bound {
	b := Bound{Status: statusOf(writers, now), Ends: o.stable, Replaced: replacements(writers, o)}
	owner := ownerOf(writers, o)
	isRival := func(w writer) bool { return w.offsets != nil && w.ID != owner.ID && w.isAlive(now) }

	switch {
	case owner == nil && slices.ContainsFunc(writers, o.lacksRecordsOf), owner != nil && o.lacksRecordsOf(*owner):
		b.Notices = append(b.Notices, fmt.Sprintf("topic %s lacks records that connector %s has written; unless a mirror "+
			"is still copying them, %s", o.name, b.Connector, writers[0].remedy(writers[0].tables[0])))
	case owner == nil, o.hasForeign && !o.isSame(*owner):
		// The connector has not written to the topic yet, or only in the cluster that this one is copied from.
		// Nothing shows whether another has finished a snapshot that it has left, so nobody waits for that.
		if b.Outage != "" && slices.ContainsFunc(o.stable, func(end int64) bool { return end > 0 }) {
			b.Snapshot = ""
		}
		b.IsCopy = slices.ContainsFunc(writers, func(w writer) bool { return w.offsets != nil })
	case o.hasForeign && now.Sub(time.UnixMicro(writers[0].WrittenAt)) > abandonedAfter:
		b.Status = Status{}
	case o.hasForeign || slices.ContainsFunc(writers, isRival):
		// Whoever writes now may have finished the snapshot, and the topic may be up to date.
		b.Snapshot = ""
		b.HasFailed = false
		b.Notices = append(b.Notices, fmt.Sprintf("topic %s has records that connector %s did not write or report, so a "+
			"query may see a part of a transaction", o.name, owner.Connector))
	default:
		b.cutAt(owner.offsets, o.deletesEnd)
	}

	return b
}

func (b *Bound) cutAt(t *Topic, deletesEnd map[int]int64) {
	b.IsConsistent = true
	b.IsEmpty = b.Snapshot != ""
	b.Ends = slices.Clone(b.Ends)

	for i, stable := range b.Ends {
		p := t.At(i)
		b.Ends[i] = p.End
		b.Written = append(b.Written, p.Written)
		b.IsEmpty = b.IsEmpty && p.End == 0

		// A reader that waits for the end of the partition needs the marker too. The deletes of an erasure belong to no
		// transaction of the database, and the connector of a quiet table may never write past them.
		if p.End == p.Written {
			b.Ends[i] = max(p.End, min(stable, p.Written+p.Markers), deletesEnd[i])
		}
	}
}

// lacksRecordsOf reports whether the topic ends before a frontier.
func (o observation) lacksRecordsOf(w writer) bool {
	return o.high != nil && w.offsets.isAheadOf(o.high)
}

// replacements returns the snapshots that have replaced rows of a topic, or nil. They go by time and not by offset, so they also
// hold in a restored or mirrored topic, once that has the snapshot's records.
func replacements(writers []writer, o observation) (replaced map[Origin]int64) {
	origins := map[Origin]bool{}
	for _, w := range writers {
		isComplete := !w.offsets.isAheadOf(o.stable)
		if o.isSame(w) {
			isComplete = !o.lacksRecordsOf(w)
		}

		for _, t := range w.tables {
			origins[t.Origin] = true
			if !isComplete || t.Replaced <= replaced[t.Origin] {
				continue
			}

			if replaced == nil {
				replaced = map[Origin]int64{}
			}
			replaced[t.Origin] = t.Replaced
		}
	}

	if only := writers[0].tables[0].Origin; len(origins) == 1 && replaced != nil {
		replaced[AnyOrigin] = replaced[only]
	}
	return replaced
}
