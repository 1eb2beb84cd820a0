package state

import (
	"bytes"
	"errors"
	"sync"

	"github.com/cockroachdb/pebble/v2"
)

// ErrClosed says that a snapshot or its database is closed.
var ErrClosed = errors.New("the local state is closed")

// Snapshot has what all stores had committed at one moment. It is safe for concurrent use.
type Snapshot struct {
	db     *DB
	pebble *pebble.Snapshot
}

// snapshots are the open snapshots of a database. Their readers may outlive it.
type snapshots struct {
	reading sync.RWMutex // held for reading during each read, and for writing when the database closes
	mu      sync.Mutex   // guards open
	open    map[*Snapshot]bool
}

// Snapshot returns a snapshot, which keeps the database from freeing overwritten entries until it is closed.
func (db *DB) Snapshot() *Snapshot {
	all := &db.snapshots
	all.mu.Lock()
	defer all.mu.Unlock()

	if all.open == nil {
		all.open = map[*Snapshot]bool{}
	}

	s := &Snapshot{db: db, pebble: db.pebble.NewSnapshot()}
	all.open[s] = true
	return s
}

// Read lends a partition of a store to read, which must not wait. It returns ErrClosed, or a *Failure.
func (s *Snapshot) Read(spec *Spec, partition int32, read func(Reader)) (err error) {
	all := &s.db.snapshots
	all.reading.RLock()
	defer all.reading.RUnlock()

	all.mu.Lock()
	isOpen := all.open[s]
	all.mu.Unlock()
	if !isOpen {
		return ErrClosed
	}

	defer func() {
		switch p := recover().(type) {
		case nil:
		case *Failure:
			err = p
		default:
			panic(p)
		}
	}()

	read(&view{source: s.pebble, health: s.db.health, prefix: spec.dataPrefix(partition)})
	return nil
}

// Close frees the snapshot. No read may be under way.
func (s *Snapshot) Close() {
	all := &s.db.snapshots
	all.mu.Lock()
	defer all.mu.Unlock()

	if all.open[s] {
		delete(all.open, s)
		_ = s.pebble.Close() // it has no error
	}
}

// close waits for the reads that are under way, and closes all snapshots.
func (all *snapshots) close() {
	all.reading.Lock()
	defer all.reading.Unlock()
	all.mu.Lock()
	defer all.mu.Unlock()

	for s := range all.open {
		_ = s.pebble.Close() // it has no error
	}
	clear(all.open)
}

// StoreNames returns the names of the stores that have a local copy.
func (db *DB) StoreNames() (names []string, err error) {
	it, err := db.pebble.NewIter(&pebble.IterOptions{LowerBound: []byte(incarnationKey + "\x00")})
	if err != nil {
		return nil, db.health.check(err)
	}

	for exists := it.First(); exists; exists = it.SeekGE([]byte(names[len(names)-1] + "\x01")) {
		name, _, _ := bytes.Cut(it.Key(), []byte{0})
		names = append(names, string(name))
	}

	return names, db.health.check(it.Close())
}
