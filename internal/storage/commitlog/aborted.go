package commitlog

import (
	"slices"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog/producer"
	"github.com/klamm/klamm/internal/storage/iosched"
)

// Aborted transactions are in two places. txnIndex has those whose markers are at or after txnIndex.StoredTo. The earlier
// ones are in the summaries of their markers' segments, and take memory of the IndexCache while somebody reads them.

// abortedTxnSize is the size of an producer.Aborted in memory.
const abortedTxnSize = 32

// LogTxns tells readers about the transactions of a log, wherever they are kept.
type LogTxns struct {
	*logBase
	store *segmentStore

	// txnIndex is the part in memory. The store's st guards it, so it always belongs to the same moment as the offsets.
	txnIndex
}

// AbortedTxn is an aborted transaction. It holds every record of the producer from offset First up to the marker.
type AbortedTxn struct{ Producer, First int64 }

// AbortedSpan is an aborted transaction, with the offset of its marker.
type AbortedSpan struct {
	AbortedTxn
	Marker int64
}

// Aborted returns the aborted transactions with records from offset from to offset to, which a reader of committed records
// has to leave out, ordered by their markers. For old records it may read from the disk, and fail like Read.
func (lt *LogTxns) Aborted(from, to int64) (list []AbortedTxn, err error) {
	err = lt.eachAborted(from, to, iosched.Consume,
		func() { list = nil },
		func(t producer.Aborted) { list = append(list, AbortedTxn{t.Producer, t.Start}) })
	return list, err
}

// AbortedSpans is Aborted with the markers.
func (lt *LogTxns) AbortedSpans(from, to int64) (list []AbortedSpan, err error) {
	err = lt.eachAborted(from, to, iosched.Bulk,
		func() { list = nil },
		func(t producer.Aborted) { list = append(list, AbortedSpan{AbortedTxn{t.Producer, t.Start}, t.Marker}) })
	return list, err
}

// abortedOverlapping returns what eachAborted finds.
func (lt *LogTxns) abortedOverlapping(from, to int64, class iosched.Class) (list []producer.Aborted, err error) {
	err = lt.eachAborted(from, to, class,
		func() { list = nil },
		func(t producer.Aborted) { list = append(list, t) })
	return list, err
}

// abortedBetween returns the aborted transactions whose markers are from offset from up to offset to.
func (lt *LogTxns) abortedBetween(from, to int64, class iosched.Class) ([]producer.Aborted, error) {
	list, err := lt.abortedOverlapping(from, to, class)
	return producer.EndingIn(list, from, to), err
}

// eachAborted calls visit for the aborted transactions that begin before offset to, and end at offset from or later. If the
// segments change meanwhile, it calls restart and begins again.
func (lt *LogTxns) eachAborted(from, to int64, class iosched.Class, restart func(), visit func(producer.Aborted)) error {
	ss := lt.store
	for {
		// The lists of one moment belong together: each transaction is either before StoredTo or in txns.aborted.
		ss.st.Lock()
		txns := lt.txnIndex
		segs, truncations := ss.segs, ss.truncations
		first := max(from, ss.start)
		ss.st.Unlock()

		if first >= txns.storedTo {
			visitOverlapping(txns.aborted, from, to, visit)
			return nil
		}

		more, err := ss.visitStored(segs, &txns, first, to, class, visit)

		ss.st.Lock()
		truncated := ss.truncations != truncations
		ss.st.Unlock()

		switch {
		case (err == errDropped || truncated) && lt.Failed() == nil:
			restart()
			continue
		case err != nil:
			return lt.readError(err)
		case more:
			visitOverlapping(txns.aborted, from, to, visit)
		}
		return nil
	}
}

// visitStored is eachAborted for the transactions before StoredTo. It reports false if no later one can overlap.
func (ss *segmentStore) visitStored(segs segmentList, txns *txnIndex, from, to int64, class iosched.Class,
	visit func(producer.Aborted)) (more bool, err error) {
	for i := max(0, segs.search(from)); i+1 < len(segs) && segs[i].Base < txns.storedTo; i++ {
		if segs[i].Base-txns.longest >= to { // the transactions of this and all later segments began after to
			break
		}

		list, err := ss.abortedIn(segs, i, txns.longest, class)
		if err != nil {
			return false, err
		}
		if !visitOverlapping(producer.EndingIn(list, from, txns.storedTo), from, to, visit) {
			return false, nil
		}
	}
	return true, nil
}

