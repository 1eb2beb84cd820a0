package commitlog

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/storage/wal"
)

// All durable logs of a directory share a write-ahead log. A small append goes to its segment,
// in the page cache, and also to the shared log, where one fsync makes it durable together with
// those of other partitions. Before the shared log runs out of space, the segments are synced.
// docs/reference/format/write-ahead-log.md describes the entries.

// maxSmall is the size up to which appends go to the write-ahead log. With 16 writers, 60 KB go
// there 1.4 times as fast as with an fsync of each segment, and 125 KB half as fast.
const maxSmall = 64 << 10

// maxShared is the maximum size of the write-ahead log, which it reaches only with more than a hundred busy logs. Each of those
// needs an fsync whenever half of that size has been written, and recovery reads about as much.
const maxShared = 256 << 20

// newWAL returns the directory's write-ahead log.
func (d *Dir) newWAL() *wal.Log {
	o := wal.Options{
		FirstFile: d.opt.wal, LastFile: d.opt.wal, ReuseEarly: d.hooks.reuseEarly,
		Space: func(n int64) bool {
			_, free, err := d.space()
			return err == nil && !d.full.Load() && free-n > d.opt.MinFree+2*d.opt.BallastBytes
		},
		Written: func(n int, took time.Duration) {
			d.metrics.shared.Add(float64(n))
			d.metrics.flushed(took)
		},
		Fail: func(err error) { d.fail(err) },
	}
	if _, ok := d.fs.(*disk.RAM); ok {
		return wal.New(d.fs, d.path, o) // an fsync costs nothing there
	}
	if total, _, err := d.space(); err == nil {
		o.MaxBytes = min(maxShared, total/16)
	}
	if d.opt.wal > 0 {
		o.MaxBytes = 3 * d.opt.wal
	}
	return wal.New(d.fs, d.path, o)
}

// sharing reports whether an append of n bytes to s goes to the write-ahead log. That requires
// that everything before it is durable or goes there too, and that the segment is found again
// after a crash. mu and st are held.
func (lf *logFlusher) sharing(s *segment, n int, o *Options) bool {
	return o.FlushBeforeAck && n <= lf.d.opt.small && lf.direct <= lf.flushed && s.dirSynced && !lf.d.hooks.ackBeforeSync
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
func (lf *logFlusher) Settle() error {
	err := lf.settle()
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
func appendSharedHead(b []byte, id ID, s segmentID, pos, point, end int64) []byte {
	b = append(b, sharedAppend)
	b = binary.AppendUvarint(b, uint64(len(id.Topic)))
	b = append(b, id.Topic...)
	b = binary.AppendUvarint(b, uint64(id.Partition))
	b = append(b, id.TopicID[:]...)
	for _, v := range [...]int64{s.base, int64(s.gen), pos, point, end} {
		b = binary.AppendUvarint(b, uint64(v))
	}
	return b
}

// sharedAppend is the kind of all entries in the write-ahead log.
const sharedAppend byte = 1

// sharedEntry is an append in the write-ahead log of an earlier process.
type sharedEntry struct {
	segmentID
	topic [16]byte
	pos   int64 // in the segment
	end   int64 // offset after the last batch
	// durable is the offset below which everything was durable.
	durable int64
	batches interface {
		io.ReaderAt
		Len() int
	}
	head int64 // size of what precedes the batches
}

// readShared reads the write-ahead log that a crash has left, and sorts its entries by the
// directory of their partition.
func (d *Dir) readShared() (*wal.Old, map[string][]sharedEntry, error) {
	old, err := wal.OpenOld(d.fs, d.path, func(b []byte) bool {
		s, _, ok := parseShared(b)
		for b = b[s.head:]; ok && len(b) > 0; {
			var batch record.Batch
			var err error
			batch, b, err = record.Next(b)
			ok = err == nil && batch.Check() == nil
		}
		return ok
	})
	if err != nil {
		return nil, nil, fmt.Errorf("read the write-ahead log: %w", err)
	}
	if old.Damaged != nil {
		d.opt.Logger.Error("the write-ahead log is damaged; records that were acknowledged shortly before the crash may be missing", "event", "wal_damaged", "directory", d.path, "err", old.Damaged)
	}
	logs := map[string][]sharedEntry{}
	err = old.Each(func(b []byte, e wal.Entry, last bool) error {
		s, name, ok := parseShared(b)
		if !ok {
			return errShared
		}
		if s.batches = e; !last {
			s.durable = s.end
		}
		logs[name] = append(logs[name], s)
		return nil
	})
	if err != nil {
		old.Close()
		return nil, nil, fmt.Errorf("read the write-ahead log: %w", err)
	}
	return old, logs, nil
}

// parseShared returns an entry, except for batches, and the directory of its partition.
func parseShared(b []byte) (s sharedEntry, dir string, ok bool) {
	id, rest, ok := parseUnitID(b[1:])
	if b[0] != sharedAppend || !ok {
		return s, "", false
	}
	r := unitReader{b: rest}
	s = sharedEntry{segmentID: segmentID{base: r.uint(), gen: uint32(r.uint31())}, topic: id.TopicID, pos: r.uint(), durable: r.uint(), end: r.uint()}
	s.head = int64(len(b) - len(r.b))
	return s, id.dir(), !r.bad
}

var errShared = errors.New("an entry is malformed, although its checksum is right; it may be from a newer version of klamm")

// replay brings the log's segments up to date with the write-ahead log, and makes them durable.
// files are the segments that make up the log; their sizes may grow. point is the offset below which
// the segments are known to be durable. It returns the offset below which all records were durable.
func (p partitionDir) replay(entries []sharedEntry, files []segmentFile, topic [16]byte, point int64) (durable int64, err error) {
	var f disk.File
	var at *segmentFile
	done := func() error {
		if f == nil {
			return nil
		}
		defer f.Close()
		if err := f.Sync(); err != nil {
			return p.d.fail(fmt.Errorf("fsync %s: %w", f.Name(), err))
		}
		return nil
	}
	var buf, have []byte
	for _, e := range entries {
		i, ok := slices.BinarySearchFunc(files, e.base, func(f segmentFile, base int64) int { return cmp.Compare(f.base, base) })
		if !ok || files[i].segmentID != e.segmentID && !p.d.hooks.replayNewer || e.topic != topic && e.topic != ([16]byte{}) && topic != ([16]byte{}) && !p.d.hooks.keepGone {
			continue // deleted or replaced since
		}
		least := e.durable
		for _, o := range files[i+1:] {
			if o.gen > e.gen { // the log was truncated since
				least = min(least, o.base)
			}
		}
		durable = max(durable, least)
		if e.end <= point {
			continue
		}
		if at != &files[i] {
			if err := done(); err != nil {
				return 0, err
			}
			at = &files[i]
			if f, err = p.d.fs.Open(p.path(at.logName())); err != nil {
				f = nil
				return 0, err
			}
		}
		n := e.batches.Len() - int(e.head)
		buf, have = slices.Grow(buf[:0], n)[:n], slices.Grow(have[:0], n)[:n]
		if k, err := e.batches.ReadAt(buf, e.head); k < n {
			return 0, errors.Join(err, done())
		}
		k, err := f.ReadAt(have, e.pos)
		if k < n && err != io.EOF {
			return 0, errors.Join(err, done())
		}
		if k == n && string(have) == string(buf) {
			continue
		}
		if _, err := f.WriteAt(buf, e.pos); err != nil {
			return 0, errors.Join(err, done())
		}
		at.size = max(at.size, e.pos+int64(n))
		p.d.metrics.repaired.Add(float64(n))
	}
	return durable, done()
}
