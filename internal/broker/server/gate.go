package server

import (
	"container/list"
	"context"
	"net/netip"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/foundation/backoff"
)

// Limits of the connections that have not authenticated yet, on each listener where clients have to.
const (
	// mostGuests is how many may authenticate at a time. Further ones wait.
	mostGuests = 1024
	// mostGuestsPerIP is how many of them one address may have. A proxy may have thousands of clients behind it.
	mostGuestsPerIP = 768
	// mostGuestBytes is how much memory their requests may take together, if these are larger than logins usually are.
	// Beyond that, the oldest of these connections is closed.
	mostGuestBytes = 32 << 20

	// mostWaiting is how many may be silent or queued. Each has a goroutine, and no buffer.
	mostWaiting = 20_000
	// longestHeld is how long a connection is queued before it is refused. Few clients wait longer.
	longestHeld = 30 * time.Second

	// mostStalled is how many more guests there may be that have passed their place on. They may still finish, because a
	// client on a busy host can pause for seconds. Closing it would only make it come again.
	mostStalled = 3072
)

// Limits of failed logins.
//
// Nothing tells a good client from one that guesses before its password is checked, so whatever holds back the logins of an
// address holds back its good clients too. Therefore the answers to failures are delayed first. Clients with an old password
// wait for them, and so slow down to the rate. Only an address that goes on failing regardless has its logins held back.
const (
	// failuresPerSecond is the rate at which the failures of an address are forgotten.
	failuresPerSecond = 50
	// mostFailures is how many an address may have before its connections stay queued.
	mostFailures = 30 * failuresPerSecond
	// mostExcessFailures is how far the logins that are under way can take an address beyond that.
	mostExcessFailures = 256
	// longestFailureDelay is shorter than the request timeout of Java's clients, so that they still learn the reason.
	longestFailureDelay = 25 * time.Second
	// mostDelayed is how many answers may be delayed at a time, and mostDelayedBytes how large each request may be.
	mostDelayed      = 2048
	mostDelayedBytes = 16 << 10
)

// guest is a connection that has not authenticated yet. The gate's mu guards the fields from in on.
type guest struct {
	from     netip.Addr
	close    func()
	dequeued chan struct{} // closed when it leaves its queue

	in      *list.List // gate.silent, a visitor's queue, gate.guests, or nil
	element *list.Element
	bytes   int  // of memory for its request; see hold
	stalled bool // it is in gate.guests, and has passed its place on
}

// visitor is what a gate knows of an address.
type visitor struct {
	guests    int       // that have not stalled
	queue     list.List // of *guest, oldest first
	scheduled bool      // it is in gate.turns, or a timer will schedule it again
	failures  float64   // that were not forgotten yet at the time at
	at        time.Time
}

// gate bounds the connections that have not authenticated yet, so that they cannot keep others from it.
//
// A connection is silent until its first byte arrives, and is in nobody's way. Then it joins the queue of its address. The
// addresses take turns to enter. A guest that has entered keeps its place as long as it makes progress.
type gate struct {
	mu       sync.Mutex // guards what follows
	silent   list.List  // of *guest, oldest first
	guests   list.List  // of *guest that have entered, oldest first
	turns    list.List  // of *visitor that wait for a place among the guests
	queued   int        // in all queues
	delayed  int        // answers to failed logins
	bytes    int        // of all guests
	stalled  int        // of the guests
	busyAt   time.Time  // when a connection last had to queue
	visitors map[netip.Addr]*visitor
	prune    int // number of visitors at which the idle ones are forgotten
}

func newGate() *gate {
	return &gate{visitors: map[netip.Addr]*visitor{}, prune: mostGuests}
}

// network returns the address that a client's limits are counted for. Whoever has one IPv6 address has a whole network of them.
func network(ip netip.Addr) netip.Addr {
	if ip.Is6() {
		p, _ := ip.Prefix(64)
		return p.Addr()
	}
	return ip
}

