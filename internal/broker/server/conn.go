package server

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"net"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/protocol/wire"
)

const (
	// apiVersions is the key of ApiVersions, which is answered in any version (KIP-511).
	apiVersions = 18
	// maxReply is the largest size that a frame can have.
	maxReply = math.MaxInt32
	// mostCalls is how many calls are handled together at most.
	mostCalls = 256
	// mostGathered is how many bytes of replies are collected before they are sent.
	mostGathered = 256 << 10
	// youngWakes is how often a new connection moves to a fresh goroutine before it waits. Otherwise a
	// connection that goes idle after its first calls would keep the stack that they needed.
	youngWakes = 2
)

// conn is a connection. One goroutine, the reader, reads, handles and writes. While replies are parked, the writing
// side belongs to whoever runs the completer. The reader hands it over by setting comp, and the completer hands it
// back by clearing comp, both under mu. So nobody writes while holding a lock.
type conn struct {
	rpc.Conn // what the APIs see
	s        *Server
	l        *listener
	nc       net.Conn
	raw      syscall.RawConn // nil if the connection is not a socket, or uses TLS
	under    *hurried        // the socket below TLS; nil if there is none
	from     candidate       // as it was admitted
	guest    *guestConn      // nil unless it is logging in
	since    time.Time       // when it was accepted

	// The reader's own.
	readFn     func(fd uintptr) bool // tryRead, made once
	readErr    error
	in         *buffer // what was read and has not been handled; nil while idle
	r, w       int     // in.b[r:w] has bytes
	work       *work   // nil while idle
	want       int     // how much to read next
	trust      int     // size of the last large frame
	now        time.Time
	clock      int64     // when bytes came or the last calls were handled, by the server's clock
	arrived    int64     // when the bytes that are being handled came
	parking    bool      // comp was set and may still be
	privileged bool      // may go over the budget until its frame is complete
	fresh      bool      // this goroutine has not handled anything yet
	broken     bool      // a handler panicked
	wakes      uint8     // up to youngWakes
	outdated   bool      // it has used an outdated version of an API
	defects    []*defect // of its library, until a call shows that they matter

	moves   atomic.Uint32            // how often it left its goroutine to another connection
	active  atomic.Int64             // when bytes last came or went, by the server's clock
	held    atomic.Int64             // bytes of replies that wait for the client
	holding atomic.Int64             // since when there are any, or when the client last took one, by the server's clock
	mute    atomic.Int64             // not to be read before, by the server's clock (KIP-219)
	state   atomic.Int32             // for the sweep
	sending atomic.Bool              // for the sweep
	who     atomic.Pointer[identity] // sender of the last request; set by the reader
	cause   atomic.Pointer[closing]  // why a goroutine other than the reader closed the connection; the first one counts

	mu     sync.Mutex // guards what follows
	comp   *completer // has the writing side; nil when the reader does
	ending bool       // the reader is cleaning up
	alarm  alarm
}

// internal reports whether another node calls, which clients must not starve.
func (c *conn) internal() bool { return c.l.Internal || c.Node.Load() }

// What a connection is doing, for the sweep.
const (
	stateBusy    int32 = iota // handling, or waiting for its replies
	stateIdle                 // waiting for the first byte of a frame, on a stack that has grown
	stateFresh                // the same on a fresh stack
	statePartial              // waiting for the rest of a frame
	stateStarved              // waiting for memory
	stateMuted                // waiting because the client is throttled
)

// work is what a connection needs only while it has something to do.
type work struct {
	calls   []rpc.Call
	run     []*rpc.Reply // replies of the calls that are being handled
	out     []outgoing   // complete or parked, and not yet sent or queued
	free    []*rpc.Reply
	sender  sender
	scratch any // rpc.Conn's
}

var (
	errKicked = errors.New("kicked")
	errWoken  = errors.New("nothing to read, and others to wake")
	errMoved  = errors.New("the connection goes on in another goroutine")
	errBudget = errors.New("the budget has no memory left for a request")
)

// early says that a request has to wait until the listener serves other APIs, because this one may be among them.
type early struct{ next <-chan struct{} }

func (early) Error() string { return "the API is not served yet" }

