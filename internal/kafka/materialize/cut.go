package materialize

import (
	"bytes"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/protocol/taskmeta"
)

// cut completes the results from what the views have read, and commits them together.
//
// A view may have to commit in the middle of a step, and that would also commit any record that was sent before. So all views
// finish their steps first, each from the changes that wait in the views below it, and only then does any of them send.
func (p *Pool) cut() {
	now := p.host.Now()

	for depth := 0; len(p.views) > 0 && depth <= p.views[len(p.views)-1].depth; depth++ {
		level := slices.DeleteFunc(slices.Clone(p.views), func(v *View) bool { return v.depth != depth })
		p.each(level, p.step)
		p.dropFailed()

		for _, v := range level {
			p.passChanges(v, now)
		}
		p.dropFailed()
	}

	committing := slices.DeleteFunc(slices.Clone(p.views), func(v *View) bool { return !v.outcome.commits() })
	if len(committing) == 0 {
		return
	}

	p.send(committing, now)
	p.commit(committing)

	p.each(committing, func(v *View) error {
		v.endCheckpoint()
		v.result.finish()
		return nil
	})
	p.dropFailed()

	if !p.isApart {
		p.publishIndexes()
	}
}

// step completes the result of a view, unless it has nothing new, and decides what the transaction has of it.
func (p *Pool) step(v *View) error {
	v.outcome = unchanged

	// A result from old rows of one input and new rows of another would be one that the inputs never had.
	hasNoResult := func(below *View) bool { return below.outcome.isHeld() || below.Errors > 0 }
	if v.Stall() != "" || slices.ContainsFunc(v.below, hasNoResult) {
		return v.hold()
	}
	if !v.needsCut() {
		return nil
	}

	faults, err := v.program.Cut()
	if err != nil {
		return err
	}

	// The transaction of a large result may time out, and the next attempt should not have to compute that again. But a
	// checkpoint must not have changes from below, which may never reach their topic.
	if v.isUnfinished && !v.isFed {
		v.result.store()
		v.checkpoint()
	}

	// A view gets its cuts from its pool. Only a large first result is written before, unseen, because it would delay the others.
	if p.isApart && (v.Ready || !v.Result.Pending || len(v.o.Below) > 0) {
		return nil
	}

	v.Time, v.Faults = v.Clock, faults
	v.SourceTime, v.cutBound = v.sourceTime(), v.state.bound
	v.Snapshots = v.state.bound.Snapshots(v.o.Inputs)
	v.Hidden = p.isApart

	v.outcome = published
	if v.Errors > 0 || v.o.Withholds {
		v.outcome = stored
	}

	if v.Result.Pending || v.outcome == stored {
		v.result.store()
	}
	return nil
}

// hold prepares a checkpoint in place of a cut.
func (v *View) hold() error {
	v.isDue, v.outcome = true, held
	if !v.hasUnsavedInput() {
		return nil
	}
	if err := v.program.Flush(); err != nil {
		return err
	}

	v.result.store()
	v.outcome = heldAtCheckpoint
	return nil
}

// passChanges gives the views above one the records that it is about to send.
func (p *Pool) passChanges(v *View, now time.Time) {
	f := p.feeds[v.result.topic.Partition]
	if f == nil || f.writer != v || v.outcome != published {
		return
	}

	var records []*kgo.Record
	size := 0
	pass := func() {
		whole := newBatch(len(f.views))
		p.each(f.views, func(above *View) error {
			above.isFed = true
			f.inputs[above].current.Records += int64(len(records))
			return above.add(records, whole)
		})
		records, size = records[:0], 0
	}

	offset := v.Result.Next + v.Result.Markers
	v.result.changes(func(key, value []byte) {
		records = append(records, &kgo.Record{
			Topic:     f.Topic,
			Offset:    offset,
			Timestamp: now,
			Key:       bytes.Clone(key),
			Value:     bytes.Clone(value),
		})
		offset++

		size += len(key) + len(value)
		if len(records) == batchRecords || size >= maxHeldBytes {
			pass()
		}
	})

	if len(records) > 0 {
		pass()
	}
}

// send writes the results of some views, and moves the views above them past those records.
func (p *Pool) send(views []*View, now time.Time) {
	sent := make([]sentRecords, len(views))
	for i, v := range views {
		if v.outcome == published {
			sent[i] = v.result.publish(now)
		}
	}

	for i, v := range views {
		if sent[i].count == 0 {
			continue
		}
		v.result.noteSent(sent[i])

		if f := p.feeds[v.result.topic.Partition]; f != nil && f.writer == v {
			for _, in := range f.inputs {
				in.current.position = position{Next: v.Written, After: v.Written, Sum: sent[i].lastSum}
			}
			f.settle()
		}
	}
}

// commit ends the transaction with a checkpoint of each view.
func (p *Pool) commit(views []*View) {
	var hosts []Host
	offsets := map[Partition]Offset{}

	for _, v := range views {
		if !v.outcome.isHeld() {
			v.isDue, v.lastCut = false, p.host.Now()
			for _, in := range v.inputs {
				in.current.Cut = in.reached()
				if !p.isApart {
					offsets[in.Partition] = p.cutOffset(in)
				}
			}
		}

		v.isFed = false
		v.beginCheckpoint()
		hosts = append(hosts, v.Host)
		for _, o := range v.offsets {
			offsets[o.Partition] = o
		}
	}

	must(p.host.Commit(hosts, slices.Collect(maps.Values(offsets))))
	must(p.host.Wait(0, nil))
}

// cutOffset returns the offset with which the pool tells its cut in an input.
func (p *Pool) cutOffset(in *input) Offset {
	if writer := p.feeds[in.Partition].writer; writer != nil {
		return writer.resultOffset()
	}

	return Offset{in.Partition, in.current.Cut, []taskmeta.Entry{{Name: cutEntry, Value: in.current.Cut}}}
}

// publishIndexes lets queries read the views that have the last cut.
func (p *Pool) publishIndexes() {
	current := map[*Index]indexed{}
	for _, v := range p.views {
		if v.o.Index != nil && v.Ready && v.Errors == 0 && !v.outcome.isHeld() && !v.o.Withholds {
			current[v.o.Index] = indexed{store: v.o.Changelog, written: v.Written}
		}
	}

	var next *snapshot
	if len(current) > 0 {
		next = newSnapshot(p.host.Snapshot(), current)
	}

	p.published.retire(next)
	p.published = next
}
