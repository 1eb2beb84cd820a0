package state

import (
	"bytes"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"
)

// Txn holds the uncommitted changes of the stores that one goroutine writes, and their caches. It is used again after each commit.
// To abort, close it.
type Txn struct {
	db         *DB
	staged     *pebble.Batch // indexed, so that scans see it; it is never committed
	finder     finder
	stores     []*Store
	evictable  *cached // the list of clean entries, from the oldest on
	sorted     []*cached
	indexes    indexCache
	pages      []page
	ownCaches  int // the stores that have one
	cacheLimit int
	cacheBytes int
	dirtyLimit int
	dirtyBytes int // the part of cacheBytes that cannot be evicted, and the uncommitted records of runs
}

// Begin returns a transaction. It limits its caches and its changes to about memoryBytes, provided that it is committed when Full.
func (db *DB) Begin(memoryBytes int) *Txn {
	staged := new(pebble.Batch)
	if db.pebble != nil {
		staged = db.pebble.NewIndexedBatch()
	}

	return &Txn{
		db:         db,
		staged:     staged,
		finder:     finder{db: db.pebble},
		evictable:  newList(),
		cacheLimit: memoryBytes / 2,
		dirtyLimit: memoryBytes / 4,
	}
}

// LimitChanges makes the transaction Full once its changes take some bytes, unless it would be before.
func (t *Txn) LimitChanges(bytes int) { t.dirtyLimit = min(t.dirtyLimit, bytes) }

// LimitCaches replaces the memoryBytes of Begin for the caches. They shrink as they are used.
func (t *Txn) LimitCaches(memoryBytes int) { t.cacheLimit = memoryBytes / 2 }

// Open adds a partition of a store. Only this transaction may change it from then on.
func (t *Txn) Open(spec *Spec, partition int32) *Store {
	prefix := spec.dataPrefix(partition)
	s := &Store{
		Spec: spec, Partition: partition, txn: t,
		committed: view{source: t.db.pebble, health: t.db.health, prefix: prefix},
		staged:    view{source: t.staged, health: t.db.health, prefix: prefix, keepIterator: true},
		cache:     map[string]*cached{}, hints: map[string]*cached{}, changes: newList(),
	}

	// Windows are mostly found in a memtable, where Pebble's Get stops and an iterator does not.
	if spec.Layout.ExpiredBefore == nil && !spec.Layout.Runs {
		t.finder.reset() // the store may just have been restored
		s.committed.finder = &t.finder
	}

	for e := range s.committed.ScanBackward(nil, nil) {
		s.highestCommitted, s.highest = string(e.Key), string(e.Key)
		break
	}
	if spec.Layout.Runs {
		s.Runs = openRuns(s)
	}
	t.stores = append(t.stores, s)
	return s
}

// Release removes a store that has no uncommitted changes.
func (t *Txn) Release(s *Store) {
	s.staged.closeIdle()
	if s.Runs != nil {
		s.Runs.close()
	}
	for _, entries := range []map[string]*cached{s.cache, s.hints} {
		for _, c := range entries {
			t.drop(c)
		}
	}
	if s.hasOwnCache {
		t.ownCaches--
	}
	t.stores = slices.DeleteFunc(t.stores, func(other *Store) bool { return other == s })
}

// Full reports whether the changes take so much memory that they should be committed now.
func (t *Txn) Full() bool { return t.dirtyBytes+t.staged.Len()/2 > t.dirtyLimit }

// Load returns the memory of the changes, as a multiple of what makes the transaction Full.
func (t *Txn) Load() float64 { return float64(t.dirtyBytes+t.staged.Len()/2) / float64(t.dirtyLimit) }

// EndScans lets the database free the memory and the files that scans and lookups have used. Commit does that too.
func (t *Txn) EndScans() {
	t.finder.reset()
	for _, s := range t.stores {
		s.staged.closeIdle()
	}
}

// Changes passes each store's changes to log as records of its changelog, with one record for each key. The bytes are only valid
// during the call.
func (t *Txn) Changes(log func(s *Store, record Entry)) {
	for _, s := range t.stores {
		s.Changes(log)
	}
}

