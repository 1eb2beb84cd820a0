package memnet

import (
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

// Conn is one end of a connection. It implements net.Conn, and CloseRead, CloseWrite and SetLinger like net.TCPConn.
// It is safe for concurrent use.
type Conn struct {
	local, remote Addr
	in, out       *stream
}

// Pipe returns the two ends of a new connection.
func Pipe() (*Conn, *Conn) { return pair("a", "b") }

// pair returns the two ends of a connection with the given names.
func pair(near, far Addr) (*Conn, *Conn) {
	there, back := newStream(), newStream()
	return &Conn{local: near, remote: far, in: back, out: there}, &Conn{local: far, remote: near, in: there, out: back}
}

// Read reads the available data, and blocks until there is at least one byte. It returns io.EOF after the
// peer has closed and all data has been read, os.ErrDeadlineExceeded after the deadline, and net.ErrClosed
// after this end is closed.
func (c *Conn) Read(p []byte) (int, error) {
	n, err := c.in.read(p)
	if err != nil && err != io.EOF {
		err = c.failed("read", err)
	}
	return n, err
}

// Write writes all of p, or returns how much it wrote before an error: EPIPE if the peer no longer reads,
// os.ErrDeadlineExceeded after the deadline, and net.ErrClosed after this end is closed. It blocks while
// the buffer between the two ends is full.
func (c *Conn) Write(p []byte) (int, error) {
	n, err := c.out.write(p)
	if err != nil {
		err = c.failed("write", err)
	}
	return n, err
}

// SetLinger says how Close ends the connection: 0 resets it, so that the peer loses what it has not read and gets ECONNRESET. Any other
// number of seconds has no effect.
func (c *Conn) SetLinger(sec int) error {
	c.out.mu.Lock()
	defer c.out.mu.Unlock()
	c.out.resets = sec == 0
	return nil
}

// Close closes both directions. The peer can still read what was written before, followed by io.EOF, unless SetLinger says otherwise.
func (c *Conn) Close() error {
	first := c.in.closeRead()
	c.out.closeWrite()
	if !first {
		return c.failed("close", net.ErrClosed)
	}
	return nil
}

// CloseWrite closes only the writing direction. The peer reads io.EOF and can still write.
func (c *Conn) CloseWrite() error {
	if !c.out.closeWrite() {
		return c.failed("close", net.ErrClosed)
	}
	return nil
}

// CloseRead discards what the peer has written. From then on, the peer's writes fail.
func (c *Conn) CloseRead() error {
	if !c.in.closeRead() {
		return c.failed("close", net.ErrClosed)
	}
	return nil
}

// LocalAddr returns the name of this end.
func (c *Conn) LocalAddr() net.Addr { return c.local }

// RemoteAddr returns the name of the other end.
func (c *Conn) RemoteAddr() net.Addr { return c.remote }

// SetDeadline sets the deadlines of Read and Write. The zero time means no deadline.
func (c *Conn) SetDeadline(t time.Time) error {
	c.in.setDeadline(&c.in.reader, t)
	c.out.setDeadline(&c.out.writer, t)
	return nil
}

// SetReadDeadline sets the deadline of Read, including calls that are already blocked.
func (c *Conn) SetReadDeadline(t time.Time) error {
	c.in.setDeadline(&c.in.reader, t)
	return nil
}

// SetWriteDeadline sets the deadline of Write, including calls that are already blocked.
func (c *Conn) SetWriteDeadline(t time.Time) error {
	c.out.setDeadline(&c.out.writer, t)
	return nil
}

// failed wraps an error as package net does.
func (c *Conn) failed(op string, err error) error {
	return &net.OpError{Op: op, Net: c.local.Network(), Source: c.local, Addr: c.remote, Err: err}
}

const (
	// mostBetween is the maximum number of bytes that are written but not yet read.
	mostBetween = 256 << 10
	// leastBetween is the initial size of a stream's buffer. A buffer larger than mostKept is freed when it
	// is empty.
	leastBetween = 4 << 10
	mostKept     = 64 << 10
)

// stream is one direction of a connection: a ring buffer that grows up to mostBetween.
type stream struct {
	mu             sync.Mutex // guards the fields below
	moved          sync.Cond  // signals changes to the fields below
	buf            []byte
	r, n           int  // buf[r:r+n] has the data, and wraps around
	busy           bool // a Write is in progress; others wait, so that its bytes stay together
	resets         bool // the end of the writer discards the data
	reader, writer end
}

// end is one side of a stream.
type end struct {
	closed bool
	late   bool // the deadline has passed
	timer  *time.Timer
	set    int // how often the deadline was set, so that outdated timers do nothing
}

// newStream returns an empty stream.
func newStream() *stream {
	s := new(stream)
	s.moved.L = &s.mu
	return s
}

// read reads up to len(p) bytes.
func (s *stream) read(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for {
		switch {
		case s.reader.closed:
			return 0, net.ErrClosed
		case s.reader.late:
			return 0, os.ErrDeadlineExceeded
		case len(p) == 0:
			return 0, nil
		case s.writer.closed && s.resets:
			return 0, os.NewSyscallError("read", syscall.ECONNRESET)
		case s.n > 0:
			return s.take(p), nil
		case s.writer.closed:
			return 0, io.EOF
		}
		s.moved.Wait()
	}
}

// take removes available data from the buffer; mu must be held.
func (s *stream) take(p []byte) int {
	done := 0
	for done < len(p) && s.n > 0 {
		k := copy(p[done:], s.buf[s.r:min(s.r+s.n, len(s.buf))])
		done += k
		s.n -= k
		if s.r += k; s.r == len(s.buf) {
			s.r = 0
		}
	}
	if s.n == 0 {
		s.r = 0
		if len(s.buf) > mostKept {
			s.buf = nil
		}
	}
	s.moved.Broadcast()
	return done
}

// write writes all of p to the stream.
func (s *stream) write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	done, mine := 0, false
	defer func() {
		if mine {
			s.busy = false
			s.moved.Broadcast()
		}
	}()
	for {
		switch {
		case s.writer.closed:
			return done, net.ErrClosed
		case s.writer.late:
			return done, os.ErrDeadlineExceeded
		case s.reader.closed:
			return done, os.NewSyscallError("write", syscall.EPIPE)
		case done == len(p):
			return done, nil
		case s.busy && !mine:
		case s.n < mostBetween:
			s.busy, mine = true, true
			done += s.put(p[done:])
			continue
		}
		s.moved.Wait()
	}
}

