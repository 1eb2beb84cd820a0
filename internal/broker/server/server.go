// Package server accepts connections, reads requests and sends the replies in
// order. It is given a table of APIs and does not know what they do.
//
// A connection is one goroutine that holds no buffer while it waits. It reads
// whatever has arrived, hands consecutive calls of one API to their handler, and
// sends the replies in one write. Replies that have to wait are parked, and
// whoever ends the wait completes them. DESIGN.md explains the rest.
package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/foundation/wall"
	"github.com/klamm/klamm/internal/security/quota"
	"github.com/klamm/klamm/internal/security/sasl"
	"github.com/klamm/klamm/internal/storage/disk"
)

// Config is what a Server listens on and what it allows. Numbers that are zero have the default that is
// given with them.
type Config struct {
	Listeners []Listener
	// Growing says that the table which New gets is not complete yet: requests for other APIs wait until Serve
	// is called with one that has them.
	Growing bool
	// Listen opens a listening socket; nil means one of the operating system.
	Listen func(network, addr string) (net.Listener, error)
	// SocketRequestMaxBytes is the size of the largest request that is accepted; the default is 100 MiB
	// (socket.request.max.bytes).
	SocketRequestMaxBytes int
	// ReadAheadBytes is how much is read from a connection at once, unless a request is larger; the
	// default is 1 MiB, the minimum 64 KiB.
	ReadAheadBytes int
	// QueuedMaxRequestBytes is how much memory all connections together may use for requests, and for
	// replies that wait for their clients; one more buffer is allowed. The default, also for -1, is a
	// quarter of the memory that this process may use, at most 1 GiB (queued.max.request.bytes).
	QueuedMaxRequestBytes int64
	// ConnectionsMaxIdle is how long a connection stays open without traffic and without a reply that
	// it waits for; the default is 10 minutes, a negative value means forever (connections.max.idle.ms).
	ConnectionsMaxIdle time.Duration
	// Limits are those that may change while the server runs.
	Limits Limits
	// Descriptors says how many sockets there may be. At the limit, a new connection takes the place of
	// the client connection that has been silent for longest. Nil means as many as the system allows.
	Descriptors *disk.Descriptors
	// DrainTimeout is how long a stop waits for replies that clients still have to get; the default is 2 s.
	DrainTimeout time.Duration
	// BudgetTimeout is how long a connection may keep memory while others wait for it: for a request
	// that stops arriving, or for a reply that the client does not read. The default is 10 s.
	// Waiting connections are closed after three times as long.
	BudgetTimeout time.Duration
	// Clock is the machine's wall clock.
	Clock wall.Clock
}

// Listener is a name with its addresses.
type Listener struct {
	Name string
	// Addrs are host:port. With port 0 the system chooses a port for the first address, and the others
	// use the same one.
	Addrs []string
	// Internal says that the listener is for brokers and controllers.
	Internal bool
	// Security is set if the listener uses TLS.
	Security Security
	// Login is set if clients have to log in with SASL.
	Login *sasl.Listener
}

// Limits bound connections and requests. Zero means no limit, and a negative number of connections means none
// are allowed.
type Limits struct {
	// MaxConnections is how many connections all listeners may have together. At the limit new ones wait,
	// except on internal listeners: there they take the place of the client connection that has been silent
	// for longest (max.connections, KIP-402).
	MaxConnections int
	// MaxConnectionsPerIP is how many connections one address may have; further ones are closed at once
	// (max.connections.per.ip).
	MaxConnectionsPerIP int
	// MaxConnectionsPerIPOverrides are other limits for some addresses, as ParseIPOverrides returns
	// them. 0 allows none.
	MaxConnectionsPerIPOverrides IPOverrides
	// ConnectionCreationRate is how many connections are accepted a second
	// (max.connection.creation.rate, KIP-612).
	ConnectionCreationRate int
	// SlowRequest is how long a request may take before it is logged; 0 means that none is
	// (klamm.slow.request.ms).
	SlowRequest time.Duration
}

const (
	defaultRequestMax    = 100 << 20
	defaultReadAhead     = 1 << 20
	defaultIdle          = 10 * time.Minute
	defaultDrain         = 2 * time.Second
	defaultBudgetTimeout = 10 * time.Second
)

