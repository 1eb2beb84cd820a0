package server

import (
	"context"
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/foundation/cadence"
)

func host(i int) netip.Addr { return netip.AddrFrom4([4]byte{10, 1, byte(i >> 8), byte(i)}) }

// pacedConn is a client that sends a byte at once, and another one a pause after each was read.
type pacedConn struct {
	net.Conn
	pause, left time.Duration
	deadline    atomic.Int64
}

func (c *pacedConn) Close() error { return nil }

func (c *pacedConn) SetReadDeadline(t time.Time) error {
	c.deadline.Store(t.UnixNano())
	return nil
}

func (c *pacedConn) Read([]byte) (int, error) {
	wait := min(c.left, max(time.Until(time.Unix(0, c.deadline.Load())), 0))
	time.Sleep(wait)

	c.left -= wait
	if c.left > 0 {
		return 0, os.ErrDeadlineExceeded
	}
	c.left = c.pause
	return 1, nil
}

// pacedLogin is a login of some steps, with a pause between them.
type pacedLogin struct {
	steps   int
	pause   time.Duration
	wrong   bool // its password
	partial bool // its first message is incomplete
	client  int
}

// by returns the login of a numbered client.
func (l pacedLogin) by(client int) pacedLogin {
	l.client = client
	return l
}

// awaitOwnInstant waits for an instant at which no other client acts. Goroutines that wake at the same instant run in any order,
// which would give each run other queues. All pauses are multiples of the period, so they keep the clients apart.
func (l pacedLogin) awaitOwnInstant() {
	const period = 50 * time.Microsecond
	time.Sleep(cadence.Until(period) + time.Duration(l.client))
}

var goodLogin = pacedLogin{steps: 4, pause: 100 * time.Millisecond}

func (l pacedLogin) succeeds(ctx context.Context, g *gate, ip netip.Addr) bool {
	l.awaitOwnInstant()
	c := newGuestConn(g, &pacedConn{pause: l.pause}, ip)
	if !c.enter(ctx) {
		return false
	}

	l.awaitOwnInstant()
	if !l.partial {
		c.writes++
	}
	_, err := io.ReadFull(c, make([]byte, l.steps))
	if err == nil && l.wrong {
		g.reject(ctx, c.guest)
	}
	if err != nil || l.wrong {
		c.leave(loginBroken)
		return false
	}

	c.leave(loginSucceeded)
	return true
}

func TestGoodClientsGetInAtTheirFirstAttempt(t *testing.T) {
	oldPassword := pacedLogin{steps: 4, pause: 100 * time.Millisecond, wrong: true}
	stalling := pacedLogin{steps: 2, pause: time.Hour}
	partial := pacedLogin{steps: 2, pause: time.Hour, partial: true}
	trickling := pacedLogin{steps: 100, pause: 400 * time.Millisecond}

	for name, c := range map[string]struct {
		good, bad, hosts int
		badLogin         pacedLogin
		within           time.Duration
	}{
		"of many addresses":          {good: 15_000, hosts: 500, within: 5 * time.Second},
		"of one, with old passwords": {good: 15_000, bad: 1000, hosts: 1, badLogin: oldPassword, within: 7 * time.Second},
		"a few, with old passwords":  {good: 10, bad: 1000, hosts: 1, badLogin: oldPassword, within: 300 * time.Millisecond},
		"their address stalls":       {good: 10, bad: 2000, hosts: 1, badLogin: stalling, within: 4 * time.Second},
		"their address sends a byte": {good: 10, bad: 5000, hosts: 1, badLogin: partial, within: 3 * time.Second},
		"many addresses stall":       {good: 10, bad: 5000, hosts: 5000, badLogin: stalling, within: 7 * time.Second},
		"many addresses send slowly": {good: 10, bad: 2000, hosts: 100, badLogin: trickling, within: 8 * time.Second},
	} {
		inBubble(t, func(t *testing.T, g *gate) {
			ctx, stop := context.WithCancel(t.Context())
			var bad, good sync.WaitGroup
			defer bad.Wait()
			defer stop()

			for i := range c.bad {
				bad.Go(func() {
					for backoff.Sleep(ctx, 50*time.Millisecond) {
						c.badLogin.by(i).succeeds(ctx, g, host(i%c.hosts))
					}
				})
			}
			time.Sleep(5 * time.Second)

			began := time.Now()
			var failed atomic.Int64
			for i := range c.good {
				good.Go(func() {
					if !goodLogin.by(c.bad+i).succeeds(ctx, g, host(i%c.hosts)) {
						failed.Add(1)
					}
				})
			}
			good.Wait()

			if took := time.Since(began).Truncate(time.Millisecond); failed.Load() > 0 || took > c.within {
				t.Errorf("%s: %d failed, and the last took %s", name, failed.Load(), took)
			}
		})
	}
}

