package commitlog

import (
	"slices"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog/indexfile"
	"github.com/klamm/klamm/internal/storage/commitlog/producer"
	"github.com/klamm/klamm/internal/storage/iosched"
)

// commit swaps the new segment in. The error is errDropped if the log has changed there since the repair began.
func (r *repair) commit() error {
	l, ss, with := r.log, &r.log.store, r.out.with
	with.appended = r.appended()

	// Without the summary, which may have been about the damaged bytes, the next reader finds them in the new segment.
	aborted, abortedErr := l.txns.abortedBetween(with.Base, with.Until, iosched.Bulk)

	var replayed *replay
	if r.state.lacksState(with.Base, with.Until) {
		var err error
		if replayed, err = r.replay(); err != nil {
			return err
		}
	}
	if err := r.markDirty(); err != nil {
		return err
	}

	l.change.Lock()
	defer l.change.Unlock()
	if err := l.Failed(); err != nil {
		return err
	}

	// Until the swap, nobody may append, which would outdate the replay. Nor may anybody replay the old segment, because the
	// new one removes the damage that says what such a state lacks.
	l.mu.Lock()
	defer l.mu.Unlock()
	if !r.stands(replayed) {
		return errDropped
	}

	if replayed != nil {
		if err := replayed.extend(ss, ss.segs, ss.end, iosched.Foreground); err != nil {
			return err
		}
	}

	with.summary = summaryMissing
	if replayed == nil && abortedErr == nil && len(r.old) > 0 {
		l.summarizer.summarizeCleaned(r.old, with, r.withoutLostMarkers(aborted), r.purged)
	}

	if err := ss.replace(r.old, with, 0, 0, func() { r.publish(replayed) }); err != nil {
		return err
	}

	r.out.keep()
	l.tail.forgetBefore(with.Until) // it may have erased records that the new segment lacks
	l.d.scrubber.noteRepair()
	l.d.checkpoints.request(l) // until then, a start after a crash has to read the log from here on
	l.logger().Info("a damaged segment was repaired", "event", "segment_repaired", "from_offset", with.Base, "to_offset", with.Until)
	return nil
}

// appended returns the time of the new segment's last append. Retention counts from there, so a repair does not prolong it.
func (r *repair) appended() (ms int64) {
	ss := &r.log.store
	ss.st.Lock()
	defer ss.st.Unlock()

	for _, s := range r.old {
		ms = max(ms, s.appended)
	}
	if ms == 0 {
		return r.log.Now().UnixMilli()
	}
	return ms
}

// markDirty has the cleaner look again at what follows the records that it had removed, and that the repair brings back. That has
// to be durable before they are: otherwise it could purge a tombstone without having removed the key's older record.
func (r *repair) markDirty() error {
	if r.dirty < 0 {
		return nil
	}

	l := r.log
	l.store.st.Lock()
	l.compactor.cleaned.to = min(l.compactor.cleaned.to, r.dirty)
	l.store.st.Unlock()

	return l.d.checkpoints.write([]*Log{l})
}

// stands reports whether the log still has the segments that the repair replaces and has replayed, and whether a replay
// that was left out is still needless. change and mu are held.
func (r *repair) stands(replayed *replay) bool {
	ss, with := &r.log.store, r.out.with
	ss.st.Lock()
	defer ss.st.Unlock()

	if ss.truncations != r.truncations || ss.erasures != r.erasures || with.Until <= ss.start {
		return false
	}
	if replayed == nil && ss.lacksState(with.Base, with.Until) {
		return false
	}
	if replayed != nil && slices.ContainsFunc(replayed.segs, func(s *segment) bool { return s != with && !ss.segs.has(s) }) {
		return false
	}
	if len(r.old) > 0 {
		return ss.segs.hasSealed(r.old)
	}

	before := ss.segs.search(with.Until - 1)
	return before < 0 || ss.segs[before].Base < with.Base && ss.segs[before].Until <= with.Base
}

// swapped returns a list of segments with the new one in its place.
func (r *repair) swapped(segs segmentList) segmentList {
	if len(r.old) > 0 {
		return segs.replace(r.old, r.out.with)
	}
	return slices.Insert(slices.Clone(segs), segs.search(r.from)+1, r.out.with)
}

// publish shows the new segment to readers. change and mu are held.
func (r *repair) publish(replayed *replay) {
	l, ss, with := r.log, &r.log.store, r.out.with
	if replayed != nil {
		l.producers.replace(replayed.producers)
		l.producers.table.EvictExcess(l.dir().idleFiles())
		l.producers.changed()
	}

	ss.st.Lock()
	defer ss.st.Unlock()

	if replayed != nil || len(r.foreign) > 0 {
		ss.eps = ss.eps.Splice(with.Base, with.Until, r.epochs).Advance(ss.start)
	}
	ss.segs = r.swapped(ss.segs)
	ss.gen = max(ss.gen, with.Gen)
	ss.stale = true
	ss.setDamage(r.damageLeft(replayed))

	l.d.indexes.grow(cap(with.index), indexfile.EntrySize)
	l.reader.hints = nil
	l.compactor.cleaned.purges.purged(r.purged)
	l.txns.aborted = r.withoutLostMarkers(l.txns.aborted)
	if replayed != nil {
		replayed.publish(&ss.segmentState, &l.txns.txnIndex)
	}
}

