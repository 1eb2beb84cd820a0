package replica

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/foundation/cadence"
)

// heldFetches are the fetches of idle followers that this broker holds back for longer than they have asked for. An
// empty response tells a follower nothing, and a broker in a large cluster would exchange hundreds of them in a second.
type heldFetches struct {
	count atomic.Int32 // of waiters

	mu      sync.Mutex // guards waiters; locked before a Waiter's mu
	waiters map[*Waiter]struct{}
}

// Hold reports whether the fetch of a follower that had no news last time may wait beyond its deadline, and until when. If so,
// w also wakes for what it would only note, until Release. The fetch has to end as soon as it has news, or MayHold is false.
func (s *Set) Hold(w *Waiter, now, deadline time.Time) (until time.Time, ok bool) {
	until = cadence.Next(now, s.replicator.longestHold)
	if !until.After(deadline) || !s.MayHold(now) {
		return deadline, false
	}

	h := &s.contact.holds
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.waiters == nil {
		h.waiters = make(map[*Waiter]struct{})
	}
	h.waiters[w] = struct{}{}
	h.count.Store(int32(len(h.waiters)))
	w.eager.Store(true)
	return until, true
}

// Release ends a Hold.
func (s *Set) Release(w *Waiter) {
	h := &s.contact.holds
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.waiters, w)
	h.count.Store(int32(len(h.waiters)))
	w.eager.Store(false)
}

// MayHold reports whether this broker can do without its followers' fetches. Without a controller, only they show it that it
// still leads.
func (s *Set) MayHold(now time.Time) bool {
	c := &s.contact
	return c.inTouch != nil && c.inTouch(now) && now.UnixNano()-c.controller.Load() < int64(c.timeout/2)
}

// wake makes all fetches that are held look whether they have to end.
func (h *heldFetches) wake() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for w := range h.waiters {
		w.Wake()
	}
}
