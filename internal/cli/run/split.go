package run

import (
	"context"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// tick is how often a cut link is looked at.
const tick = 20 * time.Millisecond

// splittable is a network whose links to other nodes can be cut: a file lists the addresses that cannot be reached, one in
// a line. klamm local split writes it, so that anybody can try a network partition without being root. As in a real one, nothing
// is refused and no connection ends; bytes just do not arrive until the link is healed.
type splittable struct {
	file string
	dial func(ctx context.Context, network, addr string) (net.Conn, error)
	cut  atomic.Pointer[[]string] // the ports of the addresses, as all nodes are on this machine
}

// watch reads the file whenever it has changed, until ctx ends.
func (c *splittable) watch(ctx context.Context) {
	t := time.NewTicker(tick)
	defer t.Stop()
	for {
		var ports []string
		b, _ := os.ReadFile(c.file) // without the file, nothing is cut
		for _, addr := range strings.Fields(string(b)) {
			if _, port, err := net.SplitHostPort(addr); err == nil {
				ports = append(ports, port)
			}
		}
		c.cut.Store(&ports)
		select {
		case <-t.C:
		case <-ctx.Done():
			return
		}
	}
}

// reaches reports whether the link to a port works.
func (c *splittable) reaches(port string) bool {
	ports := c.cut.Load()
	return ports == nil || !slices.Contains(*ports, port)
}

// Dial connects to an address once it can be reached.
func (c *splittable) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	_, port, err := net.SplitHostPort(addr)
	if err != nil {
		return c.dial(ctx, network, addr)
	}
	for !c.reaches(port) {
		select {
		case <-time.After(tick):
		case <-ctx.Done():
			return nil, &net.OpError{Op: "dial", Net: network, Err: os.ErrDeadlineExceeded}
		}
	}
	conn, err := c.dial(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	return &link{Conn: conn, net: c, port: port}, nil
}

// link is a connection over a link that can be cut.
type link struct {
	net.Conn
	net    *splittable
	port   string
	closed atomic.Bool
	until  atomic.Int64 // the deadline for reading, in Unix nanoseconds; 0 for none

	reading sync.Mutex
	held    []byte // arrived while the link was cut

	writing sync.Mutex
	pending []byte // written while the link was cut; flush sends it
	flushed sync.WaitGroup
}

// Read returns what has arrived, but not before the link works.
func (l *link) Read(b []byte) (int, error) {
	l.reading.Lock()
	defer l.reading.Unlock()
	if len(l.held) == 0 {
		n, err := l.Conn.Read(b)
		if n == 0 || l.net.reaches(l.port) {
			return n, err
		}
		l.held = append(l.held, b[:n]...)
	}
	for !l.net.reaches(l.port) {
		if end := l.until.Load(); end > 0 && time.Now().UnixNano() >= end {
			return 0, os.ErrDeadlineExceeded
		}
		if l.closed.Load() {
			return 0, net.ErrClosed
		}
		time.Sleep(tick)
	}
	n := copy(b, l.held)
	l.held = l.held[n:]
	return n, nil
}

// Write sends b, or keeps it until the link works.
func (l *link) Write(b []byte) (int, error) {
	l.writing.Lock()
	defer l.writing.Unlock()
	if len(l.pending) == 0 && l.net.reaches(l.port) {
		return l.Conn.Write(b)
	}
	if len(l.pending) == 0 {
		l.flushed.Go(l.flush)
	}
	l.pending = append(l.pending, b...)
	return len(b), nil
}

// flush sends what is pending once the link works.
func (l *link) flush() {
	for !l.net.reaches(l.port) {
		if l.closed.Load() {
			return
		}
		time.Sleep(tick)
	}
	l.writing.Lock()
	defer l.writing.Unlock()
	_, _ = l.Conn.Write(l.pending) // the next call fails as well
	l.pending = nil
}

// Close closes the connection, and loses what is pending.
func (l *link) Close() error {
	l.closed.Store(true)
	err := l.Conn.Close()
	l.flushed.Wait()
	return err
}

// SetDeadline sets the deadlines for reading and writing.
func (l *link) SetDeadline(t time.Time) error {
	l.setUntil(t)
	return l.Conn.SetDeadline(t)
}

// SetReadDeadline sets the deadline for reading.
func (l *link) SetReadDeadline(t time.Time) error {
	l.setUntil(t)
	return l.Conn.SetReadDeadline(t)
}

// setUntil notes the deadline for reading while the link is cut.
func (l *link) setUntil(t time.Time) {
	if t.IsZero() {
		l.until.Store(0)
		return
	}
	l.until.Store(max(1, t.UnixNano()))
}
