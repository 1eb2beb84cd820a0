package commitlog

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/klamm/klamm/internal/protocol/erasure"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog/layout"
	"github.com/klamm/klamm/internal/storage/commitlog/leaderepoch"
	"github.com/klamm/klamm/internal/storage/disk"
)

// A repair writes a new segment from the intact batches of a damaged one and from other replicas, and swaps it in as the
// cleaner does. So a crash leaves the old segment or the new one, and nothing is deleted before its successor is durable.
// Appends and reads go on meanwhile.

// Repair replaces damage by the records that sources have, together with all other damage in its segment. Of a very large
// gap it may repair only the beginning, so call it for as long as Damage has an entry. It returns nil too if the log has
// changed in the meantime. Calls must not overlap.
func (l *Log) Repair(ctx context.Context, d *Damage, sources []Source) error {
	err := newRepair(ctx, l, sources).ofSegment(d)

	for i := 0; i < len(sources) && errors.Is(err, errCleanedDifferently); i++ {
		if whole := newRepair(ctx, l, sources[i:i+1]).ofWholeLog(d); !errors.Is(whole, ErrNoCopy) {
			err = whole
		}
	}

	if errors.Is(err, errDropped) {
		return nil
	}
	return err
}

var errNoRoomToRepair = fmt.Errorf("%w: a repair needs room for a copy of the segment", disk.ErrFull)

// repair is one attempt to replace consecutive segments by one without damage. It belongs to one goroutine.
type repair struct {
	ctx     context.Context
	log     *Log
	sources []Source

	// What the log was like when the attempt began.
	state       segmentState
	truncations uint32
	own         Progress
	// erased is the set that the attempt applies. With another one, it must not commit: a source may have answered before it knew
	// of an erasure, whose records have entered and left the set since.
	erased   *erasure.Set
	erasures uint32

	// old are the segments that are replaced. It is empty if their files are missing altogether.
	old segmentList
	// from and to are the offsets that the new segment stands for. It may end before to, and then the rest stays missing.
	from, to int64

	out *segmentCopy
	// next is the offset up to which out is complete, and epochs has the leader epochs of its batches.
	next   int64
	epochs leaderepoch.History

	// The rest describes the batches that have come from a replica whose cleaner may have left other ones than this log's.

	foreign []offsetRange
	markers map[int64]bool // their offsets among these batches
	purged  int64          // from here on, none of these ranges lacks a tombstone or a marker
	dirty   int64          // from here on, they may have records that this log's cleaner had removed; -1 for nowhere
}

type offsetRange struct{ from, to int64 }

func newRepair(ctx context.Context, l *Log, sources []Source) *repair {
	r := &repair{ctx: ctx, log: l, sources: sources, markers: map[int64]bool{}, dirty: -1}
	r.look()

	l.store.st.Lock()
	defer l.store.st.Unlock()
	r.erased, r.erasures = l.store.erased.Load(), l.store.erasures
	return r
}

// look takes over the log's present state.
func (r *repair) look() {
	r.own = r.log.compactor.progress()

	ss := &r.log.store
	ss.st.Lock()
	defer ss.st.Unlock()
	r.state, r.truncations = ss.segmentState, ss.truncations
}

// ofSegment repairs the segment that has d, or writes one for offsets that no segment has.
func (r *repair) ofSegment(d *Damage) error {
	if !slices.Contains(r.state.damage, d) {
		return errDropped
	}

	// A segment is large, so it is copied only if each of its damaged places has some remedy.
	s := r.log.store.owner(d)
	for _, other := range r.state.damage {
		if other == d || s != nil && other.seg == s {
			if err := r.probe(other); err != nil {
				return err
			}
		}
	}

	if err := r.seal(max(d.To, d.From+1)); err != nil {
		return err
	}

	if s == nil {
		r.from, r.to = d.From, d.To
		return r.run(func() error { return r.fill(r.patchFor(d.From, d.To, 0), d.tail) })
	}

	if !r.state.segs.hasSealed(segmentList{s}) {
		return errDropped
	}
	r.old = segmentList{s}
	r.from, r.to = s.Base, r.state.segs.endOf(r.state.segs.search(s.Base), r.state.end)
	return r.run(func() error { return r.copyAround(s) })
}

// ofWholeLog takes the log from its only source, up to a segment from which on the two mix; see patch.whole.
func (r *repair) ofWholeLog(d *Damage) error {
	first, err := r.sources[0](r.ctx, r.state.start, r.state.start+1)
	if err != nil {
		return err
	}

	until := max(d.To, r.own.Purged, first.Progress.Purged)
	if until > r.state.end && !r.state.lacksState(r.state.start, r.state.end) {
		return errCleanedDifferently // this replica has to catch up first
	}

	// A log that lacks state refuses appends, and so cannot catch up. All of it is replaced then, so that no older record is
	// left whose tombstone the source has purged. It goes on like any copy that ends before a purge; see purge.go.
	until = min(until, r.state.end)
	if err := r.seal(until); err != nil {
		return err
	}

	n := r.state.segs.search(until-1) + 1
	if n == len(r.state.segs) {
		return errCleanedDifferently
	}
	r.old = r.state.segs[:n:n]
	r.from, r.to = min(r.state.segs[0].Base, r.state.start), r.state.segs[n].Base

	p := r.patchFor(r.from, r.to, 0)
	p.whole = &first.Progress
	return r.run(func() error { return r.fill(p, false) })
}

