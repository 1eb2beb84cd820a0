package commitlog

import (
	"math"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/protocol/record"
)

// Copy identifies a copy that is being made of a log: a follower's, or one in another log directory.
type Copy struct {
	// ID is the follower's broker id, or negative for a copy on this broker.
	ID int32
	// LeaderEpoch and BrokerEpoch change whenever the copy may have got records from somewhere else.
	LeaderEpoch int32
	BrokerEpoch int64
}

// purges tracks the tombstones and transaction markers that compaction has purged from a log. A copy that has a
// record and misses its tombstone or marker would keep a deleted key, or an open transaction, forever. So the cleaner
// purges nothing that an active copy has yet to read, and any other copy that ends before a purge has to start over.
// The store's st guards it.
type purges struct {
	// end is an offset from which on nothing was purged, here or in the logs that this one was copied from.
	end  int64
	pins []pin
	// assumed is by how much recovery has raised end for batches that lack records. It does not know whether the log is
	// compacted, so it assumes that until the log is opened.
	assumed int64
}

// pin is the position of a copy.
type pin struct {
	Copy
	offset  int64 // the copy has everything before it
	expires int64 // by the directory's clock; from then on, the cleaner does not wait for the copy
	stale   bool  // something was purged that the copy needs
}

// AnyGap is the CompactedTo of a log in which every gap may be a purge.
const AnyGap int64 = math.MaxInt64

// CompactedTo returns an offset from which on no cleaner of this cluster has left a gap. It is AnyGap except in a mirror, which
// gets gaps from its source: no replica has had those records, so none lacks their tombstones. Call it after the read for a copy.
func (lc *LogCompactor) CompactedTo() int64 {
	if lc.opts.Load().Mirror == "" {
		return AnyGap
	}

	lc.store.st.Lock()
	defer lc.store.st.Unlock()
	return max(lc.cleaned.to, lc.cleaned.purges.end)
}

// Purged returns an offset from which on the log lacks no tombstone and no transaction marker. All records before it
// are committed.
func (lc *LogCompactor) Purged() int64 {
	lc.store.st.Lock()
	defer lc.store.st.Unlock()
	return lc.cleaned.purges.end
}

// PinEmpty is Pin for a copy that has no records yet, and so cannot have missed anything.
func (lc *LogCompactor) PinEmpty(c Copy, offset int64, ttl time.Duration) {
	lc.store.st.Lock()
	defer lc.store.st.Unlock()
	if lc.purgeable() {
		*lc.cleaned.purges.pin(c.ID) = pin{Copy: c, offset: offset, expires: lc.d.clock(time.Now().Add(ttl))}
	}
}

// Pin keeps the tombstones and markers from offset on for a copy that ends there, until the next call or for ttl. It
// reports false if the copy may have missed some, and has to start over. Call it before a read for the copy, and again
// afterwards, because a cleaning that was already running ignores a new pin.
func (lc *LogCompactor) Pin(c Copy, offset int64, ttl time.Duration) bool {
	lc.store.st.Lock()
	defer lc.store.st.Unlock()
	if !lc.purgeable() {
		return true
	}
	p := lc.cleaned.purges.pin(c.ID)
	ok := offset >= lc.cleaned.purges.end || p.Copy == c && !p.stale && offset >= p.offset
	if !ok {
		offset = lc.store.start // where it will start over
	}
	*p = pin{Copy: c, offset: offset, expires: lc.d.clock(time.Now().Add(ttl)), stale: !ok}
	return ok
}

// Unpin forgets the copy with that id.
func (lc *LogCompactor) Unpin(id int32) {
	lc.store.st.Lock()
	defer lc.store.st.Unlock()
	lc.cleaned.purges.pins = slices.DeleteFunc(lc.cleaned.purges.pins, func(p pin) bool { return p.ID == id })
}

// purgeable reports whether the log is compacted, or once was. st is held.
func (lc *LogCompactor) purgeable() bool {
	return lc.cleaned.purges.end > lc.store.start || lc.opts.Load().Compact
}

// pinned returns the offset from which on active copies need the tombstones and markers.
func (lc *LogCompactor) pinned() int64 {
	now := lc.d.clock(time.Now())
	lc.store.st.Lock()
	defer lc.store.st.Unlock()
	offset := int64(math.MaxInt64)
	for _, p := range lc.cleaned.purges.pins {
		if p.expires > now {
			offset = min(offset, p.offset)
		}
	}
	return offset
}

// pin returns the pin of a copy. A new one is stale.
func (s *purges) pin(id int32) *pin {
	for i := range s.pins {
		if s.pins[i].ID == id {
			return &s.pins[i]
		}
	}
	s.pins = append(s.pins, pin{Copy: Copy{ID: id}, stale: true})
	return &s.pins[len(s.pins)-1]
}

// purged notes that the cleaner has purged something before end.
func (s *purges) purged(end int64) {
	s.end = max(s.end, end)
	for i := range s.pins {
		p := &s.pins[i]
		p.stale = p.stale || p.offset < end
	}
}

// observe notes a batch that was copied or recovered, and was expected at offset next. Nothing tells what the records
// were that are missing before it, so they count as purged. So do those that are missing in it, if the log is compacted. In
// another log they were erased, and every replica erases them by itself.
func (s *purges) observe(b record.Batch, next int64, compacted bool) {
	if b.BaseOffset() > next || lacksRecords(b) && (compacted || b.IsControl()) {
		s.end = max(s.end, b.NextOffset())
	}
}

// lacksRecords reports whether a batch has fewer records than offsets.
func lacksRecords(b record.Batch) bool { return b.Count() <= b.LastOffsetDelta() }
