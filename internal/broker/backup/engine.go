// Package backup keeps in the store what a lost cluster needs besides its records: snapshots of the metadata and of the
// groups' offsets. It also checks that the store works, and tells clients what a cluster has there, so that they can
// restore it. docs/reference/format/snapshots.md describes the objects.
package backup

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/foundation/wall"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

// checkTimeout limits a check of the store, which is four small requests.
const checkTimeout = 10 * time.Second

// marksTimeout limits a list of the marks for a client.
const marksTimeout = 3 * time.Second

// ConfigKeys returns the keys of snapshots.
func ConfigKeys() []config.Key {
	return []config.Key{{
		Name: tiering.KeySnapshotInterval, Scope: config.Broker, Kind: config.Int, Default: "60000", Since: "0.5",
		Check: config.AtLeast(100),
		Doc: "How often brokers upload the metadata and the groups' offsets to the store of tiered storage " +
			"if they have changed, and renew their marks there, in milliseconds.",
	}}
}

// Config is what an [Engine] needs. All fields must be set.
type Config struct {
	NodeID    int32
	ClusterID string
	Store     objectstore.Store
	// Interval is the time between two rounds of snapshots.
	Interval time.Duration
	// Image returns the current metadata, and InTouch whether it can be trusted to be current.
	Image   func() *metadata.Image
	InTouch func(now time.Time) bool
	// Keys are all configuration keys, and Layers returns the broker's values.
	Keys   *config.Set
	Layers func(*metadata.Image) config.Layers
	// Coordinators have the offsets.
	Coordinators []Coordinator
	// Status describes the broker's tiered partitions.
	Status func() tiering.Status
	// Markers looks at this cluster's marks, and Activity at another cluster's.
	Markers  func(context.Context) ([]string, error)
	Activity func(ctx context.Context, cluster string, q tiering.WatchQuery) (*tiering.Activity, error)
	// Clock is the machine's wall clock.
	Clock  wall.Clock
	Logger *slog.Logger
}

// Engine runs on each broker that has a store.
type Engine struct {
	cfg    Config
	writer *writer
	// checking and cataloging have room for one token each, which the only running check or query holds.
	checking, cataloging chan struct{}

	mu        sync.Mutex // guards the following
	checked   bool
	checks    []tiering.Failure
	snapshots *tiering.Failure
}

// New returns an engine that is not running yet.
func New(cfg Config) *Engine {
	e := &Engine{cfg: cfg, checking: make(chan struct{}, 1), cataloging: make(chan struct{}, 1)}
	e.writer = &writer{Config: &e.cfg, turn: make(chan struct{}, 1)}
	return e
}

// Publish uploads the snapshot of the metadata now, if it has changed. Other clusters find the restore points by it.
func (e *Engine) Publish(ctx context.Context) error { return e.writer.writeCluster(ctx) }

// FindPoints returns where a cluster in the store has its restore points, or "" if it has none. cluster is ID or
// ID/GENERATION.
func (e *Engine) FindPoints(ctx context.Context, cluster string) (points.Folder, error) {
	image := e.cfg.Image()
	r := &reader{store: e.cfg.Store, ownID: e.cfg.ClusterID, own: Snapshot(image, e.cfg.Keys, e.cfg.Layers(image))}

	id, name, _ := strings.Cut(cluster, "/")
	all, err := r.generations(ctx, id)
	if err != nil {
		return "", err
	}

	var series points.UUID
	if g := choose(all, name); g == nil || series.UnmarshalText([]byte(g.snapshot.Points)) != nil {
		return "", nil
	}
	return points.FolderOf(id, series), nil
}

// Run checks the store, and uploads snapshots until ctx ends. It repeats a check until it succeeds.
func (e *Engine) Run(ctx context.Context) error {
	for {
		if e.needsCheck() {
			e.check(ctx)
		}

		hadTopics := e.cfg.Image().NumTopics() > 0
		err := e.writer.round(ctx)
		if ctx.Err() != nil {
			return nil
		}
		e.noteRound(err)

		period := cadence.Round(e.cfg.Interval)
		if !hadTopics && !e.needsCheck() { // so that the first snapshot follows the first topic soon
			period = min(period, cadence.Idle)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(cadence.Until(period)):
		}
	}
}

