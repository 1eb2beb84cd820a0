package server

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// inBubble runs a test of a new gate in virtual time.
func inBubble(t *testing.T, test func(*testing.T, *gate)) {
	synctest.Test(t, func(t *testing.T) { test(t, newGate()) })
}

// enterGate returns the guest of a connection that speaks at once, or nil if it is refused.
func enterGate(ctx context.Context, g *gate, ip netip.Addr, close func()) *guest {
	if n := g.arrive(ip, close); g.await(ctx, n) {
		return n
	}
	return nil
}

// timedAwait also returns how long the connection has waited.
func timedAwait(t *testing.T, g *gate, ip netip.Addr) (*guest, time.Duration) {
	began := time.Now()
	n := enterGate(t.Context(), g, ip, func() {})
	return n, time.Since(began)
}

// Case 55 of the failure catalogue: whoever fails to log in again and again has to wait, and finally is refused. Those who do log in
// never wait.
func TestFailedLoginsAreLimitedByAddress(t *testing.T) {
	inBubble(t, func(t *testing.T, g *gate) {
		bad, good := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")

		var mu sync.Mutex
		var waits []time.Duration
		var all sync.WaitGroup
		for range 3 * mostFailures {
			all.Go(func() {
				if n, wait := timedAwait(t, g, bad); n != nil {
					g.leave(n, loginBroken)
					mu.Lock()
					defer mu.Unlock()
					waits = append(waits, wait)
				}
			})
			synctest.Wait()
		}

		for range 1000 {
			n, wait := timedAwait(t, g, good)
			if n == nil || wait > 0 {
				t.Fatalf("a client that logs in waits %v", wait)
			}
			g.leave(n, loginSucceeded)
		}

		all.Wait()
		const overshoot = (mostExcessFailures + 1) * time.Second / failuresPerSecond
		last, allowed := waits[len(waits)-1], mostFailures+mostExcessFailures+failuresPerSecond*int(longestHeld.Seconds())
		if waits[mostFailures-1] != 0 || last < longestHeld-overshoot || last > longestHeld || len(waits) > allowed {
			t.Errorf("%d admitted, the last one after %v", len(waits), last)
		}

		time.Sleep(overshoot)
		if n, wait := timedAwait(t, g, bad); n == nil || wait > 0 {
			t.Errorf("after a quiet time a client still waits %v", wait)
		}
	})
}

// Failures count only when they have happened, so guesses that are under way together have to be paid for afterward.
func TestGuessesAtTheSameTimeGetNoHigherRate(t *testing.T) {
	inBubble(t, func(t *testing.T, g *gate) {
		const seconds = 60
		end := time.Now().Add(seconds * time.Second)

		var guesses atomic.Int64
		var all sync.WaitGroup
		for range 1000 {
			all.Go(func() {
				for time.Now().Before(end) {
					if n, _ := timedAwait(t, g, netip.MustParseAddr("10.0.0.1")); n != nil && time.Now().Before(end) {
						guesses.Add(1)
						time.Sleep(time.Millisecond)
						g.leave(n, loginBroken)
					}
				}
			})
		}
		all.Wait()

		if n := guesses.Load(); n > seconds*failuresPerSecond+mostFailures+mostExcessFailures {
			t.Errorf("%d guesses in %d seconds", n, seconds)
		}
	})
}

// All clients behind a proxy or a NAT connect at once when a broker has restarted.
func TestThousandsOfClientsOfOneAddressLogInAtOnce(t *testing.T) {
	inBubble(t, func(t *testing.T, g *gate) {
		var inside, refused atomic.Int64
		var all sync.WaitGroup
		for range 3000 {
			all.Go(func() {
				n, _ := timedAwait(t, g, netip.MustParseAddr("10.0.0.1"))
				if n == nil {
					refused.Add(1)
					return
				}

				if inside.Add(1) > mostGuestsPerIP {
					t.Error("too many log in at a time")
				}
				time.Sleep(200 * time.Millisecond)
				inside.Add(-1)
				g.leave(n, loginSucceeded)
			})
		}
		all.Wait()

		if refused.Load() > 0 || g.queued > 0 || g.guests.Len() > 0 {
			t.Errorf("%d were refused; %d still wait, and %d are inside", refused.Load(), g.queued, g.guests.Len())
		}
	})
}

func TestTheLongestQueueMakesRoomForOtherAddresses(t *testing.T) {
	inBubble(t, func(t *testing.T, g *gate) {
		ctx, stop := context.WithCancel(t.Context())
		flood, proxy := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")
		refused := map[netip.Addr]*atomic.Int64{flood: {}, proxy: {}}

		var all sync.WaitGroup
		connect := func(ip netip.Addr, count int) {
			for range count {
				all.Go(func() {
					if enterGate(ctx, g, ip, func() {}) == nil {
						refused[ip].Add(1)
					}
				})
			}
			synctest.Wait()
		}

		connect(flood, mostGuestsPerIP)
		connect(proxy, mostGuests-mostGuestsPerIP)
		connect(flood, mostWaiting)
		connect(flood, 10)
		connect(proxy, 500)
		if refused[flood].Load() != 510 || refused[proxy].Load() != 0 || g.queued != mostWaiting {
			t.Errorf("refused %d of the flood and %d of the proxy; %d wait",
				refused[flood].Load(), refused[proxy].Load(), g.queued)
		}

		stop()
		all.Wait()
		if g.queued != 0 {
			t.Errorf("%d wait after the server has stopped", g.queued)
		}
	})
}

// Who has logged in and then guesses the password of another user gets no further than others do.
func TestFailuresAfterALoginCountToo(t *testing.T) {
	inBubble(t, func(t *testing.T, g *gate) {
		ip := netip.MustParseAddr("10.0.0.1")
		for i := range mostFailures + 50 {
			n, wait := timedAwait(t, g, ip)
			if n == nil || wait > 0 != (i >= mostFailures) {
				t.Fatalf("login %d waits %v", i, wait)
			}
			g.leave(n, loginSucceeded)
			g.failed(ip)
		}
	})
}

func TestLargeLoginsMakeRoomForOthers(t *testing.T) {
	g := newGate()
	const large = mostGuestBytes / 4
	closed := []int{}
	var all []*guest
	for i := range 10 {
		n := enterGate(t.Context(), g, netip.AddrFrom4([4]byte{10, 0, 0, byte(i)}), func() { closed = append(closed, i) })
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
		g.leave(n, loginSucceeded)
	}
	if g.bytes != 0 {
		t.Errorf("%d bytes are left after all have gone", g.bytes)
	}
}

func TestSilentConnectionsMakeRoomForOthers(t *testing.T) {
	inBubble(t, func(t *testing.T, g *gate) {
		var closed []int
		for i := range mostWaiting + 2 {
			g.arrive(host(0), func() { closed = append(closed, i) })
		}

		if n, wait := timedAwait(t, g, host(0)); n == nil || wait > 0 {
			t.Errorf("a client waits %v", wait)
		}
		if !slices.Equal(closed, []int{0, 1, 2}) {
			t.Errorf("closed %v, want the three oldest", closed)
		}
	})
}

func TestAnIPv6NetworkCountsAsOneAddress(t *testing.T) {
	inBubble(t, func(t *testing.T, g *gate) {
		ip := netip.MustParseAddr("2001:db8::")
		for i := range mostGuestsPerIP + 1 {
			ip = ip.Next()
			if n, _ := timedAwait(t, g, ip); (n != nil) != (i < mostGuestsPerIP) {
				t.Fatalf("connection %d got %v", i, n)
			}
		}
	})
}
