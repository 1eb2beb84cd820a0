package commitlog

import (
	"cmp"
	"slices"

	"github.com/klamm/klamm/internal/storage/iosched"
	"github.com/klamm/klamm/internal/storage/wal"
)

// Each commit of the file system's journal writes the inode of every file that was appended to since the last one. With a
// thousand busy logs, frequent commits add a quarter to the bytes. So logs are synced together in the background: all are
// written out, the first sync commits the journal, and the others find nothing left to do. That only works if they leave out
// what was appended meanwhile.

// syncGroup is how many logs are synced with one grant.
const syncGroup = 16

// syncPoint is the end of a log at one moment.
type syncPoint struct {
	lf          *logFlusher
	end         int64
	truncations uint32
	last        *segment // nil if there was none
	size        int64    // of last
}

// point returns the log's end. st is held.
func (lf *logFlusher) point() syncPoint {
	p := syncPoint{lf: lf, end: lf.store.end, truncations: lf.store.truncations, last: lf.store.segs.last()}
	if p.last != nil {
		p.size = p.last.size
	}
	return p
}

// syncTogether makes everything durable in the segments of logs that was appended before the call. It calls failed for each log
// where that fails.
func (w *writeback) syncTogether(class iosched.Class, logs []*logFlusher, failed func(*logFlusher, error)) {
	points := make([]syncPoint, len(logs))
	for i, lf := range logs {
		lf.store.st.Lock()
		points[i] = lf.point()
		lf.store.st.Unlock()
	}

	dirty := dirtyRanges(nil).collect(logs)
	_ = w.writeOut(class, dirty) // the syncs report that the directory has stopped
	dirty.release()

	for group := range slices.Chunk(points, syncGroup) {
		w.syncPoints(class, group, failed)
	}
}

// settleAll implements wal.Options.SettleAll.
func (w *writeback) settleAll(owners []wal.Owner, overdue bool) (first error) {
	logs := make([]*logFlusher, len(owners))
	for i, o := range owners {
		logs[i] = o.(*logFlusher)
	}

	w.syncTogether(syncClass(overdue), logs, func(lf *logFlusher, err error) {
		first = cmp.Or(first, lf.unlessOffline(err))
	})
	return first
}

// syncPoints makes logs durable up to points that were written out.
func (w *writeback) syncPoints(class iosched.Class, points []syncPoint, failed func(*logFlusher, error)) {
	ends := redirtied(points)
	if len(ends) > 1 {
		_ = w.writeOut(class, ends)
	}
	ends.release()

	// The grant comes before the fsync locks, so that no commit of these logs waits for the scheduler.
	grant := w.device.Acquire(class, iosched.OperationBytes)
	for _, p := range points {
		p.lf.fmu.Lock()
		moved, err := p.lf.syncSegments(&p)
		p.lf.fmu.Unlock()
		if err != nil {
			failed(p.lf, err)
		}

		// A producer may be waiting for this. The callback takes the partition's lock, which the holder of a grant must not
		// wait for.
		if moved >= 0 {
			grant.Done()
			p.lf.tell(moved)
			grant = w.device.Acquire(class, iosched.OperationBytes)
		}
	}
	grant.Done()
}

// redirtied returns the last page before each point that a later append has changed. The syncs would write them one by one.
func redirtied(points []syncPoint) (ends dirtyRanges) {
	for _, p := range points {
		p.lf.store.st.Lock()
		if s := p.last; s != nil && s.h != nil && s.synced < p.size && p.size < s.size {
			s.h.refs.Add(1)
			ends = append(ends, dirtyRange{h: s.h, from: p.size - 1, to: p.size})
		}
		p.lf.store.st.Unlock()
	}
	return ends
}