// Server serves a table of APIs on its listeners.
type Server struct {
	cfg           Config
	log           *slog.Logger
	metrics       *metrics
	listeners     []*listener
	maxRequest    int
	readAhead     int
	budgetTimeout time.Duration

	budget      *budget
	works       sync.Pool // *work
	replies     sync.Pool // *rpc.Reply
	completers  sync.Pool // *completer
	gathers     sync.Pool // *[gathered]byte
	admission   *admission
	warnings    bucket
	connections atomic.Uint64 // number of the last one
	held        atomic.Int64  // connections that addresses may not open, see listener.hold
	began       time.Time     // what clock counts from
	slow        slow
	clients     clients

	ctx      context.Context // of the handlers; ends when a stop no longer waits
	cancel   context.CancelFunc
	greeting context.Context // of TLS handshakes and logins; ends when a stop begins
	dismiss  context.CancelFunc
	stopping atomic.Bool
	opened   chan *listener // its sockets are open, and Run has to accept connections
	stopped  chan struct{}  // closed when a stop begins
	killed   chan struct{}  // closed when a stop no longer waits
	wg       sync.WaitGroup // connections

	mu    sync.Mutex // guards conns
	conns map[*conn]struct{}
}

var errStopped = errors.New("server stops")

// New returns a server for the APIs of table, which it reads once, now. It opens no socket.
func New(cfg Config, table rpc.Table, log *slog.Logger, reg prometheus.Registerer) *Server {
	if cfg.SocketRequestMaxBytes <= 0 {
		cfg.SocketRequestMaxBytes = defaultRequestMax
	}
	if cfg.ReadAheadBytes <= 0 {
		cfg.ReadAheadBytes = defaultReadAhead
	}
	if cfg.QueuedMaxRequestBytes <= 0 {
		cfg.QueuedMaxRequestBytes = defaultBudget()
	}
	if cfg.ConnectionsMaxIdle == 0 {
		cfg.ConnectionsMaxIdle = defaultIdle
	}
	if cfg.DrainTimeout <= 0 {
		cfg.DrainTimeout = defaultDrain
	}
	if cfg.BudgetTimeout <= 0 {
		cfg.BudgetTimeout = defaultBudgetTimeout
	}
	if cfg.Listen == nil {
		lc := net.ListenConfig{KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: 5 * time.Minute, Interval: time.Minute, Count: 3}}
		cfg.Listen = func(network, addr string) (net.Listener, error) {
			return lc.Listen(context.Background(), network, addr)
		}
	}
	s := &Server{
		cfg: cfg, log: log, metrics: newMetrics(reg),
		maxRequest: cfg.SocketRequestMaxBytes, readAhead: max(cfg.ReadAheadBytes, normal), budgetTimeout: cfg.BudgetTimeout,
		budget:    newBudget(cfg.QueuedMaxRequestBytes),
		admission: newAdmission(cfg.Limits, cfg.Descriptors),
		warnings:  bucket{rate: 20},
		opened:    make(chan *listener, len(cfg.Listeners)),
		stopped:   make(chan struct{}), killed: make(chan struct{}),
		began: time.Now(), clients: clients{known: defects(), seen: map[warned]struct{}{}},
		conns: map[*conn]struct{}{},
	}
	s.slow.set(cfg.Limits.SlowRequest)
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.greeting, s.dismiss = context.WithCancel(s.ctx)
	s.works.New = func() any { return new(work) }
	s.replies.New = func() any { return new(rpc.Reply) }
	s.gathers.New = func() any { return new([gathered]byte) }
	s.completers.New = func() any { return newCompleter() }
	for _, l := range cfg.Listeners {
		s.listeners = append(s.listeners, newListener(s, l, table))
	}
	return s
}

// SetLimits changes the limits. Connections beyond the new ones stay open.
func (s *Server) SetLimits(l Limits) {
	s.admission.set(l)
	s.slow.set(l.SlowRequest)
}

// LimitRates replaces the quotas of addresses for new connections. Rates are measured over the window.
func (s *Server) LimitRates(l quota.Limits, w quota.Window) { s.admission.limitRates(l, w) }

// Limits returns the limits in force.
func (s *Server) Limits() Limits {
	s.admission.mu.Lock()
	defer s.admission.mu.Unlock()
	l := s.admission.limits
	l.SlowRequest = time.Duration(s.slow.least.Load())
	return l
}

// clock returns the nanoseconds since the server was made. Moving the system's clock does not change it.
func (s *Server) clock() int64 { return int64(time.Since(s.began)) }

// Serve replaces the table of APIs. final says that it is complete, and ends the waits of requests for unknown APIs.
func (s *Server) Serve(table rpc.Table, final bool) {
	for _, l := range s.listeners {
		l.serves(table, final)
	}
}

