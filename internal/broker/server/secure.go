package server

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/klamm/klamm/internal/security/auth"
)

const (
	// handshakeTimeout is how long a client may take for the TLS handshake.
	handshakeTimeout = 10 * time.Second
	// farewell is how long a client that does not read may delay the end of its connection.
	farewell = 10 * time.Millisecond
)

// Security makes the connections of a listener secure.
type Security interface {
	// Server returns the configuration of TLS. It is asked once, and can choose another one for each connection.
	Server() *tls.Config
	// Principal returns who has authenticated, or an error if the connection is to be refused.
	Principal(s tls.ConnectionState) (auth.Principal, error)
}

// secureConn is a connection with TLS.
type secureConn struct {
	*tls.Conn
	under *hurried
}

// Close closes the connection. Unlike that of tls.Conn, it does not wait for clients that do not read.
func (c *secureConn) Close() error {
	c.under.closing.Store(true)
	return c.Conn.Close()
}

// hurried is the connection below TLS. TLS says goodbye before it closes and allows 5 seconds for that. It also waits for the next record
// with a buffer in its hands, so once a client is served, Read does not wait, and await does.
type hurried struct {
	net.Conn
	closing atomic.Bool
	stream  io.ReadWriter // the guest during the login, and then Conn

	raw      syscall.RawConn // nil until serve
	tryFn    func(fd uintptr) bool
	readyFn  func(fd uintptr) bool
	p        []byte // what Read reads into, n bytes
	n        int
	err      error
	awaiting bool
	first    [1]byte

	// writing guards sealed. A sender also holds it while it sends what it has collected, because the reader's goroutine writes
	// TLS records too, such as the answer to a key update, and all must leave in the order in which they were encrypted.
	writing sync.Mutex
	sealed  []byte // encrypted records that a sender collects; nil if none does
}

// notYet is the error of Read if nothing has arrived. It is temporary, or TLS would give up.
type notYet struct{}

func (notYet) Error() string   { return "nothing has arrived yet" }
func (notYet) Timeout() bool   { return true }
func (notYet) Temporary() bool { return true }

// serve makes Read return notYet instead of waiting.
func (h *hurried) serve(raw syscall.RawConn) { h.raw, h.tryFn, h.readyFn = raw, h.tryRead, h.ready }

// Read reads what has arrived.
func (h *hurried) Read(p []byte) (int, error) {
	if h.raw == nil {
		return h.stream.Read(p)
	}
	h.p = p
	err := h.raw.Read(h.tryFn)
	h.p = nil
	if err != nil {
		return 0, err
	}
	return h.n, h.err
}

// Write writes to the connection, or adds to what a sender collects.
func (h *hurried) Write(p []byte) (int, error) {
	if !h.closing.Load() {
		h.writing.Lock()
	} else if !h.writing.TryLock() { // a sender may be waiting for a client that does not read
		return 0, net.ErrClosed
	}
	defer h.writing.Unlock()

	if h.sealed == nil {
		return h.stream.Write(p)
	}
	h.sealed = append(h.sealed, p...)
	return len(p), nil
}

// await waits until there is something to read.
func (h *hurried) await() error {
	h.awaiting = false
	return h.raw.Read(h.readyFn)
}

// SetWriteDeadline sets the deadline, or a short one if the connection is about to be closed.
func (h *hurried) SetWriteDeadline(t time.Time) error {
	if h.closing.Load() {
		t = time.Now().Add(farewell)
	}
	return h.Conn.SetWriteDeadline(t)
}

// greet does what a connection that was admitted has to do before it is served: the TLS handshake and the login. Other connections
// need not wait for it.
func (l *listener) greet(nc net.Conn, raw syscall.RawConn, from candidate) {
	s := l.s
	g := newGuestConn(l.gate, nc, from.ip)
	if !g.enter(s.greeting) {
		l.turnAway(nc)
		s.admission.leave(from)
		return
	}

	c := l.welcome(g.ctx, nc, raw, from, g)
	if c == nil {
		g.leave(loginBroken)
		s.admission.leave(from)
		return
	}

	g.leave(loginSucceeded)
	s.enter(c)
}

// turnAway closes a connection that has waited at the gate in vain.
func (l *listener) turnAway(nc net.Conn) {
	defer nc.Close()

	s := l.s
	if s.greeting.Err() != nil {
		reset(nc)
		return
	}

	s.metrics.refused.perIP.Inc()
	if s.warnings.allow(time.Now()) {
		s.log.Warn("a connection was refused, because too many wait to authenticate, or its address has failed too often",
			"event", "connection_refused", "listener", l.Name, "remote", nc.RemoteAddr().String())
	}
}

// welcome does the work of greet. It returns nil if it has closed the connection.
func (l *listener) welcome(ctx context.Context, nc net.Conn, raw syscall.RawConn, from candidate, g *guestConn) (ready *conn) {
	s := l.s
	defer func() {
		if p := recover(); p != nil { // or a stranger could end the process
			s.metrics.panics.Inc()
			s.log.Error("a login panicked; its connection is closed", "event", "handler_panicked", "listener", l.Name, "remote", nc.RemoteAddr().String(), "panic", p, "stack", string(debug.Stack()))
			nc.Close()
			ready = nil
		}
	}()
	who := auth.Anonymous
	var under *hurried
	socket := raw
	if l.tls != nil {
		g.detectHangUp()
		under = &hurried{Conn: nc, stream: g}
		defer func() { under.stream = under.Conn }()

		secure := &secureConn{tls.Server(under, l.tls), under}
		err := secure.HandshakeContext(ctx)
		if err == nil && l.Login == nil {
			who, err = l.Security.Principal(secure.ConnectionState())
		}
		if err != nil {
			secure.Close()
			if ctx.Err() == nil || s.greeting.Err() == nil {
				s.metrics.refused.tls.Inc()
				// Whoever only looks whether the port is open leaves at once.
				if !errors.Is(err, io.EOF) && s.warnings.allow(time.Now()) {
					s.log.Warn("a connection was refused, because TLS could not be established", "event", "tls_failed", "listener", l.Name, "remote", nc.RemoteAddr().String(), "error", handshakeError(err))
				}
			}
			return nil
		}
		nc, raw = secure, nil
	}
	c := l.connection(nc, raw, from, who)
	var err error
	if l.Login != nil {
		err = c.login(ctx, g)
	}
	if err == nil {
		if under != nil && socket != nil {
			under.serve(socket)
			c.under = under
			c.want = c.least()
		}
		return c
	}
	if s.greeting.Err() != nil {
		reset(nc)
	} else if err != io.EOF {
		l.loginFailed(c, err)
	}
	nc.Close()
	return nil
}

// handshakeError explains errors whose text does not say what to do.
func handshakeError(err error) string {
	var plain tls.RecordHeaderError
	switch {
	case errors.As(err, &plain):
		return "the client does not use TLS; set security.protocol=SSL in the client"
	case errors.Is(err, context.DeadlineExceeded):
		return "the client did not complete the handshake in " + handshakeTimeout.String()
	}
	return err.Error()
}