// closing is the reason why Klamm closes a connection.
type closing struct {
	reason string
	attrs  []any
	quiet  bool               // not worth a warning
	count  prometheus.Counter // counts it; nil for none
}

func (e *closing) Error() string { return e.reason }

// run serves the connection until it ends or moves to a fresh goroutine.
func (c *conn) run() {
	var err error
	defer func() {
		if p := recover(); p != nil {
			c.broken = true
			c.finish(c.panicked(p))
			return
		}
		if err != errKicked && err != errMoved {
			c.finish(err)
		}
	}()
	for {
		err = c.fill()
		if err == errKicked || err == nil && c.wakes < youngWakes {
			if err == nil {
				if err = c.serve(); err != nil {
					return
				}
				c.wakes++
				err = errKicked
			}
			c.rest()
			c.fresh = true
			go c.run()
			return
		}
		if err == nil {
			err = c.serve()
		}
		if err != nil {
			return
		}
	}
}

// fill waits for bytes and reads some.
func (c *conn) fill() error {
	if err := c.obey(); err != nil {
		return err
	}
	for {
		err := c.read()
		switch {
		case err == nil:
			// A parked reply may have been sent meanwhile, and clients that do not know throttling ask again at once.
			if err := c.obey(); err != nil {
				return err
			}
			c.state.Store(stateBusy)
			c.now = time.Now()
			c.arrived = int64(c.now.Sub(c.s.began))
			c.active.Store(c.arrived)
			c.clock = c.arrived
			return nil
		case err == errWoken:
			if !c.help() {
				return errMoved
			}
		case err == errBudget:
			if err := c.awaitRequestMemory(); err != nil {
				return err
			}
		case errors.Is(err, os.ErrDeadlineExceeded):
			if c.s.stopping.Load() {
				return errStopped
			}
			c.nc.SetReadDeadline(time.Time{})
			if c.s.stopping.Load() {
				return errStopped
			}
			c.want = c.least()
			return errKicked
		default:
			return err
		}
	}
}

// muteFor has the client throttled for d from now on, or longer if it is already.
func (c *conn) muteFor(d time.Duration, now int64) {
	if until := now + int64(d); d > 0 && until > c.mute.Load() {
		c.mute.Store(until)
		c.Did.Delayed(time.Now().Add(d))
	}
}

// obey waits while the client is throttled.
func (c *conn) obey() error {
	for {
		until := c.mute.Load()
		if until == 0 {
			return nil
		}
		c.rest()
		c.state.Store(stateMuted)
		if err := c.sleep(time.Duration(until - c.s.clock())); err != nil {
			return err
		}
		c.mute.CompareAndSwap(until, 0)
	}
}

func (c *conn) read() error {
	c.readErr = nil
	if c.raw != nil {
		if err := c.raw.Read(c.readFn); err != nil {
			return err
		}
		return c.readErr
	}
	if c.under != nil {
		return c.readSecure()
	}
	c.rest()
	p, err := c.space()
	if err != nil {
		return err
	}
	n, err := c.nc.Read(p)
	if n > 0 {
		c.filled(n, len(p))
		return nil
	}
	if err == nil {
		err = io.ErrNoProgress
	}
	return err
}

// readSecure reads through TLS, which returns one record at a time. It gives the buffer back if it has to wait.
func (c *conn) readSecure() error {
	for {
		p, err := c.space()
		if err != nil {
			return err
		}
		n := 0
		for n < len(p) && err == nil {
			var m int
			m, err = c.nc.Read(p[n:])
			n += m
		}
		switch {
		case n > 0: // an error comes again
			c.filled(n, len(p))
			return nil
		case err != notYet{}:
			return err
		case len(c.Woken) > 0:
			return errWoken
		}
		c.rest()
		if err := c.under.await(); err != nil {
			return err
		}
	}
}

