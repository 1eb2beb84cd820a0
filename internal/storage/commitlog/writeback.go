package commitlog

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/storage/iosched"
)

const (
	// writebackStep is how many dirty bytes of a log are queued at a time.
	writebackStep = 2 << 20
	// writebackWorkers keeps the disk busy between two steps.
	writebackWorkers = 2
	// maxBacklog limits the backlog. On small machines it is less, to stay below the point where the kernel steps in.
	maxBacklog = 512 << 20
	// maxThrottle is the longest wait in Throttle, so that a disk that hangs blocks nobody for good.
	maxThrottle = 250 * time.Millisecond
)

// writeback has the appends that nobody syncs written out. Left to itself, the kernel collects gigabytes and
// writes them all at once, and every fsync on that disk waits for seconds. It makes nothing durable.
type writeback struct {
	enabled   atomic.Bool
	limit     int64 // of backlog, above which Throttle waits
	queue     chan queuedRange
	drained   chan struct{} // has a value after a range was written
	backlog   atomic.Int64  // bytes in queue
	unflushed atomic.Int64  // bytes written since the disk's cache was flushed
	progress  atomic.Int64  // when a large write last reached the disk, by the directory's clock; 0 for never
}

// queuedRange is a part of a segment that waits to be written.
type queuedRange struct {
	writer   *segmentWriter
	s        *segment
	from, to int64
}

func (w *writeback) init() {
	w.queue, w.drained = make(chan queuedRange, 2*maxBacklog/writebackStep), make(chan struct{}, 1)
	w.limit = maxBacklog
	if total, _, err := disk.Memory(); err == nil {
		w.limit = min(max(total/50, 8*writebackStep), maxBacklog)
	}
}

// PaceWriteback has Run write appended records to the disk steadily from now on, so that they cannot pile up and delay an
// fsync. In return, appends cannot outrun the disk for long; see Log.Throttle.
func (d *Dir) PaceWriteback() { d.writeback.enabled.Store(true) }

// SinceProgress returns how long ago a large write last reached the disk. A disk that is busy is not hung.
func (d *Dir) SinceProgress() time.Duration {
	return time.Duration(d.clock(time.Now()) - d.writeback.progress.Load())
}

// throttle implements Log.Throttle.
func (sw *segmentWriter) throttle() {
	w := &sw.d.writeback
	behind := func() bool { return sw.dirtyRanges.Load() > 0 && w.backlog.Load() > w.limit }
	if !behind() {
		return
	}
	timeout := time.NewTimer(maxThrottle)
	defer timeout.Stop()
	for behind() {
		select {
		case <-w.drained:
		case <-timeout.C:
			return
		}
	}
	w.signal() // for the next one that waits
}

func (w *writeback) signal() { cadence.Wake(w.drained) }

// queueDirty queues a segment up to position to, if that has at least that many dirty bytes. st is held.
func (sw *segmentWriter) queueDirty(s *segment, to, atLeast int64) {
	w := &sw.d.writeback
	from := max(s.queued, s.clean())
	if to-from < atLeast || !w.enabled.Load() {
		return
	}
	select {
	case w.queue <- queuedRange{sw, s, from, to}:
		sw.dirtyRanges.Add(1)
		w.backlog.Add(to - from)
		s.queued = to
	default: // the next range includes it
	}
}

// dirtyLimit returns how many dirty bytes of a log are left to the kernel. A durable log is about to be synced anyway.
func dirtyLimit(o *Options) int64 {
	if o.FlushBeforeAck {
		return maxCommit
	}
	return writebackStep
}

// writeRanges writes what is queued until ctx ends.
func (d *Dir) writeRanges(ctx context.Context) {
	w := &d.writeback
	var dirty dirtyRanges
	for {
		select {
		case <-ctx.Done():
			return
		case r := <-w.queue:
			r.writer.store.st.Lock()
			dirty = dirty.add(r.writer.store, r.s, r.from, r.to)
			r.writer.store.st.Unlock()

			_ = d.writeOut(syncClass(w.backlog.Load() > w.limit/2), dirty) // an error stops the directory
			dirty = dirty.release()

			r.writer.dirtyRanges.Add(-1)
			w.backlog.Add(r.from - r.to)
			w.signal()
		}
	}
}

// syncClass returns the class of writes that producers may have to wait for.
func syncClass(overdue bool) iosched.Class {
	if overdue {
		return iosched.Overdue
	}
	return iosched.Sync
}

// noteProgress notes that an fsync has made n bytes durable, and has flushed what was written out before.
func (d *Dir) noteProgress(n int64) {
	if max(n, d.writeback.unflushed.Swap(0)) >= writebackStep/2 {
		d.writeback.progress.Store(d.clock(time.Now()))
	}
}