// probe returns an error unless the beginning of some damage can be read again, or a source has it.
func (r *repair) probe(d *Damage) error {
	if healed, _ := r.log.store.healed(d); healed || max(d.From, r.state.start) >= d.To {
		return nil
	}

	p := r.patchFor(d.From, d.To, d.Bytes)
	offset := max(p.from, p.start)
	_, err := p.fetch(r.ctx, r.sources, offset, r.state.eps.At(offset-1))
	return err
}

// seal makes sure that the offsets before until are in sealed segments, and durable. What replaces a segment is durable, so
// neither what precedes it nor the name of the next one may lag behind.
func (r *repair) seal(until int64) error {
	l, truncations := r.log, r.truncations
	if err := l.rollBefore(until); err != nil {
		return err
	}
	if err := l.Sync(); err != nil {
		return err
	}
	if err := l.store.syncNames(); err != nil {
		return err
	}

	if r.look(); r.truncations != truncations {
		return errDropped
	}
	return nil
}

// run has write fill the new segment, and swaps it in.
func (r *repair) run(write func() error) error {
	// A cleaning may be writing a file for the same offsets. Its generation is at most one above the log's.
	id := layout.SegmentID{Base: r.from, Gen: r.state.gen + 2, Until: r.to}

	// The disk must not fill up for a repair, because then it would refuse appends to all its logs.
	if spare, err := r.log.d.space.Spare(); err == nil && spare < r.oldSize() {
		return errNoRoomToRepair
	}

	if err := r.log.store.shareCopies(r.ctx); err != nil {
		return err
	}
	defer r.log.store.unshareCopies()
	if r.outdated() {
		return errDropped
	}

	r.out = newSegmentCopy(r.log.dir(), r.log.opts.Load(), newEmptySegment(id), scrubStep)
	r.next = r.from
	if err := r.out.create(); err != nil {
		return err
	}
	defer r.out.discard()

	if err := write(); err != nil {
		return err
	}
	if err := r.out.finishAt(r.next); err != nil {
		return err
	}
	return r.commit()
}

// outdated reports whether the set of erased records has changed since the attempt began.
func (r *repair) outdated() bool {
	r.log.store.st.Lock()
	defer r.log.store.st.Unlock()
	return r.log.store.erasures != r.erasures
}

func (r *repair) oldSize() int64 {
	r.log.store.st.Lock()
	defer r.log.store.st.Unlock()
	return r.old.size()
}

// copyAround copies the intact batches of a segment, and fills in the others. It believes no earlier verdict on them, because
// that may have come from a fault in memory, or on the way from the disk.
func (r *repair) copyAround(s *segment) error {
	ss := &r.log.store
	h, err := ss.acquire(s)
	if d, missing := errors.AsType[*Damage](err); missing {
		return r.fill(r.patchFor(r.from, r.to, 0), d.tail || r.state.lacksState(r.from, r.to))
	}
	if err != nil {
		return err
	}
	defer h.release()

	w := ss.walkFrom(s, h, s.Base, scrubStep)
	w.skip = nil
	defer w.close()

	for r.ctx.Err() == nil {
		b, err := w.insist()
		switch {
		case err == io.EOF:
			return r.fillRest()
		case err == nil:
			err = r.add(b)
			w.next(b)
			w.last = -1 // it has been checked in full
		case isBad(err) || errors.Is(err, errUnreadable):
			err = r.fillAt(s, w, err)
		}
		if err != nil || r.next < w.off { // in the second case, the rest stays missing
			return err
		}
	}
	return r.ctx.Err()
}

// fillAt fills in the damage at the walker's position, and moves past it.
func (r *repair) fillAt(s *segment, w *walker, reason error) error {
	ss := &r.log.store
	d, err := ss.measure(s, w, reason)
	if err != nil {
		return err
	}
	d.To = min(d.To, r.to)

	if err := r.fill(r.patchFor(d.From, d.To, d.Bytes), d.To == r.to && r.state.lacksState(d.From, d.To)); err != nil {
		ss.report(d) // it may be new, and then the next attempt probes it first
		return err
	}

	w.pos, w.off = d.Position+d.Bytes, d.To
	return nil
}

// fillRest ends a segment that was copied. A gap after its last batch is a cleaner's, unless those offsets are known to be missing.
func (r *repair) fillRest() error {
	for _, d := range r.state.damage {
		if d.From < r.to && d.To >= r.to && r.next < r.to {
			return r.fill(r.patchFor(r.next, r.to, 0), d.tail)
		}
	}

	r.next = r.to
	return nil
}