// abortedIn returns the aborted transactions whose markers are in the sealed segment i. None of those that are needed is longer
// than longest.
func (ss *segmentStore) abortedIn(segs segmentList, i int, longest int64, class iosched.Class) ([]producer.Aborted, error) {
	s := segs[i]
	ss.st.Lock()
	list, loaded := s.aborted, s.abortedLoaded
	s.used = ss.d.indexes.round.Load()
	truncations := ss.truncations
	ss.st.Unlock()
	if loaded {
		return list, nil
	}

	ss.d.indexes.shrink()
	end := segs[i+1].Base
	list, intact, err := ss.storedAborted(s, end)
	if err == nil && !intact && !ss.d.hooks.summaryAsEmpty {
		list, err = ss.findAborted(segs, i, end, longest, class)
	}
	if err != nil {
		return nil, err
	}

	ss.st.Lock()
	defer ss.st.Unlock()
	if ss.truncations != truncations {
		return nil, errDropped
	}
	if !intact && s.summary != summaryUnwanted {
		s.summary = summaryMissing
	}

	ss.d.indexes.grow(cap(list)-cap(s.aborted), abortedTxnSize)
	s.aborted, s.abortedLoaded = list, true
	return list, nil
}

// storedAborted returns the list in the summary of a segment that ends at offset end, and false if there is no intact one.
func (ss *segmentStore) storedAborted(s *segment, end int64) ([]producer.Aborted, bool, error) {
	head, name, err := ss.readSummary(s, end)
	if head == nil {
		return nil, false, err
	}
	return ss.dir().summaries().ReadAborted(name, head)
}

// findAborted is abortedIn for a segment without a summary. It reads the segment up to offset end, and as many before it as a
// transaction spans.
//
// Damage is an error here. It may have been a marker, and then readers would take the aborted records for committed ones.
func (ss *segmentStore) findAborted(
	segs segmentList, i int, end, longest int64, class iosched.Class,
) ([]producer.Aborted, error) {
	base := segs[i].Base
	first := max(0, segs.search(base-longest))

	var list []producer.Aborted
	open := map[int64]int64{} // first offsets by producer
	visit := func(b record.Batch, _ int64) error {
		id := b.ProducerID()
		start, isOpen := open[id]
		switch {
		case !b.IsTransactional():
		case b.IsControl():
			delete(open, id)
			if kind, _, ok := producer.ParseMarker(b); ok && isOpen && kind == record.ControlAbort && b.BaseOffset() >= base {
				// Transactions that began before the first segment are not known, so stable has to rule out nothing.
				list = append(list, producer.Aborted{Producer: id, Start: start, Marker: b.BaseOffset(), Stable: 0})
			}
		case !isOpen:
			open[id] = b.BaseOffset()
		}
		return nil
	}
	damaged := func(d *Damage) error {
		if d.From >= end || d.To <= base-longest {
			return nil
		}
		return d
	}

	err := ss.replay(segs[first:], origin{offset: segs[first].Base}, end, class, visit, damaged)
	return list, err
}

// storeAborted leaves the aborted transactions of committed segments to their summaries, if they are many. change is held.
func (ls *logSummarizer) storeAborted() {
	ls.mu.Lock()
	defer ls.mu.Unlock()

	ss := ls.store
	ss.st.Lock()
	defer ss.st.Unlock()

	to := ls.txns.storedTo
	for i := max(0, ss.segs.search(to)); i+1 < len(ss.segs); i++ {
		if ss.segs[i].summary != summaryPublished || ss.segs[i+1].Base > ss.hw {
			break
		}
		to = ss.segs[i+1].Base
	}

	if len(producer.EndingIn(ls.txns.aborted, 0, to)) >= ls.d.opt.leastStored() {
		ls.txns.moveToSummaries(to)
		ss.stale, ls.journal.base = true, nil // the next base is without them
	}
}

// unstoreAborted takes the aborted transactions of segment i back into memory, before a truncation to offset to in it. It returns
// a function that completes this, and is called with st held. change and mu are held.
func (lt *LogTxns) unstoreAborted(i int, to int64) (commit func(), err error) {
	ss := lt.store
	s := ss.segs[i]
	ss.st.Lock()
	storedTo, longest := lt.storedTo, lt.longest
	ss.st.Unlock()
	if storedTo <= s.Base {
		return func() {}, nil
	}

	// Without a summary, only the part that stays is read. A truncation is how a follower gets rid of damage.
	list, intact, err := ss.storedAborted(s, ss.segs[i+1].Base)
	if err == nil && !intact {
		list, err = ss.findAborted(ss.segs, i, to, longest, iosched.Foreground)
	}

	return func() {
		lt.aborted = slices.Concat(producer.EndingIn(list, 0, storedTo), lt.aborted)
		lt.storedTo = s.Base
		lt.forgetBefore(ss.start)
	}, err
}
