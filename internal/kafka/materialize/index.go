package materialize

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// snapshotWait is how long a reader waits for the snapshot of a cut that is committed already.
const snapshotWait = 250 * time.Millisecond

// ErrNoIndex says that this process does not have the cut that a reader needs. The topics have it.
var ErrNoIndex = errors.New("this server does not have the view's latest cut")

// Snapshot has what the stores of a pool had committed at one moment. It is safe for concurrent use. A store is named by its
// Options.Changelog. Reads fail once the host has closed its database.
type Snapshot interface {
	// Get returns a copy of a value, or nil.
	Get(store string, key []byte) ([]byte, error)
	// Scan is Store.Scan. each must not wait.
	Scan(store string, from, to []byte, each func(key, value []byte) bool) error
	Close()
}

// Index lets queries read a result in the process that runs it. The zero value is ready. It is safe for concurrent use.
type Index struct {
	mu     sync.Mutex // guards latest
	latest *snapshot  // nil unless the view runs here and has a cut
}

// snapshot is a Snapshot at a cut.
type snapshot struct {
	Snapshot
	views map[*Index]indexed
	// users counts the readings, and the pool until it has a later cut.
	users atomic.Int64
	// replaced is closed then.
	replaced chan struct{}
}

// indexed is a view in a snapshot.
type indexed struct {
	store   string
	written int64
}

// Reading has some results of a pool at one cut. It is safe for concurrent use.
type Reading struct {
	snapshot *snapshot
	close    func()
}

// OpenReading returns the latest cut of some views of one pool, or ErrNoIndex. atLeast has a Status.Written that each view is
// known to have reached. That keeps a former owner, which does not know yet that it is one, from answering with old rows.
func OpenReading(ctx context.Context, atLeast map[*Index]int64) (*Reading, error) {
	ctx, cancel := context.WithTimeout(ctx, snapshotWait)
	defer cancel()

	for {
		var s *snapshot
		for index := range atLeast {
			if s = index.acquire(); s != nil {
				break
			}
		}
		if s == nil {
			return nil, ErrNoIndex
		}
		if s.covers(atLeast) {
			return &Reading{snapshot: s, close: sync.OnceFunc(s.release)}, nil
		}

		s.release()
		select {
		case <-s.replaced:
		case <-ctx.Done():
			return nil, ErrNoIndex
		}
	}
}

// Written returns the offset at which the topic of a view has the same rows.
func (r *Reading) Written(view *Index) int64 { return r.snapshot.views[view].written }

// Find passes the records that a view has for some keys, in their order, until each returns an error.
func (r *Reading) Find(view *Index, keys [][]byte, each func(key, value []byte) error) error {
	for _, key := range keys {
		value, err := r.snapshot.Get(r.snapshot.views[view].store, keyIn(indexSpace, key))
		if err == nil && value != nil {
			err = each(key, value)
		}
		if err != nil {
			return err
		}
	}

	return nil
}

// Scan passes all records of a view in the order of their keys, until each returns an error. They are valid during the call.
func (r *Reading) Scan(view *Index, each func(key, value []byte) error) error {
	const pageBytes = 64 << 10

	var p page
	for from := []byte{indexSpace}; ; {
		p.reset()
		err := r.snapshot.Scan(r.snapshot.views[view].store, from, []byte{indexSpace + 1}, func(key, value []byte) bool {
			p.add(key, value)
			return len(p.data) < pageBytes
		})
		if err != nil {
			return err
		}

		var last []byte
		for key, value := range p.entries {
			last = key
			if err := each(key[1:], value); err != nil {
				return err
			}
		}
		if len(p.data) < pageBytes {
			return nil
		}

		from = append(slices.Clone(last), 0)
	}
}

// Share returns another reading of the same cut, which has to be closed too. It returns nil if the cut is gone.
func (r *Reading) Share() *Reading {
	for s := r.snapshot; ; {
		users := s.users.Load()
		if users == 0 {
			return nil
		}
		if s.users.CompareAndSwap(users, users+1) {
			return &Reading{snapshot: s, close: sync.OnceFunc(s.release)}
		}
	}
}

// Close lets the stores free the cut. It may be called again.
func (r *Reading) Close() { r.close() }

func (x *Index) acquire() *snapshot {
	if x == nil {
		return nil
	}

	x.mu.Lock()
	defer x.mu.Unlock()

	if x.latest != nil {
		x.latest.users.Add(1)
	}
	return x.latest
}

func (x *Index) set(s *snapshot) {
	if x == nil {
		return
	}

	x.mu.Lock()
	defer x.mu.Unlock()

	x.latest = s
}

// newSnapshot returns a snapshot that its views' readers get from now on.
func newSnapshot(stores Snapshot, views map[*Index]indexed) *snapshot {
	s := &snapshot{Snapshot: stores, views: views, replaced: make(chan struct{})}
	s.users.Store(1)

	for index := range views {
		index.set(s)
	}
	return s
}

func (s *snapshot) covers(atLeast map[*Index]int64) bool {
	for index, written := range atLeast {
		if view, ok := s.views[index]; !ok || view.written < written {
			return false
		}
	}

	return true
}

// retire ends the pool's use of a snapshot, which may be nil. So may next, which has replaced it.
func (s *snapshot) retire(next *snapshot) {
	if s == nil {
		return
	}

	// No index may refer to it afterwards, or a reader could acquire it when it is closed.
	for index := range s.views {
		if next == nil || !next.covers(map[*Index]int64{index: 0}) {
			index.set(nil)
		}
	}

	close(s.replaced)
	s.release()
}

func (s *snapshot) release() {
	if s.users.Add(-1) == 0 {
		s.Close()
	}
}
