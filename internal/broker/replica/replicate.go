package replica

import (
	"context"
	"fmt"
	"log/slog"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// FetchOptions say how a broker fetches from its leaders. The zero value means Kafka's defaults.
type FetchOptions struct {
	// Fetchers is num.replica.fetchers, and counts for each leader, log directory and durability class.
	Fetchers int
	// MinBytes and MaxWait say how long a leader holds a request back: replica.fetch.min.bytes
	// and replica.fetch.wait.max.ms.
	MinBytes int
	MaxWait  time.Duration
	// PartitionBytes and ResponseBytes limit what is fetched at a time: replica.fetch.max.bytes
	// and replica.fetch.response.max.bytes. The first batch is returned whole.
	PartitionBytes, ResponseBytes int
	// Backoff is the longest delay before something that failed is tried again: replica.fetch.backoff.ms.
	Backoff time.Duration
	// Timeout is how long a leader may take to answer: replica.socket.timeout.ms.
	Timeout time.Duration
}

// FetchOptionsFrom reads the options from the broker's configuration.
func FetchOptionsFrom(get func(key string) string) FetchOptions {
	number := func(key string) int {
		n, _ := strconv.Atoi(get(key)) // checked when it was set
		return n
	}
	ms := func(key string) time.Duration { return time.Duration(number(key)) * time.Millisecond }
	return FetchOptions{
		Fetchers: number("num.replica.fetchers"), MinBytes: number("replica.fetch.min.bytes"), MaxWait: ms("replica.fetch.wait.max.ms"),
		PartitionBytes: number("replica.fetch.max.bytes"), ResponseBytes: number("replica.fetch.response.max.bytes"),
		Backoff: ms("replica.fetch.backoff.ms"), Timeout: ms("replica.socket.timeout.ms"),
	}
}

func (o *FetchOptions) defaults() {
	set := func(v *int, d int) {
		if *v <= 0 {
			*v = d
		}
	}
	set(&o.Fetchers, 1)
	set(&o.MinBytes, 1)
	set(&o.PartitionBytes, 1<<20)
	set(&o.ResponseBytes, 10<<20)
	for _, d := range []struct {
		v *time.Duration
		d time.Duration
	}{{&o.MaxWait, 500 * time.Millisecond}, {&o.Backoff, time.Second}, {&o.Timeout, 30 * time.Second}} {
		if *d.v <= 0 {
			*d.v = d.d
		}
	}
}

// link is a connection to another broker, for one goroutine. It is a *peer.Conn.
type link interface {
	// Call sends a request and waits for the response. body is valid until the next Call.
	Call(ctx context.Context, q wire.Message) (version int16, body []byte, err error)
	// Nudge sends a request after a Call's, from another goroutine. Its response is discarded.
	Nudge(ctx context.Context, q wire.Message) error
	Close() error
}

// replicator keeps a fetcher for each source of this broker's partitions.
type replicator struct {
	self int32
	log  *slog.Logger
	opt  FetchOptions
	// longestHold is how long this broker holds an idle follower's fetch. The follower must neither time out nor seem to lag.
	longestHold time.Duration
	// throttle returns the throttle of what this broker fetches of a partition, or nil.
	throttle func(*Partition) *throttle
	epoch    func() int64
	address  func(leader int32) (string, error)
	// fetchersEach is num.replica.fetchers.
	fetchersEach atomic.Int32
	dial         func(ctx context.Context, addr string) (link, error)

	mu       sync.Mutex // guards the fields below, and Partition.fetcher and fetched
	fetchers map[source]*fetcher
	start    func(*fetcher) // nil while nothing is replicated
}

func newReplicator(s *Set) *replicator {
	r := &replicator{self: s.cfg.NodeID, log: s.log, opt: s.cfg.Fetch, throttle: s.receiving, epoch: s.cfg.Epoch,
		address: s.address}
	r.opt.defaults()
	r.longestHold = cadence.Round(max(min(s.cfg.MaxLag, r.opt.Timeout)/3, time.Millisecond))
	if c := s.cfg.Peers; c != nil {
		r.dial = func(ctx context.Context, addr string) (link, error) { return c.Connect(ctx, addr) }
	}
	return r
}

// Replicate copies the partitions that other brokers lead from them, and keeps the in-sync replicas
// of those that this broker leads up to date, until ctx ends. The broker must be registered.
func (s *Set) Replicate(ctx context.Context) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	r := s.replicator
	r.mu.Lock()
	r.fetchers = make(map[source]*fetcher)
	r.start = func(f *fetcher) { wg.Go(func() { f.run(ctx) }) }
	r.mu.Unlock()
	r.assign(s.unsorted()...)
	wg.Go(func() { s.mover.run(ctx) })
	wg.Go(func() { s.truncator.run(ctx) })
	wg.Go(func() { s.repairer.run(ctx) })
	wg.Go(func() { s.windows.run(ctx) })
	wg.Go(func() { s.watchOffline(ctx) })
	wg.Go(func() { s.proposer.links.run(ctx) })
	s.proposer.run(ctx)
	r.mu.Lock()
	r.start = nil
	for _, p := range s.unsorted() {
		p.fetcher = nil
	}
	r.mu.Unlock()
	return nil
}

