// Package sim runs whole clusters in one process and in virtual time: real nodes and real clients in a
// testing/synctest bubble, with a network and disks that fail as a seed says. Clients write down what they see, and
// package history checks it.
//
// The seed repeats the faults, but not the order in which goroutines run. So a run that fails saves its history.
package sim

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/klamm/klamm/internal/node/memnet"
)

// Network connects hosts, which have names. Each direction between two hosts can be cut, slow or lossy. As with TCP,
// what was sent through a cut arrives when the cut ends, and what was lost is sent again, unless the connection has ended
// by then. Connections do not wait for each other, so what is sent on two of them arrives in any order.
type Network struct {
	// Instant delivers packets without a delay. Set it before the network is used.
	Instant bool
	// Addressed gives each host an IP address, which limits for one address need. Set it before the first connection.
	Addressed bool
	// tamper may change packets, for a mutant. It may be nil.
	tamper func(packet []byte)

	mu        sync.Mutex // guards the fields below
	rand      *rand.Rand
	listeners map[string]*listener // by host:port
	paths     map[route]trouble
	changed   chan struct{} // closed when paths or hosts change
	hosts     map[string]*host
	running   sync.WaitGroup
}

// route is one direction between two hosts.
type route struct{ from, to string }

// trouble is what is wrong with a path.
type trouble struct {
	cut   bool
	delay time.Duration
	loss  float64 // the chance that a packet is lost, and sent again later
	reset float64 // the chance that a packet ends its connection
}

// host is a machine's place in the network.
type host struct {
	off   bool // it has no power, or is paused: it is silent
	life  int  // counts its processes; those before are dead
	conns map[*connection]struct{}
	sent  atomic.Int64 // bytes
}

// connection has the network's side of both ends.
type connection struct {
	ends [2]*memnet.Conn
	once sync.Once
}

func (c *connection) end() {
	c.once.Do(func() {
		for _, e := range c.ends {
			_ = e.Close()
		}
	})
}

// NewNetwork returns a network without faults. Delays are random, by seed.
func NewNetwork(seed uint64) *Network {
	return &Network{rand: rand.New(rand.NewPCG(seed, 7)), listeners: map[string]*listener{}, paths: map[route]trouble{}, changed: make(chan struct{}), hosts: map[string]*host{}}
}

// Wait waits until all connections have ended.
func (n *Network) Wait() { n.running.Wait() }

// Cut stops everything that from sends to to, until Heal.
func (n *Network) Cut(from, to string) { n.set(from, to, trouble{cut: true}) }

// Slow delays everything that from sends to to, until Heal.
func (n *Network) Slow(from, to string, delay time.Duration) {
	n.set(from, to, trouble{delay: delay})
}

// Drop loses some of the packets that from sends to to, and ends some of the connections, until Heal.
func (n *Network) Drop(from, to string, loss, reset float64) {
	n.set(from, to, trouble{loss: loss, reset: reset})
}

// Pause stops everything from and to a host, for clients too, or lets it continue.
func (n *Network) Pause(name string, pause bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.host(name).off = pause
	n.change()
}

// Process is how one process of a host uses the network. Both functions fail once it has ended.
type Process struct {
	Dial   func(ctx context.Context, network, addr string) (net.Conn, error)
	Listen func(network, addr string) (net.Listener, error)
}

// Spawn ends the process of a host, if it has one, and returns a new one.
func (n *Network) Spawn(name string) Process {
	n.Kill(name)
	life := n.boot(name)
	return Process{Dial: n.dialer(name, life), Listen: n.listen(name, life)}
}

// Kill ends the process of a host, and with it its connections and listeners.
func (n *Network) Kill(name string) { n.kill(name, false) }

// Hosts returns the names of all hosts, sorted.
func (n *Network) Hosts() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Sorted(maps.Keys(n.hosts))
}

// Traffic returns how many bytes a host has sent, and how many connections it has now.
func (n *Network) Traffic(name string) (sent int64, connections int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	h := n.host(name)
	return h.sent.Load(), len(h.conns)
}

