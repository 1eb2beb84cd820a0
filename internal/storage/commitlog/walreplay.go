package commitlog

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog/framing"
	"github.com/klamm/klamm/internal/storage/commitlog/layout"
	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/storage/wal"
)

// sharedEntry is an append in the write-ahead log of an earlier process.
type sharedEntry struct {
	layout.SegmentID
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
	old, err := d.previousWAL()
	if err != nil {
		return nil, nil, fmt.Errorf("read the write-ahead log: %w", err)
	}
	if old.Damaged != nil {
		d.opt.Logger.Error("the write-ahead log is damaged; records that were acknowledged shortly before the crash may be missing",
			"event", "wal_damaged", "directory", d.path, "err", old.Damaged)
	}
	logs := map[string][]sharedEntry{}
	err = old.Each(func(b []byte, e wal.Entry, last bool) error {
		s, name, ok := parseShared(b)
		if !ok {
			return errShared
		}

		s.batches = e
		switch {
		case e.AfterGap && d.withoutWAL():
			// The entry must not vouch for the records before it. Then recovery ends the log at its first hole, so a follower
			// fetches the rest again. A log that continued after the hole would pass for complete.
			s.durable = 0
		case !last:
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

// wholeShared reports whether b is an entry with intact batches.
func wholeShared(b []byte) bool {
	s, _, ok := parseShared(b)
	for b = b[s.head:]; ok && len(b) > 0; {
		var batch record.Batch
		var err error
		batch, b, err = record.Next(b)
		ok = err == nil && batch.Check() == nil
	}
	return ok
}

// parseShared returns an entry, except for batches, and the directory of its partition.
func parseShared(b []byte) (s sharedEntry, dir string, ok bool) {
	id, rest, ok := layout.ParseID(b[1:])
	if b[0] != sharedAppend || !ok {
		return s, "", false
	}
	r := framing.NewReader(rest)
	s = sharedEntry{
		SegmentID: layout.SegmentID{Base: r.Uint(), Gen: uint32(r.Uint31())},
		topic:     id.TopicID, pos: r.Uint(), durable: r.Uint(), end: r.Uint(),
	}
	s.head = int64(len(b) - len(r.Rest()))
	return s, id.Dir(), !r.Bad()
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
		i, ok := slices.BinarySearchFunc(files, e.Base, func(f segmentFile, base int64) int { return cmp.Compare(f.Base, base) })
		otherTopic := e.topic != topic && e.topic != ([16]byte{}) && topic != ([16]byte{})
		if !ok || files[i].SegmentID != e.SegmentID && !p.d.hooks.replayNewer || otherTopic && !p.d.hooks.keepGone {
			continue // deleted or replaced since
		}
		least := e.durable
		for _, o := range files[i+1:] {
			if o.Gen > e.Gen { // the log was truncated since
				least = min(least, o.Base)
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
			if f, err = p.d.fs.Open(p.path(at.LogName())); err != nil {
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