// space returns memory for the next read, at least one byte.
func (c *conn) space() ([]byte, error) {
	have, need, end := c.w-c.r, c.want, math.MaxInt
	if have >= 4 {
		// serve has refused sizes beyond the limit.
		frame := 4 + int(binary.BigEndian.Uint32(c.in.b[c.r:]))
		if frame >= large {
			end = frame + extra
			need = min(end, max(normal, 2*have, min(c.trust, mostTrusted)+extra))
		} else {
			need = max(need, min(frame, max(normal, 2*have)))
		}
	}
	pool := c.s.budget
	if have == 0 {
		c.r, c.w = 0, 0
	}
	switch {
	case c.in == nil:
		if c.in = pool.get(need, nil); c.in == nil {
			c.in = pool.get(tiny, nil)
		}
	case len(c.in.b)-c.r >= need:
	case len(c.in.b) >= need:
		c.compact()
	default:
		if b := pool.get(need, c.in); b != nil {
			c.move(b)
		} else if c.privileged || c.internal() {
			c.move(pool.force(need))
		} else if c.compact(); have == len(c.in.b) {
			return nil, errBudget
		}
	}
	stop := len(c.in.b)
	if end < stop-c.r {
		stop = c.r + end
	}
	return c.in.b[c.w:stop], nil
}

// compact moves the unhandled bytes to the front of the buffer.
func (c *conn) compact() {
	if c.r > 0 {
		c.r, c.w = 0, copy(c.in.b, c.in.b[c.r:c.w])
	}
}

// move continues with another buffer.
func (c *conn) move(to *buffer) {
	c.r, c.w = 0, copy(to.b, c.in.b[c.r:c.w])
	c.s.budget.put(c.in)
	c.in = to
}

// filled notes that n bytes were read into the memory that space returned.
func (c *conn) filled(n, offered int) {
	c.w += n
	c.Did.Received(n)
	switch {
	case n == offered && offered >= c.want:
		c.want = max(c.want, min(2*c.want, c.s.readAhead))
	case n < c.want/4 && c.want > c.least():
		c.want /= 2
	}
}

// least is how much a connection reads at first. If it is not a socket, it needs a buffer even while it waits, so
// that is a tiny one.
func (c *conn) least() int {
	if c.raw == nil && c.under == nil {
		return tiny
	}
	return normal
}

// rest gives back whatever the connection does not need while it waits, after waking those that wait for its last calls.
func (c *conn) rest() {
	c.wakeOthers()
	have := c.w - c.r
	state := statePartial
	switch {
	case have == 0:
		if state = stateIdle; c.fresh {
			state = stateFresh
		}
		if c.in != nil {
			c.s.budget.put(c.in)
			c.in, c.r, c.w = nil, 0, 0
		}
	case have <= tiny && len(c.in.b) > tiny:
		c.move(c.s.budget.get(tiny, c.in))
	case have <= small && len(c.in.b) > small:
		if b := c.s.budget.get(small, c.in); b != nil {
			c.move(b)
		}
	}
	if w := c.work; w != nil {
		w.scratch, c.Scratch = c.Scratch, nil
		c.work = nil
		c.s.works.Put(w)
	}
	c.state.Store(state)
}

// awaitRequestMemory waits until there is memory for more of a request.
func (c *conn) awaitRequestMemory() error {
	return c.awaitMemory(c.s.budget.exhausted, c.s.budget.privilege, "request")
}

// awaitReplyMemory waits until slow clients have taken enough replies to leave memory for another one.
func (c *conn) awaitReplyMemory() error {
	if err := c.flush(); err != nil {
		return err
	}
	for c.s.budget.crowded() {
		if err := c.awaitMemory(c.s.budget.crowded, nil, "reply"); err != nil {
			return err
		}
	}
	c.state.Store(stateBusy)
	return nil
}

// awaitMemory waits while the budget is short, until some of it is given back or the connection gets the
// privilege to go over the limit. What the memory is for is said in the log if there is none in time.
func (c *conn) awaitMemory(short func() bool, privilege chan<- struct{}, what string) error {
	c.wakeOthers()
	b := c.s.budget
	b.waiting.Add(1)
	defer b.waiting.Add(-1)
	freed := b.await()
	if !short() {
		return nil
	}
	// Connections that keep memory without using it are closed earlier than those that wait for it.
	t := time.NewTimer(3 * c.s.budgetTimeout)
	defer t.Stop()
	c.state.Store(stateStarved)
	select {
	case <-freed:
		return nil
	case privilege <- struct{}{}:
		c.privileged = true
		return nil
	case <-t.C:
		return &closing{
			reason: "no memory was left for a " + what + "; raise queued.max.request.bytes, or have clients send and fetch less at a time",
			attrs:  []any{"budget_bytes", b.limit}, count: c.s.metrics.refused.budget,
		}
	case <-c.s.stopped:
		return errStopped
	}
}

