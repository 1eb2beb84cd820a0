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

	mu      sync.Mutex // guards what follows; locked before a Waiter's mu
	waiters map[*Waiter]struct{}
	witness *Waiter   // the follower that is not held while this broker does not hear the controller
	seen    time.Time // when it last fetched
	asked   bool      // reviewHolds has woken a few fetches to find a witness
}

// witnessCandidates is how many held fetches end at first when a broker needs a witness.
const witnessCandidates = 2

// Hold reports whether the fetch of a follower that had no news last time may wait beyond its deadline, and until when. If so,
// w also wakes for what it would only note, until Release. The fetch has to end as soon as it has news, or MayHold is false.
func (s *Set) Hold(w *Waiter, now, deadline time.Time) (until time.Time, ok bool) {
	until = cadence.Next(now, s.replicator.longestHold)
	if !until.After(deadline) || !s.MayHold(now) {
		return deadline, false
	}

	controlled := s.contact.controlled(now)

	h := &s.contact.holds
	h.mu.Lock()
	defer h.mu.Unlock()
	if !controlled && (h.witness == w || now.Sub(h.seen) > followerSilence) {
		h.witness, h.seen = w, now
		return deadline, false
	}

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

// MayHold reports whether this broker can do without its idle followers' fetches. Without a controller, only they show it that it
// still leads. One of them, the witness, is enough for that. In a large cluster, all of them would send thousands of
// requests in a second, and keep a controller that is merely busy from catching up.
func (s *Set) MayHold(now time.Time) bool {
	c := &s.contact
	if c.inTouch == nil || c.timeout == 0 || c.controller.Load() == 0 {
		return false
	}
	return c.controlled(now) || c.clock(now)-c.follower.Load() <= int64(followerSilence)
}

// reviewHolds makes fetches that are held look whether they have to end. Call it every second. It first tries a few, in the hope
// that one of their followers answers and becomes the witness.
func (s *Set) reviewHolds(now time.Time) {
	mayHold := s.MayHold(now)

	h := &s.contact.holds
	h.mu.Lock()
	defer h.mu.Unlock()
	if mayHold {
		h.asked = false
		return
	}

	left := witnessCandidates
	if h.asked {
		left = len(h.waiters)
	}
	h.asked = true

	for w := range h.waiters {
		if left == 0 {
			return
		}
		left--
		w.Wake()
	}
}
