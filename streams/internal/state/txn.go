package state

import (
	"bytes"
	"slices"

	"github.com/cockroachdb/pebble/v2"
)

// Txn holds the uncommitted changes of the stores that one goroutine writes, and their caches. It is used again after each commit.
// To abort, close it.
type Txn struct {
	db         *DB
	batch      *pebble.Batch // indexed, so that scans see it
	stores     []*Store
	cacheLimit int
	cacheBytes int
	dirtyBytes int // the part of cacheBytes that cannot be evicted
}

// Begin returns a transaction. It limits its caches and its changes to about memoryBytes, provided that it is committed when Full.
func (db *DB) Begin(memoryBytes int) *Txn {
	return &Txn{db: db, batch: db.pebble.NewIndexedBatch(), cacheLimit: memoryBytes / 2}
}

// Open adds a partition of a store.
func (t *Txn) Open(spec *Spec, partition int32) *Store {
	s := &Store{
		Spec: spec, Partition: partition, txn: t,
		view: view{source: t.batch, prefix: spec.dataPrefix(partition)}, cache: map[string]*cached{},
	}
	t.stores = append(t.stores, s)
	return s
}

// Release removes a store that has no uncommitted changes.
func (t *Txn) Release(s *Store) {
	for _, c := range s.cache {
		t.cacheBytes -= c.size()
	}
	t.stores = slices.DeleteFunc(t.stores, func(other *Store) bool { return other == s })
}

// Full reports whether the changes take so much memory that they should be committed now.
func (t *Txn) Full() bool { return t.dirtyBytes+t.batch.Len() > t.cacheLimit/2 }

// Changes passes each store's changes to log as records of its changelog, with one record for each key. The bytes are only valid
// during the call.
func (t *Txn) Changes(log func(s *Store, record Entry)) {
	for _, s := range t.stores {
		for _, c := range s.dirty {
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
}

// Commit writes the changes to the database. position returns how much of its changelog a store has with them.
func (t *Txn) Commit(position func(*Store) Position) error {
	for _, s := range t.stores {
		s.stage()
		if len(s.dirty) > 0 {
			_ = t.batch.Set(s.Spec.positionKey(s.Partition), encodePosition(s.Spec, position(s)), nil) // only a corrupt batch fails
		}
		if bytes.Compare(s.expiredBefore, s.deletedBefore) > 0 {
			_ = t.batch.DeleteRange(s.view.prefix, upperBound(s.view.prefix, s.expiredBefore), nil)
			s.deletedBefore = s.expiredBefore
		}
		s.markClean()
	}
	t.dirtyBytes = 0
	if err := t.batch.Commit(pebble.NoSync); err != nil {
		return &Failure{err}
	}
	t.batch.Reset()
	t.evict()
	return nil
}

// Close drops the uncommitted changes. The stores cannot be used afterwards.
func (t *Txn) Close() { _ = t.batch.Close() }

// evict drops a quarter of the clean entries at random while the caches are over their limit.
func (t *Txn) evict() {
	for t.cacheBytes > t.cacheLimit && t.cacheBytes > t.dirtyBytes {
		before := t.cacheBytes
		for _, s := range t.stores {
			n := len(s.cache)/4 + 1
			for _, c := range s.cache {
				if n == 0 {
					break
				}
				if !c.dirty {
					s.drop(c)
					n--
				}
			}
		}
		if t.cacheBytes == before {
			return
		}
	}
}