// resign lets another connection go over the budget.
func (c *conn) resign() {
	if c.privileged {
		c.privileged = false
		<-c.s.budget.privilege
	}
}

// sleep waits for d, or until the server stops.
func (c *conn) sleep(d time.Duration) error {
	if d <= 0 {
		return nil
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-c.s.stopped:
		return errStopped
	}
}

// serve handles every complete frame that has been read.
func (c *conn) serve() error {
	if c.work == nil {
		c.work = c.s.works.Get().(*work)
		c.Scratch = c.work.scratch
	}
	w := c.work
	for {
		api, err := c.collect()
		if len(w.calls) == 0 {
			if c.w-c.r < normal {
				c.resign()
			}
			if e := c.flush(); e != nil {
				return e
			}
			if e, ok := err.(early); ok {
				if err = c.awaitAPIs(e.next); err == nil {
					continue
				}
			}
			return err
		}
		if err := c.handle(api); err != nil {
			return err
		}
	}
}

// collect fills work.calls with the next consecutive calls of one API. An error is about the frame after
// them; it is returned again when that frame is the first.
func (c *conn) collect() (*servedAPI, error) {
	w := c.work
	w.calls = w.calls[:0]
	var first *servedAPI
	apis := c.l.apis.Load()
	for len(w.calls) < mostCalls && c.w-c.r >= 4 {
		if err := c.checkSize(); err != nil {
			return first, err
		}
		size := int(binary.BigEndian.Uint32(c.in.b[c.r:]))
		if c.w-c.r-4 < size {
			break
		}
		frame := c.in.b[c.r+4 : c.r+4+size : c.r+4+size]
		h, body, err := wire.ReadHeader(frame)
		api := apis.of(h.Key)
		switch {
		case api == nil && apis.next != nil:
			return first, early{apis.next}
		case api == nil:
			err = c.unsupported(h, "")
		case h.Version < api.Min || h.Version > api.Max:
			if h.Key == apiVersions {
				if err != nil {
					body, err = nil, nil
				}
			} else {
				err = c.unsupported(h, api.Name)
			}
		case err != nil:
			err = &closing{
				reason: "the header of a request cannot be read",
				attrs:  []any{"api", api.Name, "version", h.Version, "error", err}, count: c.s.metrics.refused.header,
			}
		}
		if err != nil {
			return first, err
		}
		if first == nil {
			first = api
		} else if first != api {
			break
		}
		w.calls = append(w.calls, rpc.Call{Conn: &c.Conn, Header: h, Body: body, Arrived: c.now})
		c.r += 4 + size
		if size >= large {
			c.trust = size + 4
		}
	}
	return first, nil
}

// awaitAPIs waits until the listener serves other APIs than before.
func (c *conn) awaitAPIs(next <-chan struct{}) error {
	c.wakeOthers()
	select {
	case <-next:
		return nil
	case <-c.s.stopped:
		return errStopped
	}
}

// checkSize refuses a frame that is too small or too large to be a request, before it gets any memory.
func (c *conn) checkSize() error {
	if c.w-c.r < 4 {
		return nil
	}
	b := c.in.b[c.r:c.w]
	size := int32(binary.BigEndian.Uint32(b))
	if size >= 8 && int64(size) <= int64(c.s.maxRequest) {
		return nil
	}
	return &closing{reason: misuse(b, "the request is larger than socket.request.max.bytes"), attrs: []any{"size", size, "limit", c.s.maxRequest}, count: c.s.metrics.refused.size}
}

// misuse says what is wrong with a frame that begins with b, whose size is not allowed: it is too large, or no frame at all.
func misuse(b []byte, tooLarge string) string {
	switch {
	case b[0] == 0x16 && b[1] == 3:
		return "the client uses TLS and this listener does not; set security.protocol=PLAINTEXT in the client, or SASL_PLAINTEXT"
	case string(b[:4]) == "GET " || string(b[:4]) == "POST" || string(b[:4]) == "HEAD" || string(b[:4]) == "PUT ":
		return "the client sent an HTTP request, and this listener is for Kafka clients; metrics and health pages are at admin.listener"
	case int32(binary.BigEndian.Uint32(b)) >= 8:
		return tooLarge
	}
	return "the frame size is invalid"
}

