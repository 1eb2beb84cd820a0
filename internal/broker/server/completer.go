package server

import (
	"errors"
	"time"

	"github.com/klamm/klamm/internal/broker/rpc"
)

const (
	// mostOutstanding is how many replies of a connection may wait behind a parked one. Then it is no longer read.
	mostOutstanding = 512
	// mostOutstandingBytes is how many bytes of complete replies may wait there.
	mostOutstandingBytes = 4 << 20
)

// completer has the parked replies of one connection and those behind them, and finishes and sends them in order.
// It exists while there are any, and the writing side of the connection belongs to it during that time.
//
// It is run by the goroutine that parks a reply, and later by the one that wakes it. While the oldest reply waits,
// nobody runs it, so a waiting reply costs no goroutine.
type completer struct {
	c    *conn
	loop func() // run, for a new goroutine; made once

	// Guarded by the connection's mu.
	queue   []outgoing // queue[head:] are outstanding
	head    int
	bytes   int  // memory of those in the queue that were complete when they came
	running bool // a goroutine runs it
	woken   bool // the oldest reply has to be asked again
	failed  bool // nothing can be sent any more
	awaited bool // the reader waits for room

	// Of the goroutine that runs it.
	asked    bool       // the oldest reply knows whom to wake
	ended    bool       // it was told that the server is stopping
	waits    string     // what it waits for
	out      []outgoing // finished, to be sent
	gathered int        // bytes in out
	helped   int        // bytes that were sent since it runs
	sender   sender

	room   chan struct{} // receives a value when there may be room in the queue
	rested chan struct{} // receives a value when nobody runs it any more and the connection is ending
}

func newCompleter() *completer {
	k := &completer{room: make(chan struct{}, 1), rested: make(chan struct{}, 1)}
	k.loop = func() {
		growStack(0)
		k.run()
	}
	return k
}

// growStack gives a new goroutine the stack that completing a reply needs. That is cheap while the stack is empty. Later
// the runtime would have to adjust a dozen frames, and do so twice.
//
//go:noinline
func growStack(i int) byte {
	var room [5 << 10]byte
	return room[i]
}

// add appends to the queue.
func (k *completer) add(replies []outgoing) {
	if k.head > 0 && k.head*2 >= len(k.queue) {
		n := copy(k.queue, k.queue[k.head:])
		clear(k.queue[n:])
		k.queue, k.head = k.queue[:n], 0
	}
	for _, o := range replies {
		if p := o.Parked(); p == nil {
			o.kept = o.held()
			k.bytes += o.kept
		} else if h, ok := p.(rpc.Holding); ok {
			o.kept = h.Held()
		}
		k.c.hold(o.kept, k.c.clock)
		k.queue = append(k.queue, o)
	}
}

func (k *completer) full() bool {
	return len(k.queue)-k.head >= mostOutstanding || k.bytes >= mostOutstandingBytes
}

// held is the memory that a complete reply keeps until it is sent.
func (o *outgoing) held() int {
	n := len(o.Buf)
	for i := range o.Ranges {
		n += len(o.Ranges[i].Bytes)
	}
	if n > largeReply && !o.t.api.Fits && int64(n) > o.t.api.largest.Load() {
		o.t.api.largest.Store(int64(n))
	}
	return n
}

// Wake implements rpc.Waker: the oldest parked reply may be able to finish.
func (c *conn) Wake() {
	if k := c.claim(); k != nil {
		go k.loop()
	}
}

// claim returns the completer if there is one and nobody runs it. The caller then has to. Otherwise the goroutine
// that runs it asks the oldest reply again.
func (c *conn) claim() *completer {
	c.mu.Lock()
	defer c.mu.Unlock()
	k := c.comp
	if k == nil || k.failed {
		return nil
	}
	if k.running {
		k.woken = true
		return nil
	}
	k.running = true
	return k
}

// run completes and sends replies until the oldest one has to wait, or none is outstanding.
func (k *completer) run() {
	defer func() {
		if p := recover(); p != nil {
			k.fail(k.c.panicked(p))
		}
	}()
	for {
		r, api := k.first()
		if r == nil {
			if len(k.out) > 0 {
				if !k.flush() {
					return
				}
			} else if k.end() {
				return
			}
			continue
		}
		var answered int64
		if p := r.Parked(); p != nil {
			now := time.Now()
			if !k.ask(api, p, r, now) {
				if len(k.out) > 0 && !k.flush() || k.rest(p.Deadline()) {
					return
				}
				continue
			}
			answered = int64(now.Sub(k.c.s.began))
		}
		k.take(r, answered)
		if k.gathered += r.Size(); k.gathered >= mostGathered || len(k.out) >= mostCalls || r.Close {
			if !k.flush() {
				return
			}
		}
	}
}

// first returns the oldest outstanding reply and its API, or nil.
func (k *completer) first() (*rpc.Reply, *servedAPI) {
	k.c.mu.Lock()
	defer k.c.mu.Unlock()
	k.woken = false
	if k.head == len(k.queue) {
		return nil, nil
	}
	o := &k.queue[k.head]
	return o.Reply, o.t.api
}

