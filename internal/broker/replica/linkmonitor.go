package replica

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/cluster/starvation"
	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/releases"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

const (
	// scanEvery is how often a busy leader looks for the followers that its high watermarks wait for.
	scanEvery = time.Second
	// probeEvery is the time between two probes of a silent follower, and before the first.
	probeEvery = 250 * time.Millisecond
	// probeTimeout is how long probes may stay without an echo. The controller gives a silent broker as long.
	probeTimeout = 2500 * time.Millisecond
	// keepProbeLink is how long the connection for probes and echoes stays open without any.
	keepProbeLink = time.Minute
)

// The bits of tagged.LinkProbe. One request may have both.
const (
	probeBit = 1 << iota // asks for an echo
	echoBit              // answers a probe
)

// linkMonitor finds the followers that cannot reach this broker although the controller hears them. They leave the ISR within
// seconds, instead of holding up acks=all for replica.lag.time.max.ms.
//
// Silence alone proves nothing: a follower may wait for its disk, receive a large response, or not know of a partition yet. So
// when records wait for a silent follower, its leader sends it probes, and the follower answers each with an echo. Both are
// empty Fetch requests that wait for no disk. The echo is a request and not the probe's response, because a link may fail for
// connections in one direction only, and the follower's direction is the one that replication needs.
type linkMonitor struct {
	s          *Set
	starvation *starvation.Meter // may be nil

	due  atomic.Bool   // some records were uncommitted since the last scan
	wake chan struct{} // has a value after due was set

	mu    sync.RWMutex // guards the fields below
	peers map[int32]*peerState
	start func(task func(context.Context)) // nil unless run is running
}

// peerState is what a linkMonitor knows about another broker.
type peerState struct {
	id      int32
	heard   atomic.Uint64 // counts its fetches and echoes
	watched atomic.Bool   // watch is running
	down    atomic.Bool   // it was given up, and has not been heard since; implies watched

	outbox  atomic.Uint32 // the bits of the next request to it
	posted  chan struct{} // has a value after a bit was set
	sending atomic.Bool   // send is running
}

func newLinkMonitor(s *Set) *linkMonitor {
	return &linkMonitor{s: s, wake: make(chan struct{}, 1), peers: make(map[int32]*peerState)}
}

// UseStarvation gives silent followers more time while the meter says that this process is short of CPU time. Call it before
// Replicate.
func (s *Set) UseStarvation(meter *starvation.Meter) { s.proposer.links.starvation = meter }

// HeardFetch notes that a registered broker has fetched from this one.
func (s *Set) HeardFetch(id int32, now time.Time) {
	s.HeardFollower(now)
	s.proposer.links.peer(id).heard.Add(1)
}

// HeardProbe handles the value of tagged.LinkProbe in a request of a registered broker. Unlike a fetch, that does not show
// that anybody still takes this broker for a leader.
func (s *Set) HeardProbe(id int32, bits byte) {
	m := s.proposer.links
	peer := m.peer(id)
	if bits&echoBit != 0 {
		peer.heard.Add(1)
	}
	if bits&probeBit != 0 {
		m.post(peer, echoBit)
	}
}

// noteUncommitted says that a partition has records that its followers have yet to confirm.
func (m *linkMonitor) noteUncommitted() {
	if !m.due.Load() && !m.due.Swap(true) {
		cadence.Wake(m.wake)
	}
}

// isDown reports whether a broker was given up.
func (m *linkMonitor) isDown(id int32) bool { return m.peer(id).down.Load() }

// run watches the followers until ctx ends. It does nothing while all records are committed.
func (m *linkMonitor) run(ctx context.Context) {
	var tasks sync.WaitGroup
	defer tasks.Wait()
	m.setStart(func(task func(context.Context)) { tasks.Go(func() { task(ctx) }) })
	defer m.setStart(nil)

	for {
		select {
		case <-m.wake:
		case <-ctx.Done():
			return
		}
		select {
		case <-time.After(cadence.Until(scanEvery)):
		case <-ctx.Done():
			return
		}

		m.due.Store(false)
		m.scan()
	}
}

// scan watches each follower that a high watermark waits for.
func (m *linkMonitor) scan() {
	var awaited []int32
	for _, p := range m.s.unsorted() {
		awaited = p.appendAwaited(awaited[:0])
		for _, id := range awaited {
			m.noteUncommitted()

			peer := m.peer(id)
			if peer.down.Load() { // it was given up before this partition had it in sync
				m.s.proposer.look(p)
			}
			if !peer.watched.Swap(true) {
				heard := peer.heard.Load()
				m.spawn(func(ctx context.Context) { m.watch(ctx, peer, heard) })
			}
		}
	}
}