func (c *conn) unsupported(h wire.Header, name string) error {
	reason := "this version of the API is not supported"
	if name == "" {
		reason = "this listener does not serve the API"
		if a, ok := wire.APIOf(h.Key); ok {
			name = a.Name
		}
	}
	return &closing{
		reason: reason,
		attrs:  []any{"api_key", h.Key, "api", name, "version", h.Version, "client_id", strings.Clone(h.ClientID)},
		count:  c.s.metrics.refused.api,
	}
}

// handle answers work.calls, all of one API.
func (c *conn) handle(api *servedAPI) error {
	c.wakeOthers()
	if c.Login.IsRevoked() {
		return c.s.revocation()
	}
	if c.ended(api) {
		return &closing{reason: "the client did not authenticate again in time (connections.max.reauth.ms)", quiet: true, count: c.s.metrics.refused.login}
	}
	if api.largest.Load() > 0 && !c.internal() && c.s.budget.crowded() {
		if err := c.awaitReplyMemory(); err != nil {
			return err
		}
	}
	w := c.work
	c.fresh = false
	for i := range w.calls {
		h := &w.calls[i].Header
		r := w.reply(c.s)
		r.Buf = wire.AppendResponseHeader(append(r.Buf, 0, 0, 0, 0), h.Key, h.Version, h.CorrelationID)
		w.run = append(w.run, r)
	}
	ends := false // whether a reply ends the connection
	c.Did.Called(api.Key, w.calls[len(w.calls)-1].Header.Version, len(w.calls), c.now)
	t := c.timing(api)
	if api.Run != nil {
		if api.Blocks {
			if err := c.flush(); err != nil {
				return err
			}
			t.began = c.clock
		}
		api.Run(c.s.ctx, w.calls, w.run)
		t.handled = c.tick()
		for i, r := range w.run {
			ends = ends || r.Close
			t.version = w.calls[i].Header.Version
			w.out = append(w.out, outgoing{Reply: r, t: t.until(r)})
		}
	} else {
		size := 0
		for i := 0; i < len(w.run) && !ends; i++ {
			if api.Blocks || size >= mostGathered {
				if err := c.flush(); err != nil {
					return err
				}
				size = 0
			}
			r := w.run[i]
			t.began = c.clock
			c.answer(api, &w.calls[i], r)
			t.handled, t.version = c.tick(), w.calls[i].Header.Version
			w.out = append(w.out, outgoing{Reply: r, t: t.until(r)})
			w.run[i] = nil
			size += r.Size()
			ends = r.Close
		}
	}
	// Calls after one that ends the connection are not handled.
	clear(w.run)
	w.run = w.run[:0]
	clear(w.calls)
	w.calls = w.calls[:0]
	if api.Blocks {
		c.active.Store(c.clock)
	}
	if api.Key == apiVersions {
		c.identify(t.who.client)
	}
	if ends || len(w.out) >= mostCalls {
		return c.flush()
	}
	return nil
}

// answer calls the handler of one call. The memory that the reply may need is reserved meanwhile: many handlers
// can be under way at once, each interrupted by others.
func (c *conn) answer(api *servedAPI, call *rpc.Call, r *rpc.Reply) {
	defer c.s.budget.release(c.s.budget.reserve(api, r))
	api.Handle(c.s.ctx, call, r)
}