// ask tries to finish the oldest reply, with memory reserved as in conn.answer. If the server is stopping, it ends
// the wait, if the reply allows that.
func (k *completer) ask(api *servedAPI, p rpc.Parked, r *rpc.Reply, now time.Time) bool {
	defer k.c.s.budget.release(k.c.s.budget.reserve(api, r))
	first := !k.asked
	if first {
		k.asked = true
		p.Await(k.c)
	}
	if p.Finish(r, now) {
		return true
	}
	if w, ok := p.(rpc.Waiting); ok && first {
		k.waits = w.WaitsFor()
	}
	if k.ended || !k.c.s.stopping.Load() {
		return false
	}
	k.ended = true
	long, ok := p.(rpc.Ending)
	return ok && long.End(r)
}

// take moves the oldest reply to out. answered is when it was finished, by the server's clock, or 0 if it was
// complete when it came.
func (k *completer) take(r *rpc.Reply, answered int64) {
	k.c.mu.Lock()
	o := k.queue[k.head]
	k.queue[k.head] = outgoing{}
	k.head++
	if r.Parked() == nil {
		k.bytes -= o.kept
	}
	k.c.release(o.kept)
	if k.awaited {
		k.tellRoom()
	}
	k.c.mu.Unlock()
	if answered != 0 {
		o.t.answered, o.t.waits = answered, k.waits
	}
	k.asked, k.ended, k.waits = false, false, ""
	k.out = append(k.out, o)
}

// tellRoom wakes the reader that waits for room.
func (k *completer) tellRoom() {
	select {
	case k.room <- struct{}{}:
	default:
	}
}

// flush sends out; it reports false when the completer has failed.
func (k *completer) flush() bool {
	if k.helped += k.gathered; k.helped > mostGathered && k.sender.host != k.c {
		k.sender.release()
	}
	// The reply may have been parked for longer than a connection may be idle.
	now := k.c.s.clock()
	k.c.active.Store(now)
	_, err := k.c.send(&k.sender, k.out, now)
	for i := range k.out {
		r := k.out[i].Reply
		r.Release()
		k.c.s.recycle(r)
	}
	clear(k.out)
	k.out, k.gathered = k.out[:0], 0
	if err != nil {
		k.fail(err)
	}
	return err == nil
}

// rest stops running until the oldest reply wakes the completer or its deadline has come. It reports false if the
// reply was woken already.
func (k *completer) rest(deadline time.Time) bool {
	c := k.c
	c.mu.Lock()
	defer c.mu.Unlock()
	if k.woken {
		return false
	}
	if !deadline.IsZero() {
		c.alarm.set(c, deadline)
	}
	k.leave()
	return true
}

// leave ends the work of the goroutine that runs the completer. The connection's mu is held.
func (k *completer) leave() {
	k.running, k.sender.host, k.helped = false, nil, 0
	if k.c.ending {
		select {
		case k.rested <- struct{}{}:
		default:
		}
	}
}

// end gives the writing side back when nothing is outstanding, and reports whether it did.
func (k *completer) end() bool {
	c := k.c
	c.mu.Lock()
	if k.head < len(k.queue) {
		c.mu.Unlock()
		return false
	}
	k.queue, k.head, k.bytes = k.queue[:0], 0, 0
	k.leave()
	if c.ending {
		c.mu.Unlock()
		return true
	}
	c.comp = nil
	awaited := k.awaited
	c.mu.Unlock()
	if awaited {
		// The reader still looks at it: it is not used again.
		k.tellRoom()
		return true
	}
	k.c = nil
	c.s.completers.Put(k)
	return true
}

// fail closes the connection. The reader notices, and cleans up.
func (k *completer) fail(err error) {
	c := k.c
	var e *closing
	if errors.As(err, &e) {
		c.cause.CompareAndSwap(nil, e)
	}
	for i := range k.out {
		k.out[i].Release()
	}
	k.out = nil
	c.nc.Close()
	c.mu.Lock()
	k.failed = true
	k.tellRoom()
	k.leave()
	c.mu.Unlock()
}

// drain waits until everything outstanding has been sent, or the server no longer waits for that.
func (k *completer) drain() {
	for {
		k.c.mu.Lock()
		done := !k.running && (k.failed || k.head == len(k.queue))
		k.c.mu.Unlock()
		if done {
			return
		}
		select {
		case <-k.rested:
		case <-k.c.s.killed:
			return
		}
	}
}

// drop ends the replies that are outstanding. The connection is closed and ending.
func (k *completer) drop() {
	c := k.c
	c.mu.Lock()
	k.failed = true
	for k.running {
		c.mu.Unlock()
		<-k.rested
		c.mu.Lock()
	}
	rest := k.queue[k.head:]
	k.queue, k.head = nil, 0
	c.mu.Unlock()
	for i := range rest {
		c.release(rest[i].kept)
	}
	dropAll(rest)
}

// alarm wakes a connection's completer at the deadline of its oldest reply. Clients that poll have a new deadline
// with every request, so the timer is not moved to a later one: it goes off too early, and is set again.
type alarm struct {
	timer *time.Timer
	at    time.Time // when it goes off; zero if it is not set
}

// set makes the alarm go off at the deadline or earlier. The connection's mu is held.
func (a *alarm) set(c *conn, deadline time.Time) {
	if !a.at.IsZero() && !a.at.After(deadline) {
		return
	}
	a.at = deadline
	if a.timer == nil {
		a.timer = time.AfterFunc(time.Until(deadline), c.ring)
	} else {
		a.timer.Reset(time.Until(deadline))
	}
}

// ring is called when the alarm goes off.
func (c *conn) ring() {
	c.mu.Lock()
	c.alarm.at = time.Time{}
	c.mu.Unlock()
	if k := c.claim(); k != nil {
		k.run()
	}
}
