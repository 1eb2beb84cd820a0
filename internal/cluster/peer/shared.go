package peer

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/protocol/wire"
)

// shared is a connection for many callers. Their requests are queued, written together, and answered in order. One goroutine
// connects and writes, another one reads.
type shared struct {
	c      *Client
	lane   lane
	ctx    context.Context // ends with the connection; the cause says why
	cancel context.CancelCauseFunc
	wake   chan struct{} // has a value when there is something to do for the writer
	known  chan struct{} // closed when versions is set
	worked atomic.Bool   // it was connected

	versions versions

	mu     sync.Mutex // guards what follows
	queue  []*call    // not yet written
	sent   []*call    // in the order of the responses; also those whose callers have given up
	asked  bool       // for the versions
	closed bool
	last   int32     // correlation id
	heard  time.Time // when the last response came
}

// call is a request and, once done is closed, its response. The connection's lock guards the fields until then.
type call struct {
	key, version int16
	frame        []byte
	id           int32
	state        state
	begun        time.Time // when it was written
	left         bool      // the caller has given up
	internal     bool      // asks for the versions
	done         chan struct{}
	body         []byte
	err          error
}

// state says how far a request has got.
type state int

const (
	queued  state = iota
	writing       // some or all of it may have arrived
	partial       // the connection ended before all of it was written
)

func newShared(c *Client, l lane) *shared {
	s := &shared{c: c, lane: l, wake: make(chan struct{}, 1), known: make(chan struct{})}
	s.ctx, s.cancel = context.WithCancelCause(c.base)
	return s
}

// calls returns the number of callers that wait.
func (s *shared) calls() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.waiting()
}

// waiting is calls; mu must be held.
func (s *shared) waiting() (n int) {
	for _, list := range [][]*call{s.queue, s.sent} {
		for _, c := range list {
			if !c.left {
				n++
			}
		}
	}
	return n
}

// call sends a request in the highest version that both nodes know, and waits for the response.
func (s *shared) call(ctx context.Context, q wire.Message) (wire.Message, error) {
	version := int16(0)
	if q.Key() < wire.FirstPrivate {
		var err error
		if version, err = s.version(ctx, q.Key()); err != nil {
			return nil, unsent(err)
		}
	}
	c, err := s.send(q, version, false)
	if err != nil {
		return nil, err
	}
	select {
	case <-c.done:
	case <-ctx.Done():
		if gone, written := s.leave(c); gone && written {
			return nil, ctx.Err()
		} else if gone {
			return nil, unsent(ctx.Err())
		}
		<-c.done // the response has just arrived
	}
	if c.err != nil {
		return nil, c.err
	}
	response, d := wire.NewResponse(q.Key()), wire.NewDecoder(c.body)
	if response.Decode(&d, version); d.Err() != nil {
		return nil, d.Err()
	}
	return response, nil
}

// version returns the version to use for an API. The first caller asks the other node for its versions.
func (s *shared) version(ctx context.Context, key int16) (int16, error) {
	s.mu.Lock()
	ask := !s.asked
	s.asked = true
	s.mu.Unlock()
	if ask {
		if _, err := s.send(askVersions(), versionOfAPIVersions, true); err != nil {
			return 0, err
		}
	}
	select {
	case <-s.known:
		return s.versions.of(key)
	case <-s.ctx.Done():
		return 0, context.Cause(s.ctx)
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}

// send queues a request of a caller, or an internal one.
func (s *shared) send(q wire.Message, version int16, internal bool) (*call, error) {
	c := &call{key: q.Key(), version: version, internal: internal, done: make(chan struct{})}
	c.frame = appendRequest(nil, q, version, 0, s.c.o.ClientID)
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return nil, unsent(context.Cause(s.ctx))
	}
	s.last++
	c.id = s.last
	binary.BigEndian.PutUint32(c.frame[8:], uint32(c.id))
	s.queue = append(s.queue, c)
	s.mu.Unlock()
	s.poke()
	return c, nil
}

// poke wakes the writer.
func (s *shared) poke() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// leave ends the wait of a caller. It returns whether the call was still waiting, and whether it was written. If the
// connection is silent, later calls use another one; the remaining callers keep this one until all have left.
func (s *shared) leave(c *call) (gone, written bool) {
	s.mu.Lock()
	if !slices.Contains(s.queue, c) && !slices.Contains(s.sent, c) {
		s.mu.Unlock()
		return false, true
	}
	c.left = true
	written = c.state != queued
	if !written {
		s.queue = slices.DeleteFunc(s.queue, func(other *call) bool { return other == c })
	}
	last := c.begun
	if s.heard.After(last) {
		last = s.heard
	}
	stuck := written && time.Since(last) >= silence
	s.mu.Unlock()
	if stuck {
		s.c.forget(s)
	}
	s.poke() // the writer closes connections that nobody needs
	return true, written
}