// flush sends the replies in work.out. From the first parked one on, it leaves them to the completer.
func (c *conn) flush() error {
	w := c.work
	if len(w.out) == 0 {
		return nil
	}
	if c.parking {
		c.mu.Lock()
		k := c.comp
		if k != nil {
			k.add(w.out)
			k.awaited = k.full()
			full := k.awaited
			c.mu.Unlock()
			clear(w.out)
			w.out = w.out[:0]
			if full {
				return c.awaitRoom(k)
			}
			return nil
		}
		c.mu.Unlock()
		c.parking = false
	}
	done := 0
	for done < len(w.out) && w.out[done].Parked() == nil {
		done++
	}
	if done > 0 {
		ready := w.out[:done]
		c.lighten(ready)
		// What was handled last was handled just now.
		w.sender.host = c
		ended, err := c.send(&w.sender, ready, c.clock)
		w.sender.host = nil
		c.clock = ended
		for i := range ready {
			r := ready[i].Reply
			r.Release()
			w.keep(c.s, r)
		}
		n := copy(w.out, w.out[done:])
		clear(w.out[n:])
		w.out = w.out[:n]
		if err != nil {
			return err
		}
	}
	if len(w.out) == 0 {
		return nil
	}
	k := c.s.completers.Get().(*completer)
	k.c, k.running, k.sender.host = c, true, c
	k.add(w.out)
	clear(w.out)
	w.out = w.out[:0]
	c.mu.Lock()
	c.comp = k
	c.mu.Unlock()
	c.parking = true
	k.run()
	return nil
}

// lighten gives the read buffer back before it sends replies that a slow client may take long to read.
func (c *conn) lighten(replies []outgoing) {
	if c.r < c.w || c.in == nil || len(c.work.calls) > 0 {
		return
	}
	size := 0
	for i := range replies {
		size += replies[i].Size()
	}
	if size > gathered {
		c.s.budget.put(c.in)
		c.in, c.r, c.w = nil, 0, 0
	}
}

// awaitRoom waits until the completer has sent some of its replies.
func (c *conn) awaitRoom(k *completer) error {
	c.wakeOthers()
	for {
		c.mu.Lock()
		own := c.comp == k
		failed := own && k.failed
		full := own && k.full()
		k.awaited = full && !failed
		c.mu.Unlock()
		if failed {
			return net.ErrClosed
		}
		if !full {
			return nil
		}
		select {
		case <-k.room:
		case <-c.s.stopped:
			return errStopped
		}
	}
}

// send sends complete replies. Their memory counts in the budget until the client has taken them.
func (c *conn) send(o *sender, replies []outgoing, began int64) (ended int64, err error) {
	held := 0
	for i := range replies {
		held += replies[i].held()
	}
	c.hold(held, began)
	ended, err = c.write(o, replies, began)
	c.holding.Store(ended)
	c.release(held)
	return ended, err
}

// hold counts memory that replies keep from now on, by the server's clock. A little is not worth counting.
func (c *conn) hold(n int, now int64) {
	if n <= tiny {
		return
	}
	if c.held.Load() == 0 {
		c.holding.Store(now)
	}
	c.held.Add(int64(n))
	c.s.budget.hold(n)
}

// release ends what hold began.
func (c *conn) release(n int) {
	if n <= tiny {
		return
	}
	c.held.Add(-int64(n))
	c.s.budget.release(n)
}

// write writes complete replies together, and returns an error if one of them ends the connection. began and
// ended are times of the server's clock.
func (c *conn) write(o *sender, replies []outgoing, began int64) (ended int64, err error) {
	c.sending.Store(true)
	defer c.sending.Store(false)
	o.begin(c)
	var last error
	var throttle time.Duration
	for i := range replies {
		r := replies[i].Reply
		if !r.Silent {
			if err := o.reply(r); err != nil {
				o.end()
				return c.s.clock(), err
			}
		}
		throttle = max(throttle, r.Throttle)
		if r.Close {
			last = &closing{reason: "the reply to a request ends the connection", attrs: []any{"why", r.Reason}}
			break
		}
	}
	c.muteFor(throttle, c.s.clock()) // before the client can send the next request
	err = o.flush()
	ended = c.s.clock()
	if o.sent > 0 {
		c.l.sent.Add(float64(o.sent))
		c.Did.Sent(o.sent)
	}
	o.end()
	c.muteFor(throttle, ended)
	if err != nil {
		return ended, err
	}
	c.s.metrics.requests.record(replies, began, ended)
	c.tellSlow(replies, began, ended)
	return ended, last
}

// reply returns an empty reply.
func (w *work) reply(s *Server) *rpc.Reply {
	if n := len(w.free); n > 0 {
		r := w.free[n-1]
		w.free = w.free[:n-1]
		return r
	}
	return s.replies.Get().(*rpc.Reply)
}

// keep keeps a reply for reuse. Its ranges have been released.
func (w *work) keep(s *Server, r *rpc.Reply) {
	if cap(r.Buf) <= mostKept && len(w.free) < mostFree {
		r.Reset()
		w.free = append(w.free, r)
		return
	}
	s.recycle(r)
}