func (n *Network) set(from, to string, t trouble) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.paths[route{from, to}] = t
	n.change()
}

// Heal ends all faults of the network.
func (n *Network) Heal() {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.paths)
	n.change()
}

// change wakes those who wait for a path; mu is held.
func (n *Network) change() {
	close(n.changed)
	n.changed = make(chan struct{})
}

func (n *Network) host(name string) *host {
	h := n.hosts[name]
	if h == nil {
		h = &host{conns: map[*connection]struct{}{}}
		n.hosts[name] = h
	}
	return h
}

// boot ends all connections of a host's last process, and returns the number of the next one.
func (n *Network) boot(name string) int {
	n.mu.Lock()
	h := n.host(name)
	h.off = false
	h.life++
	life := h.life
	dead := h.conns
	h.conns = map[*connection]struct{}{}
	n.change()
	n.mu.Unlock()
	for c := range dead {
		c.end()
	}
	return life
}

// kill ends a host's process. Its peers see closed connections, or hear nothing more if it loses power.
func (n *Network) kill(name string, power bool) {
	if !power {
		n.boot(name)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	h := n.host(name)
	if power {
		h.life++
		h.off = true
	}
	for addr, l := range n.listeners {
		if l.host == name {
			delete(n.listeners, addr)
			l.shut()
		}
	}
	n.change()
}

// resend is how long TCP waits before it sends a packet again for the first time.
const resend = 200 * time.Millisecond

// pass waits until something that from sends now arrives at to. It returns false if ctx ends before, if the connection
// is reset, or when alive returns false, which is called with mu held.
func (n *Network) pass(ctx context.Context, from, to string, alive func() bool) bool {
	for slept := false; ; {
		n.mu.Lock()
		ok, changed, t := alive(), n.changed, n.paths[route{from, to}]
		stuck := t.cut || n.host(from).off || n.host(to).off
		delay := 100*time.Microsecond + t.delay + time.Duration(n.rand.Int64N(int64(200*time.Microsecond+t.delay/2)))
		for again := resend; t.loss > 0 && !slept && n.rand.Float64() < t.loss; again *= 2 {
			delay += again
		}
		reset := t.reset > 0 && !slept && n.rand.Float64() < t.reset
		n.mu.Unlock()
		switch {
		case !ok || reset:
			return false
		case stuck:
			select {
			case <-changed:
			case <-ctx.Done():
				return false
			}
		case slept, n.Instant:
			return true
		default:
			time.Sleep(delay)
			slept = true // but the route may have been cut meanwhile
		}
	}
}

// dialer returns a function that connects a host's process to others.
func (n *Network) dialer(name string, life int) func(ctx context.Context, network, addr string) (net.Conn, error) {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		fail := func(err error) (net.Conn, error) {
			return nil, &net.OpError{Op: "dial", Net: network, Addr: memnet.Addr(addr), Err: err}
		}
		to, _, err := net.SplitHostPort(addr)
		if err != nil {
			return fail(err)
		}
		if network != "tcp" {
			return fail(errors.ErrUnsupported)
		}
		always := func() bool { return true }
		if !n.pass(ctx, name, to, always) || !n.pass(ctx, to, name, always) {
			return fail(cmp.Or(ctx.Err(), error(syscall.ECONNRESET)))
		}
		n.mu.Lock()
		defer n.mu.Unlock()
		h := n.host(name)
		if h.life != life {
			return fail(errDead)
		}
		l := n.listeners[addr]
		if l == nil {
			return fail(syscall.ECONNREFUSED)
		}
		near, a := memnet.Pipe()
		b, far := memnet.Pipe()
		c := &connection{ends: [2]*memnet.Conn{a, b}}
		select {
		case l.queue <- named{far, tcpAddr(addr), n.peerAddr(name)}:
		default:
			return fail(syscall.ECONNREFUSED)
		}
		h.conns[c], n.host(to).conns[c] = struct{}{}, struct{}{}
		n.running.Go(func() { n.carry(c, a, b, name, to) })
		n.running.Go(func() { n.carry(c, b, a, to, name) })
		return named{near, clientAddr(name), tcpAddr(addr)}, nil
	}
}

