package state

import (
	"iter"
	"slices"

	"github.com/cockroachdb/pebble/v2"
)

// maxHeldBack limits how many changes each scan has to compare with its range.
const maxHeldBack = 512

// Store is a partition of a store within a transaction. Keys and values have the form that its layout gives them. It implements
// Reader, and sees its own changes.
type Store struct {
	Spec      *Spec
	Partition int32
	Runs      *Runs // nil unless the layout has them

	txn       *Txn
	committed view // enough for single keys, because the cache has all changes
	staged    view
	cache     map[string]*cached
	hints     map[string]*cached
	changes   *cached   // the list of entries that have changed since the last commit, in the order of their first change
	unstaged  []*cached // changed since they were last written to the batch
	// No unstaged key is outside these.
	lowestUnstaged, highestUnstaged string

	// How many keys were changed since the last commit, and how many of those were first read afterwards.
	changed, readBack int

	// No key is higher than these. They save most lookups of new keys if keys grow, as times and serial numbers do.
	highestCommitted, highest string

	expiredBefore, deletedBefore []byte
	hasOwnCache                  bool // see CacheShare
}

// Get implements Reader. The value is also invalid after the next Put of the key.
func (s *Store) Get(key []byte) (Entry, bool) {
	c := s.cache[string(key)]
	if c == nil {
		var stored []byte
		if string(key) <= s.highestCommitted {
			if _, ok := s.committed.Get(key); ok {
				stored = slices.Clone(s.committed.value)
			}
		}
		c = s.txn.add(s.cache, key, stored)
		c.fresh = stored == nil
	}
	if c.dirty && !c.read {
		s.readBack++
	}
	if c.recent, c.read = c.read, true; c.stored == nil || c.logOnly {
		return Entry{}, false
	}
	return decodeEntry(key, c.stored), true
}

// Put sets a key. It copies its arguments.
func (s *Store) Put(key, value []byte, timestamp int64) { s.put(key, value, timestamp) }

// PutInChangelog is Put for the changelog, and Delete for the store.
func (s *Store) PutInChangelog(key, value []byte, timestamp int64) {
	s.put(key, value, timestamp).logOnly = true
}

func (s *Store) put(key, value []byte, timestamp int64) *cached {
	c := s.change(s.entry(key), timestamp)
	before := cap(c.stored)
	if before < 8+len(value) {
		c.stored = make([]byte, 0, 8+len(value))
	}
	c.stored = appendStored(c.stored[:0], value, timestamp)
	s.account(cap(c.stored) - before)
	return c
}

// Delete deletes a key. The timestamp is for the tombstone in the changelog. A key that was created since the last commit may
// leave nothing in the changelog.
func (s *Store) Delete(key []byte, timestamp int64) {
	c := s.entry(key)
	if c.fresh && c.stored != nil && !s.Spec.Layout.Partial {
		s.forget(c)
		return
	}
	s.change(c, timestamp)
	s.account(-cap(c.stored))
	c.stored = nil
}

// AssumeAbsent says that a key does not exist. If it is put and deleted before the next commit, nothing has to be written.
func (s *Store) AssumeAbsent(key []byte) {
	if s.cache[string(key)] == nil {
		c := s.txn.add(s.cache, key, nil)
		c.fresh, c.read = true, true
	}
}

// Hint returns what SetHint has noted for a key, or nil if that was evicted. It is valid until the next SetHint of the key.
func (s *Store) Hint(key []byte) []byte {
	c := s.hints[string(key)]
	if c == nil {
		return nil
	}
	c.recent = true
	return c.stored
}

// SetHint notes something that saves an operator work. Hints share the memory of the caches, and have keys of their own.
func (s *Store) SetHint(key, hint []byte) {
	c := s.hints[string(key)]
	if c == nil {
		c = s.txn.add(s.hints, key, nil)
	}
	s.txn.cacheBytes -= cap(c.stored)
	c.stored = append(c.stored[:0], hint...)
	s.txn.cacheBytes += cap(c.stored)
}

