package engine

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

// stallTime is how long an instance without tasks waits for the cluster before it has stalled. It allows for the election of a
// coordinator, and for a rebalance that waits for a dead member.
const stallTime = 30 * time.Second

// waits are the steps in which an instance waits for the cluster. An instance has no tasks while it starts, or after a failed
// commit, so the status of its tasks cannot show these.
type waits struct {
	mu  sync.Mutex
	all []*wait // the oldest first
}

// wait is one of waits, whose mutex guards it.
type wait struct {
	since   time.Time
	action  string
	failure error // of the latest attempt, or nil
}

func (ws *waits) begin(action string) *wait {
	ws.mu.Lock()
	defer ws.mu.Unlock()

	w := &wait{since: time.Now(), action: action}
	ws.all = append(ws.all, w)
	return w
}

// update changes what a wait is for, but not when it began.
func (ws *waits) update(w *wait, action string, failure error) {
	ws.mu.Lock()
	defer ws.mu.Unlock()

	w.action, w.failure = action, failure
}

func (ws *waits) end(w *wait) {
	ws.mu.Lock()
	defer ws.mu.Unlock()

	ws.all = slices.DeleteFunc(ws.all, func(other *wait) bool { return other == w })
}

// stall describes the oldest wait if it has lasted stallTime.
func (ws *waits) stall() error {
	ws.mu.Lock()
	defer ws.mu.Unlock()

	if len(ws.all) == 0 || time.Since(ws.all[0].since) < stallTime {
		return nil
	}

	w := ws.all[0]
	text := fmt.Sprintf("it has no tasks, and has waited %s to %s", time.Since(w.since).Round(time.Second), w.action)
	if w.failure == nil {
		return errors.New(text)
	}
	return fmt.Errorf("%s: %w", text, w.failure)
}

// Stall returns why the instance gets no tasks. It is nil if it has some, or if the group has none left for it.
func (in *Instance) Stall() error {
	if in.board.hasTasks() {
		return nil
	}
	return in.waits.stall()
}

// startup is the wait of a thread until it is a member of its group. It continues through the sessions that fail before that.
// Only the thread uses it.
type startup struct {
	wait    *wait
	warning *time.Timer
}

// awaitStart says what the thread needs next in order to get tasks.
func (t *thread) awaitStart(action string) {
	if t.startup == nil {
		warn := func() { t.log.Warn("waiting for the cluster", "event", "streams_waiting", "to", "start a thread") }
		t.startup = &startup{wait: t.in.waits.begin(action), warning: time.AfterFunc(stallTime, warn)}
	}

	if t.startup.wait.action != action { // only this thread writes it
		t.in.waits.update(t.startup.wait, action, nil)
	}
}

// noteFailedStart keeps the error of a session that has ended before its thread was a member.
func (t *thread) noteFailedStart(err error) {
	if t.startup != nil {
		t.in.waits.update(t.startup.wait, t.startup.wait.action, err)
	}
}

func (t *thread) endStartup() {
	if t.startup != nil {
		t.startup.warning.Stop()
		t.in.waits.end(t.startup.wait)
		t.startup = nil
	}
}