// put adds as much of p as fits in the buffer; mu must be held.
func (s *stream) put(p []byte) int {
	if want := min(s.n+len(p), mostBetween); want > len(s.buf) {
		size := max(leastBetween, len(s.buf))
		for size < want {
			size *= 2
		}
		grown := make([]byte, size)
		k := copy(grown, s.buf[s.r:min(s.r+s.n, len(s.buf))])
		copy(grown[k:], s.buf[:s.n-k])
		s.buf, s.r = grown, 0
	}
	done := 0
	for done < len(p) && s.n < len(s.buf) {
		at := s.r + s.n
		stop := len(s.buf)
		if at >= stop {
			at -= stop
			stop = s.r
		}
		k := copy(s.buf[at:stop], p[done:])
		done += k
		s.n += k
	}
	s.moved.Broadcast()
	return done
}

// closeRead discards the buffered data and everything written later. It returns false if that side was
// already closed.
func (s *stream) closeRead() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.reader.close() {
		return false
	}
	s.buf, s.r, s.n = nil, 0, 0
	s.moved.Broadcast()
	return true
}

// closeWrite ends the stream after the data already written. It returns false if that side was already
// closed.
func (s *stream) closeWrite() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.writer.close() {
		return false
	}
	s.moved.Broadcast()
	return true
}

// close closes one side and its timer; the stream's mu must be held.
func (e *end) close() bool {
	if e.closed {
		return false
	}
	e.closed = true
	e.stop()
	return true
}

// stop disables the side's timer; the stream's mu must be held.
func (e *end) stop() {
	e.set++
	if e.timer != nil {
		e.timer.Stop()
		e.timer = nil
	}
}

// setDeadline sets the deadline of one side of the stream. It has no effect if that side is closed.
func (s *stream) setDeadline(e *end, t time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e.closed {
		return
	}
	e.stop()
	e.late = false
	if t.IsZero() {
		return
	}
	if d := time.Until(t); d > 0 {
		set := e.set
		e.timer = time.AfterFunc(d, func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			if e.set == set {
				e.late = true
				s.moved.Broadcast()
			}
		})
		return
	}
	e.late = true
	s.moved.Broadcast()
}
