package copier

import (
	"context"
	"fmt"
	"time"

	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/service/mirror/rewind"
	"github.com/klamm/klamm/internal/service/mirror/shift"
)

// load is what a partition appends of one response. Once it is sent, only the sender uses it, and only what never changes of its
// partition.
type load struct {
	partition *partition
	leader    int32
	topic     mirrors.TopicID
	// parts are appended with one request each. A copy that keeps offsets rarely needs more than one.
	parts []part
	// start is the original's start, and lag how much more it has.
	start, lag int64
	err        error
}

// part is some batches, and the end that the copy must have before them.
type part struct {
	data    []byte
	end     int64
	records int
}

func (l *load) behind() bool { return l.lag > 0 }

// contents is what a partition's answer holds.
type contents struct {
	// compactedBy is the new value of mirrors.Partition.CompactedBy, or 0.
	compactedBy int64
	data        []byte // whole batches in format 2
	first, next int64  // the offset that was asked for, and the one after data
	records     int
	epochs      []mirrors.Epoch // those that are not stored yet
	gap         int64           // the first missing offset, or -1
}

// prepare returns the loads of a response that was asked for at a time. What they need in the stored state is stored by then.
func (l *lane) prepare(ctx context.Context, answers []answer, at time.Time) (loads []*load) {
	l.confirmEnds(ctx, answers)
	l.checkWoken(ctx, answers)

	var changes []change
	for _, a := range answers {
		p := a.partition
		if p.leaves() {
			continue
		}

		load, ch, err := l.prepareOne(ctx, a, at)
		p.fail(err)
		if load != nil {
			loads = append(loads, load)
		}
		if ch.edit != nil || ch.shifts != nil {
			changes = append(changes, ch)
		}
	}

	if len(changes) > 0 {
		err := l.store(ctx, changes)
		for _, ch := range changes {
			ch.partition.fail(err)
		}
	}

	kept := loads[:0]
	for _, load := range loads {
		if !load.partition.leaves() {
			kept = append(kept, load)
		}
	}
	return kept
}

// prepareOne moves a partition past its answer. The load is nil if there is nothing to append.
func (l *lane) prepareOne(ctx context.Context, a answer, at time.Time) (*load, change, error) {
	p := a.partition
	c, err := l.examine(a)
	if err == nil && c.gap >= 0 {
		err = l.checkGap(ctx, p, c.gap)
	}
	if err != nil {
		return nil, change{}, err
	}

	end := a.HighWatermark
	load := &load{partition: p, leader: p.to.Broker, topic: p.copyID, start: max(a.LogStartOffset, 0)}
	if l.Standby && p.start < p.end { // only an empty copy skips to the original's start
		load.start = p.start
	}

	skipped := l.noteSkip(p)
	if l.Standby && c.gap >= 0 && p.record.CompactedBy < end {
		c.compactedBy = end
	}

	var shifts *shift.Run
	if p.rewrites() {
		end = a.LastStableOffset
		shifts, err = l.rewrite(ctx, load, a, c.next)
	} else {
		p.keep(load, c)
	}
	if err != nil {
		return nil, change{}, err
	}

	load.lag = end - c.next
	p.next = c.next
	p.idle = len(c.data) == 0 && !load.behind()
	p.advance(at, end)

	if len(load.parts) == 0 {
		if !load.behind() {
			p.progress()
		}
		load = nil
	}
	return load, change{p, p.edit(c, skipped, at), shifts}, nil
}

// examine reads the headers of an answer's batches.
func (l *lane) examine(a answer) (contents, error) {
	p := a.partition
	data, err := wholeBatches(a.RecordBatches, p.next, l.Codecs)
	if err != nil {
		return contents{}, reading(fmt.Errorf("offset %d: %w", p.next, err))
	}

	c := contents{data: data, first: p.next, next: p.next, gap: -1}
	for batch := range batches(data) {
		if c.gap < 0 && (batch.BaseOffset() > c.next || batch.Count() <= batch.LastOffsetDelta()) {
			c.gap = c.next
		}

		known := c.epochs
		if len(known) == 0 {
			known = p.record.Epochs
		}
		if e := batch.LeaderEpoch(); e >= 0 && e != epochAt(known, batch.LastOffset()) {
			c.epochs = append(c.epochs, mirrors.Epoch{Epoch: e, Offset: c.next})
		}

		c.next = batch.NextOffset()
		c.records += countOf(batch)
	}

	free := p.end + int64(len(p.cutOff))
	if len(data) > 0 && !p.rewrites() && record.Batch(data).BaseOffset() < free {
		c.data, err = withoutOverlap(data, free, l.Codecs)
	}
	return c, reading(err)
}

func countOf(batch record.Batch) int {
	if batch.IsControl() {
		return 0
	}
	return int(batch.Count())
}

// withoutOverlap trims a first batch that begins before the copy's end. The two logs then have other bounds between their
// batches, as after an import.
func withoutOverlap(data []byte, end int64, codecs *record.Codecs) ([]byte, error) {
	first, rest, err := record.Next(data)
	if err == nil {
		first, err = trimmed(first, end, codecs)
	}
	return append(first, rest...), err
}

// keep fills the load of a copy that keeps offsets.
func (p *partition) keep(load *load, c contents) {
	if len(c.data) == 0 && c.next > p.end+int64(len(p.cutOff)) {
		// The original begins after the copy's end, and has no record yet.
		c.data = record.EmptyBatch(c.next-1, record.NoLeaderEpoch)
	}
	if len(p.cutOff) > 0 {
		c.data, p.cutOff = append(rewind.Markers(record.ControlAbort, p.cutOff, p.end), c.data...), nil
	}

	// An append without records moves the copy's start up to its end. The next one then finds an empty log, which begins anew
	// at the original's start, and forgets its open transactions.
	if p.resets {
		load.parts = []part{{end: p.end}}
		p.resets = false
	}

	start := max(min(load.start, c.next), p.start)
	if len(c.data) > 0 || start > p.start {
		load.parts = append(load.parts, part{c.data, p.end, c.records})
	}
	p.start, p.end, p.position = start, c.next, c.next
}

// advance notes where the original ended at a time.
func (p *partition) advance(at time.Time, end int64) {
	if p.complete.IsZero() {
		p.complete = at
	}

	if !p.mark.at.IsZero() && p.next >= p.mark.end {
		p.complete, p.mark.at, p.reached = p.mark.at, time.Time{}, true
	}

	switch {
	case p.next >= end:
		p.complete, p.mark.at, p.reached = at, time.Time{}, true
	case p.mark.at.IsZero():
		p.mark.at, p.mark.end = at, end
	}
}

// edit returns what has to change in the partition's record before some contents are appended, or nil.
func (p *partition) edit(c contents, skipped int64, at time.Time) func(*mirrors.Partition) {
	whole, finished := p.whole, p.skipsFinished
	begins := p.record.Began.IsZero() && len(c.data) > 0
	if len(c.epochs) == 0 && skipped == 0 && c.compactedBy == 0 && !begins && (p.record.Whole || !whole) {
		return nil
	}

	return func(r *mirrors.Partition) {
		if skipped > 0 {
			r.Skipped, r.SkippedTo = r.Skipped+skipped, c.first
			r.Finished = finished
		}
		r.CompactedBy = max(r.CompactedBy, c.compactedBy)
		if len(c.epochs) > 0 {
			r.Epochs = withEpochs(r.Epochs, c.epochs)
		}
		if r.Began.IsZero() {
			r.Began = at.UTC()
		}
		r.Whole = r.Whole || whole
	}
}
