package server

import (
	"time"

	"github.com/klamm/klamm/internal/foundation/cadence"
)

const (
	// sweepEvery is how often all connections are looked at.
	sweepEvery = 2 * cadence.Idle
	// settled is when an idle connection moves to a fresh goroutine, once, and starts again with small reads.
	// So it keeps neither the stack nor the buffer that its work needed.
	settled = 10 * time.Second
)

// sweepUntilStopped calls sweep every few seconds until the server stops.
func (s *Server) sweepUntilStopped() {
	every := sweepEvery
	if idle := s.cfg.ConnectionsMaxIdle; idle > 0 {
		every = max(min(every, idle/4), 10*time.Millisecond)
	}
	every = min(every, s.budgetTimeout)
	t := time.NewTimer(cadence.Until(every))
	defer t.Stop()
	for {
		select {
		case <-t.C:
			now := time.Now()
			s.sweep(now)
			s.metrics.requests.turn(now)
			t.Reset(cadence.Until(every))
		case <-s.stopped:
			return
		}
	}
}

// sweep closes connections that are idle for too long, keep memory that others need or have lost their user, and makes idle
// ones give up their stacks.
func (s *Server) sweep(now time.Time) {
	clock := int64(now.Sub(s.began))
	short := s.budget.short()
	s.mu.Lock()
	var revoked, expired, stalled, rest []*conn
	for c := range s.conns {
		c.Did.Mark(now, c.since)
		silent := c.silence(clock)
		state := c.state.Load()
		switch {
		case c.Login.IsRevoked(): // its next request would end it too, but a parked fetch can wait for minutes
			revoked = append(revoked, c)
		case s.cfg.ConnectionsMaxIdle > 0 && silent > s.cfg.ConnectionsMaxIdle:
			if c.sending.Load() || state != stateBusy {
				expired = append(expired, c)
			}
		case short && !c.internal() && ((state == statePartial || c.sending.Load()) && silent > s.budgetTimeout ||
			c.held.Load() > 0 && time.Duration(clock-c.holding.Load()) > s.budgetTimeout):
			stalled = append(stalled, c)
		case state == stateIdle && silent > settled:
			rest = append(rest, c)
		}
	}
	s.mu.Unlock()
	for _, c := range revoked {
		c.cause.CompareAndSwap(nil, s.revocation())
		c.nc.Close()
	}
	for _, c := range expired {
		if needed := c.Needed.Load(); needed != nil && !c.sending.Load() && (*needed)() {
			continue
		}

		// Check again, in this order, because a sender sets active first.
		if (c.sending.Load() || !c.owes()) && c.silence(clock) > s.cfg.ConnectionsMaxIdle {
			c.cause.CompareAndSwap(nil, &closing{reason: "idle for longer than connections.max.idle.ms", quiet: true, count: s.metrics.expired})
			c.nc.Close()
		}
	}
	for _, c := range stalled {
		c.cause.CompareAndSwap(nil, &closing{reason: "it kept memory for a request or a reply without going on, and others need it; see queued.max.request.bytes", count: s.metrics.refused.budget})
		c.nc.Close()
	}
	for _, c := range rest {
		if !s.stopping.Load() {
			c.nc.SetReadDeadline(time.Unix(1, 0))
		}
	}
}

// silence is how long ago bytes last came or went, at a time of the server's clock.
func (c *conn) silence(now int64) time.Duration { return time.Duration(now - c.active.Load()) }

// owes reports whether replies are outstanding.
func (c *conn) owes() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.comp != nil
}
