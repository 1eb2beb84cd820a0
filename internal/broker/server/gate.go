package server

import (
	"net/netip"
	"sync"
	"time"
)

// Limits of the connections that have not authenticated yet, on each listener where clients have to.
const (
	// mostGuests is how many there may be. At the limit, the oldest one makes room for a new one.
	mostGuests = 1024
	// mostGuestsPerIP is how many one address may have.
	mostGuestsPerIP = 256
	// guestsPerSecond is how many failed connections an address may have a second before further ones wait.
	guestsPerSecond = 50
	// mostGuestBytes is how much memory their requests may take together, if these are larger than logins usually are. Beyond that, the oldest
	// of these connections is closed.
	mostGuestBytes = 32 << 20
	// longestHeld is how long a connection waits for that at most; one that would have to wait longer is refused.
	longestHeld = 5 * time.Second
)

// guest is a connection that has not authenticated yet.
type guest struct {
	from  netip.Addr
	since uint64
	close func()
	bytes int // of memory for its request; see hold
}

// visitor is what a gate knows of an address.
type visitor struct {
	guests int
	rate   float64 // connections that it may still make; below zero while some wait
	at     time.Time
}

// gate bounds the connections that have not authenticated yet, so that they cannot keep others from it. Those that do
// authenticate do not count against the rate of their address.
type gate struct {
	mu       sync.Mutex // guards what follows
	last     uint64
	bytes    int // of all guests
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

// enter counts a connection, and returns how long it has to wait before anything is read from it. It returns nil if the address has
// too many. close is called if the connection has to make room.
func (g *gate) enter(ip netip.Addr, now time.Time, close func()) (*guest, time.Duration) {
	g.mu.Lock()
	v := &visitor{}
	if ip = network(ip); ip.IsValid() {
		v = g.visitor(ip, now)
	}
	if v.guests >= mostGuestsPerIP || v.rate <= 1-guestsPerSecond*longestHeld.Seconds() && ip.IsValid() {
		g.mu.Unlock()
		return nil, 0
	}
	var oldest *guest
	if len(g.guests) >= mostGuests {
		oldest = g.removeOldest(func(*guest) bool { return true })
	}
	g.last++
	n := &guest{from: ip, since: g.last, close: close}
	g.guests[n] = struct{}{}
	var wait time.Duration
	if ip.IsValid() {
		v.guests++
		if v.rate--; v.rate < 0 {
			wait = time.Duration(-v.rate / guestsPerSecond * float64(time.Second))
		}
	}
	g.mu.Unlock()
	if oldest != nil {
		oldest.close()
	}
	return n, wait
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
func (g *gate) failed(ip netip.Addr, now time.Time) {
	if ip = network(ip); !ip.IsValid() {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.visitor(ip, now).rate--
}

// leave takes a connection off the counts, which has authenticated or ended.
func (g *gate) leave(n *guest, authenticated bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.remove(n)
	if v := g.visitors[n.from]; v != nil && authenticated {
		v.rate = min(v.rate+1, guestsPerSecond)
	}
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
	}
}

// visitor returns what is known of an address.
func (g *gate) visitor(ip netip.Addr, now time.Time) *visitor {
	if len(g.visitors) >= g.prune {
		for ip, v := range g.visitors {
			if v.refill(now); v.guests == 0 && v.rate == guestsPerSecond {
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

func (v *visitor) refill(now time.Time) {
	if d := now.Sub(v.at); d > 0 {
		v.rate = min(v.rate+d.Seconds()*guestsPerSecond, guestsPerSecond)
	}
	v.at = now
}
