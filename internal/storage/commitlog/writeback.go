package commitlog

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/storage/disk"
)

const (
	// writebackStep is how much is handed to the disk at a time.
	writebackStep = 2 << 20
	// writebackFlush is after how many bytes the disk's own cache is flushed. The next fsync would have to wait for it.
	writebackFlush = 16 << 20
	// writebackWorkers keeps the disk busy between two steps.
	writebackWorkers = 2
	// maxBacklog limits the backlog. On small machines it is less, to stay below the point where the kernel steps in.
	maxBacklog = 512 << 20
	// maxThrottle is the longest wait in Throttle, so that a disk that hangs blocks nobody for good.
	maxThrottle = 250 * time.Millisecond
)

// writeback writes what logs have appended to the disk in small steps. Left to itself, the kernel collects gigabytes and
// writes them all at once, and every fsync on that disk waits for seconds. It makes nothing durable.
type writeback struct {
	enabled   atomic.Bool
	limit     int64 // of backlog, above which Throttle waits
	queue     chan dirtyRange
	drained   chan struct{} // has a value after a range was written
	backlog   atomic.Int64  // bytes in queue
	unflushed atomic.Int64  // bytes written since the disk's cache was flushed
	progress  atomic.Int64  // when a large write last reached the disk, by the directory's clock; 0 for never
}

// dirtyRange is a part of a segment that waits to be written.
type dirtyRange struct {
	writer   *segmentWriter
	s        *segment
	from, to int64
}

func (w *writeback) init() {
	w.queue, w.drained = make(chan dirtyRange, 2*maxBacklog/writebackStep), make(chan struct{}, 1)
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
	from := max(s.queued, s.synced)
	if to-from < atLeast || !w.enabled.Load() {
		return
	}
	select {
	case w.queue <- dirtyRange{sw, s, from, to}:
		sw.dirtyRanges.Add(1)
		w.backlog.Add(to - from)
		s.queued = to
	default: // the next range includes it
	}
}

// dirtyLimit returns how many dirty bytes of a log are left to the kernel. A durable log is about to be synced anyway.
func dirtyLimit(o *Options) int64 {
	if o.FlushBeforeAck {
		return writebackFlush
	}
	return writebackStep
}

// writeRanges writes what is queued until ctx ends.
func (d *Dir) writeRanges(ctx context.Context) {
	w := &d.writeback
	for {
		select {
		case <-ctx.Done():
			return
		case r := <-w.queue:
			r.writer.store.st.Lock()
			h, from := r.s.h, max(r.from, r.s.synced)
			if h != nil { // otherwise it was synced or deleted
				h.refs.Add(1)
			}
			r.writer.store.st.Unlock()
			if h != nil {
				_ = d.writeBack(h.f, from, r.to) // an error stops the directory
				h.release()
			}
			r.writer.dirtyRanges.Add(-1)
			w.backlog.Add(r.from - r.to)
			w.signal()
		}
	}
}

// writeBack writes a part of a file to the disk in steps, if writeback is paced. An error stops the directory, like that
// of an fsync.
func (d *Dir) writeBack(f disk.File, from, to int64) error {
	w := &d.writeback
	file, ok := f.(disk.WriteBacker)
	for ok && from < to && w.enabled.Load() {
		n := to - from
		if n >= 2*writebackStep {
			n = writebackStep
		}
		err := file.WriteBack(from, n)
		if errors.Is(err, errors.ErrUnsupported) {
			return nil
		}
		if from += n; err == nil && w.unflushed.Add(n) >= writebackFlush {
			w.unflushed.Store(0)
			err = d.flushDevice()
		}
		if err != nil {
			return d.fail(fmt.Errorf("write %s to the disk: %w; some of what was written is lost, so check the disk before you restart the broker", f.Name(), err))
		}
	}
	return nil
}

// flushDevice flushes the disk's own cache. An fsync does that, and one of the journal has nothing else to write.
func (d *Dir) flushDevice() error {
	d.journal.mu.Lock()
	defer d.journal.mu.Unlock()
	err := d.journal.f.Sync()
	if err == nil {
		d.noteProgress(writebackFlush)
	}
	return err
}

// noteProgress notes that an fsync has made n bytes durable.
func (d *Dir) noteProgress(n int64) {
	if n >= writebackStep/2 {
		d.writeback.progress.Store(d.clock(time.Now()))
	}
}
