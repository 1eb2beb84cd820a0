package task

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/process/budget"
)

const (
	// A consumer looks for a turn at each turnInterval. After turnWait it returns to its other partitions, and fetches again.
	turnInterval = 5 * time.Millisecond
	turnWait     = 2 * time.Second
	// maxMissedTurns is how many such waits in a row the task's status stays silent about.
	maxMissedTurns = 30
)

// errNoTurn restarts a task that has had no memory for a long time, so that its status shows the stall.
var errNoTurn = connect.Retriable(errors.New("no memory to decompress the next batch, because other sinks or requests hold " +
	"the memory budget; resume or stop sinks that are stuck, give the worker more memory, or produce smaller batches"))

// largeBatches charges the budget for batches that expand beyond a task's share. A task gets one at a time, so that it runs out
// of records and gives the memory back. It is safe for concurrent use.
type largeBatches struct {
	ctx   context.Context
	lease *budget.Lease
	// unpolled is the bytes charged for records that the consumer still buffers.
	unpolled atomic.Int64
	missed   atomic.Int32
}

// tryTake charges for a batch if it is the task's turn.
func (b *largeBatches) tryTake(bytes int64) bool {
	if b.lease == nil {
		return true
	}
	if b.unpolled.Load() > 0 || !b.lease.TryTake(bytes) {
		return false
	}

	b.unpolled.Add(bytes)
	b.missed.Store(0)
	return true
}

// await is like tryTake, but waits a while for other tasks.
func (b *largeBatches) await(bytes int64) bool {
	for began := time.Now(); !b.tryTake(bytes); {
		if time.Since(began) > turnWait {
			if b.unpolled.Load() == 0 {
				b.missed.Add(1)
			}
			return false
		}

		select {
		case <-time.After(turnInterval):
		case <-b.ctx.Done():
			return false
		}
	}

	return true
}

// polled returns a function to call when the records of a poll are handled. buffered is how many the consumer still has.
func (b *largeBatches) polled(buffered int64) (release func()) {
	var bytes int64
	if buffered == 0 {
		bytes = b.unpolled.Swap(0)
	}

	return func() { b.lease.Release(bytes) }
}

// check returns an error if the task has waited too long.
func (b *largeBatches) check() error {
	if b.missed.Load() > maxMissedTurns {
		return errNoTurn
	}
	return nil
}
