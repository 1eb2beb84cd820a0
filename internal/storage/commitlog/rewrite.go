package commitlog

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog/indexfile"
	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/storage/iosched"
)

// rewriteStep is how much a rewrite reads and writes at a time.
const rewriteStep = 256 << 10

var errNoRoomToRewrite = fmt.Errorf("%w: removing records from a segment needs room for a copy of it", disk.ErrFull)

// rewrite replaces one segment by a copy without some records, because they are erased or before the log's start. Unlike a
// cleaning, it decides nothing by other records and keeps every batch from base on. So it purges nothing, needs no reach, and may
// copy records that a truncation removes later. It belongs to one goroutine, which has called lockCopies.
type rewrite struct {
	log *Log
	old *segment
	// base is where the new segment begins: where old does, or at a later batch that is not after the log's start.
	base int64
	// filter returns what stays of a batch.
	filter func(record.Batch) (record.Batch, error)
	// forViews gives the new segment to the open views too. Otherwise they keep the old one.
	forViews bool
	// truncations is the store's count from before base was chosen.
	truncations uint32

	// removed counts the records that filter has taken out.
	removed int
}

// run seals the segment if need be, copies it, and swaps the copy in. The error is errDropped if the log has changed there.
func (w *rewrite) run(ctx context.Context) error {
	l := w.log
	if err := w.check(); err != nil {
		return err
	}

	// What replaces a segment is durable, so neither what precedes it nor the name of the next one may lag behind.
	if err := l.rollBefore(w.old.Base + 1); err != nil {
		return err
	}
	if err := l.flusher.settleInBackground(); err != nil {
		return err
	}
	if err := l.flusher.nameAll(); err != nil {
		return err
	}

	with, err := w.replacement()
	if err != nil {
		return err
	}
	out := newSegmentCopy(l.dir(), l.opts.Load(), with, rewriteStep)
	defer out.discard()

	if err := w.copy(ctx, out); err != nil {
		return err
	}
	if err := w.commit(with); err != nil {
		return err
	}
	out.keep()
	return nil
}

// check returns an error if the segment cannot be copied now.
func (w *rewrite) check() error {
	ss := &w.log.store
	ss.st.Lock()
	size, err := w.old.size, w.damage()
	ss.st.Unlock()
	if err != nil {
		return err
	}

	if w.base > w.old.Base {
		before, _ := ss.bytesBefore(w.old, w.base)
		size -= before
	}
	if spare, err := ss.d.space.Spare(); err == nil && spare < size {
		return errNoRoomToRewrite
	}
	return nil
}

// damage returns an error if records are damaged or missing that the new segment would stand for. The gap would look like a
// cleaner's. st is held.
func (w *rewrite) damage() error {
	ss := &w.log.store
	if !ss.segs.has(w.old) {
		return errDropped
	}

	end := ss.segs.endOf(ss.segs.search(w.old.Base), ss.end)
	for _, d := range ss.damage {
		if d.seg == w.old || d.From < end && d.To > w.base {
			return d
		}
	}
	return nil
}

// replacement returns the new segment, which is empty.
func (w *rewrite) replacement() (*segment, error) {
	ss := &w.log.store
	ss.st.Lock()
	segs := ss.segs
	ss.st.Unlock()

	old := segmentList{w.old}
	if !segs.hasSealed(old) {
		return nil, errDropped
	}

	with := ss.replacement(old, segs[segs.search(w.old.Base)+1].Base)
	with.Base = w.base
	return with, nil
}

// copy writes what stays, and makes it durable.
func (w *rewrite) copy(ctx context.Context, out *segmentCopy) error {
	ss := &w.log.store
	h, err := ss.acquire(w.old)
	if err != nil {
		return err
	}
	defer h.release()

	if err := out.create(); err != nil {
		return err
	}

	from := ss.walkFrom(w.old, h, w.base, rewriteStep)
	from.skip = nil
	defer from.close()

	for ctx.Err() == nil && !ss.deleted() {
		b, err := from.checked()
		if err == io.EOF {
			return out.finishAt(out.with.Until)
		}
		if err == nil && b.NextOffset() > out.with.Until {
			err = outOfOrder(b, from.off)
		}
		if err != nil {
			return ss.damageAt(w.old, from, err)
		}

		if err := w.add(out, b); err != nil {
			return err
		}
		from.next(b)
	}

	if err := ctx.Err(); err != nil {
		return err
	}
	return ss.Failed()
}

// add adds what stays of a batch.
func (w *rewrite) add(out *segmentCopy, b record.Batch) error {
	if b.BaseOffset() < w.base {
		return nil
	}

	left, err := w.filter(b)
	if err != nil {
		return err
	}
	w.removed += int(b.Count() - left.Count())
	return out.add(left)
}

// commit puts the new segment in the place of the old one.
func (w *rewrite) commit(with *segment) error {
	l, old := w.log, segmentList{w.old}
	aborted, err := l.txns.abortedBetween(with.Base, with.Until, iosched.Bulk)
	if err != nil {
		return err
	}

	l.change.Lock()
	defer l.change.Unlock()
	if err := l.Failed(); err != nil {
		return err
	}

	l.store.st.Lock()
	err = w.damage()
	if l.store.truncations != w.truncations {
		err = errDropped
	}
	l.store.st.Unlock()
	if err != nil {
		return err
	}

	swap := func() error {
		// The summary comes first, so that no crash finds the segment without it.
		l.summarizer.summarizeCleaned(old, with, aborted, 0)
		return l.store.replace(old, with, 0, 0, func() { w.publish(with) })
	}

	// With a later base, the name does not say that it replaces the old segment. But that then ends at or before the log's
	// start, and recovery drops it like any other such segment.
	if with.Base > w.old.Base {
		err = l.producers.withSeed(with.Base, l.producers.SeedAt(with.Base), swap)
	} else {
		err = swap()
	}
	if err != nil {
		return err
	}

	l.tail.forgetBefore(with.Until)
	l.d.checkpoints.request(l) // until then, a start after a crash has to look at the summaries
	return nil
}

// publish shows the new segment to readers. change is held.
func (w *rewrite) publish(with *segment) {
	l := w.log
	ss := &w.log.store
	old := segmentList{w.old}
	l.mu.Lock()
	defer l.mu.Unlock()
	ss.st.Lock()
	defer ss.st.Unlock()

	l.swapSegments(old, with)
	for _, v := range ss.views {
		if w.forViews && v.truncations == ss.truncations && slices.Contains(v.segs, w.old) {
			v.segs = v.segs.replace(old, with)
		}
	}
}

// swapSegments puts a copy in the place of the segments that it was made from. mu and st are held.
func (l *Log) swapSegments(old segmentList, with *segment) {
	ss := &l.store
	ss.segs = ss.segs.replace(old, with)
	ss.gen = max(ss.gen, with.Gen)
	ss.stale = true
	ss.keepDamage()

	l.d.indexes.grow(cap(with.index), indexfile.EntrySize)
	l.reader.hints = nil
}

// settleInBackground is settle for work that no acknowledgement waits for.
func (lf *logFlusher) settleInBackground() (err error) {
	lf.d.writeback.syncTogether(iosched.Bulk, []*logFlusher{lf}, func(_ *logFlusher, failure error) { err = failure })
	return err
}
