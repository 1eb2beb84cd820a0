// Package eraser carries out the erasures that the metadata lists. Every broker rewrites its own files and says so. One of them
// also writes each list to the store, where restores find it. Package replica hides the records meanwhile, and packages tier and
// restorepoint look after their own objects. DESIGN.md has the rules.
package eraser

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/protocol/erasing"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

// Config is what an [Engine] needs.
type Config struct {
	Controller
	Replicas *replica.Set
	// Store is nil if the broker has none.
	Store objectstore.Store
	// OutOfPoints returns the erasure up to which no restore point has erased records. It is called only if there is a store.
	OutOfPoints func(context.Context) (erasing.ID, error)
	Logger      *slog.Logger
}

// Engine runs on each broker.
type Engine struct {
	cfg Config
	// The disks and the store have a worker each, so that an outage of one does not hold up the other.
	disks, store worker
	// applied are the erasures that this process has carried out. Only the worker of the disks uses it.
	applied map[erasing.ID]bool
	// expired is the erasure up to which this process has deleted the stored lists. Only the worker of the store uses it.
	expired erasing.ID

	mu    sync.Mutex
	image *metadata.Image
}

// New returns an engine that is not running yet.
func New(cfg Config) *Engine {
	e := &Engine{cfg: cfg, image: metadata.New("")}
	e.disks = worker{wake: make(chan struct{}, 1), round: e.eraseFiles}
	e.store = worker{wake: make(chan struct{}, 1), round: e.storeLists}
	return e
}

// Observe takes a change of the metadata. It comes after the replicas have seen it.
func (e *Engine) Observe(delta *metadata.Delta, image *metadata.Image) {
	e.mu.Lock()
	e.image = image
	e.mu.Unlock()

	changed := delta.Erasures || delta.Kept || delta.Backup || len(delta.Brokers) > 0
	if changed && image.LatestErasure() != 0 {
		cadence.Wake(e.disks.wake)
		cadence.Wake(e.store.wake)
	}
}

func (e *Engine) latest() *metadata.Image {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.image
}

// Run works until ctx ends. The broker must be registered.
func (e *Engine) Run(ctx context.Context) error {
	var workers sync.WaitGroup
	workers.Go(func() { e.disks.run(ctx, e.cfg.Logger) })
	if e.cfg.Store != nil {
		workers.Go(func() { e.store.run(ctx, e.cfg.Logger) })
	}

	workers.Wait()
	return nil
}

// Problem returns why this broker has not done its part of an erasure, or nil.
func (e *Engine) Problem(id erasing.ID) error {
	return errors.Join(e.disks.problem(id), e.store.problem(id))
}

// eraseFiles is a round of the disks. The erasures of a topic are carried out together, so that a segment is rewritten once.
func (e *Engine) eraseFiles(ctx context.Context) problems {
	due := map[points.UUID][]*erasing.Erasure{}
	applied := map[erasing.ID]bool{}

	var unreported []*erasing.Erasure
	for entry := range e.latest().Erasures() {
		if applied[entry.ID] = e.applied[entry.ID]; applied[entry.ID] {
			unreported = append(unreported, entry)
		} else {
			due[entry.TopicIDs[0]] = append(due[entry.TopicIDs[0]], entry)
		}
	}
	e.applied = applied

	failed := problems{}
	done := erasing.Progress{Brokers: []int32{e.cfg.NodeID}}
	failed.add(unreported, e.cfg.Report(ctx, unreported, done))

	oldestFirst := func(a, b []*erasing.Erasure) int { return a[0].ID.Time().Compare(b[0].ID.Time()) }
	for _, all := range slices.SortedFunc(maps.Values(due), oldestFirst) {
		if err := e.cfg.Replicas.Erase(ctx, all); err != nil {
			failed.add(all, err)
			continue
		}

		for _, entry := range all {
			e.applied[entry.ID] = true
		}
		failed.add(all, e.cfg.Report(ctx, all, done))
	}
	return failed
}