var errDead = errors.New("the process of this host has ended")

// carry brings what is read from one end to the other.
func (n *Network) carry(c *connection, from, to *memnet.Conn, sender, receiver string) {
	alive := func() bool { // neither host has a new process
		_, here := n.host(sender).conns[c]
		_, there := n.host(receiver).conns[c]
		return here && there
	}
	n.mu.Lock()
	sent := &n.host(sender).sent
	n.mu.Unlock()
	buf := make([]byte, 16<<10)
	for {
		k, err := from.Read(buf)
		if err != nil && !errors.Is(err, io.EOF) {
			break // the connection has ended
		}
		if !n.pass(context.Background(), sender, receiver, alive) {
			break
		}
		if n.tamper != nil {
			n.tamper(buf[:k])
		}
		if k > 0 {
			sent.Add(int64(k))
			if _, err := to.Write(buf[:k]); err != nil {
				_ = from.CloseRead()
				break
			}
		}
		if err != nil {
			_ = to.CloseWrite()
			return
		}
	}
	c.end()
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.host(sender).conns, c)
	delete(n.host(receiver).conns, c)
}

// listen opens a listener of a host's process.
func (n *Network) listen(name string, life int) func(network, addr string) (net.Listener, error) {
	return func(network, addr string) (net.Listener, error) {
		n.mu.Lock()
		defer n.mu.Unlock()
		switch {
		case n.host(name).life != life:
			return nil, &net.OpError{Op: "listen", Net: network, Addr: memnet.Addr(addr), Err: errDead}
		case n.listeners[addr] != nil:
			return nil, &net.OpError{Op: "listen", Net: network, Addr: memnet.Addr(addr), Err: syscall.EADDRINUSE}
		}
		l := &listener{n: n, host: name, addr: addr, queue: make(chan named, 128), done: make(chan struct{})}
		n.listeners[addr] = l
		return l, nil
	}
}

// listener is an open port of a host.
type listener struct {
	n     *Network
	host  string
	addr  string
	queue chan named
	done  chan struct{}
	once  sync.Once
}

func (l *listener) shut() { l.once.Do(func() { close(l.done) }) }

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.queue:
		return c, nil
	case <-l.done:
		return nil, &net.OpError{Op: "accept", Net: "tcp", Addr: l.Addr(), Err: net.ErrClosed}
	}
}

// Close implements net.Listener.
func (l *listener) Close() error {
	l.n.mu.Lock()
	defer l.n.mu.Unlock()
	if l.n.listeners[l.addr] == l {
		delete(l.n.listeners, l.addr)
	}
	l.shut()
	return nil
}

// Addr implements net.Listener.
func (l *listener) Addr() net.Addr { return tcpAddr(l.addr) }

// named is a connection with addresses.
type named struct {
	*memnet.Conn
	local, remote net.Addr
}

// LocalAddr implements net.Conn.
func (c named) LocalAddr() net.Addr { return c.local }

// RemoteAddr implements net.Conn.
func (c named) RemoteAddr() net.Addr { return c.remote }

// peerAddr returns the address from which a host's connections come.
func (n *Network) peerAddr(name string) net.Addr {
	if !n.Addressed {
		return clientAddr("peer")
	}

	ip := sha256.Sum256([]byte(name))
	ip[0] = 0xfd // a private IPv6 address
	return &net.TCPAddr{IP: ip[:net.IPv6len]}
}

func tcpAddr(addr string) net.Addr { return memnet.Addr(addr) }

func clientAddr(name string) net.Addr {
	return memnet.Addr(net.JoinHostPort(name, strconv.Itoa(0)))
}