// Changes is Txn.Changes for one store.
func (s *Store) Changes(log func(s *Store, record Entry)) {
	if s.Runs != nil {
		s.Runs.log.uncommitted(func(r encodedRecord) { log(s, r.changelogEntry()) })
	}
	for c := s.changes.next; c != s.changes; c = c.next {
		e := Entry{Key: []byte(c.key), Timestamp: c.timestamp}
		if c.stored != nil {
			e.Value = c.stored[8:]
		}
		logged := true
		if toChangelog := s.Spec.Layout.ToChangelog; toChangelog != nil {
			e, logged = toChangelog(e)
		}
		if logged {
			log(s, e)
		}
	}
}

// Commit writes the changes to the database. position returns how much of its changelog a store has with them.
func (t *Txn) Commit(position func(*Store) Position) error {
	if t.db.pebble == nil {
		return nil
	}
	t.EndScans()

	// A batch that is kept would count twice against the budget, because the heap grows to twice its live data.
	batch := t.db.pebble.NewBatchWithSize(t.batchBytes())
	defer batch.Close()

	for _, s := range t.stores {
		if s.changes.next != s.changes || s.Runs != nil && len(s.Runs.changed) > 0 {
			t.writeChanges(batch, s)
			_ = batch.Set(s.Spec.positionKey(s.Partition), encodePosition(s.Spec, position(s)), nil) // only a corrupt batch fails
		}
		if bytes.Compare(s.expiredBefore, s.deletedBefore) > 0 {
			_ = batch.DeleteRange(s.staged.prefix, upperBound(s.staged.prefix, s.expiredBefore), nil)
			s.deletedBefore = s.expiredBefore
		}
		if s.Runs != nil {
			s.Runs.prepareCommit(batch)
		}
	}
	t.dirtyBytes = 0
	if err := t.db.write(batch); err != nil {
		return err
	}
	t.staged.Reset()

	for _, s := range t.stores {
		if s.Runs != nil {
			t.db.health.unlessFailed(s.Runs.finishCommit)
		}
	}
	t.evict()
	return t.db.Err()
}

// batchBytes returns about how large the next commit is.
func (t *Txn) batchBytes() (size int) {
	for _, s := range t.stores {
		size += positionBytes
		for c := s.changes.next; c != s.changes; c = c.next {
			size += len(s.staged.prefix) + len(c.key) + len(c.stored) + batchEntryOverhead
		}
	}
	return size
}

// writeChanges adds a store's changes to the commit, and marks them as clean. It sorts them, because Pebble inserts sorted keys
// much faster.
func (t *Txn) writeChanges(batch *pebble.Batch, s *Store) {
	keepsAll := s.isLookedUp()
	s.changed, s.readBack = 0, 0

	for c := s.changes.next; c != s.changes; c = s.changes.next {
		if !c.logOnly || c.key <= s.highestCommitted {
			t.sorted = append(t.sorted, c)
		}

		c.dirty = false
		switch {
		case keepsAll && c.logOnly: // it now says that the key does not exist
			t.cacheBytes -= cap(c.stored)
			c.stored, c.unstagedAt = nil, 0
			c.moveToEnd(t.evictable)
		case (keepsAll || c.read) && c.stored != nil && !c.logOnly:
			c.moveToEnd(t.evictable)
		default:
			t.drop(c)
		}
	}
	slices.SortFunc(t.sorted, func(a, b *cached) int { return strings.Compare(a.key, b.key) })
	for _, c := range t.sorted {
		s.write(batch, c)
	}
	s.highestCommitted = s.highest
	clear(t.sorted)
	clear(s.unstaged)
	t.sorted, s.unstaged = t.sorted[:0], s.unstaged[:0]
}

// Close drops the uncommitted changes. The stores cannot be used afterwards.
func (t *Txn) Close() {
	t.EndScans()
	for _, s := range t.stores {
		if s.Runs != nil {
			s.Runs.close()
		}
	}

	_ = t.staged.Close()
}
