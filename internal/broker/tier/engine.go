// Package tier keeps the older records of tiered partitions in an object store. Leaders upload ranges of their logs and
// commit manifests through the controller, every replica deletes the segments that are uploaded, and consumers read
// through a cache. DESIGN.md has the rules, and docs/reference/format/tiers.md the objects.
package tier

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/broker/eraser"
	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/foundation/wall"
	"github.com/klamm/klamm/internal/protocol/erasing"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/commitlog"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

// Config is what an Engine needs.
type Config struct {
	NodeID int32
	// Incarnation identifies the broker's process, and MarkInterval is how often that renews its mark in the store.
	Incarnation  wire.UUID
	MarkInterval time.Duration
	// Store is nil if the broker has none. Its replicas of tiered topics then only follow.
	Store objectstore.Store
	// CacheBytes limits the records that are kept in memory for consumers.
	CacheBytes int64
	Replicas   *replica.Set
	Dirs       []*commitlog.Dir
	Codecs     *record.Codecs
	// Keys and Layers give the broker's configuration.
	Keys   *config.Set
	Layers func(*metadata.Image) config.Layers
	// Ask asks the controller, and returns once this broker has applied the result.
	Ask func(ctx context.Context, q wire.Message) (wire.Message, error)
	// Point returns a partition of the restore that is under way, and its manifest in the point, which may be nil.
	Point func(ctx context.Context, id points.PartitionID) (points.Span, *tiering.Manifest, error)
	// Epoch returns the epoch of the broker's registration.
	Epoch func() int64
	// Clock is the machine's wall clock.
	Clock      wall.Clock
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// Engine does all that this broker does with the store. Without tiered topics, it only renews its mark.
type Engine struct {
	cfg     Config
	log     *slog.Logger
	store   *bucket
	tasks   *tasks
	reader  *reader
	buffers *buffers
	cleaner *cleaner
	disks   disks
	marker  *marker
	owners  *owners
	watches watches
	purges  purges
	scrubs  scrubs
	// erasures reports to the controller.
	erasures eraser.Controller

	// steps limits how many leaders use the store at a time for anything except records. Those that must not wait
	// for it take their turns in settling.
	steps, settling chan struct{}
	// verifying and scrubbing limit how many replicas read back objects at a time, each a chunk after another.
	verifying, scrubbing chan struct{}

	wake chan struct{}
	view atomic.Pointer[view]

	mu         sync.RWMutex
	partitions map[*replica.Partition]*partition
}

// view is the metadata as the engine needs it.
type view struct {
	image   *metadata.Image
	options options
	topics  map[string]topicOptions // the tiered ones, and those whose tiering is being turned off
	// erasures are those that wait for the partitions' objects.
	erasures map[metadata.PartitionID][]*erasing.Erasure
	// outOfTiers is the erasure up to which none does.
	outOfTiers erasing.ID
}

// tiers reports whether the engine looks after a replica.
func (v *view) tiers(r *replica.Partition) bool {
	o, ok := v.topics[r.Topic()]
	return ok && (!o.disabling || r.Tier() != nil)
}

// The capacities of the engine's slots.
const (
	concurrentSteps     = 16
	concurrentSettling  = 64
	concurrentVerifying = 2 * concurrentUploads
)

// New returns an engine, and makes it the Remote of the replicas.
func New(cfg Config) *Engine {
	e := &Engine{
		cfg:        cfg,
		log:        cfg.Logger,
		store:      &bucket{store: cfg.Store},
		tasks:      newTasks(),
		buffers:    newBuffers(),
		steps:      make(chan struct{}, concurrentSteps),
		settling:   make(chan struct{}, concurrentSettling),
		verifying:  make(chan struct{}, concurrentVerifying),
		scrubbing:  make(chan struct{}, 1),
		wake:       make(chan struct{}, 1),
		partitions: map[*replica.Partition]*partition{},
	}
	e.erasures = eraser.Controller{NodeID: cfg.NodeID, Epoch: cfg.Epoch, Ask: cfg.Ask}
	e.reader = newReader(e)
	e.cleaner = newCleaner(e)
	e.marker = newMarker(e)
	e.owners = &owners{engine: e}
	e.watches = watches{turn: make(chan struct{}, 1), all: map[watchKey]*watch{}}
	e.purges = purges{turn: make(chan struct{}, 1), marked: map[points.UUID]bool{}}

	cfg.Replicas.UseRemote(e.reader)
	if cfg.Registerer != nil && cfg.Store != nil {
		cfg.Registerer.MustRegister(newCollector(e))
	}
	return e
}

// Observe takes a change of the metadata. It comes after the replicas have seen it.
func (e *Engine) Observe(delta *metadata.Delta, image *metadata.Image) {
	next := view{image: image}
	last := e.view.Load()
	if last == nil || len(delta.Configs) > 0 || abandons(delta, image) {
		e.configure(&next)
	} else {
		next.options, next.topics = last.options, last.topics
	}
	if last == nil || delta.Erasures || len(delta.Created)+len(delta.Configs) > 0 {
		next.erasures, next.outOfTiers = erasuresOf(image), image.ErasureIndex().OutOfTiers()
	} else {
		next.erasures, next.outOfTiers = last.erasures, last.outOfTiers
	}
	e.view.Store(&next)

	if (delta.Erasures || len(delta.Created)+len(delta.Changed)+len(delta.Configs) > 0) && len(next.topics) > 0 {
		cadence.Wake(e.wake)
	}
	e.cleaner.observe(delta, image)
	if last != nil {
		e.marker.observe(delta, last.image, image)
	}
}

func (e *Engine) configure(v *view) {
	layers := e.cfg.Layers(v.image)
	v.options = readOptions(e.cfg.Keys, layers)
	v.topics = map[string]topicOptions{}

	for resource, values := range v.image.ConfigResources() {
		if resource.Type == metadata.TopicResource && tiering.Enabled(values) {
			layers.Resource = values
			v.topics[resource.Name] = readTopicOptions(e.cfg.Keys, layers)
		}
	}

	for tier := range v.image.Tiers() {
		if !tier.Disabling() {
			continue
		}
		if topic := v.image.TopicByID(tier.TopicId); topic != nil {
			v.topics[topic.Name] = topicOptions{disabling: true}
		}
	}
}

// Run works until ctx ends. The broker must be registered.
func (e *Engine) Run(ctx context.Context) error {
	defer e.tasks.stop()
	e.tasks.start(e.cleaner.run)
	if e.cfg.Store != nil {
		e.tasks.start(e.marker.run)
	}

	for {
		var due <-chan time.Time
		if e.tick(time.Now()) {
			due = time.After(cadence.Until(min(e.options().taskInterval, time.Second)))
		}

		select {
		case <-ctx.Done():
			return nil
		case <-e.wake:
		case <-due:
		}
	}
}

// tick looks at every tiered replica, and reports whether anything is left to look at.
func (e *Engine) tick(now time.Time) bool {
	v := e.view.Load()
	current := e.track(v)
	e.disks.measure(now, e.cfg.Dirs, current)

	scrubbed := e.scrubs.finished(e)
	for _, p := range current {
		p.evict(now, e.disks.crowded(p.replica.Directory()))
		p.scrub(now, scrubbed[p.replica.Directory()])
		p.lead(now)
	}

	holdsBuffers := e.buffers.expire(now)
	holdsCache := e.reader.expire(now)
	return len(v.topics) > 0 || holdsBuffers || holdsCache
}

// track brings the partitions in line with the replicas of tiered topics, and returns them.
func (e *Engine) track(v *view) map[*replica.Partition]*partition {
	current := make(map[*replica.Partition]*partition, len(e.partitions))
	for name := range v.topics {
		topic := v.image.Topic(name)
		if topic == nil {
			continue
		}

		for n := range topic.Partitions {
			r, err := e.cfg.Replicas.PartitionByID(topic.ID, int32(n))
			if err != nil || !v.tiers(r) {
				continue
			}
			if current[r] = e.partitions[r]; current[r] == nil {
				current[r] = newPartition(e, r)
			}
		}
	}

	for r, p := range e.partitions {
		if current[r] == nil {
			p.resign()
		}
	}

	if e.cfg.Store == nil && len(e.partitions) == 0 && len(current) > 0 {
		e.log.Error("this broker has no store, so its replicas of tiered topics cannot lead; set "+
			objectstore.KeyEnable+"=true and the rsm.config keys, and restart it",
			"event", "tier_store_missing", "replicas", len(current))
	}

	e.mu.Lock()
	defer e.mu.Unlock()
	e.partitions = current
	return current
}

// find returns what the engine knows about a replica, or nil.
func (e *Engine) find(r *replica.Partition) *partition {
	e.mu.RLock()
	defer e.mu.RUnlock()
	return e.partitions[r]
}

func (e *Engine) options() options { return e.view.Load().options }

func (e *Engine) clusterID() string { return e.view.Load().image.ClusterID() }

// controllerTimeout limits a request to the controller.
const controllerTimeout = 30 * time.Second

// alter asks the controller to change an entry.
func (e *Engine) alter(ctx context.Context, q *wire.AlterTierRequest, entry *metadata.Tier) error {
	q.BrokerId, q.BrokerEpoch = e.cfg.NodeID, e.cfg.Epoch()
	q.Entry = entry.Encode()

	// An adoption ends the leader's epoch, which can cancel ctx just before the answer arrives. The leader would take
	// that for a failure, and nobody would report the adoption.
	if q.Action == controller.TierAdopt {
		var cancel context.CancelFunc
		ctx, cancel = e.tasks.detach(ctx)
		defer cancel()
	}

	ctx, cancel := context.WithTimeout(ctx, controllerTimeout)
	defer cancel()
	_, err := e.cfg.Ask(ctx, q)
	return err
}