// mostKept is the capacity of the largest reply that is kept for reuse, and mostFree how many work keeps.
const (
	mostKept = 16 << 10
	mostFree = 64
)

// finish ends the connection for the reason err.
func (c *conn) finish(err error) {
	c.wakeOthers()
	c.mu.Lock()
	k := c.comp
	c.ending = true
	c.mu.Unlock()
	if k != nil && err == errStopped {
		k.drain() // requests that were accepted are answered, as long as the stop waits
	}
	if key, _, _, called := c.Did.Last(); err == errStopped && (!called || key == apiVersions) {
		reset(c.nc)
	}
	c.nc.Close()
	if k != nil {
		k.drop()
	}
	if t := c.alarm.timer; t != nil {
		t.Stop()
	}
	if w := c.work; w != nil {
		for _, r := range w.run {
			if r != nil {
				drop(r)
			}
		}
		dropAll(w.out)
		clear(w.out)
		w.run, w.calls, w.out = w.run[:0], w.calls[:0], w.out[:0]
	}
	c.resign()
	c.r, c.w = 0, 0
	if c.broken {
		// The handler may have left its memory in any state, and references to the buffer, so
		// neither is used again.
		c.work, c.Scratch = nil, nil
		if c.in != nil {
			c.s.budget.forget(c.in)
			c.in = nil
		}
	}
	c.rest()
	if a, ok := c.Attach.(io.Closer); ok {
		a.Close()
	}
	if c.Login != nil && c.Login.Failed() != nil {
		c.s.metrics.refused.login.Inc()
		c.l.gate.failed(c.from.ip)
	}
	c.report(err)
	c.s.leave(c)
}

// reset ends a new connection as if the process had died, so that clients connect again. If a connection is closed in the usual
// way before their first real request, some assume that their login was refused, and tell the application.
func reset(nc net.Conn) {
	if t, ok := nc.(interface{ SetLinger(sec int) error }); ok {
		_ = t.SetLinger(0) // otherwise it ends as usual
	}
}

// dropAll ends replies that will not be sent.
func dropAll(replies []outgoing) {
	for i := range replies {
		drop(replies[i].Reply)
	}
}

// drop ends a reply that will not be sent.
func drop(r *rpc.Reply) {
	if p := r.Parked(); p != nil {
		p.Drop()
	}
	r.Release()
}

// panicked notes that a handler panicked.
func (c *conn) panicked(p any) error {
	c.s.metrics.panics.Inc()
	c.s.log.Error("a request handler panicked; its connection is closed", append(c.about(), "event", "handler_panicked", "panic", p, "stack", string(debug.Stack()))...)
	return &closing{reason: "a request handler panicked", quiet: true}
}

// report says why the connection ended.
func (c *conn) report(err error) {
	e := c.cause.Load()
	if e == nil {
		if !errors.As(err, &e) {
			e = &closing{reason: "the client closed it", quiet: true}
			if err != nil && err != io.EOF {
				e.reason = err.Error()
			}
		}
	}
	if e.count != nil {
		e.count.Inc()
	}
	// That a client left is normal. That it was closed may be something to look into.
	level, event := slog.LevelWarn, "connection_closed"
	if e.quiet {
		level, event = slog.LevelDebug, "disconnect"
	} else if !c.s.warnings.allow(time.Now()) {
		level = slog.LevelDebug
	}
	if ctx := context.Background(); c.s.log.Enabled(ctx, level) {
		c.s.log.Log(ctx, level, "connection closed", slices.Concat([]any{"event", event}, c.about(), []any{"open_ms", time.Since(c.since).Milliseconds(), "reason", e.reason}, e.attrs)...)
	}
}

// about names the connection in a log line.
func (c *conn) about() []any {
	who := c.who.Load()
	if who == nil {
		who = &identity{}
	}
	return []any{"listener", c.Listener, "remote", fmt.Sprint(c.Remote), "connection", c.ID, "client_id", who.client, "software", who.software.Name, "software_version", who.software.Version}
}

func putSize(b []byte, n int) { binary.BigEndian.PutUint32(b, uint32(n)) }
