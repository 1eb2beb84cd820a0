package sim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

// Store is an object store that fails, hangs, and completes requests after their callers have given up.
type Store struct {
	// Drops selects objects by the end of their keys. The store claims to have written them, and has not. Set it before it is
	// used. Empty means none.
	Drops string

	late sync.WaitGroup

	mu      sync.Mutex // guards the fields below, and makes a copy of the objects one of a single moment
	objects *objectstore.Memory
	dice    *rand.Rand
	trouble storeTrouble
	watcher func(key string, get func(key string) []byte)
}

// storeTrouble is what happens to requests. The zero value is none.
type storeTrouble struct {
	machine string // whose requests it hits; "" for all
	chance  float64
	kind    troubleKind
}

type troubleKind string

const (
	refuses    troubleKind = "refuses requests"
	hangs      troubleKind = "hangs"
	dawdles    troubleKind = "is slow"
	losesReply troubleKind = "loses its responses"
	comesLate  troubleKind = "fails requests and carries them out later"
)

var errStore = errors.New("the simulated store has failed")

// NewStore returns an empty store that works.
func NewStore(seed uint64) *Store {
	return &Store{objects: objectstore.NewMemory(), dice: rand.New(rand.NewPCG(seed, 30))}
}

func (s *Store) setTrouble(t storeTrouble) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.trouble = t
}

// watch has f called after each write, while the store stands still.
func (s *Store) watch(f func(key string, get func(key string) []byte)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.watcher = f
}

// put writes an object. mu is held.
func (s *Store) put(ctx context.Context, key string, data []byte) error {
	err := s.objects.Put(ctx, key, bytes.NewReader(data), int64(len(data)))
	if err == nil && s.watcher != nil {
		s.watcher(key, func(key string) []byte {
			found, _ := s.objects.Get(ctx, key, math.MaxInt32) // nil if it does not exist
			return found
		})
	}
	return err
}

// snapshot returns all objects by their keys, as they are at one moment.
func (s *Store) snapshot() map[string][]byte {
	s.mu.Lock()
	defer s.mu.Unlock()

	ctx, all := context.Background(), map[string][]byte{}
	_ = s.objects.List(ctx, "", func(o objectstore.Object) (err error) { // a store in memory does not fail
		all[o.Key], err = s.objects.Get(ctx, o.Key, o.Size)
		return err
	})
	return all
}

// do carries out a machine's request, with whatever trouble it has.
func (s *Store) do(ctx context.Context, machine string, writes bool, request func(ctx context.Context) error) error {
	run := func() error {
		s.mu.Lock()
		defer s.mu.Unlock()
		return request(context.Background())
	}

	s.mu.Lock()
	t := s.trouble
	latency := time.Duration(1+s.dice.IntN(20)) * time.Millisecond
	delay := time.Duration(s.dice.Int64N(int64(10 * time.Second)))
	if t.machine != "" && t.machine != machine || s.dice.Float64() >= t.chance {
		t.kind = ""
	}
	s.mu.Unlock()

	if t.kind == dawdles {
		latency += delay / 4
	}
	if !backoff.Sleep(ctx, latency) {
		return ctx.Err()
	}

	switch t.kind {
	case refuses:
		return errStore
	case losesReply:
		_ = run()
		return errStore
	case hangs:
		<-ctx.Done()
	case comesLate:
	default:
		return run()
	}

	if writes {
		s.late.Go(func() {
			time.Sleep(delay)
			_ = run()
		})
	}
	return errors.Join(errStore, ctx.Err())
}

// storeClient is one machine's way to a Store.
type storeClient struct {
	store   *Store
	machine string
}

// Put implements objectstore.Store.
func (c storeClient) Put(ctx context.Context, key string, body io.ReaderAt, size int64) error {
	data, err := io.ReadAll(io.NewSectionReader(body, 0, size))
	if err != nil || c.store.Drops != "" && strings.HasSuffix(key, c.store.Drops) {
		return err
	}
	return c.store.do(ctx, c.machine, true, func(ctx context.Context) error { return c.store.put(ctx, key, data) })
}

// GetRange implements objectstore.Store.
func (c storeClient) GetRange(ctx context.Context, key string, offset int64, into []byte) error {
	return c.store.do(ctx, c.machine, false, func(ctx context.Context) error {
		return c.store.objects.GetRange(ctx, key, offset, into)
	})
}

// Get implements objectstore.Store.
func (c storeClient) Get(ctx context.Context, key string, limit int64) (data []byte, err error) {
	err = c.store.do(ctx, c.machine, false, func(ctx context.Context) (err error) {
		data, err = c.store.objects.Get(ctx, key, limit)
		return err
	})
	return data, err
}

// List implements objectstore.Store.
func (c storeClient) List(ctx context.Context, prefix string, visit func(objectstore.Object) error) error {
	var all []objectstore.Object
	err := c.store.do(ctx, c.machine, false, func(ctx context.Context) error {
		return c.store.objects.List(ctx, prefix, func(o objectstore.Object) error {
			all = append(all, o)
			return nil
		})
	})

	for i := 0; i < len(all) && err == nil; i++ {
		err = visit(all[i])
	}
	return err
}

// Delete implements objectstore.Store.
func (c storeClient) Delete(ctx context.Context, key string) error {
	return c.store.do(ctx, c.machine, true, func(ctx context.Context) error { return c.store.objects.Delete(ctx, key) })
}

// GetVersion implements objectstore.Store.
func (c storeClient) GetVersion(ctx context.Context, key string, limit int64) (data []byte, version string, err error) {
	err = c.store.do(ctx, c.machine, false, func(ctx context.Context) (err error) {
		data, version, err = c.store.objects.GetVersion(ctx, key, limit)
		return err
	})
	return data, version, err
}

// Replace implements objectstore.Store.
func (c storeClient) Replace(ctx context.Context, key, version string, data []byte) error {
	return c.store.do(ctx, c.machine, true, func(ctx context.Context) error {
		return c.store.objects.Replace(ctx, key, version, data)
	})
}

// troubleStore lets the store fail for one machine or for all.
func troubleStore(r *run) (string, func()) {
	kinds := []troubleKind{refuses, hangs, dawdles, losesReply, comesLate}
	t := storeTrouble{chance: []float64{.1, .5, 1}[r.rand.IntN(3)], kind: kinds[r.rand.IntN(len(kinds))]}
	whose := "all"
	if r.rand.IntN(3) == 0 {
		t.machine = r.pick().Name
		whose = t.machine
	}
	r.c.Store.setTrouble(t)

	// Half of these last until the store's next fault, so that the other faults meet them.
	what := fmt.Sprintf("the store %s, for %.0f%% of the requests of %s", t.kind, 100*t.chance, whose)
	if r.rand.IntN(2) == 0 {
		return what + ", from now on", nothing
	}
	return what, func() { r.c.Store.setTrouble(storeTrouble{}) }
}
