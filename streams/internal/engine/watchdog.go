package engine

import (
	"fmt"
	"sync"
	"time"

	"github.com/klamm/klamm/streams/internal/task"
)

const (
	// turnTime is how long a task may process records before the thread looks at its commits and its other tasks.
	turnTime = 50 * time.Millisecond
	// slowCallTime is how long one record or timer may take before that counts as a stall.
	slowCallTime = 5 * time.Second
	// maxTransactionTimeout is the brokers' default limit.
	maxTransactionTimeout = 15 * time.Minute
)

// watchdog ends a turn that takes long, and reports a call of user code that does not return.
type watchdog struct {
	s     *session
	timer *time.Timer

	mu    sync.Mutex // guards what follows
	task  task.ID
	began time.Time // zero between turns
	// The timer stays set between turns, because setting it wakes another thread of the runtime. It fires at due, or is not set.
	due time.Time
}

func newWatchdog(s *session) *watchdog {
	w := &watchdog{s: s}
	w.timer = time.AfterFunc(turnTime, w.fire)
	w.timer.Stop()
	return w
}

// begin must be called before a task's operators run, and end afterwards.
func (w *watchdog) begin(id task.ID) {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.task, w.began = id, time.Now()
	w.s.env.Yield.Store(false)
	if w.due.IsZero() || w.due.Sub(w.began) > turnTime {
		w.fireAfter(turnTime)
	}
}

// fireAfter sets the timer to a time after the start of the current turn.
func (w *watchdog) fireAfter(d time.Duration) {
	w.due = w.began.Add(d)
	w.timer.Reset(time.Until(w.due))
}

func (w *watchdog) end() {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.s.longestTurn = max(w.s.longestTurn, time.Since(w.began))
	w.began = time.Time{}
}

func (w *watchdog) fire() {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.due = time.Time{}
	if w.began.IsZero() {
		return
	}

	took := time.Since(w.began)
	if took < turnTime { // the timer was set for an earlier turn
		w.fireAfter(turnTime)
		return
	}

	w.s.env.Yield.Store(true)
	if took < slowCallTime {
		w.fireAfter(slowCallTime)
		return
	}

	// A function that waits for the producer is not to blame.
	id := w.task
	if stall := w.s.producer.writer.Stall(); stall != nil {
		w.s.in.board.setStall(id, stall)
		w.fireAfter(took + slowCallTime)
		return
	}

	w.s.in.board.setStall(id, fmt.Errorf("one record or timer has taken more than %s", slowCallTime))
	w.s.in.warnings.warnOfRecord(w.s.log, "streams_slow_function", "a function is slow", func() string {
		return fmt.Sprintf("task %s has spent more than %s on one record or timer", id, slowCallTime)
	})
}

// transactionTimeout returns the timeout for a new session. It leaves room for the slowest turn so far, or the thread would run
// into the timeout at the same record again and again.
func (t *thread) transactionTimeout() time.Duration {
	o := &t.in.o
	if o.TransactionTimeout > 0 {
		return o.TransactionTimeout
	}

	timeout := o.BacklogCommitInterval + transactionSlack
	if t.longestTurn < time.Second {
		return timeout
	}

	return max(timeout, min(timeout+2*t.longestTurn, maxTransactionTimeout))
}
