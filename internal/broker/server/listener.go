package server

import (
	"crypto/tls"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
)

// A listener can serve the API keys below kafkaKeys and as many private ones from wire.FirstPrivate on.
const (
	kafkaKeys   = 256
	privateKeys = 16
)

// listener is a name, its sockets and the APIs it serves.
type listener struct {
	Listener
	s       *Server
	sockets []net.Listener
	tls     *tls.Config // nil for plain text
	gate    *gate       // for those who have to authenticate
	apis    atomic.Pointer[servedAPIs]

	sent, opened, closed prometheus.Counter
	current              prometheus.Gauge
}

// servedAPIs are the APIs that a listener serves.
type servedAPIs struct {
	list [kafkaKeys + privateKeys]*servedAPI // Kafka's by key, then the private ones
	next chan struct{}                       // closed when others take their place; nil if they are final
}

// servedAPI is a row of the table with its metrics.
type servedAPI struct {
	*rpc.API
	stats     *requestStats
	followers *requestStats // of the Fetch requests of other nodes; nil for other APIs
	oldest    int16         // version that Apache Kafka 4 serves
	// largest is the size of the largest reply so far, if that is more than largeReply and the API
	// does not keep to Reply.Room.
	largest atomic.Int64
}

// largeReply is the size in bytes from which a reply waits for memory when there is little left.
const largeReply = 64 << 10

func newListener(s *Server, cfg Listener, table rpc.Table) *listener {
	l := &listener{Listener: cfg, s: s, gate: newGate()}
	if cfg.Security != nil {
		l.tls = cfg.Security.Server()
	}
	m := s.metrics
	l.sent = m.sent.WithLabelValues(l.Name)
	l.opened = m.opened.WithLabelValues(l.Name)
	l.closed = m.closed.WithLabelValues(l.Name)
	l.current = m.connections.WithLabelValues(l.Name)
	l.serves(table, !s.cfg.Growing)
	return l
}

// serves replaces the APIs that the listener serves by those in table.
func (l *listener) serves(table rpc.Table, final bool) {
	apis := new(servedAPIs)
	if !final {
		apis.next = make(chan struct{})
	}
	for i := range apis.list {
		key := int16(i)
		if i >= kafkaKeys {
			key = int16(i - kafkaKeys + wire.FirstPrivate)
		}
		if a := table.Lookup(l.Name, key); a != nil {
			apis.list[i] = &servedAPI{API: a, stats: l.s.metrics.requests.stats(a, false), oldest: oldest(key)}
			if a.Name == fetchName {
				apis.list[i].followers = l.s.metrics.requests.stats(a, true)
			}
		}
	}
	if before := l.apis.Swap(apis); before != nil && before.next != nil {
		close(before.next)
	}
}

// of returns the row of a key, or nil.
func (a *servedAPIs) of(key int16) *servedAPI {
	if uint16(key) < kafkaKeys {
		return a.list[key]
	}
	if i := int(key) - wire.FirstPrivate; i >= 0 && i < privateKeys {
		return a.list[kafkaKeys+i]
	}
	return nil
}

// open opens the sockets of all addresses. An address whose protocol this machine lacks, such as ::1 without
// IPv6, is skipped if another one works.
func (l *listener) open() error {
	var lacking error
	for _, addr := range l.Addrs {
		host, port, err := net.SplitHostPort(addr)
		if err != nil {
			return portError(&l.Listener, addr, err)
		}
		if port == "0" && len(l.sockets) > 0 {
			_, chosen, _ := net.SplitHostPort(l.sockets[0].Addr().String())
			addr = net.JoinHostPort(host, chosen)
		}
		n, err := l.s.cfg.Listen("tcp", addr)
		switch {
		case err == nil:
			l.sockets = append(l.sockets, n)
		case len(l.Addrs) > 1 && (errors.Is(err, syscall.EADDRNOTAVAIL) || errors.Is(err, syscall.EAFNOSUPPORT)):
			lacking = portError(&l.Listener, addr, err)
		default:
			return portError(&l.Listener, addr, err)
		}
	}
	if len(l.sockets) == 0 && lacking != nil {
		return lacking
	}
	return nil
}

// close closes the listening sockets, if they are open.
func (l *listener) close() {
	for _, n := range l.sockets {
		n.Close()
	}
}

// accept takes connections until the socket is closed.
func (l *listener) accept(n net.Listener) {
	s := l.s
	delays := backoff.New(5*time.Millisecond, time.Second)
	for {
		nc, err := n.Accept()
		if s.stopping.Load() {
			if err == nil {
				reset(nc)
				nc.Close()
			}
			return
		}
		if err != nil {
			if errors.Is(err, net.ErrClosed) {
				s.log.Error("a listening socket was closed", "event", "listener_closed", "listener", l.Name, "address", n.Addr().String())
				return
			}
			// Most often the process has too many open files, which passes when one is closed.
			s.metrics.acceptErrors.Inc()
			pause := delays.Next()
			if s.warnings.allow(time.Now()) {
				s.log.Warn("a connection could not be accepted; if too many files are open, raise the limit (ulimit -n, or LimitNOFILE= in a systemd unit)", "event", "accept_failed", "listener", l.Name, "error", err, "pause", pause)
			}
			s.pause(pause)
			continue
		}
		delays.Reset()
		l.admit(nc)
	}
}