// CacheShare returns how many bytes an operator may use at the moment for a cache of its own in front of the store. Such a
// cache leaves the transaction's caches mostly empty, and also gets what the other stores leave unused.
func (s *Store) CacheShare() int {
	t := s.txn
	if !s.hasOwnCache {
		s.hasOwnCache = true
		t.ownCaches++
	}

	total := t.cacheLimit * 3 / 2
	return max(total/len(t.stores), (total-t.cacheBytes)/t.ownCaches)
}

// IsAboveAll reports whether a key is known to be higher than all keys of the store.
func (s *Store) IsAboveAll(key []byte) bool { return string(key) > s.highest }

// Scan implements Reader.
func (s *Store) Scan(from, to []byte) iter.Seq[Entry] {
	if s.IsAboveAll(from) {
		return noEntries
	}
	s.stage(from, to)
	return s.staged.Scan(from, to)
}

// ScanBackward implements Reader.
func (s *Store) ScanBackward(from, to []byte) iter.Seq[Entry] {
	if s.IsAboveAll(from) {
		return noEntries
	}
	s.stage(from, to)
	return s.staged.ScanBackward(from, to)
}

func noEntries(func(Entry) bool) {}

// Expire makes the next commit delete what the layout says has expired at a time. The changelog gets no tombstones, because its
// retention does the same. Reads may still find expired entries afterwards.
func (s *Store) Expire(now int64) { s.expiredBefore = s.Spec.Layout.ExpiredBefore(now) }

// entry returns the entry for a key that is about to be overwritten.
func (s *Store) entry(key []byte) *cached {
	if c := s.cache[string(key)]; c != nil {
		return c
	}
	return s.txn.add(s.cache, key, nil)
}

// change marks an entry as changed, and returns it.
func (s *Store) change(c *cached, timestamp int64) *cached {
	if !c.dirty {
		c.moveToEnd(s.changes)
		s.changed++
		s.txn.dirtyBytes += c.size()
		s.highest = max(s.highest, c.key)
	}
	if c.unstagedAt == 0 {
		if len(s.unstaged) == 0 {
			s.lowestUnstaged, s.highestUnstaged = c.key, c.key
		}
		s.lowestUnstaged, s.highestUnstaged = min(s.lowestUnstaged, c.key), max(s.highestUnstaged, c.key)

		s.unstaged = append(s.unstaged, c)
		c.unstagedAt = int32(len(s.unstaged))
	}
	c.dirty, c.logOnly, c.timestamp = true, false, timestamp
	return c
}

// isLookedUp reports whether new entries are often read by someone else, as a join does with a table's latest rows.
func (s *Store) isLookedUp() bool {
	const share = 4
	return s.Spec.Layout.IndexKey == nil && s.readBack*share >= s.changed
}

// forget undoes the creation of a key that was never staged.
func (s *Store) forget(c *cached) {
	last := len(s.unstaged) - 1
	moved := s.unstaged[last]
	moved.unstagedAt, s.unstaged[c.unstagedAt-1] = c.unstagedAt, moved
	s.unstaged[last], s.unstaged = nil, s.unstaged[:last]
	s.txn.dirtyBytes -= c.size()
	s.txn.drop(c)
}

// account adds to the size of a changed entry.
func (s *Store) account(bytes int) {
	s.txn.cacheBytes += bytes
	s.txn.dirtyBytes += bytes
}

// stage writes the changes to the batch that scans read. It holds back a few new keys outside a range, which may yet be deleted.
func (s *Store) stage(from, to []byte) {
	if s.highestUnstaged < string(from) || to != nil && s.lowestUnstaged >= string(to) {
		return
	}

	held, mayHold := s.unstaged[:0], len(s.unstaged) <= maxHeldBack
	for _, c := range s.unstaged {
		if mayHold && c.fresh && (c.key < string(from) || to != nil && c.key >= string(to)) {
			held = append(held, c)
			c.unstagedAt = int32(len(held))
		} else {
			s.write(s.txn.staged, c)
		}
	}
	clear(s.unstaged[len(held):])
	s.unstaged = held
}

func (s *Store) write(batch *pebble.Batch, c *cached) {
	key := s.staged.fullKey([]byte(c.key))
	if c.unstagedAt, c.fresh = 0, false; c.stored == nil || c.logOnly {
		s.txn.db.health.must(batch.Delete(key, nil))
	} else {
		s.txn.db.health.must(batch.Set(key, c.stored, nil))
	}
}
