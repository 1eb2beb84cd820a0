package grow

import (
	"context"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/broker/coordinator"
	"github.com/klamm/klamm/internal/broker/lag"
	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// interval is the time between two surveys of a topic. It must be well below firstWriteDelay.
const interval = 500 * time.Millisecond

// Config is what an Engine needs. Every field must be set.
type Config struct {
	NodeID   int32
	Replicas *replica.Set
	Groups   *coordinator.Groups
	Lag      *lag.Surveyor
	// Connections calls visit for each connection to this broker.
	Connections func(visit func(Connection))
	// Ask asks the controller, and returns once this broker has applied the result. Send asks another broker.
	Ask  func(ctx context.Context, q wire.Message) (wire.Message, error)
	Send func(ctx context.Context, broker int32, q wire.Message) (wire.Message, error)

	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// Engine runs on each broker. Its methods are safe for concurrent use. It does nothing while no topic grows.
type Engine struct {
	cfg     Config
	state   atomic.Pointer[state] // nil before the first Observe
	watches atomic.Bool           // state has a watch
	changed chan struct{}
}

// state is an image with its growing topics. It never changes.
type state struct {
	image *metadata.Image
	// growing has a nil watch for a topic whose growth keeps no order.
	growing map[wire.UUID]*watch
}

// New returns an engine. It starts nothing.
func New(cfg Config) *Engine {
	e := &Engine{cfg: cfg, changed: make(chan struct{}, 1)}
	cfg.Registerer.MustRegister(newCollector(e))
	return e
}

// Observe applies a change of the metadata. Clients can see the image a moment earlier. A producer that gets its metadata in that
// moment counts as uninformed until it writes to a new partition or asks again, which only holds the partitions longer.
func (e *Engine) Observe(delta *metadata.Delta, image *metadata.Image) {
	var growing map[wire.UUID]*watch
	old := e.state.Load()
	if old != nil {
		growing = old.growing
	}

	now := time.Now()
	for _, c := range delta.Changed {
		if w := growing[c.After.ID]; w != nil && changesLeader(c, w.from) {
			w.disturb(now)
		}
	}

	if len(delta.Growths) > 0 || len(growing) > 0 && len(delta.Deleted) > 0 {
		growing = updated(growing, delta, image, now)
	}

	e.state.Store(&state{image: image, growing: growing})
	e.watches.Store(slices.ContainsFunc(slices.Collect(maps.Values(growing)), func(w *watch) bool { return w != nil }))
	if len(growing) > 0 {
		cadence.Wake(e.changed)
	}
}

// changesLeader reports whether one of the first partitions has a new leader epoch.
func changesLeader(c metadata.TopicChange, first int32) bool {
	return slices.ContainsFunc(c.Partitions, func(index int32) bool {
		return index < first && c.Before.Partitions[index].LeaderEpoch != c.After.Partitions[index].LeaderEpoch
	})
}

// updated returns a copy of state.growing after a change.
func updated(before map[wire.UUID]*watch, delta *metadata.Delta, image *metadata.Image, now time.Time) map[wire.UUID]*watch {
	growing := map[wire.UUID]*watch{}
	for _, id := range slices.Concat(delta.Growths, slices.Collect(maps.Keys(before))) {
		switch t, w := image.TopicByID(id), before[id]; {
		case t == nil || t.Growth == nil:
		case !t.Growth.KeepsOrder():
			growing[id] = nil
		case w != nil && w.to == t.Growth.To:
			growing[id] = w
		default:
			growing[id] = newWatch(t, now)

			// The broker has started, or a deleted topic is back with its line. Its producers are reconnecting then, and
			// the coordinators may not have given a restored topic's offsets back to its groups yet.
			if delta.Compared || t.Growth.Line != nil {
				growing[id].disturb(now)
			}
		}
	}
	return growing
}

// Watching reports whether Writing and Described have anything to do. It costs one atomic load. e may be nil.
func (e *Engine) Watching() bool { return e != nil && e.watches.Load() }

// Writing notes records that a client is about to append.
func (e *Engine) Writing(c *rpc.Call, p *replica.Partition, records []byte) {
	if w := e.state.Load().growing[p.TopicID()]; w != nil && !isBroker(c.Conn.Client) {
		w.writing(c, p, records)
	}
}

// Described notes that a client gets the metadata of a topic.
func (e *Engine) Described(c *rpc.Call, t *metadata.Topic) {
	if w := e.state.Load().growing[t.ID]; w != nil && len(t.Partitions) >= int(w.to) {
		w.described(c)
	}
}

// Run moves the growths on for which this broker is responsible, until ctx ends.
func (e *Engine) Run(ctx context.Context) error {
	for {
		var next <-chan time.Time
		if e.driveAll(ctx) {
			next = time.After(interval)
		}

		select {
		case <-next:
		case <-e.changed:
		case <-ctx.Done():
			return nil
		}
	}
}

// maxDriven limits how many topics are surveyed at a time.
const maxDriven = 16

// driveAll takes one step in each growth of this broker, and reports whether it has any.
func (e *Engine) driveAll(ctx context.Context) (found bool) {
	s := e.state.Load()
	if s == nil || s.image.Backup().Restoring() {
		return false
	}

	var steps sync.WaitGroup
	defer steps.Wait()

	turns := make(chan struct{}, maxDriven)
	for id := range s.growing {
		t := s.image.TopicByID(id)
		if t.FirstLeader() != e.cfg.NodeID {
			continue
		}

		found = true
		turns <- struct{}{}
		steps.Go(func() {
			e.drive(ctx, s.image, t)
			<-turns
		})
	}
	return found
}

// drive surveys a topic, and stores what follows. Two brokers may do that at once, because the controller accepts a step only
// for the growth that it was decided for.
func (e *Engine) drive(ctx context.Context, image *metadata.Image, t *metadata.Topic) {
	next := e.survey(ctx, image, t).next
	if reflect.DeepEqual(next, t.Growth) {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()

	if _, err := e.cfg.Ask(ctx, controller.GrowthStep(t, next)); err != nil {
		return // the next survey comes to the same result
	}

	switch log := e.cfg.Logger.With("topic", t.Name); {
	case t.Growth.HoldsAny() && !next.HoldsAny():
		log.Info("the new partitions of a topic are open to consumers", "event", "new_partitions_opened")
	case !t.Growth.HoldsAny() && next.HoldsAny():
		log.Info("the new partitions of a topic are held again, because a producer has used the old number",
			"event", "new_partitions_held")
	}
}
