package commitlog

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/storage/wal"
)

// logFlusher makes the appends of one log durable, and knows how far they are. groupcommit.go has the goroutines that run it, and
// walappend.go its use of the write-ahead log.
type logFlusher struct {
	*logBase
	store   *segmentStore
	appends *sync.Mutex // the log's mu
	onFlush func(int64)
	inWAL   wal.Place // guarded by the directory's write-ahead log

	// fmu allows one fsync of this log at a time: of two, the kernel tells only one that a page was lost.
	fmu disk.Turn

	// The store's st guards the rest.
	flushed int64 // everything below is durable; at most the log's end
	direct  int64 // everything below needs an fsync of the segments; see sharing
	records int64 // appended and not flushed
	bytes   int64 // about how many these have
	since   int64 // when the oldest of these was appended, by the directory's clock
	settled int64 // the segments that end at or before this offset are durable, with their names
	queued  bool  // waiting for a goroutine of the directory
}

// request implements Log.RequestFlush.
func (lf *logFlusher) request() {
	lf.store.st.Lock()
	if lf.flushed >= lf.store.end {
		lf.store.st.Unlock()
		return
	}
	if lf.direct <= lf.flushed {
		lf.store.st.Unlock()
		lf.d.wal.Request()
		return
	}
	queued := lf.queued
	lf.queued = true
	lf.store.st.Unlock()
	if !queued {
		lf.d.commits.queue.put(lf)
	}
}

// noteAppend counts the records from offset from to end, which have n bytes and were appended at clock, and returns how many
// wait for a flush. shared says whether they go to the write-ahead log. st is held.
func (lf *logFlusher) noteAppend(from, end int64, n int, clock int64, shared bool) int64 {
	if !shared {
		lf.direct = end
	}
	if lf.records == 0 {
		lf.since = clock
	}

	lf.records += end - from
	lf.bytes += int64(n)
	return lf.records
}

// keepWaiting notes that only so many records still wait for a flush. st is held.
func (lf *logFlusher) keepWaiting(records int64) {
	lf.bytes = lf.bytes / max(lf.records, 1) * records
	lf.records = records
}

// truncate notes that the log now ends at offset end. st is held.
func (lf *logFlusher) truncate(end int64) {
	lf.flushed = min(lf.flushed, end)
	lf.direct, lf.settled = end, 0
	lf.keepWaiting(end - lf.flushed)
}

// overdue reports whether records have waited for flush.ms at clock.
func (lf *logFlusher) overdue(clock int64) bool {
	lf.store.st.Lock()
	defer lf.store.st.Unlock()
	return lf.flushed < lf.store.end && (clock-lf.since)/int64(time.Millisecond) >= lf.opts.Load().FlushMs
}

// shared reports whether all appends that are not durable yet are in the write-ahead log.
func (lf *logFlusher) shared() bool {
	lf.store.st.Lock()
	defer lf.store.st.Unlock()
	return lf.direct <= lf.flushed
}

// flush makes everything durable that is appended now.
func (lf *logFlusher) flush() error {
	lf.store.st.Lock()
	want := lf.store.end
	lf.store.st.Unlock()
	for {
		if err := lf.Failed(); err != nil {
			return err
		}
		lf.store.st.Lock()
		want = min(want, lf.store.end) // the log may have been truncated
		done, shared := lf.flushed >= want, lf.direct <= lf.flushed
		lf.store.st.Unlock()
		switch {
		case done:
			return nil
		case shared:
			lf.d.wal.CommitThrough(lf.lastCommit())
		default:
			if err := lf.settle(); err != nil {
				return err
			}
		}
	}
}

// lastCommit returns the number of the last commit of the write-ahead log with appends of this log.
func (lf *logFlusher) lastCommit() uint64 {
	lf.appends.Lock() // an append reaches the write-ahead log a moment after readers see it
	defer lf.appends.Unlock()
	return lf.d.wal.Last(&lf.inWAL)
}

// settle makes everything durable in the log's segments that is appended now.
func (lf *logFlusher) settle() error {
	lf.fmu.Lock()
	moved, err := lf.syncSegments(nil)
	lf.fmu.Unlock()
	lf.tell(moved)
	return err
}

// tell calls onFlush if the flushed end has moved.
func (lf *logFlusher) tell(moved int64) {
	if moved >= 0 && lf.onFlush != nil {
		lf.onFlush(moved)
	}
}

