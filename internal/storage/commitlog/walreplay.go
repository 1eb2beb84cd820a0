package commitlog

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/klamm/klamm/internal/storage/commitlog/walbinding"
	"github.com/klamm/klamm/internal/storage/disk"
)

// replay brings the log's segments up to date with the write-ahead log, and makes them durable.
// files are the segments that make up the log; their sizes may grow. point is the offset below which
// the segments are known to be durable. It returns the offset below which all records were durable.
func (p partitionDir) replay(
	entries []walbinding.Entry, files []segmentFile, topic [16]byte, point int64,
) (durable int64, err error) {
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
		otherTopic := e.Topic != topic && e.Topic != ([16]byte{}) && topic != ([16]byte{})
		if !ok || files[i].SegmentID != e.SegmentID && !p.d.hooks.replayNewer || otherTopic && !p.d.hooks.keepGone {
			continue // deleted or replaced since
		}
		least := e.Durable
		for _, o := range files[i+1:] {
			if o.Gen > e.Gen { // the log was truncated since
				least = min(least, o.Base)
			}
		}
		durable = max(durable, least)
		if e.End <= point {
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
		n := e.Batches.Len() - int(e.Head)
		buf, have = slices.Grow(buf[:0], n)[:n], slices.Grow(have[:0], n)[:n]
		if k, err := e.Batches.ReadAt(buf, e.Head); k < n {
			return 0, errors.Join(err, done())
		}
		k, err := f.ReadAt(have, e.Pos)
		if k < n && err != io.EOF {
			return 0, errors.Join(err, done())
		}
		if k == n && string(have) == string(buf) {
			continue
		}
		if _, err := f.WriteAt(buf, e.Pos); err != nil {
			return 0, errors.Join(err, done())
		}
		at.size = max(at.size, e.Pos+int64(n))
		p.d.metrics.repaired.Add(float64(n))
	}
	return durable, done()
}
