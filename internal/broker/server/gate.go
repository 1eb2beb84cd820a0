package server

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/foundation/cadence"
)

// Limits of the connections that have not authenticated yet, on each listener where clients have to.
const (
	// mostGuests is how many there may be. At the limit, the oldest one makes room for a new one.
	mostGuests = 1024
	// mostGuestsPerIP is how many one address may have. Further ones wait, because a proxy may have thousands of clients
	// behind it.
	mostGuestsPerIP = 256
	// mostWaiting is how many may wait. Beyond that, the address with the longest queue loses its newest one.
	mostWaiting = 4096
	// guestsPerSecond is how many failed connections an address may have a second before further ones wait.
	guestsPerSecond = 50
	// mostGuestBytes is how much memory their requests may take together, if these are larger than logins usually are. Beyond that, the oldest
	// of these connections is closed.
	mostGuestBytes = 32 << 20
	// longestHeld is how long a connection waits before it is refused. It is shorter than the timeouts of clients, so that
	// connections which they have given up do not enter, and count as failures.
	longestHeld = 5 * time.Second
)

// guest is a connection that has not authenticated yet.
type guest struct {
	from  netip.Addr
	since uint64
	close func()
	bytes int // of memory for its request; see hold

	refused bool          // it has lost its place in the queue
	moved   chan struct{} // has a value when it may be able to enter, or was refused
}

// visitor is what a gate knows of an address.
type visitor struct {
	guests int
	queue  []*guest // that wait to enter, oldest first
	rate   float64  // failures that it may still have; nobody enters below 1
	at     time.Time
}

// gate bounds the connections that have not authenticated yet, so that they cannot keep others from it. Those that do
// authenticate do not count against the rate of their address.
type gate struct {
	mu       sync.Mutex // guards what follows
	last     uint64
	bytes    int // of all guests
	waiting  int // in all queues
	guests   map[*guest]struct{}
	visitors map[netip.Addr]*visitor
	prune    int // number of visitors at which those are forgotten that do nothing
}

func newGate() *gate {
	return &gate{guests: map[*guest]struct{}{}, visitors: map[netip.Addr]*visitor{}, prune: mostGuests}
}

// network returns the address that a client's limits are counted for. Whoever has one IPv6 address has a whole network of them.
func network(ip netip.Addr) netip.Addr {
	if ip.Is6() {
		p, _ := ip.Prefix(64)
		return p.Addr()
	}
	return ip
}

// await returns once a connection may authenticate, which it then has to report to leave. It returns nil if the connection is
// refused, or ctx has ended. close is called if the connection has to make room later.
func (g *gate) await(ctx context.Context, ip netip.Addr, close func()) *guest {
	ctx, cancel := context.WithTimeout(ctx, longestHeld)
	defer cancel()

	n := g.arrive(ip, close)
	for {
		entered, wait := g.enter(n)
		switch {
		case entered:
			return n
		case wait == 0:
			return nil
		}

		select {
		case <-n.moved:
		case <-time.After(wait):
		case <-ctx.Done():
			g.giveUp(n)
			return nil
		}
	}
}

// arrive puts a connection at the end of its address's queue.
func (g *gate) arrive(ip netip.Addr, close func()) *guest {
	n := &guest{from: network(ip), close: close, moved: make(chan struct{}, 1)}
	if !n.from.IsValid() {
		return n
	}

	g.mu.Lock()
	defer g.mu.Unlock()

	longest := g.visitor(n.from)
	longest.queue = append(longest.queue, n)
	g.waiting++
	if g.waiting <= mostWaiting {
		return n
	}

	for _, v := range g.visitors {
		if len(v.queue) > len(longest.queue) {
			longest = v
		}
	}

	newest := longest.queue[len(longest.queue)-1]
	g.dequeue(newest)
	newest.refused = true
	cadence.Wake(newest.moved)
	return n
}

// enter makes a connection a guest if it is its turn. Otherwise it returns how long to wait, unless the connection's moved
// gets a value earlier. That is 0 if it is refused.
func (g *gate) enter(n *guest) (entered bool, wait time.Duration) {
	g.mu.Lock()
	if n.refused {
		g.mu.Unlock()
		return false, 0
	}

	if n.from.IsValid() {
		v := g.visitor(n.from)
		if wait := v.delay(n); wait > 0 {
			g.mu.Unlock()
			return false, wait
		}

		v.guests++
		g.dequeue(n)
	}

	var oldest *guest
	if len(g.guests) >= mostGuests {
		oldest = g.removeOldest(func(*guest) bool { return true })
	}
	g.last++
	n.since = g.last
	g.guests[n] = struct{}{}
	g.mu.Unlock()

	if oldest != nil {
		oldest.close()
	}
	return true, 0
}