// arrive adds a silent connection, which has to be reported to leave. close is called if it has to make room.
func (g *gate) arrive(ip netip.Addr, close func()) *guest {
	n := &guest{from: network(ip), close: close, dequeued: make(chan struct{})}

	g.mu.Lock()
	n.join(&g.silent)
	g.mu.Unlock()

	g.shed(mostWaiting)
	return n
}

// shed closes a silent or queued connection if there are more than limit, and reports whether it has.
func (g *gate) shed(limit int) bool {
	g.mu.Lock()
	if g.silent.Len()+g.queued <= limit {
		g.mu.Unlock()
		return false
	}

	// Every client is silent at first, so full queues must leave the newest connections time for their first byte.
	victim := g.silent.Front()
	if g.silent.Len() <= limit/8 {
		victim = g.longestQueue().Back()
	}
	n := victim.Value.(*guest)
	g.remove(n)
	g.mu.Unlock()

	n.close()
	return true
}

// await queues a connection that has sent something, and returns true once it may authenticate. It returns false if the
// connection is refused, or ctx has ended.
func (g *gate) await(ctx context.Context, n *guest) bool {
	g.mu.Lock()
	if n.in == nil {
		g.mu.Unlock()
		return false
	}

	g.remove(n)
	v := g.visitor(n.from)
	n.join(&v.queue)
	g.queued++
	g.advance(v)
	if n.in != &g.guests {
		g.busyAt = time.Now()
	}
	g.mu.Unlock()

	select {
	case <-n.dequeued:
	case <-time.After(longestHeld):
	case <-ctx.Done():
	}

	g.mu.Lock()
	defer g.mu.Unlock()

	if n.in != &g.guests {
		g.remove(n)
	}
	return n.in != nil
}

// busy reports whether a connection that had to queue may still be logging in.
func (g *gate) busy() bool {
	g.mu.Lock()
	defer g.mu.Unlock()

	return time.Since(g.busyAt) < longestHeld+busyTimeout
}

// stall passes the place of a slow guest on, if another connection needs it. It returns false if a place is needed, and
// too many guests have stalled already.
func (g *gate) stall(n *guest) bool {
	g.mu.Lock()
	defer g.mu.Unlock()

	v := g.visitor(n.from)
	switch {
	case n.in == nil, g.turns.Len() == 0 && v.queue.Len() == 0:
		return true
	case n.stalled:
		// There must be room for all guests that may stall next. Guests ask at different times, so with room for only one,
		// just one place could become free in each stallCheckInterval.
		return g.stalled <= mostStalled-mostGuests
	case g.stalled >= mostStalled:
		return false
	}

	n.stalled = true
	g.stalled++
	v.guests--
	g.advance(v)
	return true
}

// hold notes how much memory the request of a connection takes. Others may have to make room for it.
func (g *gate) hold(n *guest, bytes int) {
	g.mu.Lock()
	if n.in == nil {
		g.mu.Unlock()
		return
	}

	g.bytes += bytes - n.bytes
	n.bytes = bytes

	var closing []*guest
	for e := g.guests.Front(); e != nil && g.bytes > mostGuestBytes; {
		other := e.Value.(*guest)
		e = e.Next()
		if other != n && other.bytes > 0 {
			g.remove(other)
			closing = append(closing, other)
		}
	}
	g.mu.Unlock()

	for _, other := range closing {
		other.close()
	}
}

// reject removes a guest whose credentials are wrong, and returns when it may be told so.
func (g *gate) reject(ctx context.Context, n *guest) {
	g.mu.Lock()
	ahead := g.countFailure(n.from) - failuresPerSecond
	g.remove(n)
	if ahead <= 0 || g.delayed >= mostDelayed || n.bytes > mostDelayedBytes {
		g.mu.Unlock()
		return
	}
	g.delayed++
	g.mu.Unlock()

	backoff.Sleep(ctx, min(time.Duration(ahead)*time.Second/failuresPerSecond, longestFailureDelay))

	g.mu.Lock()
	g.delayed--
	g.mu.Unlock()
}