// syncSegments fsyncs what is not durable in the segments. It returns the flushed end, or -1 if
// that has not moved. A sync in the background has a point, and need not go beyond it. fmu is held.
func (lf *logFlusher) syncSegments(until *syncPoint) (int64, error) {
	if err := lf.Failed(); err != nil {
		return -1, err
	}
	lf.store.st.Lock()
	end, segs := lf.store.end, lf.store.segs[max(0, lf.store.segs.search(lf.settled)):]
	// After a truncation, the offsets and positions of a point may belong to other records. There is none while fmu is held.
	partly := until != nil && until.truncations == lf.store.truncations && until.last != nil
	if partly {
		end = until.end
	}
	lf.store.st.Unlock()
	if lf.d.hooks.ackBeforeSync {
		return lf.noteFlushed(end), nil
	}
	for i, s := range segs {
		if partly && s.Base > until.last.Base {
			break
		}

		lf.store.st.Lock()
		lf.settled = s.Base // the earlier ones were sealed before they were synced
		size, synced, named := s.size, s.synced, s.dirSynced
		dirty := size - s.clean()
		lf.store.st.Unlock()

		prefix := partly && s == until.last && until.size < size
		if prefix {
			size = until.size
		}
		if synced >= size && named {
			continue
		}
		if !named && !lf.d.hooks.noDirSync {
			if err := lf.store.syncNames(); err != nil {
				return -1, err
			}
		}
		if synced < size {
			h, err := lf.store.acquire(segs[i])
			if d, damaged := errors.AsType[*Damage](err); damaged {
				return -1, lf.lost(d.Path, d.reason) // it can never become durable, so only a recovery lets the log go on
			}
			if errors.Is(err, errDropped) {
				continue
			}
			if errors.Is(err, disk.ErrNoDescriptor) {
				return -1, err
			}
			if err != nil {
				return -1, lf.fail(err) // its records may not be durable
			}
			began := time.Now()
			if f, ok := h.f.(disk.PrefixSyncer); ok && prefix {
				err = f.SyncPrefix(size)
			} else {
				err = h.f.Sync()
			}
			h.release()
			if err != nil && lf.d.hooks.retrySync {
				if h, err = lf.store.acquire(segs[i]); err == nil {
					err = h.f.Sync()
					h.release()
				}
			}
			if err != nil {
				return -1, lf.d.fail(fmt.Errorf("fsync %s: %w; some of what was written is lost, "+
					"so check the disk before you restart the broker", lf.path(s.LogName()), err))
			}
			lf.d.metrics.flushed(time.Since(began))
			lf.d.writeback.noteProgress(size - synced)
			if until == nil {
				lf.d.load.synced(dirty, time.Since(began))
			}
		}
		lf.store.st.Lock()
		s.synced, s.dirSynced = max(s.synced, size), true
		lf.store.st.Unlock()
	}
	if err := lf.store.reachable(); err != nil {
		return -1, err
	}
	return lf.noteFlushed(end), nil
}

// noteFlushed moves the flushed end.
func (lf *logFlusher) noteFlushed(end int64) int64 {
	lf.store.st.Lock()
	defer lf.store.st.Unlock()
	if end <= lf.flushed {
		return -1
	}
	lf.flushed = end
	lf.keepWaiting(lf.store.end - end)
	lf.since = lf.d.clock(time.Now())
	return end
}

// nameAll makes the names of all segments durable, even of empty ones.
func (lf *logFlusher) nameAll() error {
	lf.fmu.Lock()
	defer lf.fmu.Unlock()
	lf.store.st.Lock()
	named, segs := lf.store.durable || len(lf.store.segs) == 0, lf.store.segs
	for _, s := range segs {
		named = named && s.dirSynced
	}
	lf.store.st.Unlock()
	if named || lf.d.hooks.noDirSync {
		return nil
	}
	if err := lf.store.syncNames(); err != nil {
		return err
	}
	lf.store.st.Lock()
	for _, s := range segs {
		s.dirSynced = true
	}
	lf.store.st.Unlock()
	return nil
}

// rewrite writes everything again that the journal does not call durable, and syncs it.
func (lf *logFlusher) rewrite() error {
	buf := make([]byte, 256<<10)
	for _, s := range lf.store.segs {
		if s.synced >= s.size {
			continue
		}
		h, err := lf.store.acquire(s)
		if err != nil {
			return err
		}
		for at := s.synced; at < s.size && err == nil; {
			var n int
			if n, err = h.f.ReadAt(buf[:min(int64(len(buf)), s.size-at)], at); n > 0 {
				_, err = h.f.WriteAt(buf[:n], at)
				at += int64(n)
			} else if err == nil {
				err = io.ErrUnexpectedEOF
			}
		}
		if err == nil {
			err = h.f.Sync()
		}
		h.release()
		if err != nil {
			return lf.d.fail(err)
		}
	}
	return nil
}
