package testcluster

import (
	"context"
	"net"
	"os"
	"sync"
	"syscall"

	"github.com/klamm/klamm/internal/node/memnet"
)

// network is a network in memory between machines with names.
type network struct {
	dialing sync.RWMutex // new connections wait while its write lock is held

	mu        sync.Mutex // guards the fields below
	listeners map[string]*memnet.Listener
	owners    map[string]*machine // of the listeners
}

func newNetwork() *network {
	return &network{listeners: map[string]*memnet.Listener{}, owners: map[string]*machine{}}
}

// machine is one process on the network, until it dies.
type machine struct {
	net *network

	mu    sync.Mutex // guards the fields below; never held together with net.mu
	dead  bool
	conns map[net.Conn]struct{} // both ends of all its connections
}

func (n *network) machine() *machine { return &machine{net: n, conns: map[net.Conn]struct{}{}} }

// listen is node.Host.Listen.
func (m *machine) listen(_, addr string) (net.Listener, error) {
	m.mu.Lock()
	dead := m.dead
	m.mu.Unlock()
	if dead {
		return nil, &net.OpError{Op: "listen", Net: "memory", Err: syscall.ENETDOWN}
	}
	m.net.mu.Lock()
	defer m.net.mu.Unlock()
	if m.net.owners[addr] != nil {
		return nil, &net.OpError{Op: "listen", Net: "memory", Err: os.NewSyscallError("bind", syscall.EADDRINUSE)}
	}
	l := memnet.Listen(addr)
	m.net.listeners[addr], m.net.owners[addr] = l, m
	return &listener{l, m, addr}, nil
}

// listener frees its address when it is closed.
type listener struct {
	*memnet.Listener
	m    *machine
	addr string
}

func (l *listener) Close() error {
	l.m.net.mu.Lock()
	if l.m.net.listeners[l.addr] == l.Listener {
		delete(l.m.net.listeners, l.addr)
		delete(l.m.net.owners, l.addr)
	}
	l.m.net.mu.Unlock()
	return l.Listener.Close()
}

// Dial is node.Host.Dial.
func (m *machine) dial(ctx context.Context, _, addr string) (net.Conn, error) {
	m.net.dialing.RLock()
	m.net.mu.Lock()
	l, owner := m.net.listeners[addr], m.net.owners[addr]
	m.net.mu.Unlock()
	m.net.dialing.RUnlock()
	if l == nil {
		return nil, &net.OpError{Op: "dial", Net: "memory", Addr: memnet.Addr(addr), Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
	}
	c, err := l.Dial(ctx)
	if err != nil {
		return nil, err
	}
	conn := &conn{Conn: c, ends: [2]*machine{m, owner}}
	for _, end := range conn.ends {
		if !end.add(conn) {
			_ = conn.Close()
			return nil, &net.OpError{Op: "dial", Net: "memory", Addr: memnet.Addr(addr), Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
		}
	}
	return conn, nil
}

// add notes a connection, and returns false if the machine is dead.
func (m *machine) add(c net.Conn) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.dead {
		m.conns[c] = struct{}{}
	}
	return !m.dead
}

func (m *machine) remove(c net.Conn) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.conns, c)
}

// die closes everything that the machine has opened, and refuses what it tries later.
func (m *machine) die() {
	m.mu.Lock()
	m.dead = true
	conns := m.conns
	m.conns = map[net.Conn]struct{}{}
	m.mu.Unlock()
	var open []*memnet.Listener
	m.net.mu.Lock()
	for addr, owner := range m.net.owners {
		if owner == m {
			open = append(open, m.net.listeners[addr])
			delete(m.net.listeners, addr)
			delete(m.net.owners, addr)
		}
	}
	m.net.mu.Unlock()
	for _, l := range open {
		_ = l.Close()
	}
	for c := range conns {
		_ = c.Close()
	}
}

// conn is the dialing end of a connection.
type conn struct {
	net.Conn
	ends [2]*machine
}

func (c *conn) Close() error {
	for _, end := range c.ends {
		end.remove(c)
	}
	return c.Conn.Close()
}
