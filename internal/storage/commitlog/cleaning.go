package commitlog

import (
	"context"
	"fmt"
	"io"
	"math"
	"runtime"
	"slices"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog/compaction"
	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/storage/iosched"
)

// paceFunc waits until a cleaning may go on after it has read or written so many bytes.
type paceFunc func(ctx context.Context, bytes int64) error

// cleaning is one cleaning of a log. It belongs to one goroutine, and takes no lock itself.
type cleaning struct {
	cleanable
	filter    *compaction.Filter
	now       int64 // when it began, in ms
	store     *segmentStore
	compactor *LogCompactor
	// commit is Log.replaceCleaned.
	commit func(old []*segment, with *segment, truncations uint32, gone []int64, purged, reach int64) error

	dir   partitionDir
	o     *Options
	ctx   context.Context
	pace  paceFunc
	step  int // bytes to read and write at a time
	stats Cleaned
}

// run reads the keys of the dirty segments, and then rewrites the segments up to the last key that it had room for.
func (c *cleaning) run() error {
	err := c.indexKeys()
	for i := 0; err == nil && i < len(c.segs) && c.segs[i].Base < c.filter.Indexed(); {
		n := c.group(i)
		err = c.rewrite(i, n)
		i = n
	}
	return err
}

// indexKeys reads the dirty segments, until there is no room for more keys.
func (c *cleaning) indexKeys() error {
	for i, s := range c.segs {
		if c.next(i) <= c.from {
			continue
		}
		full := false
		err := c.each(s, c.from, c.next(i), func(b record.Batch, _ bool) (bool, error) {
			more, err := c.filter.Index(b)
			full = !more
			return more, err
		})
		if err != nil || full {
			return err
		}
		c.filter.IndexedTo(c.next(i))
	}
	return nil
}

// each calls f for the batches of s that end after offset from, until it returns false. last is set for the last one in s. end is
// where the segment ends.
func (c *cleaning) each(s *segment, from, end int64, f func(b record.Batch, last bool) (more bool, err error)) error {
	h, err := c.store.acquire(s)
	if err != nil {
		return err
	}
	defer h.release()
	if from > s.Base {
		_ = c.store.needIndex(s, h, from, iosched.Bulk) // without it, the walk begins earlier
	}
	w := c.store.walkFrom(s, h, from, c.step)
	pos, size := w.pos, w.end
	defer w.close()
	for paced := pos; ; {
		b, err := w.checked()
		if err == io.EOF {
			return nil
		}
		if err == nil && b.NextOffset() > end {
			err = outOfOrder(b, w.off)
		}
		if err != nil {
			return c.store.damageAt(s, w, err)
		}
		more := true
		if b.LastOffset() >= from {
			if more, err = f(b, w.pos+int64(b.Size()) == size); err != nil {
				return err
			}
		}
		w.next(b)
		if n := w.pos - paced; n >= int64(c.step) || !more || w.pos == size {
			paced = w.pos
			c.stats.Read += n
			if err := c.throttle(n); err != nil {
				return err
			}
		}
		if !more {
			return nil
		}
	}
}

// throttle lets others run after n bytes were read or written.
func (c *cleaning) throttle(n int64) error {
	if c.store.copyOutdated() {
		return errDropped
	}
	runtime.Gosched()
	return c.pace(c.ctx, n)
}

// group returns the end of the segments from i on that fit into one.
func (c *cleaning) group(i int) (n int) {
	size := c.segs[i].size
	for n = i + 1; n < len(c.segs) && c.segs[n].Base < c.filter.Indexed() && c.next(n)-c.segs[i].Base <= math.MaxInt32; n++ {
		if size += c.segs[n].size; size > c.o.SegmentBytes {
			break
		}
	}
	return n
}

// errNoSpace ends a cleaning that could fill the disk.
var errNoSpace = fmt.Errorf("%w: cleaning needs room for a copy of a segment", disk.ErrFull)

// rewrite replaces the segments from i up to n by one that has the records that stay. A single segment that loses none is not
// touched.
func (c *cleaning) rewrite(i, n int) error {
	old, until := c.segs[i:n], c.next(n-1)
	last := n == len(c.segs) || c.segs[n].Base >= c.filter.Indexed()
	size := int64(0)
	for _, s := range old {
		size += s.size
	}
	if spare, err := c.dir.d.space.Spare(); err == nil && spare < size {
		return errNoSpace
	}

	if err := c.store.shareCopies(c.ctx); err != nil {
		return err
	}
	defer c.store.unshareCopies()

	out := cleanedCopy{segmentCopy: newSegmentCopy(c.dir, c.o, c.store.replacement(old, until), c.step), c: c}
	out.pace = c.wrote
	defer out.discard()
	if len(old) == 1 {
		out.original = old[0]
	} else if err := out.create(); err != nil {
		return err
	}
	c.filter.BeginSegment(c.compactor.pinned())
	for k, s := range old {
		err := c.each(s, s.Base, c.next(i+k), func(b record.Batch, end bool) (bool, error) {
			left, err := c.filter.Apply(b, last && end && k+1 == len(old))
			if err == nil {
				err = out.addLeft(b, left)
			}
			return true, err
		})
		if err != nil {
			return err
		}
	}
	if out.original != nil { // all of it stays
		return nil
	}
	if err := out.finishAt(until); err != nil {
		return err
	}

	gone, purged := c.filter.Purged()
	if err := c.commit(old, out.with, c.truncations, gone, purged, max(c.filter.Indexed(), until)); err != nil {
		return err
	}
	out.keep()
	return nil
}

// wrote counts bytes that were written, and lets others run.
func (c *cleaning) wrote(n int64) error {
	c.stats.Written += n
	return c.throttle(n)
}

// cleanedCopy is a segmentCopy that writes nothing for as long as its batches equal one segment's.
type cleanedCopy struct {
	*segmentCopy
	c *cleaning
	// original is that segment, or nil once there is a file.
	original *segment
}

// addLeft adds what is left of b.
func (o *cleanedCopy) addLeft(b, left record.Batch) error {
	if o.original != nil && (len(left) != len(b) || &left[0] != &b[0]) {
		if err := o.begin(); err != nil {
			return err
		}
	}

	switch {
	case left == nil:
		return nil
	case o.original != nil:
		return o.note(left)
	}
	return o.add(left)
}

// begin writes what precedes the first change.
func (o *cleanedCopy) begin() error {
	from := o.original
	o.original = nil
	if err := o.create(); err != nil {
		return err
	}

	h, err := o.c.store.acquire(from)
	if err != nil {
		return err
	}
	defer h.release()

	cold := o.dir.d.coldReads(iosched.Bulk)
	for o.pos < o.with.size {
		n := min(int64(o.step), o.with.size-o.pos)
		o.buf = slices.Grow(o.buf[:0], int(n))[:n]
		cold.load(h.f, o.pos, o.pos+n, o.with.size)
		if o.buf, err = disk.ReadFull(h.f, o.pos, o.buf); err != nil {
			return err
		}
		if err := o.write(); err != nil {
			return err
		}
	}
	return nil
}
