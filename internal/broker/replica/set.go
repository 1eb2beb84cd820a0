package replica

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/cluster/peer"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/balancing"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/slowdisk"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// Config is what a Set needs.
type Config struct {
	NodeID int32
	// Incarnation is what this process registers with. If it is zero, all metadata counts as newer than the start.
	Incarnation wire.UUID
	// Dirs are the log directories, at least one. The Set's Run runs them.
	Dirs []*commitlog.Dir
	// Codecs decompress and compress what producers send.
	Codecs *record.Codecs
	// WindowBytes limits the memory for the ids of all topics with klamm.dedup.window.ms; 0 means no limit.
	WindowBytes int64
	// MaxLag is replica.lag.time.max.ms.
	MaxLag time.Duration
	// SessionTimeout is broker.session.timeout.ms. A leader that hears nobody for so long refuses
	// records; see HeardController. 0 means that it never does.
	SessionTimeout time.Duration
	// InTouch reports whether this broker would know by now of an election that was held a second ago. If it is nil, the
	// broker holds no fetches; see Hold.
	InTouch func(now time.Time) bool
	// TopicOptions returns a topic's effective configuration: its own values over the broker's.
	TopicOptions func(image *metadata.Image, topic string) (commitlog.Options, error)
	// Fetch says how to fetch from other brokers.
	Fetch FetchOptions
	// Peers connects to other brokers. It and the next three fields are needed only for Replicate.
	Peers *peer.Client
	// Limits returns the limits that the metadata has. If it is nil, there are none.
	Limits func(image *metadata.Image) Limits
	// Address returns where other brokers reach a broker, as host:port.
	Address func(*metadata.Broker) (addr string, ok bool)
	// Ask asks the controller.
	Ask func(ctx context.Context, q wire.Message) (wire.Message, error)
	// Epoch returns this broker's epoch, or -1 before it is registered.
	Epoch func() int64
	// Logger is slog.Default if nil.
	Logger *slog.Logger
	// Registerer gets the metrics, if not nil.
	Registerer prometheus.Registerer
}

// Set is all partitions of this broker. It observes the metadata log, and only
// records in it make partitions appear, change leaders and disappear.
type Set struct {
	cfg    Config
	log    *slog.Logger
	remote Remote // nil in tests without tiered topics

	slowDisks atomic.Pointer[slowdisk.List] // see NoteSlowDisks

	// observing is held by Observe, and while logs are opened again. It guards the next four fields.
	observing sync.Mutex
	// found says which directories held each log at the start. There are several if a move between them
	// was interrupted. It is nil if there is only one directory.
	found map[commitlog.ID][]*commitlog.Dir
	// compared is the present delta's.
	compared bool
	// heirs are the restored topics by their former ids, if the present delta needs them.
	heirs    map[wire.UUID]*metadata.Topic
	erasures erasureList

	mu     sync.RWMutex // guards the fields below, never held while the disk is used
	byName map[string]*topic
	byID   map[wire.UUID]*topic
	image  *metadata.Image // the latest

	contact   contact
	leading   throttle // what throttled replicas get from this broker
	following throttle // what they get from others
	moving    throttle // between log directories
	// balancedOut and balancedIn are like leading and following, for the replicas that the balancer adds.
	balancedOut, balancedIn throttle

	loads      *loadReporter
	replicator *replicator
	newTopics  newTopics
	proposer   *proposer
	mover      *mover
	truncator  *truncator
	repairer   *repairer
	windows    *windows

	wentOffline chan struct{} // has a value after a log has failed or could not be opened

	retired          TopicTotals // of deleted topics
	shrinks, expands atomic.Int64
}

// topic holds this broker's partitions of one topic by number. It is not changed
// once it is in the Set's maps, only replaced.
type topic struct {
	name       string
	id         wire.UUID
	partitions []*Partition // nil if this broker has no replica, or could not open it
	offline    []bool       // could not be opened
	stats      *TopicStats  // the same for the topic's whole life
}