// giveUp takes a connection out of its queue, unless it was refused.
func (g *gate) giveUp(n *guest) {
	g.mu.Lock()
	defer g.mu.Unlock()

	if !n.refused {
		g.dequeue(n)
	}
}

func (g *gate) dequeue(n *guest) {
	v := g.visitors[n.from]
	i := slices.Index(v.queue, n)
	v.queue = slices.Delete(v.queue, i, i+1)
	g.waiting--
	v.wakeFirst()
}

// hold notes how much memory the request of a connection takes. Others may have to make room for it.
func (g *gate) hold(n *guest, bytes int) {
	var closing []*guest
	g.mu.Lock()
	if _, ok := g.guests[n]; ok {
		g.bytes += bytes - n.bytes
		for n.bytes = bytes; g.bytes > mostGuestBytes; {
			oldest := g.removeOldest(func(o *guest) bool { return o != n && o.bytes > 0 })
			if oldest == nil {
				break
			}
			closing = append(closing, oldest)
		}
	}
	g.mu.Unlock()
	for _, o := range closing {
		o.close()
	}
}

// removeOldest forgets the oldest guest of a kind, and returns it, or nil if there is none.
func (g *gate) removeOldest(kind func(*guest) bool) (oldest *guest) {
	for o := range g.guests {
		if kind(o) && (oldest == nil || o.since < oldest.since) {
			oldest = o
		}
	}
	g.remove(oldest)
	return oldest
}

// failed counts a client that had authenticated and could not do so again like one that never has. Otherwise a user could guess the passwords
// of others as fast as the network is.
func (g *gate) failed(ip netip.Addr) {
	g.mu.Lock()
	defer g.mu.Unlock()

	g.countFailure(network(ip))
}

func (g *gate) countFailure(ip netip.Addr) {
	if ip.IsValid() {
		g.visitor(ip).rate--
	}
}

// leave takes a connection off the counts, which has authenticated or ended.
func (g *gate) leave(n *guest, authenticated bool) {
	g.mu.Lock()
	defer g.mu.Unlock()

	if !authenticated {
		g.countFailure(n.from)
	}
	g.remove(n)
}

// remove forgets a guest unless that has happened already.
func (g *gate) remove(n *guest) {
	if _, ok := g.guests[n]; !ok {
		return
	}
	delete(g.guests, n)
	g.bytes -= n.bytes
	if v := g.visitors[n.from]; v != nil {
		v.guests--
		v.wakeFirst()
	}
}

// visitor returns what is known of an address.
func (g *gate) visitor(ip netip.Addr) *visitor {
	now := time.Now()
	if len(g.visitors) >= g.prune {
		for ip, v := range g.visitors {
			if v.refill(now); v.guests == 0 && len(v.queue) == 0 && v.rate == guestsPerSecond {
				delete(g.visitors, ip)
			}
		}
		g.prune = max(mostGuests, 2*len(g.visitors))
	}
	v := g.visitors[ip]
	if v == nil {
		v = &visitor{rate: guestsPerSecond, at: now}
		g.visitors[ip] = v
	}
	v.refill(now)
	return v
}

// delay returns how long a connection in the queue has to wait, unless it is woken.
func (v *visitor) delay(n *guest) time.Duration {
	switch {
	case v.queue[0] != n, v.guests >= mostGuestsPerIP:
		return longestHeld
	case v.rate < 1:
		return time.Duration((1-v.rate)/guestsPerSecond*float64(time.Second)) + 1
	}
	return 0
}

func (v *visitor) wakeFirst() {
	if len(v.queue) > 0 {
		cadence.Wake(v.queue[0].moved)
	}
}

func (v *visitor) refill(now time.Time) {
	if d := now.Sub(v.at); d > 0 {
		v.rate = min(v.rate+d.Seconds()*guestsPerSecond, guestsPerSecond)
	}
	v.at = now
}
