package server

import (
	"net/netip"
	"testing"
	"time"
)

// Case 55 of the failure catalogue: whoever fails to log in again and again has to wait, and finally is refused. Those who do log in
// never wait.
func TestFailedLoginsAreLimitedByAddress(t *testing.T) {
	g, now := newGate(), time.Unix(1000, 0)
	bad, good := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")
	var waits []time.Duration
	refused := 0
	for range 1000 {
		n, wait := g.enter(bad, now, nil)
		if n == nil {
			refused++
			continue
		}
		waits = append(waits, wait)
		g.leave(n, false)
	}
	if len(waits) < guestsPerSecond || waits[guestsPerSecond-1] != 0 || waits[len(waits)-1] < longestHeld-time.Second || waits[len(waits)-1] > longestHeld || refused < 500 {
		t.Errorf("%d admitted, the last one after %v; %d refused", len(waits), waits[len(waits)-1], refused)
	}
	for range 1000 {
		n, wait := g.enter(good, now, nil)
		if n == nil || wait > 0 {
			t.Fatalf("a client that logs in waits %v", wait)
		}
		g.leave(n, true)
	}
	if n, wait := g.enter(bad, now.Add(10*time.Second), nil); n == nil || wait > 0 {
		t.Errorf("after ten quiet seconds a client still waits %v", wait)
	}
}

// Who has logged in and then guesses the password of another user gets no further than others do.
func TestFailuresAfterALoginCountToo(t *testing.T) {
	g, now, ip := newGate(), time.Unix(1000, 0), netip.MustParseAddr("10.0.0.1")
	for i := range 2 * guestsPerSecond {
		n, wait := g.enter(ip, now, nil)
		if n == nil || wait > 0 != (i >= guestsPerSecond) {
			t.Fatalf("login %d waits %v", i, wait)
		}
		g.leave(n, true)
		g.failed(ip, now)
	}
}

func TestLargeLoginsMakeRoomForOthers(t *testing.T) {
	g, now := newGate(), time.Unix(1000, 0)
	const large = mostGuestBytes / 4
	closed := []int{}
	var all []*guest
	for i := range 10 {
		n, _ := g.enter(netip.AddrFrom4([4]byte{10, 0, 0, byte(i)}), now, func() { closed = append(closed, i) })
		all = append(all, n)
		if i%2 == 0 { // the others are small
			g.hold(n, large/2)
			g.hold(n, large)
		}
	}
	if len(closed) != 1 || closed[0] != 0 {
		t.Errorf("closed %v, want the oldest large one", closed)
	}
	g.hold(all[8], 2*mostGuestBytes) // whatever sasl.server.max.receive.size allows
	if len(closed) != 4 || g.bytes != 2*mostGuestBytes {
		t.Errorf("closed %v, and %d bytes are left", closed, g.bytes)
	}
	for _, n := range all {
		g.leave(n, true)
	}
	if g.bytes != 0 {
		t.Errorf("%d bytes are left after all have gone", g.bytes)
	}
}

func TestConnectionsThatDoNotLogInMakeRoomForOthers(t *testing.T) {
	g, now := newGate(), time.Unix(1000, 0)
	closed := []int{}
	ip := netip.MustParseAddr("2001:db8::1")
	for i := range mostGuests + 3 {
		if i%100 == 0 {
			ip = netip.AddrFrom16([16]byte{0x20, 1, 13, 0xb8, byte(i / 100)})
			now = now.Add(time.Minute)
		}
		ip = ip.Next() // the same network
		if n, _ := g.enter(ip, now, func() { closed = append(closed, i) }); n == nil {
			t.Fatalf("connection %d was refused", i)
		}
	}
	if len(closed) != 3 || closed[0] != 0 || closed[2] != 2 {
		t.Errorf("closed %v, want the three oldest", closed)
	}
	refused := 0
	for i := range 2 * mostGuestsPerIP {
		if n, _ := g.enter(ip, now.Add(time.Duration(i)*time.Minute), func() {}); n == nil {
			refused++
		}
	}
	if refused < mostGuestsPerIP {
		t.Errorf("%d refused of one network", refused)
	}
	if len(g.guests) != mostGuests {
		t.Errorf("%d connections are counted, want %d", len(g.guests), mostGuests)
	}
}
