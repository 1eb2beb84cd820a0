package state

import (
	"iter"
	"slices"
)

// entryOverhead is about what a cached entry takes besides its key and value.
const entryOverhead = 128

// Store is a partition of a store within a transaction. Keys and values are those of its layout. It implements Reader, and
// sees its own changes.
type Store struct {
	Spec      *Spec
	Partition int32

	txn      *Txn
	view     view
	cache    map[string]*cached
	dirty    []*cached // changed since the last commit, in the order of their first change
	unstaged []*cached // changed since they were last written to the batch

	expiredBefore, deletedBefore []byte
}

// cached is the current value of a key.
type cached struct {
	key       string
	stored    []byte // nil if the key does not exist
	timestamp int64
	dirty     bool
	unstaged  bool
	read      bool // entries that are only written or scanned are not worth keeping
}

func (c *cached) size() int { return len(c.key) + cap(c.stored) + entryOverhead }

// Get implements Reader. The value is also invalid after the next Put of the key.
func (s *Store) Get(key []byte) (Entry, bool) {
	c := s.cache[string(key)]
	if c == nil {
		s.txn.evict()
		c = &cached{key: string(key)}
		if _, ok := s.view.Get(key); ok {
			c.stored = slices.Clone(s.view.value)
		}
		s.cache[c.key] = c
		s.txn.cacheBytes += c.size()
	}
	if c.read = true; c.stored == nil {
		return Entry{}, false
	}
	return decodeEntry(key, c.stored), true
}

// Put sets a key. It copies its arguments.
func (s *Store) Put(key, value []byte, timestamp int64) {
	c := s.change(key, timestamp)
	before := cap(c.stored)
	if before < 8+len(value) {
		c.stored = make([]byte, 0, 8+len(value))
	}
	c.stored = appendStored(c.stored[:0], value, timestamp)
	s.account(cap(c.stored) - before)
}

// Delete deletes a key. The timestamp is for the tombstone in the changelog.
func (s *Store) Delete(key []byte, timestamp int64) {
	c := s.change(key, timestamp)
	s.account(-cap(c.stored))
	c.stored = nil
}

// Scan implements Reader.
func (s *Store) Scan(from, to []byte) iter.Seq[Entry] {
	s.stage()
	return s.view.Scan(from, to)
}

// ScanBackward implements Reader.
func (s *Store) ScanBackward(from, to []byte) iter.Seq[Entry] {
	s.stage()
	return s.view.ScanBackward(from, to)
}

// Expire makes the next commit delete what the layout says has expired at a time. The changelog gets no tombstones, because its
// retention does the same. Reads may still find expired entries afterwards.
func (s *Store) Expire(now int64) { s.expiredBefore = s.Spec.Layout.ExpiredBefore(now) }

// change returns the entry of a key, marked as changed.
func (s *Store) change(key []byte, timestamp int64) *cached {
	c := s.cache[string(key)]
	if c == nil {
		c = &cached{key: string(key)}
		s.cache[c.key] = c
		s.txn.cacheBytes += c.size()
	}
	if !c.dirty {
		s.dirty = append(s.dirty, c)
		s.txn.dirtyBytes += c.size()
	}
	if !c.unstaged {
		s.unstaged = append(s.unstaged, c)
	}
	c.dirty, c.unstaged, c.timestamp = true, true, timestamp
	return c
}

// account adds to the size of a changed entry.
func (s *Store) account(bytes int) {
	s.txn.cacheBytes += bytes
	s.txn.dirtyBytes += bytes
}

// stage writes the changes to the batch.
func (s *Store) stage() {
	for _, c := range s.unstaged {
		key := s.view.fullKey([]byte(c.key))
		if c.unstaged = false; c.stored == nil {
			must(s.txn.batch.Delete(key, nil))
		} else {
			must(s.txn.batch.Set(key, c.stored, nil))
		}
	}
	clear(s.unstaged)
	s.unstaged = s.unstaged[:0]
}

func (s *Store) markClean() {
	for _, c := range s.dirty {
		if c.dirty = false; !c.read || c.stored == nil {
			s.drop(c)
		}
	}
	clear(s.dirty)
	s.dirty = s.dirty[:0]
}

func (s *Store) drop(c *cached) {
	delete(s.cache, c.key)
	s.txn.cacheBytes -= c.size()
}
