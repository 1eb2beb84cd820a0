package commitlog

import (
	"runtime"
	"slices"
	"sync"
	"time"
)

// flushQueue hands dirty logs to the goroutines of a groupCommitter.
type flushQueue struct {
	mu   sync.Mutex // guards the rest
	cond sync.Cond
	// logs are the dirty logs, each at most once, which logFlusher.queued ensures.
	logs []*logFlusher
	// written is how many logs at the head were written out together, and are synced one by one now.
	written int
	// busy is how many goroutines have taken logs and not come back for more.
	busy int
	// all means that a goroutine has taken a whole group. Until it calls taken or giveBack, nobody gets a log.
	all bool
	// done means that take returns nil once logs is empty.
	done bool
}

// gatherTime is how long a group commit of many logs waits for the next one at most.
const gatherTime = 50 * time.Microsecond

// gatherTurns is how often it looks for the next one at most. In a testing/synctest bubble, the time stands still while anybody
// looks.
const gatherTurns = 2000

func (q *flushQueue) put(l *logFlusher) {
	q.mu.Lock()
	q.logs = append(q.logs, l)
	q.mu.Unlock()
	q.cond.Signal()
}

// take waits for dirty logs and moves them to into: one, or all if there are at least most.
// In the second case, nobody else gets any before taken. It returns nil when the queue is
// shut and empty. into holds what the caller has flushed before.
func (q *flushQueue) take(into []*logFlusher, most int) []*logFlusher {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(into) > 0 {
		q.busy--
	}
	for len(q.logs) == 0 || q.all {
		if q.done && len(q.logs) == 0 {
			return nil
		}
		q.cond.Wait()
	}
	n := 1
	if q.written > 0 {
		q.written--
	} else if len(q.logs) >= most {
		n = len(q.logs)
		q.all = n > 1
	}
	q.busy++
	into = append(into[:0], q.logs[:n]...)
	rest := copy(q.logs, q.logs[n:])
	clear(q.logs[rest:])
	q.logs = q.logs[:rest]
	return into
}

// taken ends a take of n logs. Their writers have just been answered and will append again, so
// it waits a moment for them. Otherwise the next take would start with a single log.
func (q *flushQueue) taken(n int) {
	until := time.Now().Add(gatherTime)
	for turns := 0; turns < gatherTurns && time.Now().Before(until); turns++ {
		runtime.Gosched()
		q.mu.Lock()
		enough := len(q.logs) >= n-n/4
		q.mu.Unlock()
		if enough {
			break
		}
	}
	q.mu.Lock()
	q.all = false
	q.mu.Unlock()
	q.cond.Broadcast()
}

// giveBack ends a take of logs that were written out, so that all flushers share their fsyncs.
func (q *flushQueue) giveBack(logs []*logFlusher) {
	q.mu.Lock()
	q.logs = slices.Insert(q.logs, 0, logs...)
	q.written = len(logs)
	q.all = false
	q.mu.Unlock()
	q.cond.Broadcast()
}

// shut makes the flushers return when the queue is empty.
func (q *flushQueue) shut() {
	q.mu.Lock()
	q.done = true
	q.mu.Unlock()
	q.cond.Broadcast()
}

// active reports whether any log is being flushed or waits for it.
func (q *flushQueue) active() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.busy > 0 || len(q.logs) > 0
}
