package commitlog

import (
	"math"
	"path"
	"slices"

	"github.com/klamm/klamm/internal/storage/commitlog/journal"
	"github.com/klamm/klamm/internal/storage/commitlog/producer"
	"github.com/klamm/klamm/internal/storage/iosched"
)

// captured is a unit that is not in the journal yet.
type captured struct {
	l *Log
	u *journal.Unit
	// base is the one that u amends, or else what it becomes.
	base *unitBase
}

// capture returns a unit for the log as it is now, which will go into the journal.
func (l *Log) capture() captured {
	l.mu.Lock()
	forOlder := l.sealed && l.d.forOlderRelease.Load()

	l.store.st.Lock()
	l.pending, l.store.stale = false, false
	amends := !forOlder && l.amendable()
	l.store.st.Unlock()

	var u *journal.Unit
	if amends {
		u = l.unitFrom(l.base.point, len(l.store.segs)-1)
		u.Amends = true
		l.base.credit -= u.Elements()
	} else {
		u = l.unit()
		l.base = &unitBase{point: u.Point, segs: l.store.segs, credit: u.Elements()}
	}
	l.amended = amends || u.Incomplete() && !forOlder
	l.sinceUnit = 0
	c := captured{l: l, u: u, base: l.base}
	l.mu.Unlock()

	if forOlder && u.Incomplete() {
		u.Complete = l.completeUnit()
	}
	return c
}

// completeUnit returns a unit with only the producers and aborted transactions of a sealed log, but with all of them. It is
// nil if they cannot be read, and then an older release reads the log instead.
func (l *Log) completeUnit() *journal.Unit {
	prod, err := l.allProducers()
	if err != nil {
		return nil
	}

	aborted, err := l.abortedOverlapping(0, maxEndOffset, iosched.Foreground)
	if err != nil {
		return nil
	}
	return &journal.Unit{Producers: prod, Aborted: aborted}
}

// unit returns a unit for the log as it is now. mu is held.
func (l *Log) unit() *journal.Unit { return l.unitFrom(0, 0) }

// unitFrom is unit with only the producers and aborted transactions from an offset on, and the segments from an index on.
func (l *Log) unitFrom(offset int64, segment int) *journal.Unit {
	u := &journal.Unit{ID: l.id, Producers: l.prod.Since(offset), Idle: l.prod.IdleRefs()}

	l.store.st.Lock()
	defer l.store.st.Unlock()
	u.Start, u.HighWatermark, u.Point, u.Gen = l.store.start, l.store.hw, l.store.end, l.store.gen
	for _, s := range l.store.segs[segment:] {
		u.Segments = append(u.Segments, s.unit())
		u.Last = s.last
	}
	u.Epochs = append(u.Epochs, l.store.eps...)
	u.Ended = coalesced(l.txns.ended)
	u.Aborted = producer.EndingIn(l.txns.aborted, offset, math.MaxInt64)
	u.StoredTo, u.Longest = l.txns.storedTo, l.txns.longest
	u.Cleaned, u.CleanedAt, u.Purged = l.compactor.cleaned.to, l.compactor.cleaned.at, l.compactor.cleaned.purges.end
	for _, d := range l.store.damage {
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
// So every other change of the producers forgets the base, and a change of the segments makes it differ from them.
func (l *Log) amendable() bool {
	b, segs := l.base, l.store.segs
	if b == nil || b != l.journaled.Load() || b.credit <= l.d.opt.leastAmended() || len(segs) == 0 {
		return false
	}
	return slices.Equal(segs, b.segs) || l.d.hooks.amendAlways
}

// Unit implements journal.Checkpoint.
func (c captured) Unit() *journal.Unit {
	if c.l.deleted() {
		return nil
	}
	if c.u.Amends && c.l.journaled.Load() != c.base { // another checkpoint has overtaken this one
		c.l.store.markStale()
		return nil
	}
	return c.u
}

// Written implements journal.Checkpoint.
func (c captured) Written() {
	c.l.journaled.Store(c.base)
	c.l.d.metrics.checkpoints.Inc()
}
