// Package restorepoint takes restore points, and restores from them. A point is the committed state of the whole
// cluster at one instant. One broker, the checkpointer, has all leaders hold their high watermarks at the same time, lets them
// upload what the store lacks, and writes the point. DESIGN.md has the rules, and docs/reference/format/restore-points.md the
// objects.
package restorepoint

import (
	"context"
	"encoding/json"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/broker/backup"
	"github.com/klamm/klamm/internal/broker/coordinator"
	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/broker/tier"
	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/foundation/wall"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

// Config is what an [Engine] needs. All fields must be set.
type Config struct {
	NodeID int32
	// Epoch returns the epoch of the broker's registration.
	Epoch func() int64
	Store objectstore.Store

	Replicas  *replica.Set
	Tiers     *tier.Engine
	Snapshots *backup.Engine
	// Groups and Shares are this broker's coordinators, and Router creates their topics.
	Groups *coordinator.Groups
	Shares *coordinator.Shares
	Router *coordinator.Router
	Codecs *record.Codecs

	// InTouch reports whether the broker's metadata can be trusted to be current.
	InTouch func(now time.Time) bool
	// Keys and Layers give the broker's configuration.
	Keys   *config.Set
	Layers func(*metadata.Image) config.Layers
	// Ask asks the controller, and returns once this broker has applied the result. Send asks another broker.
	Ask  func(ctx context.Context, q wire.Message) (wire.Message, error)
	Send func(ctx context.Context, broker int32, q wire.Message) (wire.Message, error)

	// Clock is the machine's wall clock.
	Clock      wall.Clock
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// Engine runs on each broker that has a store.
type Engine struct {
	cfg     Config
	log     *slog.Logger
	current atomic.Pointer[metadata.Image]

	checkpointer *checkpointer
	holder       *holder
	loader       *loader
	catalog      *catalog

	uploaded atomic.Int64 // bytes
}

// New returns an engine that is not running yet.
func New(cfg Config) *Engine {
	e := &Engine{cfg: cfg, log: cfg.Logger}
	e.current.Store(metadata.New(""))
	e.checkpointer = newCheckpointer(e)
	e.holder = newHolder(e)
	e.loader = newLoader(e)
	e.catalog = newCatalog(e)

	cfg.Registerer.MustRegister(newMetrics(e))
	return e
}

// Observe takes a change of the metadata. It comes after the replicas and the tier have seen it.
func (e *Engine) Observe(delta *metadata.Delta, image *metadata.Image) {
	e.current.Store(image)

	if delta.Backup || delta.Features || len(delta.Brokers)+len(delta.Configs) > 0 {
		cadence.Wake(e.checkpointer.wake)
	}
	e.loader.observe(image)
}

// Run works until ctx ends. The broker must be registered.
func (e *Engine) Run(ctx context.Context) error {
	var parts sync.WaitGroup
	parts.Go(func() { e.checkpointer.run(ctx) })
	parts.Go(func() { e.holder.run(ctx) })
	parts.Go(func() { e.loader.run(ctx) })

	parts.Wait()
	return nil
}

func (e *Engine) image() *metadata.Image { return e.current.Load() }

func (e *Engine) repository(folder points.Folder) repository {
	return repository{store: objectstore.Timely{Store: e.cfg.Store}, folder: folder, uploaded: &e.uploaded}
}

// controllerTimeout limits a request to the controller.
const controllerTimeout = 30 * time.Second

// alter asks the controller for a change, and returns the latest point.
func (e *Engine) alter(ctx context.Context, change points.Change) (points.ID, error) {
	text, err := json.Marshal(change)
	if err != nil {
		return 0, err
	}

	ctx, cancel := context.WithTimeout(ctx, controllerTimeout)
	defer cancel()
	response, err := e.cfg.Ask(ctx, &wire.AlterBackupRequest{BrokerId: e.cfg.NodeID, BrokerEpoch: e.cfg.Epoch(), Change: text})
	if err != nil {
		return 0, err
	}
	return points.ID(response.(*wire.AlterBackupResponse).Point), nil
}