// failed counts a client that had authenticated and could not do so again like one that never has. Otherwise a user could
// guess the passwords of others as fast as the network is.
func (g *gate) failed(ip netip.Addr) {
	g.mu.Lock()
	defer g.mu.Unlock()

	g.countFailure(network(ip))
}

// loginOutcome is how a connection leaves the gate.
type loginOutcome int8

const (
	loginSucceeded loginOutcome = iota
	loginBroken                 // counts as a failure of its address
	loginAbandoned              // the client or the server has given up because of the queue
)

// leave takes a connection off the counts. Its outcome only matters if it still has its place among the guests.
func (g *gate) leave(n *guest, outcome loginOutcome) {
	g.mu.Lock()
	defer g.mu.Unlock()

	if outcome == loginBroken && n.in == &g.guests && !n.stalled {
		g.countFailure(n.from)
	}
	g.remove(n)
}

// countFailure returns the failures of an address with the new one. mu is held, as in all methods that follow.
func (g *gate) countFailure(ip netip.Addr) float64 {
	if !ip.IsValid() {
		return 0
	}

	v := g.visitor(ip)
	v.failures++
	return v.failures
}

// remove takes a connection out of its list, if it is in one.
func (g *gate) remove(n *guest) {
	from := n.in
	if from == nil {
		return
	}
	from.Remove(n.element)
	n.in = nil
	g.bytes -= n.bytes

	switch {
	case from == &g.silent:
	case n.stalled:
		g.stalled--
	case from == &g.guests:
		v := g.visitors[n.from]
		v.guests--
		g.advance(v)
	default:
		close(n.dequeued)
		g.queued--
	}
}

// advance lets queued connections enter while there is room, after an address has changed.
func (g *gate) advance(changed *visitor) {
	g.schedule(changed)

	for g.turns.Len() > 0 && g.guests.Len()-g.stalled < mostGuests {
		v := g.turns.Remove(g.turns.Front()).(*visitor)
		v.scheduled = false

		if v.queue.Len() > 0 && !v.throttled() {
			n := v.queue.Front().Value.(*guest)
			g.remove(n)
			n.join(&g.guests)
			v.guests++
		}
		g.schedule(v)
	}
}

// schedule gives an address a turn if it needs one. One with too many guests is scheduled when the next of them leaves.
func (g *gate) schedule(v *visitor) {
	if v.scheduled || v.queue.Len() == 0 || v.guests >= mostGuestsPerIP {
		return
	}

	v.scheduled = true
	if !v.throttled() {
		g.turns.PushBack(v)
		return
	}

	time.AfterFunc(time.Second/failuresPerSecond, func() {
		g.mu.Lock()
		defer g.mu.Unlock()

		v.scheduled = false
		g.advance(v)
	})
}

func (g *gate) longestQueue() (longest *list.List) {
	for _, v := range g.visitors {
		if longest == nil || v.queue.Len() > longest.Len() {
			longest = &v.queue
		}
	}
	return longest
}

// visitor returns what is known of an address.
func (g *gate) visitor(ip netip.Addr) *visitor {
	now := time.Now()
	if len(g.visitors) >= g.prune {
		for ip, v := range g.visitors {
			v.forgetFailures(now)
			if v.guests == 0 && v.queue.Len() == 0 && v.failures == 0 {
				delete(g.visitors, ip)
			}
		}
		g.prune = max(mostGuests, 2*len(g.visitors))
	}

	v := g.visitors[ip]
	if v == nil {
		v = &visitor{at: now}
		g.visitors[ip] = v
	}
	v.forgetFailures(now)
	return v
}

// throttled reports whether the address has failed too often for another login. Each of its guests may still fail too.
func (v *visitor) throttled() bool {
	v.forgetFailures(time.Now())
	return v.failures+1 > mostFailures || v.failures+float64(v.guests)+1 > mostFailures+mostExcessFailures
}

func (v *visitor) forgetFailures(now time.Time) {
	v.failures = max(v.failures-now.Sub(v.at).Seconds()*failuresPerSecond, 0)
	v.at = now
}

func (n *guest) join(l *list.List) {
	n.in = l
	n.element = l.PushBack(n)
}