// admit serves a connection, at once or when there is room for it, or refuses it.
func (l *listener) admit(nc net.Conn) {
	s := l.s
	raw := rawConn(nc)
	c := candidate{ip: addrOf(nc.RemoteAddr()), internal: l.Internal, socket: raw != nil}
	for !s.stopping.Load() {
		wait, verdict := s.admission.enter(c, time.Now())
		if (verdict == crowded || verdict == noDescriptor) && s.shedGuest() {
			continue
		}

		switch verdict {
		case admitted:
			if l.tls != nil || l.Login != nil {
				s.wg.Go(func() { l.greet(nc, raw, c) })
			} else {
				s.enter(l.connection(nc, raw, c, auth.Anonymous))
			}
			return
		case refusedIP:
			s.metrics.refused.perIP.Inc()
			if s.warnings.allow(time.Now()) {
				s.log.Warn("a connection was refused: its address has as many as max.connections.per.ip allows", "event", "connection_refused", "listener", l.Name, "remote", nc.RemoteAddr().String())
			}
			nc.Close()
			return
		case crowded:
			if !l.Internal || !s.evict(l, 0, "max.connections is reached and a broker needs a connection") {
				l.waits(nc, "max.connections is reached; new connections wait")
			}
		case noDescriptor:
			// Clients connect again when they need to, so one that has nothing to do makes room.
			least := settled
			if l.Internal {
				least = 0
			}
			if !s.evict(l, least, "the process has no file descriptor left and another connection needs one") {
				l.waits(nc, "the process has no file descriptor left for connections, so new ones wait; raise the limit (ulimit -n, or LimitNOFILE= in a systemd unit)")
			}
		case tooFast:
			s.pause(wait)
		case tooOften:
			s.metrics.refused.rate.Inc()
			l.hold(nc, wait)
			return
		}
	}
	reset(nc)
	nc.Close()
}

const (
	// longestHold is how long a connection is held that its address may not open, as in Kafka with its default configuration.
	longestHold = time.Second
	// mostHeld is how many are held at once. Others are closed immediately, as each takes a file descriptor.
	mostHeld = 500
)

// hold closes a connection that its address may not open, after some time. Otherwise the client would come back at once.
func (l *listener) hold(nc net.Conn, wait time.Duration) {
	s := l.s
	if s.held.Add(1) > mostHeld {
		s.held.Add(-1)
		nc.Close()
		return
	}
	s.wg.Go(func() {
		defer s.held.Add(-1)
		s.pause(wait)
		nc.Close()
	})
}

// waits logs why a connection has to wait, and waits until another one leaves.
func (l *listener) waits(nc net.Conn, why string) {
	if l.s.warnings.allow(time.Now()) {
		l.s.log.Warn(why, "event", "connections_full", "listener", l.Name, "remote", nc.RemoteAddr().String())
	}
	l.s.awaitLeave()
}

// awaitLeave waits until a connection leaves, for a second at most: another listener may have been told instead.
func (s *Server) awaitLeave() {
	t := time.NewTimer(time.Second)
	defer t.Stop()
	select {
	case <-s.admission.left:
	case <-t.C:
	case <-s.stopped:
	}
}

// pause waits for d, or until the server stops.
func (s *Server) pause(d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-s.stopped:
	}
}

// shedGuest closes one of the connections that wait to authenticate, if a listener has many. Otherwise they could take all
// descriptors, or all of max.connections, from the clients that do authenticate.
func (s *Server) shedGuest() bool {
	if !slices.ContainsFunc(s.listeners, func(l *listener) bool { return l.gate.shed(mostGuests) }) {
		return false
	}

	s.awaitLeave()
	return true
}

// evict closes the client connection that has been silent for longest, to make room for one of l. It returns false
// if none has been silent for least. Unless least is 0, it leaves connections alone that wait for a reply.
func (s *Server) evict(l *listener, least time.Duration, why string) bool {
	var oldest *conn
	s.each(func(c *conn) {
		busy := least > 0 && (c.state.Load() == stateBusy || c.owes())
		if !c.internal() && !busy && (oldest == nil || c.active.Load() < oldest.active.Load()) {
			oldest = c
		}
	})
	if oldest == nil || oldest.silence(s.clock()) < least {
		return false
	}
	oldest.cause.CompareAndSwap(nil, &closing{reason: why, attrs: []any{"for_listener", l.Name}})
	oldest.nc.Close()
	s.awaitLeave()
	return true
}

// connection returns a connection that was admitted as from. raw is nil if it cannot be used as a socket.
func (l *listener) connection(nc net.Conn, raw syscall.RawConn, from candidate, who auth.Principal) *conn {
	c := &conn{s: l.s, l: l, nc: nc, from: from, raw: raw, since: time.Now(), fresh: true}
	c.Clock = l.s.cfg.Clock
	c.ID = l.s.connections.Add(1)
	c.Listener = l.Name
	c.Local, c.Remote = nc.LocalAddr(), nc.RemoteAddr()
	c.Principal = who
	if c.raw != nil {
		c.readFn = c.tryRead
	}
	c.want = c.least()
	c.state.Store(stateFresh)
	c.active.Store(l.s.clock())
	return c
}

// addrOf returns the address of a peer without its port, or an invalid one when it has none.
func addrOf(a net.Addr) netip.Addr {
	if t, ok := a.(*net.TCPAddr); ok {
		return t.AddrPort().Addr().Unmap().WithZone("")
	}
	return netip.Addr{}
}

func isTaken(err error) bool { return errors.Is(err, syscall.EADDRINUSE) }
