// Package delivery hands out the records of this broker's partitions to the members of share groups (KIP-932). It runs
// the state machine of internal/broker/share for each share partition: a share group's view of a partition that this broker
// leads.
//
// A share partition is loaded from the share coordinator when the first member asks for it, and dropped when the broker
// stops leading the partition, when the group's last member has left, or when the coordinator refuses a write. It has a
// goroutine only while something is written.
package delivery

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/singleflight"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/broker/share"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/foundation/wall"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/releases"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Config is what share partitions need. Every field must be set.
type Config struct {
	NodeID   int32
	Replicas *replica.Set
	// Persist makes a request about the state of share partitions (keys 83 to 87) to the brokers that keep it, and returns
	// the response, which has an error for each partition.
	Persist func(ctx context.Context, request wire.Message) wire.Message
	// Heartbeats asks the coordinator of a group how long its members have been silent.
	Heartbeats func(ctx context.Context, group string) (queue.Heartbeats, error)
	// Send makes a request to a broker, which may be this one, and Ask to the controller. Dead letters need them.
	Send func(ctx context.Context, node int32, request wire.Message) (wire.Message, error)
	Ask  func(ctx context.Context, request wire.Message) (wire.Message, error)
	// Keys are all configuration keys, and Static the values from the configuration file.
	Keys   *config.Set
	Static map[string]string
	Codecs *record.Codecs
	// Clock is the machine's wall clock.
	Clock      wall.Clock
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// Key names a share partition.
type Key struct {
	Group string
	Topic wire.UUID
	Index int32
}

// ErrLeft says that a share partition was dropped because the group's last member had left. It can be opened again.
var ErrLeft = errors.New("delivery: the group has left")

// Set is the share partitions on this broker. Its methods are safe for concurrent use.
type Set struct {
	cfg     Config
	log     *slog.Logger
	metrics *metrics
	// hearing joins the calls of Config.Heartbeats for each group.
	hearing singleflight.Group
	// draining says that the broker is about to stop.
	draining atomic.Bool

	mu         sync.Mutex // guards the rest; taken after a Partition's mu
	partitions map[Key]*Partition
	image      *metadata.Image
	settings   map[string]Settings // by group, until a configuration changes
	queues     map[string]bool     // the topics that are job queues
	dropped    map[Key]Dropped
	expired    map[Key]int64                 // the jobs that living workers have lost
	members    map[string]map[string]*Worker // by group and member id
	unloaded   []*Partition                  // wait for their turn to be loaded
	loading    int                           // how many loads count against concurrentLoads
	ctx        context.Context
	stopped    bool
	workers    sync.WaitGroup
}

// New returns a Set without share partitions.
func New(cfg Config) *Set {
	s := &Set{cfg: cfg, log: cfg.Logger, partitions: make(map[Key]*Partition), settings: make(map[string]Settings)}
	s.queues, s.dropped = map[string]bool{}, map[Key]Dropped{}
	s.expired, s.members = map[Key]int64{}, map[string]map[string]*Worker{}
	s.metrics = newMetrics(s, cfg.Registerer)
	return s
}

// Run lets the share partitions write until ctx ends, and returns when all their goroutines have ended.
func (s *Set) Run(ctx context.Context) error {
	s.mu.Lock()
	s.ctx = ctx
	s.startLoads()
	s.mu.Unlock()
	s.trimQueues(ctx)
	s.mu.Lock()
	s.stopped = true
	s.mu.Unlock()
	s.drop(func(*Partition) bool { return true }, code.NotLeaderOrFollower)
	s.workers.Wait()
	return nil
}

// spawn runs f in a goroutine that Run waits for. It returns false while the Set does not run.
func (s *Set) spawn(f func(ctx context.Context)) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx == nil || s.stopped {
		return false
	}
	ctx := s.ctx
	s.workers.Go(func() { f(ctx) })
	return true
}