// Listen opens the sockets of the listeners with these names, or of all that are not open yet. If it fails, it opens
// none. It can be called again while the server runs, but not at the same time as Addr or Close. The error names the
// address, the reason and, if the system tells, the process that uses a port already.
func (s *Server) Listen(names ...string) error {
	var opened []*listener
	for _, l := range s.listeners {
		if len(l.sockets) > 0 || len(names) > 0 && !slices.Contains(names, l.Name) {
			continue
		}
		opened = append(opened, l)
		if err := l.open(); err != nil {
			for _, l := range opened {
				l.close()
				l.sockets = nil
			}
			return err
		}
	}
	for _, l := range opened {
		s.opened <- l
	}
	return nil
}

// Addr returns the first address that a listener is bound to, or nil if there is no such listener or it
// is not open.
func (s *Server) Addr(name string) net.Addr {
	for _, l := range s.listeners {
		if l.Name == name && len(l.sockets) > 0 {
			return l.sockets[0].Addr()
		}
	}
	return nil
}

// Close closes the listening sockets of a server that will not run.
func (s *Server) Close() {
	for _, l := range s.listeners {
		l.close()
	}
}

// Run serves until ctx ends. Then it accepts no more connections, ends the waits that clients asked for, and
// sends the remaining replies, for at most DrainTimeout. It returns when every connection is closed. Call it
// once. The context of the handlers ends when Run stops waiting for them.
func (s *Server) Run(ctx context.Context) error {
	defer s.cancel()
	var own sync.WaitGroup
	own.Go(s.sweepUntilStopped)
	var accepting []*listener
	for done := ctx.Done(); done != nil; {
		select {
		case l := <-s.opened:
			accepting = append(accepting, l)
			for _, n := range l.sockets {
				own.Go(func() { l.accept(n) })
			}
		case <-done:
			done = nil
		}
	}
	for len(s.opened) > 0 {
		accepting = append(accepting, <-s.opened)
	}
	s.stopping.Store(true)
	close(s.stopped)
	s.dismiss()
	for _, l := range accepting {
		l.close()
	}
	own.Wait()
	s.each(func(c *conn) {
		c.nc.SetReadDeadline(time.Unix(1, 0))
		c.Wake()
	})
	ended := make(chan struct{})
	own.Go(func() { s.wg.Wait(); close(ended) })
	t := time.NewTimer(s.cfg.DrainTimeout)
	defer t.Stop()
	select {
	case <-ended:
	case <-t.C:
		close(s.killed)
		s.cancel()
		s.each(func(c *conn) {
			c.cause.CompareAndSwap(nil, &closing{reason: "the server stopped before everything was answered", quiet: true})
			c.nc.Close()
		})
	}
	own.Wait()
	return nil
}

// each calls f for every connection, without holding a lock.
func (s *Server) each(f func(c *conn)) {
	s.mu.Lock()
	all := make([]*conn, 0, len(s.conns))
	for c := range s.conns {
		all = append(all, c)
	}
	s.mu.Unlock()
	for _, c := range all {
		f(c)
	}
}

// enter starts serving a connection that was admitted.
func (s *Server) enter(c *conn) {
	s.mu.Lock()
	s.conns[c] = struct{}{}
	s.mu.Unlock()
	c.l.opened.Inc()
	c.l.current.Inc()
	s.wg.Add(1)
	go c.run()
	if s.stopping.Load() { // Run may have told all connections to end before this one was among them
		c.nc.SetReadDeadline(time.Unix(1, 0))
	}
}

// leave forgets a connection that has ended.
func (s *Server) leave(c *conn) {
	s.mu.Lock()
	delete(s.conns, c)
	s.mu.Unlock()
	s.admission.leave(c.from)
	c.l.closed.Inc()
	c.l.current.Dec()
	s.wg.Done()
}

// recycle keeps a reply for reuse. Its ranges have been released.
func (s *Server) recycle(r *rpc.Reply) {
	r.Reset()
	if cap(r.Buf) > mostKept {
		r.Buf = nil
	}
	s.replies.Put(r)
}

// portError explains why an address cannot be listened on.
func portError(l *Listener, addr string, err error) error {
	_, port, _ := net.SplitHostPort(addr)
	if !isTaken(err) {
		return fmt.Errorf("listener %s cannot listen on %s: %w; change its address in listeners", l.Name, addr, err)
	}
	by := "another process"
	if who := holder(port); who != "" {
		by = who
	}
	return fmt.Errorf("listener %s cannot listen on %s: port %s is in use by %s; stop it, or choose another port in listeners: %w", l.Name, addr, port, by, err)
}