// Guests ask in any order. In the worst one, all that have stalled ask before any of the others.
func TestStalledGuestsMakeRoomForAllThatStallNext(t *testing.T) {
	inBubble(t, func(t *testing.T, g *gate) {
		entered := make(chan *guest, 2*mostGuests+mostStalled)
		for i := range cap(entered) {
			go func() { entered <- enterGate(t.Context(), g, host(i), func() {}) }()
		}
		synctest.Wait()

		stalled := make([]*guest, mostStalled)
		for i := range stalled {
			stalled[i] = <-entered
			g.stall(stalled[i])
		}

		for _, n := range stalled {
			if !g.stall(n) {
				g.leave(n, loginAbandoned)
			}
		}

		for i := range mostGuests {
			if !g.stall(<-entered) {
				t.Fatalf("only %d guests could pass their place on", i)
			}
		}
	})
}

func TestSlowClientsDoNotCloseEachOther(t *testing.T) {
	inBubble(t, func(t *testing.T, g *gate) {
		slow := pacedLogin{steps: 2, pause: 5 * time.Second}

		var failed atomic.Int64
		var all sync.WaitGroup
		for i := range mostGuests + mostStalled + 100 {
			all.Go(func() {
				if !slow.succeeds(t.Context(), g, host(i%10)) {
					failed.Add(1)
				}
			})
		}

		time.Sleep(slow.pause - time.Millisecond)
		g.mu.Lock()
		inside := g.guests.Len()
		g.mu.Unlock()

		all.Wait()
		if failed.Load() > 0 || inside != mostGuests+mostStalled || g.stalled != 0 {
			t.Errorf("%d failed; %d were inside at a time, and %d still count as stalled", failed.Load(), inside, g.stalled)
		}
	})
}

func TestALoginMayTakeLongerOnlyWhileTheGateIsBusy(t *testing.T) {
	slow := pacedLogin{steps: 2, pause: handshakeTimeout + time.Second}

	for clients, want := range map[int]int64{1: 0, mostGuestsPerIP + 1: mostGuestsPerIP + 1} {
		inBubble(t, func(t *testing.T, g *gate) {
			var in atomic.Int64
			var all sync.WaitGroup
			for range clients {
				all.Go(func() {
					if slow.succeeds(t.Context(), g, host(0)) {
						in.Add(1)
					}
				})
			}
			all.Wait()

			if in.Load() != want {
				t.Errorf("%d of %d clients got in", in.Load(), clients)
			}
		})
	}
}

func TestAClientThatLeftTheQueueGetsNoHandshakeAndIsNoFailure(t *testing.T) {
	inBubble(t, func(t *testing.T, g *gate) {
		var last *guest
		for range mostGuestsPerIP {
			last, _ = timedAwait(t, g, host(0))
		}

		client, server := net.Pipe()
		go func() {
			_, _ = client.Write([]byte{22})
			time.Sleep(shortestClientTimeout)
			client.Close()
			g.leave(last, loginSucceeded)
		}()

		c := newGuestConn(g, server, host(0))
		if !c.enter(t.Context()) {
			t.Fatal("it was refused")
		}
		c.detectHangUp()
		_, err := c.Read(make([]byte, 1))
		c.leave(loginBroken)

		synctest.Wait()
		if failures := g.visitors[host(0)].failures; err != io.EOF || failures > 0 {
			t.Errorf("got %v, and %v failures", err, failures)
		}
	})
}
