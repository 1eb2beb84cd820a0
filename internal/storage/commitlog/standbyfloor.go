package commitlog

import (
	"math"
	"slices"

	"github.com/klamm/klamm/internal/storage/commitlog/producer"
)

// A failover may truncate the log of a standby below its high watermark, down to its floor. Whatever cannot be undone, which
// is compaction, uploads and moves of the start, must therefore not depend on a record from the floor on.
//
// That includes markers. A transaction that begins below the floor and ends above it is open again after the truncation, and
// may get another outcome. If the cleaner had taken it for committed, it would have removed the values that it replaced. So
// the limit is the last stable offset that the log would have if it ended at the floor.

// maxSpanning limits floor.spanning.
const maxSpanning = 256

// floor is the lowest offset at which the log of a standby may be truncated. It is not stored: a log that was just opened has
// the floor 0, and holds everything back. The store's st guards it.
type floor struct {
	offset int64
	// spanning are the transactions with committed markers from offset on, in the order of their markers. txnIndex has
	// forgotten them.
	spanning []producer.Ended
	// knownFrom is the offset before which spanning may lack markers, because they were committed before the log was opened, or
	// before it became a standby.
	knownFrom int64
	// purged is purges.end as of when the open log became a standby; see compactedBefore.
	purged int64
	// held says that a truncation is due, so that nothing counts as final, even if the log is no standby any more.
	held bool
}

// note remembers the transactions of a sorted list that a new high watermark makes stable.
func (f *floor) note(ended []producer.Ended, hw int64) {
	for _, t := range ended {
		switch {
		case t.Marker >= hw:
			return
		case t.Marker < f.offset:
		case len(f.spanning) < maxSpanning:
			f.spanning = append(f.spanning, t)
		default:
			// The newest are merged, which only lowers the limit. If the oldest were, the floor might never pass them.
			last := &f.spanning[maxSpanning-1]
			*last = producer.Ended{Start: min(last.Start, t.Start), Marker: t.Marker}
		}
	}
}

// raise moves the floor up.
func (f *floor) raise(offset int64) {
	f.offset = offset
	f.spanning = slices.DeleteFunc(f.spanning, func(t producer.Ended) bool { return t.Marker < offset })
}

// truncate forgets what is known from offset end on.
func (f *floor) truncate(end int64) {
	f.offset = min(f.offset, end)
	f.knownFrom = min(f.knownFrom, end)
	f.purged = min(f.purged, end)
	f.held = false

	// An entry may stand for several transactions, of which some keep their markers.
	for i := range f.spanning {
		f.spanning[i].Marker = min(f.spanning[i].Marker, end-1)
	}
	f.raise(f.offset)
}

// limit returns the offset below which the floor allows records to count as final.
func (f *floor) limit(standby bool) int64 {
	switch {
	case f.held, standby && f.offset < f.knownFrom:
		return 0
	case !standby:
		return math.MaxInt64
	}

	limit := f.offset
	for _, t := range f.spanning {
		limit = min(limit, t.Start)
	}
	return limit
}

// Floor returns the offset below which no failover truncates the log of a standby, as far as this log knows.
func (lc *LogCompactor) Floor() int64 {
	lc.store.st.Lock()
	defer lc.store.st.Unlock()
	return lc.floor.offset
}

// RaiseFloor moves the floor up, and reports whether it has moved.
func (lc *LogCompactor) RaiseFloor(offset int64) (moved bool) {
	lc.store.st.Lock()
	defer lc.store.st.Unlock()

	if moved = offset > lc.floor.offset; moved {
		lc.floor.raise(offset)
	}
	return moved
}

// Final returns the offset below which records are stable, and no failover can remove them or change their outcome. Except
// in a standby, that is the last stable offset.
func (lc *LogCompactor) Final() int64 {
	lc.store.st.Lock()
	defer lc.store.st.Unlock()
	return lc.final()
}

// final implements Final. st is held.
func (lc *LogCompactor) final() int64 {
	final := min(lc.store.hw, lc.floorLimit())
	if first := lc.txns.firstUnstable(); first >= 0 {
		final = min(final, first)
	}
	return final
}

// floorLimit returns the limit that the floor sets. st is held.
func (lc *LogCompactor) floorLimit() int64 { return lc.floor.limit(lc.opts.Load().Standby) }

// setOptions stores new options. The floor begins anew when a log becomes a standby, or stops being one.
func (lc *LogCompactor) setOptions(o *Options) {
	lc.store.st.Lock()
	defer lc.store.st.Unlock()

	if lc.opts.Swap(o).Standby != o.Standby {
		lc.floor = floor{knownFrom: lc.store.hw, purged: lc.cleaned.purges.end, held: lc.floor.held}
	}
}

// setFirstOptions is setOptions for a log that was recovered before its options were known. It may have been a standby all along.
func (lc *LogCompactor) setFirstOptions(o *Options) {
	lc.setOptions(o)

	lc.store.st.Lock()
	defer lc.store.st.Unlock()
	lc.floor.purged = 0

	purges := &lc.cleaned.purges
	if !o.Compact && lc.cleaned.to == 0 {
		purges.end -= purges.assumed
	}
	purges.assumed = 0
}

// compactedBefore returns the offset before which a cleaner is known to have used records, apart from the stored reach. st is
// held.
//
// A copy of a compacted log has no reach of its own, and only its purges tell. But recovery takes every gap that the journal does
// not know for a purge, and a standby also has its source's gaps, which may be after the cut. One crash would then rule out the
// failover. So the purges of a standby do not count. Those that are real are below a floor, where nothing is truncated.
func (lc *LogCompactor) compactedBefore() int64 {
	if lc.opts.Load().Standby {
		return max(lc.cleaned.to, lc.floor.purged)
	}
	return max(lc.cleaned.to, lc.cleaned.purges.end)
}

// Hold stops compaction and uploads until the next truncation. Without it, they could spoil the prefix after Prefix has
// described it.
func (lc *LogCompactor) Hold() {
	lc.store.st.Lock()
	defer lc.store.st.Unlock()
	lc.floor.held = true
}
