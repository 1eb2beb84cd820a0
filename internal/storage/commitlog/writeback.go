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

// writeback hands dirty pages to the directory's device in the steps that its scheduler grants (writeout.go). It does so before
// the syncs in the background (groupsync.go), and for the appends that nobody syncs. Left to itself, the kernel collects
// gigabytes of those and writes them all at once, and every fsync on that disk waits for seconds. Writing out makes nothing
// durable.
type writeback struct {
	device     *iosched.Device
	flushCache func() error      // flushes the disk's own cache
	fail       func(error) error // stops the directory
	began      time.Time         // where progress counts from

	// noWriteOut is set for good once the system has refused to write a range out.
	noWriteOut atomic.Bool
	// unflushed is the bytes that were written out since the disk's cache was flushed.
	unflushed atomic.Int64
	// progress is when a large write last reached the disk, in ns after began; 0 for never.
	progress atomic.Int64

	// enabled is set for good by Dir.PaceWriteback. Until then, queue is empty.
	enabled atomic.Bool
	queue   chan queuedRange
	// backlog is the bytes of the ranges that are in queue or being written. Above limit, Log.Throttle waits.
	backlog atomic.Int64
	limit   int64
	// drained has a value after a range was written.
	drained chan struct{}
}

// queuedRange is a part of a segment that waits to be written.
type queuedRange struct {
	writer   *segmentWriter
	s        *segment
	from, to int64
}

func (w *writeback) init(device *iosched.Device, flushCache func() error, fail func(error) error) {
	w.device = device
	w.flushCache = flushCache
	w.fail = fail
	w.began = time.Now()

	w.queue = make(chan queuedRange, 2*maxBacklog/writebackStep)
	w.drained = make(chan struct{}, 1)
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
	return time.Since(d.writeback.began) - time.Duration(d.writeback.progress.Load())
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

// work writes what is queued until ctx ends.
func (w *writeback) work(ctx context.Context) {
	var dirty dirtyRanges
	for {
		select {
		case <-ctx.Done():
			return
		case r := <-w.queue:
			r.writer.store.st.Lock()
			dirty = dirty.add(r.writer.store, r.s, r.from, r.to)
			r.writer.store.st.Unlock()

			_ = w.writeOut(syncClass(w.backlog.Load() > w.limit/2), dirty) // an error stops the directory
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
func (w *writeback) noteProgress(n int64) {
	if max(n, w.unflushed.Swap(0)) >= writebackStep/2 {
		w.progress.Store(int64(time.Since(w.began)))
	}
}
