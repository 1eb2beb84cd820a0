package commitlog

import (
	"math"
	"path"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/klamm/klamm/internal/storage/commitlog/journal"
	"github.com/klamm/klamm/internal/storage/commitlog/producer"
)

// logJournal describes a log to its directory's journals, and knows how far they are behind. recentjournal.go and watermarks.go
// have its methods for klamm.recent and klamm.watermarks.
type logJournal struct {
	*logBase
	store     *segmentStore
	writer    *segmentWriter
	producers *LogProducers
	txns      *LogTxns
	compactor *LogCompactor

	// journaled is the base that the journal has, or nil if that is unknown. It changes with the journal's lock held.
	journaled atomic.Pointer[unitBase]

	mu *sync.Mutex // the log's; guards the next fields
	// base comes from the last capture, which may not be written yet. It is nil if the next checkpoint cannot amend it.
	base *unitBase
	// sinceUnit is the bytes that were appended since the last capture, and sinceRecent since the last note in klamm.recent.
	sinceUnit, sinceRecent int64

	// The store's st guards the rest.

	// pending says that a checkpoint was requested, and the log has not been captured since.
	pending bool
	// hwKept says that the high watermark belongs in klamm.watermarks. hwMoved is set only with it, and says that the value has
	// moved since takeWatermark.
	hwKept, hwMoved bool
}

// adopt notes that the log's state comes from a unit in the journal, before anybody else can use the log.
func (lj *logJournal) adopt(u *journal.Unit) {
	if u.BasePoint < 0 {
		return
	}

	lj.base = &unitBase{point: u.BasePoint, segs: lj.store.segs, credit: u.Elements()}
	lj.journaled.Store(lj.base)
}

// noteAppend counts n appended bytes, and reports whether the journal and klamm.recent are too far behind. mu is held.
func (lj *logJournal) noteAppend(n int64, o *Options) (checkpointDue, recentDue bool) {
	lj.sinceUnit += n
	lj.sinceRecent += n

	// recentStep takes a lock, and is never less than the option.
	recentDue = lj.sinceRecent >= lj.d.opt.recent && lj.sinceRecent >= lj.recentStep()
	return lj.sinceUnit >= lj.checkpointStep(o), recentDue
}

// capture returns a unit for the log as it is now, which will go into the journal.
func (lj *logJournal) capture() captured {
	lj.mu.Lock()

	lj.store.st.Lock()
	lj.pending, lj.store.stale = false, false
	amends := lj.amendable()
	lj.store.st.Unlock()

	var u *journal.Unit
	if amends {
		u = lj.unitFrom(lj.base.point, len(lj.store.segs)-1)
		u.Amends = true
		lj.base.credit -= u.Elements()
	} else {
		u = lj.unit()
		lj.base = &unitBase{point: u.Point, segs: lj.store.segs, credit: u.Elements()}
		lj.producers.edited = false
	}
	lj.sinceUnit = 0
	c := captured{log: lj, u: u, base: lj.base}
	lj.mu.Unlock()

	return c
}

// unit returns a unit for the log as it is now. mu is held.
func (lj *logJournal) unit() *journal.Unit { return lj.unitFrom(0, 0) }

// unitFrom is unit with only the producers and aborted transactions from an offset on, and the segments from an index on.
func (lj *logJournal) unitFrom(offset int64, segment int) *journal.Unit {
	u := &journal.Unit{ID: lj.id, Producers: lj.producers.table.Since(offset), Idle: lj.producers.table.IdleRefs()}

	lj.store.st.Lock()
	defer lj.store.st.Unlock()
	u.Start, u.HighWatermark, u.Point, u.Gen = lj.store.start, lj.store.hw, lj.store.end, lj.store.gen
	for _, s := range lj.store.segs[segment:] {
		u.Segments = append(u.Segments, s.unit())
		u.Last = s.last
	}
	u.Epochs = append(u.Epochs, lj.store.eps...)
	u.Ended = coalesced(lj.txns.ended)
	u.Aborted = producer.EndingIn(lj.txns.aborted, offset, math.MaxInt64)
	u.StoredTo, u.Longest = lj.txns.storedTo, lj.txns.longest
	u.Cleaned, u.CleanedAt, u.Purged = lj.compactor.cleaned.to, lj.compactor.cleaned.at, lj.compactor.cleaned.purges.end
	for _, d := range lj.store.damage {
		if d.undecided > 0 {
			u.Damage = append(u.Damage, d.undecidedEntry())
		}
		u.Damage = append(u.Damage, journal.Damage{
			File:  path.Base(d.Path),
			Pos:   d.Position,
			Bytes: d.Bytes,
			From:  d.From,
			To:    d.To,
			Tail:  d.tail,
		})
	}
	return u
}

// unitBase is what a log knows about its base in the journal. The log's mu guards it.
type unitBase struct {
	point int64
	segs  segmentList
	// credit is how many more elements amendments may have in all. Each repeats the one before, so a new base is cheaper once
	// they have cost as much as this one.
	credit int
}

// amendable reports whether the next checkpoint can be an amendment. mu and st are held.
//
// An amendment can only add: it has the last segment, and the producers and transactions with batches from the base's point on.
// So every other change of the producers needs a new base, and so does a change of the segments.
func (lj *logJournal) amendable() bool {
	b, segs := lj.base, lj.store.segs
	if b == nil || b != lj.journaled.Load() || lj.producers.edited || b.credit <= lj.d.opt.leastAmended() || len(segs) == 0 {
		return false
	}
	return slices.Equal(segs, b.segs) || lj.d.hooks.amendAlways
}

// checkpointStep is how far the journal may fall behind. A checkpoint syncs a log of the
// page-cache class, which otherwise is never synced. This costs 0.1 CPU-s/GiB for data that
// retention might have deleted before the system wrote it, so there are fewer.
func (lj *logJournal) checkpointStep(o *Options) int64 {
	if o.FlushBeforeAck {
		return lj.d.opt.CheckpointBytes
	}
	return 4 * lj.d.opt.CheckpointBytes
}