// patchFor returns the rules for a range of offsets that had so many bytes, or 0.
func (r *repair) patchFor(from, to, bytes int64) *patch {
	// Other damage may follow at once, and then only the batch after that bounds the epochs.
	anchor := to
	for _, d := range r.state.damage {
		if d.tail && d.From <= anchor {
			anchor = max(anchor, d.To)
		}
	}

	p := &patch{
		from:   from,
		to:     to,
		bytes:  bytes,
		start:  r.state.start,
		epochs: r.state.eps,
		own:    r.own,
		exact:  r.own.Most <= from && !r.state.lacksState(from, to),
		last:   anchor >= r.state.end,
		latest: r.state.eps.At(anchor),
	}

	// At the end, only an epoch that this replica has begun there as the leader is a bound.
	if p.last && p.latest == r.state.eps.At(anchor-1) {
		p.latest = math.MaxInt32
	}
	return p
}

// fill adds the batches of a patch to the new segment. If partly is set, it may stop early, once it has made progress: the
// segment then ends there, and its name says that the rest is missing.
func (r *repair) fill(p *patch, partly bool) error {
	first := max(p.from, p.start)
	for r.next = min(first, p.to); r.next < p.to; {
		if partly && r.next > first && r.out.size() >= r.log.opts.Load().SegmentBytes {
			return nil
		}

		epoch := r.epochs.Last()
		if epoch < 0 {
			epoch = r.state.eps.At(r.next - 1)
		}

		got, err := p.fetch(r.ctx, r.sources, r.next, epoch)
		if errors.Is(err, ErrNoCopy) && partly && r.next > first {
			return nil
		}
		if err != nil {
			return err
		}

		r.noteForeign(got)
		for _, b := range got.batches {
			if err := r.add(b); err != nil {
				return err
			}
		}
		r.epochs = r.epochs.Note(got.gapEpoch, got.next-1)
		r.next = got.next
	}
	return nil
}

// noteForeign notes what follows from a piece for compaction, before it is added.
func (r *repair) noteForeign(got piece) {
	if got.foreign == nil || got.foreign.Most == 0 && r.own.Most == 0 {
		return
	}

	r.foreign = append(r.foreign, offsetRange{r.next, got.next})
	for _, b := range got.batches {
		if b.IsControl() {
			r.markers[b.BaseOffset()] = true
		}
	}

	if got.foreign.Purged > r.next {
		r.purged = max(r.purged, min(got.foreign.Purged, got.next))
	}
	if dirty := max(got.foreign.Least, r.next); dirty < r.own.Least && (r.dirty < 0 || dirty < r.dirty) {
		r.dirty = dirty
	}
}

// add adds a batch to the new segment.
func (r *repair) add(b record.Batch) error {
	if r.log.store.copyOutdated() {
		return errDropped
	}
	b, err := r.log.withoutErased(r.erased, b)
	if err != nil {
		return err
	}

	r.epochs = r.epochs.Note(b.LeaderEpoch(), b.BaseOffset())
	r.next = b.NextOffset()
	return r.out.add(b)
}

// lostMarker reports whether the new segment lacks the marker at an offset, because another replica's cleaner has purged it.
func (r *repair) lostMarker(offset int64) bool {
	within := func(in offsetRange) bool { return in.from <= offset && offset < in.to }
	return !r.markers[offset] && slices.ContainsFunc(r.foreign, within)
}

// owner returns the segment that has to be replaced to repair d, or nil if d only stands for offsets between two segments.
func (ss *segmentStore) owner(d *Damage) *segment {
	ss.st.Lock()
	defer ss.st.Unlock()

	// A segment may have lost all its bytes, or those up to the end that its name claims. No other one can take those offsets.
	if i := ss.segs.search(d.From); i >= 0 && (ss.segs[i].Base == d.From || d.From < ss.segs[i].Until) {
		return ss.segs[i]
	}
	if d.seg == nil || d.Bytes == 0 && d.Position >= d.seg.size && d.From >= d.seg.Until {
		return nil
	}
	return d.seg
}

// lacksState reports whether recovery has found damage between two offsets. The log then knows nothing about those batches:
// neither their epochs, nor their producers and transactions.
func (ls *segmentState) lacksState(from, to int64) bool {
	return slices.ContainsFunc(ls.damage, func(d *Damage) bool { return d.tail && d.From < to && d.To > from })
}

// rollBefore begins a new segment, unless the last one begins at or after an offset, or at the log's end.
func (l *Log) rollBefore(offset int64) error {
	l.mu.Lock()
	defer l.mu.Unlock()

	if err := errors.Join(l.Failed(), l.writer.checkOpen()); err != nil {
		return err
	}

	switch last := l.store.segs.last(); {
	case last == nil:
		if _, err := l.writer.ensure(); err != nil {
			return l.wrote(err)
		}
	case last.Base < min(offset, l.store.end):
		return l.summarizer.roll(l.store.end)
	}
	return nil
}

// missingName returns the name that stands for a missing segment.
func missingName(base int64) string { return layout.SegmentID{Base: base}.LogName() }