// Observe drops the share partitions that this broker does not lead any more, and prepares the handover of those that it
// is about to give up. It must run after the observer that changes the replicas' roles.
func (s *Set) Observe(delta *metadata.Delta, image *metadata.Image) {
	s.mu.Lock()
	upgraded := s.image != nil && s.image.Feature(releases.Feature) != image.Feature(releases.Feature)
	s.image = image
	if len(delta.Configs) > 0 || upgraded {
		clear(s.settings)
	}
	s.observeQueues(delta)
	s.mu.Unlock()
	if delta.Backup && image.Backup().Restoring() { // their stored state is being replaced
		s.drop(func(*Partition) bool { return true }, code.NotLeaderOrFollower)
	}
	if len(delta.Changed) > 0 || len(delta.Deleted) > 0 {
		s.drop(func(p *Partition) bool {
			epoch, leading := p.replica.Leading()
			return !leading || epoch != p.epoch
		}, code.NotLeaderOrFollower)
		for _, p := range s.matching(func(*Partition) bool { return true }) {
			p.observeHandover(image)
		}
	}
	if delta.Erasures {
		s.observeErasures(image)
	}
	for _, resource := range delta.Configs {
		if resource.Type == metadata.GroupResource { // its queue may have been resumed
			for _, p := range s.ofGroup(resource.Name) {
				p.withState(func(*share.Partition) { p.wake(OnRecords) })
			}
		}
	}
}

func (s *Set) instant() share.Instant { return share.Instant{Now: time.Now(), Wall: s.cfg.Clock.Now()} }

func (s *Set) latest() *metadata.Image {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.image
}

// Open returns a share partition, and begins to load it if nobody has asked for it yet.
//
//	code.NotLeaderOrFollower, code.UnknownTopicId, code.UnknownTopicOrPartition, code.KafkaStorageError
func (s *Set) Open(k Key) (*Partition, error) {
	r, err := s.cfg.Replicas.PartitionByID(k.Topic, k.Index)
	if err != nil {
		return nil, err
	}
	epoch, leading := r.Leading()
	if !leading {
		return nil, code.NotLeaderOrFollower
	}
	s.mu.Lock()
	p := s.partitions[k]
	if p != nil && p.epoch == epoch {
		s.mu.Unlock()
		return p, nil
	}
	created := newPartition(s, k, r, epoch)
	if s.stopped {
		s.mu.Unlock()
		return nil, code.NotLeaderOrFollower
	}
	s.partitions[k] = created
	s.enqueueLoad(created)
	s.mu.Unlock()
	if p != nil {
		p.end(code.NotLeaderOrFollower)
	}
	return created, nil
}

// Find returns a share partition that somebody has opened, or nil.
func (s *Set) Find(k Key) *Partition {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.partitions[k]
}

// Release makes everything that a worker holds available again, because its session has ended.
func (s *Set) Release(now time.Time, w *Worker) {
	s.mu.Lock()
	if s.members[w.group][w.member] == w {
		delete(s.members[w.group], w.member)
	}
	if len(s.members[w.group]) == 0 {
		delete(s.members, w.group)
	}
	s.mu.Unlock()

	for _, p := range s.ofGroup(w.group) {
		p.release(now, w.member)
	}
}

// Leave drops the share partitions of a group that has no members on this broker any more, once they have written
// everything.
func (s *Set) Leave(group string) {
	for _, p := range s.ofGroup(group) {
		p.leave()
	}
}

func (s *Set) ofGroup(group string) []*Partition {
	return s.matching(func(p *Partition) bool { return p.key.Group == group })
}

func (s *Set) matching(f func(*Partition) bool) []*Partition {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(func(yield func(*Partition) bool) {
		for p := range maps.Values(s.partitions) {
			if f(p) && !yield(p) {
				return
			}
		}
	})
}

// drop drops the share partitions for which f returns true.
func (s *Set) drop(f func(*Partition) bool, err error) {
	for _, p := range s.matching(f) {
		s.remove(p, err)
	}
}

// remove drops a share partition. Those who wait for it learn why.
func (s *Set) remove(p *Partition, err error) {
	s.mu.Lock()
	if s.partitions[p.key] == p {
		delete(s.partitions, p.key)
	}
	s.mu.Unlock()
	p.end(err)
}
