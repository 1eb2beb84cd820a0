package state

import (
	"bytes"
	"cmp"
	"hash/maphash"
	"iter"
	"math"
	"slices"
	"sort"

	"github.com/cockroachdb/pebble/v2"
)

const (
	maxRunBytes = 4 << 20
	// maxOverlap is how many runs a lookup may have to probe.
	maxOverlap = 32
	// maxLoads is how often an index is built from the file before it is cheaper to move the run.
	maxLoads = 4
)

// Runs holds the records that a join has appended to a partition of its store. They are in files, in the order of their
// arrival, and the database only describes each run of a few thousand. A lookup probes the hash indexes of the runs
// that overlap its times. Most runs soon get no more lookups, lose their index, and expire without having been read or
// written again.
//
// If a window spans too many runs, or their indexes do not fit into memory, runs are moved: their records become
// ordinary entries of the store. Restoration writes such entries too, so a join has to look in both places.
type Runs struct {
	// Span is the longest time between the bounds of a lookup, in ms.
	Span int64
	// OnMove is called for each record before it becomes an entry of the store. It must not read entries.
	OnMove func(JoinRecord)

	store  *Store
	txn    *Txn
	prefix []byte // of the descriptions
	seed   maphash.Seed
	log    runLog

	runs    []*run // in the order of their creation
	active  *run   // the last one while it takes records, or nil
	room    int    // how many more it takes
	changed []*run // since the last commit
	sealed  []*run // since the last commit; they keep their indexes until then

	expiredBefore, deletedBefore int64

	// The current lookup.
	key     []byte
	matches []match
	next    int
}

// openRuns reads the descriptions of a store's runs.
func openRuns(s *Store) *Runs {
	db := s.txn.db
	r := &Runs{
		store:  s,
		txn:    s.txn,
		prefix: s.Spec.runPrefix(s.Partition),
		seed:   maphash.MakeSeed(),
		log:    runLog{txn: s.txn, files: db.runFiles},
	}

	it, err := db.pebble.NewIter(&pebble.IterOptions{LowerBound: r.prefix, UpperBound: upperBound(r.prefix, nil)})
	db.health.must(err)
	defer func() { db.health.must(it.Close()) }()
	for it.First(); it.Valid(); it.Next() {
		found, err := parseRun(it.Key()[len(r.prefix):], it.Value())
		db.health.must(err)
		r.runs = append(r.runs, found)
	}

	r.computeBounds()
	if n := len(r.runs); n > 0 {
		r.sealed = append(r.sealed, r.runs[n-1]) // it may have been active, and then was never checked for overlap
	}
	return r
}

// Append adds a record. It copies the key and the value.
func (r *Runs) Append(record JoinRecord) {
	if r.active == nil {
		r.startRun(record.Time)
	}
	active := r.active
	if len(r.changed) == 0 || r.changed[len(r.changed)-1] != active {
		r.changed = append(r.changed, active)
	}

	active.index.add(maphash.Bytes(r.seed, record.Key), record, active.end-active.start)
	size := r.log.append(record)
	r.txn.dirtyBytes += size + indexedRecordBytes

	active.end += int64(size)
	active.records++
	active.oldest = min(active.oldest, record.Time)
	active.newest = max(active.newest, record.Time)
	active.newestSoFar = max(active.newestSoFar, record.Time)
	for i := len(r.runs) - 1; i >= 0 && r.runs[i].oldestFromHere > record.Time; i-- {
		r.runs[i].oldestFromHere = record.Time
	}

	r.room--
	if r.room == 0 || active.end-active.start >= int64(min(r.txn.cacheLimit/2, maxRunBytes)) {
		r.seal()
	}
}

// Seek starts a lookup of a key's records with a time from first to last. It may move runs, so the store's entries must
// be read afterwards. The key must not change until the lookup has ended.
func (r *Runs) Seek(key []byte, first, last int64) {
	r.key = key
	r.matches, r.next = r.matches[:0], 0
	hash := maphash.Bytes(r.seed, key)

	var costly []*run
	for candidate := range r.overlapping(first, last) {
		if candidate.index == nil && candidate.loads == maxLoads {
			costly = append(costly, candidate)
			continue
		}
		if candidate.index == nil {
			r.txn.db.health.must(r.loadIndex(candidate))
		}

		r.txn.indexes.touch(candidate)
		r.matches = candidate.appendMatches(r.matches, hash, first, last)
	}
	for _, candidate := range costly {
		r.txn.db.health.must(r.move(candidate))
	}

	if len(r.matches) > 1 {
		slices.SortFunc(r.matches, compareMatches)
	}
}

// compareMatches puts the later one of two records with the same time and sequence number first.
func compareMatches(a, b match) int {
	if a.time != b.time {
		return cmp.Compare(a.time, b.time)
	}
	return cmp.Or(cmp.Compare(a.sequence, b.sequence), cmp.Compare(b.file, a.file), cmp.Compare(b.offset, a.offset))
}

// Next returns the lookup's next record by time and sequence number, and whether there is one. The record is valid
// until the next call of any method.
func (r *Runs) Next() (JoinRecord, bool) {
	for r.next < len(r.matches) {
		m := r.matches[r.next]
		r.next++

		encoded, err := r.log.readRecord(m.file, m.offset, int(m.size))
		r.txn.db.health.must(err)
		record := encoded.decode()
		if !bytes.Equal(record.Key, r.key) {
			continue
		}

		// Input that is processed again may repeat a record, and the changelog then keeps only the later one.
		for r.next < len(r.matches) && r.matches[r.next].time == m.time && r.matches[r.next].sequence == m.sequence {
			r.next++
		}
		return record, true
	}
	return JoinRecord{}, false
}