// New returns an empty Set.
func New(cfg Config) *Set {
	if cfg.Logger == nil {
		cfg.Logger = slog.Default()
	}
	s := &Set{cfg: cfg, log: cfg.Logger, byName: make(map[string]*topic), byID: make(map[wire.UUID]*topic)}
	s.wentOffline = make(chan struct{}, 1)
	s.contact.timeout = cfg.SessionTimeout
	s.contact.origin = time.Now().Add(-24 * time.Hour)
	s.contact.inTouch = cfg.InTouch
	s.replicator, s.proposer, s.mover = newReplicator(s), newProposer(s), newMover(s)
	s.repairer = newRepairer(s)
	s.windows = newWindows(s)
	s.truncator = &truncator{s: s, wake: make(chan struct{}, 1)}
	s.newTopics.assign, s.newTopics.inTouch = s.replicator.assign, cfg.InTouch
	s.loads = &loadReporter{s: s, wake: make(chan struct{}, 1)}
	s.balancedOut.rate.Store(balancing.DefaultThrottle)
	s.balancedIn.rate.Store(balancing.DefaultThrottle)
	s.limit(Limits{cfg.Fetch.Fetchers, math.MaxInt64, math.MaxInt64, math.MaxInt64})
	if len(cfg.Dirs) > 1 {
		s.found = make(map[commitlog.ID][]*commitlog.Dir)
		for _, d := range cfg.Dirs {
			for _, id := range append(d.Strays(), d.Found()...) {
				if id = (commitlog.ID{Topic: id.Topic, Partition: id.Partition}); !slices.Contains(s.found[id], d) {
					s.found[id] = append(s.found[id], d)
				}
			}
		}
	}
	if cfg.Registerer != nil {
		s.register(cfg.Registerer)
	}
	return s
}

// Partition finds a partition by its topic's name.
//
//	code.UnknownTopicOrPartition  there is no such partition
//	code.NotLeaderOrFollower      only other brokers have it
//	code.KafkaStorageError        this broker could not open it
func (s *Set) Partition(name string, index int32) (*Partition, error) {
	s.mu.RLock()
	t := s.byName[name]
	image := s.image
	s.mu.RUnlock()
	if t == nil {
		if image != nil {
			if m := image.Topic(name); m != nil && index >= 0 && int(index) < len(m.Partitions) {
				return nil, code.NotLeaderOrFollower
			}
		}
		return nil, code.UnknownTopicOrPartition
	}
	return t.partition(index)
}

// PartitionByID finds a partition by its topic's id. The errors are those of
// Partition, and code.UnknownTopicId if no topic has the id.
func (s *Set) PartitionByID(id wire.UUID, index int32) (*Partition, error) {
	s.mu.RLock()
	t := s.byID[id]
	image := s.image
	s.mu.RUnlock()
	if t == nil {
		if image != nil {
			if m := image.TopicByID(id); m != nil && index >= 0 && int(index) < len(m.Partitions) {
				return nil, code.NotLeaderOrFollower
			}
		}
		return nil, code.UnknownTopicId
	}
	return t.partition(index)
}

func (t *topic) partition(index int32) (*Partition, error) {
	if index < 0 || int(index) >= len(t.partitions) {
		return nil, code.UnknownTopicOrPartition
	}
	if p := t.partitions[index]; p != nil {
		return p, nil
	}
	if t.offline[index] {
		return nil, code.KafkaStorageError
	}
	return nil, code.NotLeaderOrFollower
}

// All returns every partition of this broker, sorted by topic and number.
func (s *Set) All() []*Partition {
	all := s.unsorted()
	slices.SortFunc(all, func(a, b *Partition) int {
		return cmp.Or(strings.Compare(a.topic, b.topic), cmp.Compare(a.index, b.index))
	})
	return all
}

func (s *Set) unsorted() (all []*Partition) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, t := range s.byID {
		for _, p := range t.partitions {
			if p != nil {
				all = append(all, p)
			}
		}
	}
	return all
}

// Broker returns the registration of a broker as of the latest metadata, or nil.
func (s *Set) Broker(id int32) *metadata.Broker {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.image == nil {
		return nil
	}
	return s.image.Broker(id)
}

// MaxLag returns replica.lag.time.max.ms.
func (s *Set) MaxLag() time.Duration { return s.cfg.MaxLag }

// Flushing reports whether any log waits for a flush or is being flushed.
func (s *Set) Flushing() bool {
	return slices.ContainsFunc(s.cfg.Dirs, (*commitlog.Dir).Flushing)
}

// Run runs the log directories until ctx ends, then flushes them and marks them
// clean. If one fails, the others go on, unless it is the first, which may hold the
// metadata log, or the last one left. Run returns the errors of all that failed.
func (s *Set) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	errs := make([]error, len(s.cfg.Dirs))
	var wg sync.WaitGroup
	for i, d := range s.cfg.Dirs {
		wg.Go(func() {
			if errs[i] = d.Run(ctx); errs[i] == nil {
				return
			}
			s.log.Error("log directory failed, its partitions are offline", "event", "log_dir_offline", "directory", d.Path(), "error", errs[i])
			for _, p := range s.unsorted() {
				if p.dir() == d {
					p.wakeAll(false) // those who wait for it learn that it has failed
				}
			}
			if i == 0 || s.failed() == len(s.cfg.Dirs) {
				cancel()
			}
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

// failed returns how many log directories have failed.
func (s *Set) failed() (n int) {
	for _, d := range s.cfg.Dirs {
		if d.Err() != nil {
			n++
		}
	}
	return n
}
