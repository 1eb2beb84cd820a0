package commitlog

import "github.com/klamm/klamm/internal/storage/wal"

// All durable logs of a directory share a write-ahead log. A small append goes to its segment,
// in the page cache, and also to the shared log, where one fsync makes it durable together with
// those of other partitions. Before the shared log runs out of space, the segments are synced.
// docs/reference/format/write-ahead-log.md describes the entries.

// maxSmall is the size up to which appends go to the write-ahead log. With 16 writers, 60 KB go
// there 1.4 times as fast as with an fsync of each segment, and 125 KB half as fast.
const maxSmall = 64 << 10

// maxSharedAppend returns the size up to which an append goes to the write-ahead log. st is held.
//
// On a volume of its own, the second write takes no bandwidth from the segments, so it pays until an append dwarfs the commit
// of the file system's journal. On the segments' volume, it stops paying once about four appends would share an fsync. The
// smallest appends go there even then: a log only returns to the write-ahead log when all of it is durable, so one stall of the
// disk could otherwise leave a busy log with an fsync for every few kilobytes.
func (lf *logFlusher) maxSharedAppend() int {
	switch small := lf.d.opt.small; {
	case lf.d.binding.Device() != lf.d.device:
		return 8 * small
	case lf.bytes > 3*int64(small):
		return small / 2
	default:
		return small
	}
}

// sharing reports whether an append of n bytes to s goes to the write-ahead log. That requires
// that everything before it is durable or goes there too, and that the segment is found again
// after a crash. mu and st are held.
func (lf *logFlusher) sharing(s *segment, n int, o *Options) bool {
	small := n <= lf.maxSharedAppend()
	return o.FlushBeforeAck && small && lf.direct <= lf.flushed && s.dirSynced && !lf.d.hooks.ackBeforeSync
}

// share adds an append of n bytes that ends at offset end to the write-ahead log. head is from walbinding.AppendHead. mu is held.
func (lf *logFlusher) share(head []byte, pieces [][]byte, n int, end int64) {
	if lf.d.wal.Add(lf, &lf.inWAL, wal.Mark{Offset: end, Epoch: lf.store.truncations}, head, pieces, n) {
		return
	}

	lf.store.st.Lock()
	lf.direct = end
	lf.store.st.Unlock()
}

// Committed implements wal.Owner.
func (lf *logFlusher) Committed(k wal.Mark) {
	if lf.deleted() || lf.store.reachable() != nil {
		return
	}

	lf.store.st.Lock()
	current := lf.store.truncations == k.Epoch
	lf.store.st.Unlock()

	if current {
		lf.tell(lf.noteFlushed(k.Offset))
	}
}

// Settle implements wal.Owner.
func (lf *logFlusher) Settle() error { return lf.unlessOffline(lf.settle()) }

// unlessOffline returns the error of a sync, if the write-ahead log has to keep the log's entries because of it.
func (lf *logFlusher) unlessOffline(err error) error {
	if err != nil && lf.d.Err() == nil && lf.Failed() != nil {
		return nil // the log was deleted or is offline, and the others go on
	}
	return err
}
