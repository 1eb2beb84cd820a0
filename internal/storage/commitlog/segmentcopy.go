package commitlog

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog/layout"
	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/storage/iosched"
)

// segmentCopy is a segment that is being written in the place of others, in the background of the disk. Its file has .tmp added
// to its name, until segmentStore.replace renames it. It belongs to one goroutine.
type segmentCopy struct {
	dir      partitionDir
	interval int64 // of the index
	step     int   // bytes to write at a time
	// pace is told of each write, unless it is nil. Its error ends the copy.
	pace func(bytes int64) error

	// with describes all batches that were added. The file has them up to pos, and buf the rest.
	with *segment
	f    disk.File // nil before create and after finish
	buf  []byte
	pos  int64
	// exists says that there is a file for discard to remove.
	exists bool
}

// newSegmentCopy returns a copy without a file. with is empty.
func newSegmentCopy(dir partitionDir, o *Options, with *segment, step int) *segmentCopy {
	return &segmentCopy{dir: dir, interval: dir.d.indexInterval(o), step: step, with: with}
}

func (c *segmentCopy) name() string { return c.dir.path(c.with.LogName() + ".tmp") }

func (c *segmentCopy) size() int64 { return c.with.size }

// create creates the file, in the place of one that a failed attempt has left.
func (c *segmentCopy) create() (err error) {
	if err := c.dir.d.fs.Remove(c.name()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	c.f, err = c.dir.d.fs.Create(c.name())
	c.exists = err == nil
	return err
}

// add adds a batch.
func (c *segmentCopy) add(b record.Batch) error {
	if err := c.note(b); err != nil {
		return err
	}

	c.buf = append(c.buf, b...)
	if len(c.buf) < c.step {
		return nil
	}
	return c.write()
}

// note adds a batch to the description, and leaves its bytes to the caller.
func (c *segmentCopy) note(b record.Batch) error {
	s := c.with
	if s.size+int64(len(b)) > layout.MaxSegmentBytes {
		return fmt.Errorf("the new segment would have more than %d bytes; lower segment.bytes", layout.MaxSegmentBytes)
	}

	s.note(s.size, b.BaseOffset(), b.MaxTimestamp(), c.interval)
	s.size += int64(len(b))
	return nil
}

// write hands buf to the device.
func (c *segmentCopy) write() error {
	from := c.pos
	n, err := c.dir.d.writeback.writeInSteps(c.f, c.buf, from)
	c.pos, c.buf = from+int64(n), c.buf[:0]
	if err == nil {
		err = c.dir.d.writeback.writeOut(iosched.Bulk, dirtyRanges{{h: &handle{f: c.f}, from: from, to: c.pos}})
	}

	if err != nil || c.pace == nil {
		return err
	}
	return c.pace(int64(n))
}

// finishAt makes the file durable, as the segment that ends at offset until.
func (c *segmentCopy) finishAt(until int64) error {
	err := c.write()
	if err == nil && !c.dir.d.hooks.noCleanSync {
		err = c.f.Sync()
	}
	err = errors.Join(err, c.f.Close())
	c.f = nil
	if err != nil {
		return err
	}

	s := c.with
	s.synced, s.alloc, s.dirSynced = s.size, s.size, true
	if until == s.Until {
		return nil
	}

	written := c.name()
	s.Until = until
	return c.dir.d.fs.Rename(written, c.name())
}

// keep says that the log has taken over the file.
func (c *segmentCopy) keep() { c.exists = false }

// discard removes the file, unless the log has taken it over.
func (c *segmentCopy) discard() {
	if c.f != nil {
		_ = c.f.Close()
	}
	if c.exists {
		_ = c.dir.d.fs.Remove(c.name()) // otherwise the next start does
	}
}
