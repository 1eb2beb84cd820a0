// Package memnet is an in-process network. It provides listeners and connections like those of package net,
// but without sockets. It starts no goroutines, limits how much data is buffered, and blocks only in ways
// that testing/synctest recognizes.
package memnet

import (
	"context"
	"net"
	"os"
	"sync"
	"syscall"
)

// backlog is the maximum number of connections that wait to be accepted. Further dials block.
const backlog = 128

// Addr is the name of a listener or of one end of a connection.
type Addr string

// Network returns "memory".
func (Addr) Network() string { return "memory" }

// String returns the name.
func (a Addr) String() string { return string(a) }

// Listener accepts connections made with Dial. It implements net.Listener.
type Listener struct {
	addr  Addr
	queue chan *Conn    // dialed but not yet accepted
	room  chan struct{} // holds one value for each connection in queue
	done  chan struct{} // closed by Close

	mu     sync.Mutex // guards closed, and sends to queue
	closed bool
}

// Listen returns a listener that reports addr as its address. There is no table of addresses, so clients
// need the listener itself to connect.
func Listen(addr string) *Listener {
	return &Listener{addr: Addr(addr), queue: make(chan *Conn, backlog), room: make(chan struct{}, backlog), done: make(chan struct{})}
}

// Dial connects to the listener and returns the client's end. The connection can be used before it is
// accepted. If too many connections wait to be accepted, Dial blocks until ctx ends. If the listener is
// closed, Dial returns ECONNREFUSED.
func (l *Listener) Dial(ctx context.Context) (net.Conn, error) {
	if err := ctx.Err(); err != nil {
		return nil, l.failed("dial", err)
	}
	select {
	case l.room <- struct{}{}:
	case <-l.done:
		return nil, l.failed("dial", refused())
	case <-ctx.Done():
		return nil, l.failed("dial", ctx.Err())
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return nil, l.failed("dial", refused())
	}
	near, far := pair("client", l.addr)
	l.queue <- far
	return near, nil
}

// Accept returns the server's end of the next connection. It implements net.Listener.
func (l *Listener) Accept() (net.Conn, error) {
	select {
	case <-l.done:
		return nil, l.failed("accept", net.ErrClosed)
	default:
	}
	select {
	case c := <-l.queue:
		<-l.room
		return c, nil
	case <-l.done:
		return nil, l.failed("accept", net.ErrClosed)
	}
}

// Close closes the listener. Blocked calls of Accept and Dial return, and connections that have not been
// accepted are reset. Accepted connections stay open.
func (l *Listener) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return l.failed("close", net.ErrClosed)
	}
	l.closed = true
	close(l.done)
	for {
		select {
		case c := <-l.queue:
			_ = c.SetLinger(0)
			_ = c.Close()
		default:
			return nil
		}
	}
}

// Addr returns the listener's name.
func (l *Listener) Addr() net.Addr { return l.addr }

// failed wraps an error as package net does.
func (l *Listener) failed(op string, err error) error {
	return &net.OpError{Op: op, Net: l.addr.Network(), Addr: l.addr, Err: err}
}

// refused returns the error for a port without a listener.
func refused() error { return os.NewSyscallError("connect", syscall.ECONNREFUSED) }