// damageLeft returns the log's damage without what the new segment has repaired. st is held.
func (r *repair) damageLeft(replayed *replay) (left []*Damage) {
	with := r.out.with
	for _, d := range r.log.store.damage {
		replaced := slices.Contains(r.old, d.seg)
		switch {
		case d.To > with.Until && (replaced || d.From < with.Until):
			// The rest is missing, and so has no file.
			from := max(d.From, with.Until)
			d = &Damage{From: from, To: d.To, Path: r.log.path(missingName(from)), reason: d.reason, tail: d.tail}
		case replaced, d.From >= with.Base && d.From < with.Until:
			continue
		}

		if replayed != nil {
			if open, passed := replayed.openAt[d.From]; passed {
				d = d.passedOver(open)
			}
		}
		left = append(left, d)
	}
	return left
}

func (r *repair) withoutLostMarkers(list []producer.Aborted) []producer.Aborted {
	if len(r.foreign) == 0 {
		return list
	}
	return slices.DeleteFunc(slices.Clone(list), func(t producer.Aborted) bool { return r.lostMarker(t.Marker) })
}

// replay is the state of the producers and transactions of a log that has its new segment. It is built from a snapshot before
// that segment and all later batches, because those were once replayed without the damaged ones.
type replay struct {
	files     producer.Files
	producers *producer.Table
	// segs are the segments that are replayed, as they were at first.
	segs segmentList
	// from is the offset of the snapshot, and next the one up to which batches were applied.
	from, next int64
	// hw is the log's high watermark at the beginning. Transactions that have ended below it are stable.
	hw      int64
	ended   []producer.Ended
	aborted []producer.Aborted
	// ahead has the offsets after next where damage begins.
	ahead []int64
	// openAt has, for each offset where damage was passed over, the start of the first transaction that was open there, or -1.
	openAt map[int64]int64
}

// replay reads the log from before the new segment on, without a lock.
func (r *repair) replay() (*replay, error) {
	l, with := r.log, r.out.with
	if len(r.old) > 0 && !r.state.segs.hasSealed(r.old) {
		return nil, errDropped
	}
	segs := r.swapped(r.state.segs)

	l.mu.Lock()
	table, from, err := l.producers.restore(l.store.origins(segs, with.Base, nil))
	l.mu.Unlock()
	if err != nil {
		return nil, err
	}

	f, err := l.d.fs.Open(r.out.name())
	if err != nil {
		return nil, err
	}
	with.h = newHandle(f)
	defer func() { // it is opened again under its final name
		with.h.release()
		with.h = nil
	}()

	p := &replay{
		files:     l.dir().idleFiles(),
		producers: table,
		segs:      segs[from.segment:],
		from:      from.offset,
		next:      from.offset,
		hw:        r.state.hw,
		ahead:     []int64{with.Until},
		openAt:    map[int64]int64{},
	}
	for _, d := range r.state.damage {
		if d.From > with.Until {
			p.ahead = append(p.ahead, d.From)
		}
	}
	return p, p.extend(&l.store, segs, r.state.end, iosched.Bulk)
}

// extend applies the batches of segs up to offset to.
func (p *replay) extend(ss *segmentStore, segs segmentList, to int64, class iosched.Class) error {
	if p.next >= to {
		return nil
	}

	segs = segs[max(0, segs.search(p.next)):]
	var from origin
	ss.st.Lock()
	from.pos, from.offset = segs[0].locate(p.next)
	ss.st.Unlock()

	err := ss.replay(segs, from, to, class, p.apply, func(d *Damage) error {
		if d.To > p.next { // the walk may begin before what has been applied
			p.openAt[d.From] = p.producers.FirstOpen()
		}
		return nil
	})

	p.passDamage(to)
	p.next = to
	return err
}

func (p *replay) apply(b record.Batch, appended int64) error {
	if b.BaseOffset() < p.next {
		return nil
	}
	p.passDamage(b.BaseOffset())

	// Nothing is evicted yet, because the log's own table may be writing to the files of idle producers.
	if err := p.producers.Load(p.files, b.ProducerID(), appended); err != nil {
		return err
	}
	p.producers.Apply(b, appended, nil)
	p.next = b.NextOffset()

	ended, aborted := p.producers.TakeEnded()
	if len(ended) > 0 && b.BaseOffset() >= p.hw {
		p.ended = append(p.ended, ended...)
	}
	p.aborted = append(p.aborted, aborted...)
	return nil
}

// passDamage notes the open transactions at the damage that begins before an offset. A walk does not meet missing segments.
func (p *replay) passDamage(offset int64) {
	for ; len(p.ahead) > 0 && p.ahead[0] < offset; p.ahead = p.ahead[1:] {
		p.openAt[p.ahead[0]] = p.producers.FirstOpen()
	}
}

// publish replaces what a log knows about the transactions that have ended since the snapshot. mu and st are held.
func (p *replay) publish(state *segmentState, txns *txnIndex) {
	earlier := slices.DeleteFunc(slices.Clone(txns.ended), func(t producer.Ended) bool { return t.Marker >= p.from })
	txns.ended = coalesced(append(earlier, p.ended...))
	txns.aborted = slices.Concat(producer.EndingIn(txns.aborted, 0, p.from), p.aborted)
	txns.storedTo = min(txns.storedTo, p.from)
	txns.firstOpen = p.producers.FirstOpen()
	txns.advance(state.hw)
	txns.forgetBefore(state.start)

	for _, s := range p.segs {
		if s.summary == summaryUnwanted {
			s.summary = summaryMissing
		}
	}
}
