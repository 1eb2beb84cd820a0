package commitlog

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/storage/iosched"
)

// flushQueue holds the dirty logs, each once.
type flushQueue struct {
	mu   sync.Mutex
	cond sync.Cond
	logs []*logFlusher
	// written is how many logs at the head were written out together, and are synced one by one now.
	written int
	busy    int  // running flushes
	all     bool // a group is being written, and logs that become dirty wait for its end
	done    bool
}

// gatherTime is how long a group commit of many logs waits for the next one at most.
const gatherTime = 50 * time.Microsecond

// gatherTurns is how often it looks for the next one at most. In a testing/synctest bubble, the time stands still while anybody
// looks.
const gatherTurns = 2000

// syncAllSlow is the duration of a syncfs from which on fdatasync is preferred for a while.
// syncfs also waits for other programs' writes.
const syncAllSlow = 25 * time.Millisecond

// RequestFlush requests that everything is made durable that is appended now. onFlush is
// called then.
func (l *Log) RequestFlush() { l.flusher.request() }

// FlushAlone makes everything durable that is appended now, in the caller's goroutine, and
// reports true. This saves a single writer two changes of goroutine. If other logs are being
// flushed, or were a moment ago, it only requests a flush, so that writers share it.
func (l *Log) FlushAlone() bool {
	if l.flusher.shared() {
		return l.d.wal.CommitAlone()
	}
	l.RequestFlush()
	return false
}

// FlushLikely reports whether callers of SyncAll are so busy that they will probably make everything durable that is appended now,
// along with their own appends. It is no promise.
func (l *Log) FlushLikely() bool { return l.flusher.shared() && l.d.wal.Joined() }

// Flushing reports whether any log of the directory is being flushed or waits for it.
func (d *Dir) Flushing() bool {
	if d.wal.Busy() {
		return true
	}
	q := &d.flushes
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.busy > 0 || len(q.logs) > 0
}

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

// flusher makes dirty logs durable. There are several.
func (d *Dir) flusher() {
	var g group
	for {
		if g.logs = d.flushes.take(g.logs, d.opt.SyncAllMin); g.logs == nil {
			return
		}
		g.dirty = g.dirty.collect(g.logs)
		if len(g.logs) > 1 {
			d.flushGroup(&g)
		} else {
			d.flushOne(&g)
		}
		g.dirty = g.dirty.release()
	}
}

// flushOne makes the only log of a group durable.
func (d *Dir) flushOne(g *group) {
	l := g.logs[0]
	if g.dirty.size() > maxCommit {
		_ = d.writeOut(iosched.Overdue, g.dirty)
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
func (d *Dir) flushGroup(g *group) {
	bytes, logs := g.dirty.size(), int64(len(g.logs))
	small := bytes <= logs*maxSmall && d.wal.Backlog() <= max(maxCommit, logs*newLogCost)
	writesOut := len(g.dirty) > 0 && d.canWriteOut(g.dirty[0].h.f)

	if (small || !writesOut) && d.flushAll(g) {
		d.flushes.taken(len(g.logs))
		return
	}

	began := time.Now()
	switch {
	case !writesOut:
	case bytes > maxCommit:
		_ = d.writeOut(iosched.Overdue, g.dirty) // the fsyncs report that the directory has stopped
		d.load.committed(bytes, time.Since(began))
	case d.writeOut(iosched.Foreground, g.dirty) == nil:
		d.committed(d.device, bytes, time.Since(began))
	}
	d.flushes.giveBack(g.logs)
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

// Sync makes everything durable that was appended before the call, and calls onFlush.
// Concurrent callers share an fsync. The error is a KAFKA_STORAGE_ERROR, and the log is
// offline.
func (l *Log) Sync() error { return l.flusher.flush() }

// SyncAll makes everything durable that logs of one directory have now, with as few fsyncs as possible. It is for callers
// that do so in a loop, and may wait a moment for another one. If it fails, Bounds and Failed tell for which of the logs.
func SyncAll(logs []*Log) {
	var last uint64
	for _, l := range logs {
		if l.flusher.shared() {
			last = max(last, l.flusher.lastCommit())
		} else if len(logs) > 1 {
			l.RequestFlush() // the directory flushes several at a time
		}
	}
	if last > 0 {
		logs[0].d.wal.Join(last)
	}
	for _, l := range logs {
		_ = l.Sync()
	}
}

// flushAll makes many logs durable with one syncfs. It returns false if the system has no
// syncfs, and each log has to be flushed.
func (d *Dir) flushAll(g *group) bool {
	if d.noSyncAll.Load() || d.hooks.any() || d.clock(time.Now()) < d.syncAllFrom.Load() {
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
	err := d.Err()
	unsupported := false
	if err == nil {
		if err = d.fs.SyncAll(d.path); errors.Is(err, errors.ErrUnsupported) {
			d.noSyncAll.Store(true)
			unsupported = true
		} else if err != nil {
			d.fail(fmt.Errorf("syncfs %s: %w; some of what was written is lost, so check the disk before you restart the broker", d.path, err))
		}
	}
	took := time.Since(began)
	if err == nil {
		d.metrics.flushed(took)
		if most := max(syncAllSlow, time.Duration(len(g.logs))*time.Millisecond); took > most {
			// It had to write more than our logs: other programs use this disk.
			d.syncAllFrom.Store(d.clock(time.Now().Add(100 * took)))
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
		d.noteProgress(written)
		d.committed(d.device, written, took)
	}
	return !unsupported
}

// flushOverdue requests flushes of logs whose records have waited for flush.ms.
func (d *Dir) flushOverdue(ctx context.Context, now time.Time) {
	if !d.timed.Load() {
		return
	}
	clock := d.clock(now)
	for l := range d.all() {
		if ctx.Err() != nil {
			return
		}
		if l.flusher.overdue(clock) {
			l.RequestFlush()
		}
	}
}
