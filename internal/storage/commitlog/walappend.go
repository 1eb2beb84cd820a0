package commitlog

import (
	"cmp"
	"encoding/binary"
	"maps"
	"time"

	"github.com/klamm/klamm/internal/storage/commitlog/layout"
	"github.com/klamm/klamm/internal/storage/iosched"
	"github.com/klamm/klamm/internal/storage/wal"
)

// All durable logs of a directory share a write-ahead log. A small append goes to its segment,
// in the page cache, and also to the shared log, where one fsync makes it durable together with
// those of other partitions. Before the shared log runs out of space, the segments are synced.
// docs/reference/format/write-ahead-log.md describes the entries.

// maxSmall is the size up to which appends go to the write-ahead log. With 16 writers, 60 KB go
// there 1.4 times as fast as with an fsync of each segment, and 125 KB half as fast.
const maxSmall = 64 << 10

// maxSharedAppend returns the size up to which an append goes to the write-ahead log, if so many bytes of its log wait for a
// flush already.
//
// On a volume of its own, the second write takes no bandwidth from the segments, so it pays until an append dwarfs the commit
// of the file system's journal. On the segments' volume, it stops paying once about four appends would share an fsync. The
// smallest appends go there even then: a log only returns to the write-ahead log when all of it is durable, so one stall of the
// disk could otherwise leave a busy log with an fsync for every few kilobytes.
func (d *Dir) maxSharedAppend(waiting int64) int {
	switch {
	case d.walDevice() != d.device:
		return 8 * d.opt.small
	case waiting > 3*int64(d.opt.small):
		return d.opt.small / 2
	}
	return d.opt.small
}

// walDevice returns the scheduler of the device that has the write-ahead log now.
func (d *Dir) walDevice() *iosched.Device {
	if d.separateWAL() {
		return d.separateDevice()
	}
	return d.device
}

// walCommitted implements wal.Options.Written.
func (d *Dir) walCommitted(n int, took time.Duration) {
	d.metrics.shared.Add(float64(n))
	d.metrics.flushed(took)
	d.load.shared.Add(int64(n))

	device := d.walDevice()
	d.committed(device, int64(n), took)
	if device != d.device {
		d.device.Appended(int64(n))
	}
}

// sharing reports whether an append of n bytes to s goes to the write-ahead log. That requires
// that everything before it is durable or goes there too, and that the segment is found again
// after a crash. mu and st are held.
func (lf *logFlusher) sharing(s *segment, n int, o *Options) bool {
	small := n <= lf.d.maxSharedAppend(lf.bytes)
	return o.FlushBeforeAck && small && lf.direct <= lf.flushed && s.dirSynced && !lf.d.hooks.ackBeforeSync
}

// share adds an append of n bytes that ends at offset end to the write-ahead log. head is from appendSharedHead. mu is held.
func (lf *logFlusher) share(head []byte, pieces [][]byte, n int, end int64) {
	if lf.d.wal.Add(lf, &lf.inWAL, wal.Mark{Offset: end, Epoch: lf.store.cuts}, head, pieces, n) {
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
	current := lf.store.cuts == k.Epoch
	lf.store.st.Unlock()

	if current {
		lf.tell(lf.noteFlushed(k.Offset))
	}
}

// Settle implements wal.Owner.
func (lf *logFlusher) Settle() error { return lf.unlessOffline(lf.settle()) }

// settleAll implements wal.Options.SettleAll.
func (d *Dir) settleAll(owners []wal.Owner, overdue bool) (first error) {
	logs := make([]*logFlusher, len(owners))
	for i, o := range owners {
		logs[i] = o.(*logFlusher)
	}

	d.syncTogether(syncClass(overdue), logs, func(lf *logFlusher, err error) {
		first = cmp.Or(first, lf.unlessOffline(err))
	})
	return first
}

// unlessOffline returns the error of a sync, if the write-ahead log has to keep the log's entries because of it.
func (lf *logFlusher) unlessOffline(err error) error {
	if err != nil && lf.d.Err() == nil && lf.Failed() != nil {
		return nil // the log was deleted or is offline, and the others go on
	}
	return err
}

// former is what a directory remembers of a deleted log. The write-ahead log may still have entries
// of it, so if the partition comes back, its segments begin with a new generation.
type former struct {
	gen  uint32
	last uint64 // commit with its entries
}

// remember notes the generation of a log that is being deleted.
func (d *Dir) remember(l *Log) {
	last := d.wal.Last(&l.flusher.inWAL)
	if last == 0 || d.hooks.keepGone {
		return
	}
	first := d.wal.First()
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.former)%1000 == 999 {
		maps.DeleteFunc(d.former, func(_ string, f former) bool { return f.last < first })
	}
	d.former[l.name()] = former{l.store.gen + 1, last}
}

// appendSharedHead appends what the write-ahead log has of an append besides its batches. They begin at position pos and end at
// offset end. Everything below offset point was durable before.
func appendSharedHead(b []byte, id ID, s layout.SegmentID, pos, point, end int64) []byte {
	b = append(b, sharedAppend)
	b = layout.AppendID(b, id)
	for _, v := range [...]int64{s.Base, int64(s.Gen), pos, point, end} {
		b = binary.AppendUvarint(b, uint64(v))
	}
	return b
}

// sharedAppend is the kind of all entries in the write-ahead log.
const sharedAppend byte = 1
