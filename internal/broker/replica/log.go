package replica

import (
	"sync/atomic"

	"github.com/klamm/klamm/internal/storage/commitlog"
)

// place is a log and the log directory that holds it.
type place struct {
	log *commitlog.Log
	dir *commitlog.Dir
}

// replicaLog is the local log of a replica. During a move to another log directory there are two, and at the end of the
// move it repeats every change in the second one.
type replicaLog struct {
	at atomic.Pointer[place]
	// destination is the copy that a move is making, or nil.
	destination atomic.Pointer[place]

	hw atomic.Int64
	// truncations counts how often records were removed from the log's end. Producers whose records
	// were appended before the last time may have lost them.
	truncations atomic.Uint32

	// The partition's mu guards the fields below, and has to be held for the methods that use them.

	// attached is the destination once it has caught up. It is nil again after a write to it has failed.
	attached *place
	rolled   func() // see Partition.OnRoll
}

// current returns the log that readers use.
func (l *replicaLog) current() *commitlog.Log { return l.at.Load().log }

// setOptions passes options on to both logs.
func (l *replicaLog) setOptions(o commitlog.Options) {
	l.current().SetOptions(o)
	if c := l.destination.Load(); c != nil {
		c.log.SetOptions(o)
	}
}

// setHighWatermark publishes the high watermark. The log learns it first, because whoever waits for hw then reads up to
// the log's.
func (l *replicaLog) setHighWatermark(hw int64) {
	l.current().SetHighWatermark(hw)
	l.hw.Store(hw)
}

// storeHighWatermark is setHighWatermark, and has the log remember the offset after a crash.
func (l *replicaLog) storeHighWatermark(hw int64) {
	l.current().StoreHighWatermark(hw)
	l.hw.Store(hw)
}

// repeat does to the attached log what was done to the current one. If that fails, the move begins anew.
func (l *replicaLog) repeat(change func(*commitlog.Log) error) {
	if l.attached != nil && change(l.attached.log) != nil {
		l.detach()
	}
}

// repeatAppend appends to the attached log the entries that the current one has accepted.
func (l *replicaLog) repeatAppend(entries []*commitlog.Entry) {
	if l.attached == nil {
		return
	}

	for _, e := range entries {
		if e.Err != nil || e.Duplicate || e.LastOffset < 0 {
			continue
		}
		if l.attached.log.AppendAsFollower(e.Records) != nil {
			l.detach()
			return
		}
	}
	l.attached.log.RequestFlush()
}

// requestFlush has both logs flushed soon.
func (l *replicaLog) requestFlush() {
	l.current().RequestFlush()
	if l.attached != nil {
		l.attached.log.RequestFlush()
	}
}

// flushedEnd returns the offset up to which both logs are on disk. b are the bounds of the current one.
func (l *replicaLog) flushedEnd(b commitlog.Bounds) int64 {
	if l.attached != nil {
		return min(b.Flushed, l.attached.log.Bounds().Flushed)
	}
	return b.Flushed
}

// attach repeats all later changes in c, which has the same records as the current log.
func (l *replicaLog) attach(c *place) {
	c.log.SetHighWatermark(l.hw.Load())
	l.attached = c
}

// detach stops repeating changes.
func (l *replicaLog) detach() { l.attached = nil }

// switchOver makes the attached log the current one.
func (l *replicaLog) switchOver() {
	c := l.attached
	l.detach()

	c.log.SetHighWatermark(l.hw.Load())
	c.log.Compactor().RaiseFloor(l.current().Compactor().Floor())
	if l.rolled != nil {
		c.log.OnRoll(l.rolled)
	}
	l.at.Store(c)
}

// onRoll has f called after the current log, or the one that replaces it, has begun a segment.
func (l *replicaLog) onRoll(f func()) {
	l.rolled = f
	l.current().OnRoll(f)
}
