package supervisor

import (
	"sync"
	"time"

	"github.com/klamm/klamm/internal/protocol/stuck"
	"github.com/klamm/klamm/internal/sql/engine"
)

// holds measures how long open transactions have kept records from a view. It is safe for concurrent use.
type holds struct {
	mu    sync.Mutex // guards since
	since map[engine.Hold]time.Time
}

// observe notes the current holds, and forgets the others.
func (h *holds) observe(current map[engine.Hold]int64, now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()

	since := map[engine.Hold]time.Time{}
	for hold := range current {
		first, seen := h.since[hold]
		if !seen {
			first = now
		}
		since[hold] = first
	}
	h.since = since
}

// overdue returns the oldest hold and its age. The age is 0 up to stuck.OldRecord, because a healthy producer may keep a
// transaction open for that long.
func (h *holds) overdue(now time.Time) (oldest engine.Hold, age time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()

	for hold, since := range h.since {
		if waited := now.Sub(since); waited > max(age, stuck.OldRecord) {
			oldest, age = hold, waited
		}
	}
	return oldest, age
}