// run connects, and writes requests until the connection ends.
func (s *shared) run() {
	nc, err := s.c.dial(s.ctx, s.lane.addr)
	if err != nil {
		s.end(err)
		return
	}
	s.worked.Store(true)
	var reader sync.WaitGroup
	reader.Go(func() { s.cancel(s.read(nc)) })
	stop := context.AfterFunc(s.ctx, func() { nc.Close() })
	s.end(s.write(nc))
	stop()
	nc.Close()
	reader.Wait()
}

// write writes what is queued until the connection ends, and returns the reason.
func (s *shared) write(nc net.Conn) error {
	idle := time.NewTimer(idleTimeout)
	defer idle.Stop()
	for {
		select {
		case <-s.wake:
		case <-s.ctx.Done():
			return context.Cause(s.ctx)
		case <-idle.C:
			if s.retire(true) {
				return errIdle
			}
			idle.Reset(idleTimeout)
			continue
		}
		idle.Reset(idleTimeout)
		batch := s.take()
		if len(batch) == 0 {
			if s.retire(false) {
				return errIdle
			}
			continue
		}
		if n, err := writeFrames(nc, batch); err != nil {
			s.torn(batch, n)
			return err
		}
	}
}

// writeFrames writes the requests of a batch together, and returns how many bytes were written.
func writeFrames(nc net.Conn, batch []*call) (int64, error) {
	if len(batch) == 1 { // a node's connections have a cheaper Write than their writev
		n, err := nc.Write(batch[0].frame)
		return int64(n), err
	}

	frames := make(net.Buffers, len(batch))
	for i, c := range batch {
		frames[i] = c.frame
	}
	return frames.WriteTo(nc)
}

// errIdle is why connections end that nobody uses.
var errIdle = errors.New("the connection was idle")

// take returns the queued calls, which are about to be written.
func (s *shared) take() []*call {
	s.mu.Lock()
	defer s.mu.Unlock()
	batch, now := s.queue, time.Now()
	s.queue = nil
	for _, c := range batch {
		c.state, c.begun = writing, now
	}
	s.sent = append(s.sent, batch...)
	return batch
}

// torn notes that only n bytes of a batch were written.
func (s *shared) torn(batch []*call, n int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range batch {
		if n -= int64(len(c.frame)); n < 0 {
			c.state = partial
		}
	}
}

// retire ends the use of a connection that nobody waits for: an idle one, or one that new calls no longer use. It returns
// false if the connection is needed.
func (s *shared) retire(idle bool) bool {
	s.c.mu.Lock()
	defer s.c.mu.Unlock()
	current := s.c.shared[s.lane] == s
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.waiting() > 0 || current && !idle {
		return false
	}
	if current {
		delete(s.c.shared, s.lane)
	}
	s.closed = true
	return true
}

// read completes calls until the connection ends, and returns the reason.
func (s *shared) read(nc net.Conn) error {
	r := bufio.NewReaderSize(nc, 512)
	for {
		size := make([]byte, 4, 128)
		if _, err := io.ReadFull(r, size); err != nil {
			if err == io.EOF {
				return errClosed
			}
			return err
		}
		frame, err := readFrame(r, size)
		if err != nil {
			return err
		}
		c := s.next()
		if c == nil {
			return errors.New("there is a response without a request")
		}
		body, err := readResponse(frame, c.key, c.version, c.id)
		if err == nil && c.internal {
			if s.versions, err = readVersions(body); err == nil {
				s.c.guess.learn(s.versions)
				close(s.known)
			}
		}
		if err != nil {
			c.err = err
			close(c.done)
			return err
		}
		c.body = body
		close(c.done)
	}
}

// errClosed is why calls fail whose connection the other node has closed.
var errClosed = fmt.Errorf("the connection was closed: %w", io.EOF)

// next returns the call that the next response belongs to, or nil.
func (s *shared) next() *call {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.sent) == 0 {
		return nil
	}
	c := s.sent[0]
	s.sent[0] = nil
	s.sent = s.sent[1:]
	s.heard = time.Now()
	return c
}

// end fails all calls.
func (s *shared) end(err error) {
	s.c.forget(s)
	s.cancel(err)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	cause := context.Cause(s.ctx)
	for _, c := range slices.Concat(s.sent, s.queue) {
		if c.err = cause; c.state != writing {
			c.err = unsent(cause)
		}
		close(c.done)
	}
	s.sent, s.queue = nil, nil
}