// appendAwaited appends the in-sync followers that lack records of this leader.
func (p *Partition) appendAwaited(ids []int32) []int32 {
	if !p.leads() || !p.followed.Load() {
		return ids
	}
	b := p.Log().Bounds()
	if b.HighWatermark >= b.End {
		return ids
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	return p.state.AppendAwaited(ids, b.End)
}

// watch probes a follower until its count of requests has moved on from heard, and gives it up meanwhile if that takes too long.
// After replica.lag.time.max.ms the follower's lag keeps it out of the ISR, so the watch ends then too.
func (m *linkMonitor) watch(ctx context.Context, peer *peerState, heard uint64) {
	defer peer.watched.Store(false)
	defer peer.down.Store(false)

	for silence := time.Duration(0); silence < m.s.cfg.MaxLag; {
		select {
		case <-time.After(probeEvery):
		case <-ctx.Done():
			return
		}
		if peer.heard.Load() != heard || !echoes(m.s.Broker(peer.id)) {
			return
		}

		if silence >= probeTimeout && !peer.down.Swap(true) {
			m.giveUp(peer.id)
		}
		m.post(peer, probeBit)

		// Only the planned time counts. If the timer was late, this process was paused, and could hear nobody.
		silence += m.starvation.Discount(probeEvery, time.Now())
	}
}

// echoes reports whether a broker, which may be nil, is expected to answer probes.
func echoes(b *metadata.Broker) bool {
	return b != nil && b.Active() && slices.ContainsFunc(b.Features, func(f metadata.FeatureRange) bool {
		return f.Name == releases.Feature && f.Max >= releases.Level08
	})
}

// giveUp has a follower leave the ISR of all partitions, also of idle ones, so that their next records do not wait for it.
func (m *linkMonitor) giveUp(id int32) {
	m.s.log.Warn("a follower is running but cannot reach this broker, so writes continue without it; "+
		"check the network between the two", "event", "follower_unreachable", "follower", id)

	for _, p := range m.s.unsorted() {
		if p.leads() {
			m.s.proposer.look(p)
		}
	}
}

// post has a probe or an echo sent to a broker. It does not wait.
func (m *linkMonitor) post(peer *peerState, bit uint32) {
	peer.outbox.Or(bit)
	cadence.Wake(peer.posted)

	// If send is just ending, the bit waits for the next probe.
	if !peer.sending.Swap(true) && !m.spawn(func(ctx context.Context) { m.send(ctx, peer) }) {
		peer.sending.Store(false)
	}
}

// send delivers what is posted for a broker. It has a connection of its own, because on a shared one, an echo could be
// behind a request that waits for this very follower.
func (m *linkMonitor) send(ctx context.Context, peer *peerState) {
	defer peer.sending.Store(false)

	var conn link
	defer func() {
		if conn != nil {
			_ = conn.Close()
		}
	}()

	for {
		select {
		case <-peer.posted:
		case <-time.After(keepProbeLink):
			return
		case <-ctx.Done():
			return
		}
		conn = m.deliver(ctx, conn, peer.id, byte(peer.outbox.Swap(0)))
	}
}

// deliver sends one request, and connects first if conn is nil. It returns the connection, or nil after a failure. Nothing is
// sent again, since further probes follow.
func (m *linkMonitor) deliver(ctx context.Context, conn link, id int32, bits byte) link {
	ctx, cancel := context.WithTimeout(ctx, m.starvation.Stretch(probeTimeout, time.Now()))
	defer cancel()

	r := m.s.replicator
	if conn == nil {
		var err error
		if conn, err = r.connect(ctx, id); err != nil {
			return nil
		}
	}

	q := wire.NewFetchRequest()
	q.ReplicaState = wire.FetchRequestReplicaState{ReplicaId: r.self, ReplicaEpoch: r.epoch()}
	q.Tags = wire.OneTag(tagged.LinkProbe, []byte{bits})
	if _, _, err := conn.Call(ctx, q); err != nil {
		_ = conn.Close()
		return nil
	}
	return conn
}

// peer returns the state of another broker.
func (m *linkMonitor) peer(id int32) *peerState {
	m.mu.RLock()
	peer := m.peers[id]
	m.mu.RUnlock()
	if peer != nil {
		return peer
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	if m.peers[id] == nil {
		m.peers[id] = &peerState{id: id, posted: make(chan struct{}, 1)}
	}
	return m.peers[id]
}

// spawn starts a task that run waits for. It reports false if run is not running.
func (m *linkMonitor) spawn(task func(context.Context)) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if m.start == nil {
		return false
	}
	m.start(task)
	return true
}

func (m *linkMonitor) setStart(start func(func(context.Context))) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.start = start
}