// Expire makes the next commit drop the runs whose records are all older than a time.
func (r *Runs) Expire(before int64) { r.expiredBefore = max(r.expiredBefore, before) }

func (r *Runs) startRun(time int64) {
	// The active runs of all stores share a quarter of the caches.
	r.room = min(max(r.txn.cacheLimit/4/len(r.txn.stores)/indexedRecordBytes, minRunRecords), maxRunRecords)

	file, offset := r.log.end()
	r.active = &run{
		file:           file,
		start:          offset,
		end:            offset,
		oldest:         time,
		newest:         time,
		newestSoFar:    time,
		oldestFromHere: math.MaxInt64,
		index:          newRunIndex(r.room),
	}
	if n := len(r.runs); n > 0 {
		r.active.newestSoFar = r.runs[n-1].newestSoFar
		r.active.index.reserve(min(r.runs[n-1].records, r.room)) // it probably gets as many
	}
	r.runs = append(r.runs, r.active)
}

func (r *Runs) seal() {
	if r.active != nil {
		r.sealed = append(r.sealed, r.active)
		r.active = nil
	}
}

// computeBounds sets newestSoFar and oldestFromHere.
func (r *Runs) computeBounds() {
	newest, oldest := int64(math.MinInt64), int64(math.MaxInt64)
	for _, each := range r.runs {
		newest = max(newest, each.newest)
		each.newestSoFar = newest
	}
	for _, each := range slices.Backward(r.runs) {
		oldest = min(oldest, each.oldest)
		each.oldestFromHere = oldest
	}
}

// overlapping iterates over the runs that may have records with a time from first to last.
func (r *Runs) overlapping(first, last int64) iter.Seq[*run] {
	return func(yield func(*run) bool) {
		start := sort.Search(len(r.runs), func(i int) bool { return r.runs[i].newestSoFar >= first })
		for _, each := range r.runs[start:] {
			if each.oldestFromHere > last || each.overlaps(first, last) && !yield(each) {
				return
			}
		}
	}
}

func (r *Runs) loadIndex(of *run) error {
	index := newRunIndex(of.records)
	index.reserve(of.records)
	err := r.log.readRun(of, func(encoded encodedRecord, offset int64) {
		record := encoded.decode()
		index.add(maphash.Bytes(r.seed, record.Key), record, offset-of.start)
	})
	if err != nil {
		return err
	}

	of.index = index
	of.loads++
	r.txn.cacheIndex(of)
	return nil
}

// move turns the records of a committed run into entries. The store has the same content afterwards, so this is written
// at once, and the transaction may still be aborted.
func (r *Runs) move(moved *run) error {
	s := r.store
	entries := make([]Entry, 0, moved.records)
	err := r.log.readRun(moved, func(encoded encodedRecord, _ int64) {
		r.OnMove(encoded.decode())

		local, _ := s.Spec.Layout.ToLocal(encoded.changelogEntry()) // the key is long enough
		entries = append(entries, local)
		if s.IsAboveAll(local.Key) {
			s.highest = string(local.Key)
		}
	})
	if err != nil {
		return err
	}

	s.highestCommitted = s.highest
	s.staged.closeIdle()
	r.txn.dropIndex(moved)
	isMoved := func(other *run) bool { return other == moved }
	r.runs = slices.DeleteFunc(r.runs, isMoved)
	r.sealed = slices.DeleteFunc(r.sealed, isMoved)
	r.computeBounds()

	batch := r.txn.db.newSortedBatch(s.Spec, s.Partition, entries)
	defer batch.Close()
	_ = batch.Delete(moved.key(r.prefix), nil) // a batch without an index cannot fail
	return r.txn.db.write(batch)
}

// prepareCommit writes the new records to their file, and adds the descriptions that have changed to a batch.
func (r *Runs) prepareCommit(batch *pebble.Batch) {
	r.log.write()
	for _, each := range r.changed {
		_ = batch.Set(each.key(r.prefix), each.description(), nil) // only a corrupt batch fails
	}
	clear(r.changed)
	r.changed = r.changed[:0]

	if r.expiredBefore == r.deletedBefore {
		return
	}

	r.seal()
	isExpired := func(each *run) bool { return each.newest < r.expiredBefore }
	for _, each := range r.runs {
		if isExpired(each) {
			_ = batch.Delete(each.key(r.prefix), nil)
			r.txn.dropIndex(each)
		}
	}
	r.runs = slices.DeleteFunc(r.runs, isExpired)
	r.sealed = slices.DeleteFunc(r.sealed, isExpired)
	r.computeBounds()
}

// finishCommit follows the write of prepareCommit's batch.
func (r *Runs) finishCommit() error {
	// Each step of the expiry starts a new file, so that the records of a file expire at about the same time.
	if r.expiredBefore > r.deletedBefore || r.log.isFull() {
		r.seal()
		r.log.endFile()
		r.deletedBefore = r.expiredBefore
	}

	sealed := r.sealed
	r.sealed = nil
	for _, each := range sealed {
		if r.isCrowded(each) {
			if err := r.move(each); err != nil {
				return err
			}
		} else if each.index != nil && each.loads == 0 {
			r.txn.cacheIndex(each)
		}
	}

	r.key, r.matches = nil, nil
	return nil
}

// isCrowded reports whether a lookup that probes a run may have to probe too many others.
func (r *Runs) isCrowded(of *run) bool {
	n := 0
	for range r.overlapping(of.oldest-r.Span, of.newest+r.Span) {
		n++
	}
	return n > maxOverlap
}

func (r *Runs) close() {
	for _, each := range r.runs {
		r.txn.dropIndex(each)
	}
	r.log.endFile()
}