// Report describes the store and the partitions that this broker leads. It waits only if q asks for a check, or for marks.
func (e *Engine) Report(ctx context.Context, q tiering.ReportQuery) *tiering.Report {
	if q.Check {
		e.check(ctx)
	}

	r := &tiering.Report{Store: objectstore.Name(e.cfg.Store), Status: e.cfg.Status()}
	if len(q.Topics) > 0 {
		slices.Sort(q.Topics)
		unasked := func(topic string) bool {
			_, asked := slices.BinarySearch(q.Topics, topic)
			return !asked
		}
		r.Partitions = slices.DeleteFunc(slices.Clone(r.Partitions), func(p tiering.PartitionStatus) bool {
			return unasked(p.Topic)
		})
		r.Problems = slices.DeleteFunc(r.Problems, func(p tiering.Problem) bool { return unasked(p.Topic) })
	}

	if q.Marks {
		limited, cancel := context.WithTimeout(ctx, marksTimeout)
		defer cancel()

		var err error
		if r.Markers, err = e.cfg.Markers(limited); err != nil {
			r.Marking = &tiering.Failure{Since: time.Now(), Error: err.Error()}
		}
	}

	e.mu.Lock()
	defer e.mu.Unlock()
	r.Checks = e.checks
	r.Snapshots = e.snapshots
	return r
}

// Catalog answers a query about what the store has. Queries run one at a time, which bounds their memory.
func (e *Engine) Catalog(ctx context.Context, q tiering.CatalogQuery) (catalog *tiering.Catalog, err error) {
	select {
	case e.cataloging <- struct{}{}:
		defer func() { <-e.cataloging }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	image := e.cfg.Image()
	restores := restores{store: e.cfg.Store, image: image}
	catalog = &tiering.Catalog{Store: objectstore.Name(e.cfg.Store)}
	switch id, _, _ := strings.Cut(q.Cluster, "/"); {
	case q.Watch != nil:
		catalog.Activity, err = e.cfg.Activity(ctx, id, *q.Watch)
		return catalog, err
	case q.Record != nil:
		return catalog, restores.add(ctx, q.Cluster, q.Record)
	}

	own := Snapshot(image, e.cfg.Keys, e.cfg.Layers(image))
	r := &reader{store: e.cfg.Store, ownID: e.cfg.ClusterID, own: own}
	catalog, err = r.answer(ctx, q)
	if err == nil && catalog.Contents != nil {
		catalog.Contents.Restored, err = restores.read(ctx, catalog.Contents.Cluster)
	}
	return catalog, err
}

func (e *Engine) needsCheck() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return !e.checked || e.checks != nil
}

// check tries the store, and logs the result if it differs from the last one.
func (e *Engine) check(ctx context.Context) {
	select {
	case e.checking <- struct{}{}:
		defer func() { <-e.checking }()
	case <-ctx.Done():
		return
	}

	began := time.Now()
	limited, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	errs := objectstore.Check(limited, e.cfg.Store, fmt.Sprintf("checks/%s/%d", e.cfg.ClusterID, e.cfg.NodeID))
	if ctx.Err() != nil {
		return
	}

	e.mu.Lock()
	defer e.mu.Unlock()
	changed := !e.checked || len(errs) != len(e.checks)
	if e.checks != nil {
		began = e.checks[0].Since
	}
	e.checked = true
	e.checks = nil
	for _, err := range errs {
		e.checks = append(e.checks, tiering.Failure{Since: began, Error: err.Error(), Remedy: remedyOf(err)})
		if changed {
			e.cfg.Logger.Error("the store of tiered storage does not work", "event", "store_check_failed", "error", err)
		}
	}
	if changed && errs == nil {
		e.cfg.Logger.Info("the store of tiered storage works", "event", "store_checked",
			"store", objectstore.Name(e.cfg.Store))
	}
}

func remedyOf(err error) string {
	if failed, ok := errors.AsType[*objectstore.Error](err); ok {
		return failed.Remedy
	}
	return ""
}

// noteRound keeps the result of a round for reports, and logs the beginning and the end of a failure.
func (e *Engine) noteRound(err error) {
	e.mu.Lock()
	defer e.mu.Unlock()

	switch {
	case err != nil && e.snapshots == nil:
		e.cfg.Logger.Warn("snapshots cannot be uploaded, so a restore would find older topics, ACLs and offsets",
			"event", "store_snapshot_failed", "error", err)
		e.snapshots = &tiering.Failure{Since: time.Now(), Error: err.Error()}
	case err != nil:
		e.snapshots = &tiering.Failure{Since: e.snapshots.Since, Error: err.Error()}
	case e.snapshots != nil:
		e.cfg.Logger.Info("snapshots are uploaded again", "event", "store_snapshot_resumed")
		e.snapshots = nil
	}
}