// assign gives partitions the fetchers that they need now, if any. Call it after each change of
// their role, leader epoch, durability or in-sync replicas. Calls may overlap.
func (r *replicator) assign(partitions ...*Partition) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.start == nil {
		return
	}
	told := make(map[*fetcher]bool)
	for _, p := range partitions {
		r.assignOne(p, told)
	}
	for f := range told {
		f.retry()
	}
}

// assignOne adds the fetchers that got an order to told. mu is held.
func (r *replicator) assignOne(p *Partition, told map[*fetcher]bool) {
	leader, epoch := p.Leader()
	var f *fetcher
	if leader >= 0 && leader != r.self {
		if p.fetcher == nil && p.Log().Bounds().End == 0 && !p.inSync(p.self) { // a new replica of an old partition
			p.behind.Store(true)
		}

		s := source{
			leader:    leader,
			dir:       p.dir(),
			durable:   p.Log().Options().FlushBeforeAck,
			throttled: r.throttle(p) != nil,
			behind:    p.catchesUp(),
			number:    p.index % r.fetchersEach.Load(),
		}
		if f = r.fetchers[s]; f == nil {
			f = newFetcher(r, s)
			r.fetchers[s] = f
			r.start(f)
		}
	}
	if p.fetcher == f && p.fetched == epoch {
		return
	}
	if p.fetcher != nil && p.fetcher != f {
		p.fetcher.tell(order{p, -1})
		told[p.fetcher] = true
	}
	if p.fetcher, p.fetched = f, epoch; f != nil {
		f.tell(order{p, epoch})
		told[f] = true
	}
}

// nudgeAll asks all leaders to answer the fetches that are waiting.
func (r *replicator) nudgeAll() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, f := range r.fetchers {
		f.retry()
	}
}

// retire ends a fetcher without partitions, and reports false if it just got some.
func (r *replicator) retire(f *fetcher) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.inbox) > 0 {
		return false
	}
	delete(r.fetchers, f.source)
	return true
}

// connect connects to a leader.
func (r *replicator) connect(ctx context.Context, leader int32) (link, error) {
	addr, err := r.address(leader)
	if err != nil {
		return nil, err
	}
	return r.dial(ctx, addr)
}

// address returns where a broker is reached.
func (s *Set) address(id int32) (string, error) {
	b := s.Broker(id)
	if b == nil {
		return "", fmt.Errorf("broker %d is not registered", id)
	}
	addr, ok := s.cfg.Address(b)
	if !ok {
		return "", fmt.Errorf("broker %d has registered no address for other brokers; set inter.broker.listener.name to one of its listeners", id)
	}
	return addr, nil
}
