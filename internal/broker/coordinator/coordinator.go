// Package coordinator runs the shards of coordinators: one state machine on each
// partition of a topic that this broker leads. DESIGN.md explains who owns what and
// when a change is durable.
//
// Shards is the engine; it knows nothing about what its machines decide. Groups runs
// package group on __consumer_offsets, Transactions package txn on __transaction_state,
// and Shares package sharestate on __share_group_state.
package coordinator

import (
	"context"
	crypto "crypto/rand"
	"log/slog"
	"math"
	"math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/broker/machine"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Config is what every coordinator needs, whatever it coordinates.
type Config struct {
	// NodeID is this broker's id.
	NodeID int32
	// Partitions is how many partitions the topic will be created with. It is used
	// until the topic exists.
	Partitions int32
	// CommitTimeout limits how long a reply waits for replication; 0 means 5 s.
	CommitTimeout time.Duration
	// LoadBytes is how much of the log is read at a time while a shard loads; 0 means
	// 1 MiB.
	LoadBytes int
	// BatchBytes limits the size of a batch, unless a single record is larger; 0 means
	// 1,048,588.
	BatchBytes int
	// Source finds the partitions of the topic.
	Source Source
	// Send makes a request to a broker and returns the response. Only machines that
	// return machine.Send need it.
	Send func(ctx context.Context, node int32, request wire.Message) (wire.Message, error)
	// Codecs decompress batches that Apache Kafka wrote.
	Codecs *record.Codecs
	// Now is the clock that machines are told the time of; nil means time.Now.
	Now func() time.Time
	// Logger and Registerer receive what the coordinator has to tell.
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// kind is what the shards of one topic have in common.
type kind[M hosted] struct {
	topic string
	// create returns a machine without state.
	create func() M
	// meter returns the metrics of one shard.
	meter func() meter[M]
	// loads observes how many seconds each load took.
	loads prometheus.Observer
	// signless says that a negative hash of a key loses its sign instead of being negated: Klamm has always placed
	// groups like that, and Kafka does not.
	signless bool
	// shortens says that the topic is not compacted, so that the shards have to shorten their logs.
	shortens bool
	// changed returns what a change of the cluster means for every shard. Decide is nil
	// if it means nothing.
	changed func(*metadata.Delta) machine.Decision[M]
}

// hosted is a machine that a shard can run: a pointer, of which nil means none.
type hosted interface {
	comparable
	machine.Machine
}

// meter shows the state of one shard's machine in metrics.
type meter[M any] interface {
	// update is called after decisions.
	update(M)
	// clear is called when the shard has dropped its machine.
	clear()
}

// Shards runs a machine on each partition of a topic that this broker leads. Its
// methods are safe for concurrent use. Idle shards have no goroutine.
type Shards[M hosted] struct {
	kind[M]
	cfg        Config
	log        *slog.Logger
	image      atomic.Pointer[metadata.Image]
	loading    chan struct{} // limits how many shards load at a time
	partitions atomic.Int32  // of the topic; 0 until it exists

	mu        sync.Mutex // guards the rest; taken after a shard's mu
	ctx       context.Context
	stopped   bool
	workers   sync.WaitGroup
	led       map[int32]*shard[M] // by partition
	refusedAt time.Time           // when it was logged that a shard cannot write; zero if they all can
}

func newShards[M hosted](k kind[M], cfg Config) *Shards[M] {
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.CommitTimeout == 0 {
		cfg.CommitTimeout = 5 * time.Second
	}
	if cfg.LoadBytes == 0 {
		cfg.LoadBytes = 1 << 20
	}
	if cfg.BatchBytes == 0 {
		cfg.BatchBytes = 1048588
	}
	return &Shards[M]{
		kind: k, cfg: cfg, log: cfg.Logger.With("topic", k.topic), led: make(map[int32]*shard[M]),
		loading: make(chan struct{}, runtime.GOMAXPROCS(0)),
	}
}

// Run runs the shards until ctx ends, and returns when all their goroutines have
// ended. Callers that still wait then get code.NotCoordinator, so that clients look
// for the next coordinator.
func (c *Shards[M]) Run(ctx context.Context) error {
	c.mu.Lock()
	c.ctx = ctx
	c.mu.Unlock()
	for _, s := range c.all() {
		s.kick()
	}
	<-ctx.Done()
	c.mu.Lock()
	c.stopped = true
	c.mu.Unlock()
	c.workers.Wait()
	for _, s := range c.all() {
		c.leave(s.index)
		s.stop(ended)
	}
	return nil
}

// spawn runs f in a goroutine that Run waits for. It returns false before Run, which
// kicks every shard, and after it.
func (c *Shards[M]) spawn(f func(ctx context.Context)) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ctx == nil || c.stopped {
		return false
	}
	ctx := c.ctx
	c.workers.Go(func() { f(ctx) })
	return true
}

// Observe starts and ends shards as the leadership of the topic's partitions moves,
// and tells machines what changed in the cluster. It is an observer of the metadata
// log and must run after the one that opens the replicas. It never blocks.
func (c *Shards[M]) Observe(delta *metadata.Delta, image *metadata.Image) {
	c.image.Store(image)
	for _, t := range delta.Deleted {
		if t.Name == c.topic {
			for _, s := range c.all() {
				c.leave(s.index)
			}
			c.partitions.Store(0)
		}
	}
	if t := image.Topic(c.topic); t != nil && delta.Backup { // a restore may have begun or ended
		c.follow(t)
	}
	for _, t := range delta.Created {
		c.follow(t)
	}
	for _, t := range delta.Changed {
		c.follow(t.After)
	}
	if d := c.changed(delta); d.Decide != nil {
		for _, s := range c.all() {
			s.tell(d)
		}
	}
}

// follow takes over the leadership of t's partitions if t is the coordinator's topic.
// No shard runs while the cluster is being restored, because its log may be incomplete.
func (c *Shards[M]) follow(t *metadata.Topic) {
	if t.Name != c.topic {
		return
	}
	c.partitions.Store(int32(len(t.Partitions)))
	for i := range t.Partitions {
		p := &t.Partitions[i]
		if p.Leader == c.cfg.NodeID && !c.restoring() {
			c.lead(int32(i), p.LeaderEpoch)
		} else {
			c.leave(int32(i))
		}
	}
}

// restoring reports whether the cluster is being restored.
func (c *Shards[M]) restoring() bool {
	image := c.image.Load()
	return image != nil && image.Backup().Restoring()
}

func (c *Shards[M]) lead(index, epoch int32) {
	c.mu.Lock()
	old := c.led[index]
	c.mu.Unlock()
	if old != nil && old.epoch == epoch {
		return
	}
	c.leave(index)
	p, err := c.cfg.Source(index)
	if err != nil {
		c.log.Error("this broker leads a partition that it cannot open, so what is kept there has no coordinator", "event", "coordinator_unusable", "partition", index, "error", err)
		return
	}
	s := newShard(c, index, epoch, p)
	c.mu.Lock()
	stopped := c.stopped
	if !stopped {
		c.led[index] = s
	}
	c.mu.Unlock()
	if !stopped {
		s.begin()
	}
}

func (c *Shards[M]) leave(index int32) {
	c.mu.Lock()
	s := c.led[index]
	delete(c.led, index)
	c.mu.Unlock()
	if s != nil {
		s.resign()
	}
}

func (c *Shards[M]) all() []*shard[M] {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := make([]*shard[M], 0, len(c.led))
	for _, s := range c.led {
		all = append(all, s)
	}
	return all
}

// PartitionFor returns the number of the partition that keeps key: the absolute value
// of Java's hash of its UTF-16 form, modulo the number of partitions.
func (c *Shards[M]) PartitionFor(key string) int32 {
	n := c.partitions.Load()
	if n == 0 {
		n = c.cfg.Partitions
	}
	hash := javaHash(key)
	switch {
	case c.signless:
		hash &= math.MaxInt32
	case hash == math.MinInt32:
		hash = 0
	case hash < 0:
		hash = -hash
	}
	return hash % n
}

// javaHash is Java's String.hashCode.
func javaHash(s string) int32 {
	var h uint32
	for _, c := range s {
		if c >= 0x10000 {
			c -= 0x10000
			h = h*31 + uint32(0xd800+c>>10)
			c = 0xdc00 + c&0x3ff
		}
		h = h*31 + uint32(c)
	}
	return int32(h)
}

func (c *Shards[M]) shard(index int32) (*shard[M], error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s := c.led[index]; s != nil {
		return s, nil
	}
	if c.stopped {
		return nil, code.CoordinatorNotAvailable
	}
	if c.restoring() {
		return nil, code.CoordinatorLoadInProgress
	}
	return nil, code.NotCoordinator
}

// Do hands d to the shard that keeps key. It may make the decision, but never waits for
// anything. w receives the reply or one of these errors:
//
//	code.NotCoordinator             another broker leads the shard, or its log cannot be read
//	code.CoordinatorLoadInProgress  the shard is still being loaded, or the cluster is being restored
//	code.CoordinatorNotAvailable    the broker is stopping, or the log cannot be written or replicated
func (c *Shards[M]) Do(key string, d machine.Decision[M], w *Pending) {
	c.do(c.PartitionFor(key), d, w)
}

func (c *Shards[M]) do(index int32, d machine.Decision[M], w *Pending) {
	from := caller{w, w.begin()}
	s, err := c.shard(index)
	if err != nil {
		from.answer(err)
		return
	}
	s.do(d, from)
}

// Call hands d to the shard that keeps key and waits for the reply. It returns the
// errors of Do, and ctx's.
func (c *Shards[M]) Call(ctx context.Context, key string, d machine.Decision[M]) (any, error) {
	w := NewPending()
	c.Do(key, d, w)
	return w.wait(ctx)
}

// CallAt is Call for the shard of a partition.
func (c *Shards[M]) CallAt(ctx context.Context, index int32, d machine.Decision[M]) (any, error) {
	w := NewPending()
	c.do(index, d, w)
	return w.wait(ctx)
}

// Each hands d to every shard on this broker that holds anything, and returns the
// replies in no particular order. If some shards fail it returns the replies of the
// others and one of the errors. A shard that this broker has stopped leading is no
// failure.
func (c *Shards[M]) Each(ctx context.Context, d machine.Decision[M]) (replies []any, err error) {
	if c.restoring() {
		return nil, code.CoordinatorLoadInProgress
	}

	var waits []*Pending
	for _, s := range c.all() {
		if s.empty() {
			continue
		}
		w := NewPending()
		s.do(d, caller{w, w.begin()})
		waits = append(waits, w)
	}
	for _, w := range waits {
		switch reply, failed := w.wait(ctx); {
		case failed == nil:
			replies = append(replies, reply)
		case code.Of(failed) != code.NotCoordinator:
			err = failed
		}
	}
	return replies, err
}

// refused notes that a shard's log accepts no writes, and reports whether to log it.
// One cause usually hits many shards, and clients keep trying.
func (c *Shards[M]) refused(now time.Time) bool {
	const again = 10 * time.Minute
	c.mu.Lock()
	defer c.mu.Unlock()
	if now.Sub(c.refusedAt) < again {
		return false
	}
	c.refusedAt = now
	return true
}

// recovered notes that a shard's log accepts writes again, and reports whether to log
// it.
func (c *Shards[M]) recovered() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	logged := !c.refusedAt.IsZero()
	c.refusedAt = time.Time{}
	return logged
}

func newRand() *rand.Rand {
	var seed [32]byte
	if _, err := crypto.Read(seed[:]); err != nil {
		panic(err) // never fails (crypto/rand)
	}
	return rand.New(rand.NewChaCha8(seed))
}
