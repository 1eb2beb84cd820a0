package commitlog

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/storage/iosched"
	"github.com/klamm/klamm/internal/storage/wal"
)

// syncAllSlow is the duration of a syncfs from which on fdatasync is preferred for a while.
// syncfs also waits for other programs' writes.
const syncAllSlow = 25 * time.Millisecond

// groupCommitter syncs the segments of logs whose appends did not go to the write-ahead log: one by one, or many together.
type groupCommitter struct {
	fs        disk.FS
	path      string
	wal       *wal.Log
	writeback *writeback
	load      *loadMeter
	metrics   *metrics
	fail      func(error) error // stops the directory
	err       func() error      // returns why it has stopped

	queue flushQueue
	// syncAllMin is the number of dirty logs from which they are flushed together.
	syncAllMin int
	// noSyncAll is set for good if the system has no syncfs.
	noSyncAll atomic.Bool
	// syncAllFrom is the time before which syncfs is not tried again because it was slow, in ns after began.
	syncAllFrom atomic.Int64
	began       time.Time
}

func (c *groupCommitter) init(d *Dir) {
	*c = groupCommitter{
		fs:         d.fs,
		path:       d.path,
		wal:        d.wal,
		writeback:  &d.writeback,
		load:       &d.load,
		metrics:    d.metrics,
		fail:       d.fail,
		err:        d.Err,
		syncAllMin: d.opt.SyncAllMin,
		began:      d.began,
	}
	c.queue.cond.L = &c.queue.mu
	c.noSyncAll.Store(d.hooks.any()) // it would hide the bugs
}

// work makes dirty logs durable until the queue is shut. Several goroutines run it.
func (c *groupCommitter) work() {
	var g group
	for {
		if g.logs = c.queue.take(g.logs, c.syncAllMin); g.logs == nil {
			return
		}
		g.dirty = g.dirty.collect(g.logs)
		if len(g.logs) > 1 {
			c.flushGroup(&g)
		} else {
			c.flushOne(&g)
		}
		g.dirty = g.dirty.release()
	}
}

// flushOne makes the only log of a group durable.
func (c *groupCommitter) flushOne(g *group) {
	l := g.logs[0]
	if g.dirty.size() > maxCommit {
		_ = c.writeback.writeOut(iosched.Overdue, g.dirty)
	}

	l.store.st.Lock()
	l.queued = false
	l.store.st.Unlock()
	_ = l.settle() // callers learn the error from the log
}

// maxCommit is the most that a flush hands to the device at once. More goes in steps, so that the commits of others, such as the
// metadata log, get in between.
const maxCommit = 16 << 20

// newLogCost is how many bytes a volume can write in the time that it takes to sync a new log and its names one by one.
const newLogCost = 8 * iosched.OperationBytes

// flushGroup makes many logs durable, or prepares them for that. A syncfs suits small appends and new files. But it also writes
// every inode, and all that the write-ahead log has left for later.
func (c *groupCommitter) flushGroup(g *group) {
	bytes, logs := g.dirty.size(), int64(len(g.logs))
	small := bytes <= logs*maxSmall && c.wal.Backlog() <= max(maxCommit, logs*newLogCost)
	writesOut := len(g.dirty) > 0 && c.writeback.canWriteOut(g.dirty[0].h.f)

	if (small || !writesOut) && c.flushAll(g) {
		c.queue.taken(len(g.logs))
		return
	}

	began := time.Now()
	switch {
	case !writesOut:
	case bytes > maxCommit:
		_ = c.writeback.writeOut(iosched.Overdue, g.dirty) // the fsyncs report that the directory has stopped
		c.load.count(bytes, time.Since(began))
	case c.writeback.writeOut(iosched.Foreground, g.dirty) == nil:
		c.load.committed(c.writeback.device, bytes, time.Since(began))
	}
	c.queue.giveBack(g.logs)
}

// group is what is made durable together. Its flusher reuses the memory.
type group struct {
	logs  []*logFlusher
	dirty dirtyRanges
	marks []groupMark
	sizes []int64 // of the segments of all marks, in their order
}

type groupMark struct {
	end  int64
	segs []*segment
}

// flushAll makes many logs durable with one syncfs. It returns false if the system has no
// syncfs, and each log has to be flushed.
func (c *groupCommitter) flushAll(g *group) bool {
	if c.noSyncAll.Load() || int64(time.Since(c.began)) < c.syncAllFrom.Load() {
		return false
	}
	g.marks, g.sizes = g.marks[:0], g.sizes[:0]
	for _, l := range g.logs {
		l.fmu.Lock()
		l.store.st.Lock()
		l.queued = false
		unsynced := l.store.segs.unsynced()
		g.marks = append(g.marks, groupMark{l.store.end, unsynced})
		for _, s := range unsynced {
			g.sizes = append(g.sizes, s.size)
		}
		l.store.st.Unlock()
	}
	began := time.Now()
	err := c.err()
	unsupported := false
	if err == nil {
		if err = c.fs.SyncAll(c.path); errors.Is(err, errors.ErrUnsupported) {
			c.noSyncAll.Store(true)
			unsupported = true
		} else if err != nil {
			c.fail(fmt.Errorf("syncfs %s: %w; some of what was written is lost, so check the disk before you restart the broker",
				c.path, err))
		}
	}
	took := time.Since(began)
	if err == nil {
		c.metrics.flushed(took)
		if most := max(syncAllSlow, time.Duration(len(g.logs))*time.Millisecond); took > most {
			// It had to write more than our logs: other programs use this disk.
			c.syncAllFrom.Store(int64(time.Since(c.began) + 100*took))
		}
	}
	sizes, written := g.sizes, int64(0)
	for i, l := range g.logs {
		moved := int64(-1)
		m := &g.marks[i]
		if err == nil && l.store.reachable() == nil {
			l.store.st.Lock()
			for k, s := range m.segs {
				written += max(sizes[k]-s.synced, 0)
				s.synced, s.dirSynced = max(s.synced, sizes[k]), true
			}
			l.store.durable = true
			l.store.st.Unlock()
			moved = l.noteFlushed(m.end)
		}
		sizes = sizes[len(m.segs):]
		*m = groupMark{}
		l.fmu.Unlock()
		l.tell(moved)
	}
	if written > 0 {
		c.writeback.noteProgress(written)
		c.load.committed(c.writeback.device, written, took)
	}
	return !unsupported
}
