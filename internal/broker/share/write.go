package share

import (
	"bytes"
	"math"

	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Write begins a write to the coordinator, with everything that it does not know yet. ok is false if there is nothing to
// write, or if a write is under way. The caller sets the partition and the epochs.
func (p *Partition) Write(at Instant, o *Options) (w wire.WriteShareGroupStateRequestPartitionData, ok bool) {
	if p.writing {
		return w, false
	}
	w.Default()
	w.StartOffset, w.DeliveryCompleteCount = p.start, 0
	for i := range p.runs {
		r := &p.runs[i]
		state, deliveries := r.durable()
		done := state == Acknowledged || state == Archived
		news := r.phase == queued
		if news {
			r.phase, ok = sent, true
		}
		if done && r.first == w.StartOffset { // the start offset says it
			w.StartOffset = r.last + 1
			continue
		}
		if done { // compaction may have left a gap of any size
			w.DeliveryCompleteCount = int32(min(int64(w.DeliveryCompleteCount)+int64(r.len()), math.MaxInt32))
		}
		if !news {
			continue
		}
		if done && p.wide {
			if n := len(w.StateBatches); n == 0 || w.StateBatches[n-1].LastOffset < r.last {
				w.StateBatches = append(w.StateBatches, p.finishedAround(i))
			}
			continue
		}
		w.StateBatches = appendBatch(w.StateBatches, storedBatch{
			FirstOffset:   r.first,
			LastOffset:    r.last,
			DeliveryState: int8(state),
			DeliveryCount: deliveries,
			Tags:          noteTags(r.note(at, o)),
		})
	}
	if !ok && w.StartOffset == p.written {
		return w, false
	}
	p.writing, p.sending = true, w.StartOffset
	p.writes++
	return w, true
}

type storedBatch = wire.WriteShareGroupStateRequestStateBatch

// appendBatch joins a batch to the last one if they differ only in their offsets.
func appendBatch(batches []storedBatch, next storedBatch) []storedBatch {
	if len(batches) == 0 {
		return append(batches, next)
	}

	last := &batches[len(batches)-1]
	lastNote, _ := last.Tags.Field(tagged.JobNote)
	nextNote, _ := next.Tags.Field(tagged.JobNote)
	isLike := last.DeliveryState == next.DeliveryState && last.DeliveryCount == next.DeliveryCount &&
		bytes.Equal(lastNote, nextNote)
	if last.LastOffset+1 != next.FirstOffset || !isLike {
		return append(batches, next)
	}

	last.LastOffset = next.LastOffset
	return batches
}

// finishedAround returns one batch for a run that the coordinator should know as done, and for all its neighbours of that kind.
func (p *Partition) finishedAround(i int) wire.WriteShareGroupStateRequestStateBatch {
	all := run{first: p.runs[i].first, last: p.runs[i].last}
	cover := func(at int) bool {
		if at < 0 || at == len(p.runs) {
			return false
		}
		r := p.runs[at]
		r.state, r.deliveries = r.durable()
		if !r.done() {
			return false
		}
		all.absorb(&r)
		return true
	}

	for at := i; cover(at); at-- {
	}
	for at := i + 1; cover(at); at++ {
	}
	return wire.WriteShareGroupStateRequestStateBatch{
		FirstOffset: all.first, LastOffset: all.last, DeliveryState: int8(all.state), DeliveryCount: all.deliveries,
	}
}

// durable returns what the coordinator should know of a run. Of records that a member holds, it knows the deliveries
// that have ended.
func (r *run) durable() (State, int16) {
	switch {
	case r.settling:
		return r.then, r.deliveries
	case r.state == Acquired:
		return Available, r.deliveries - 1
	}
	return r.state, r.deliveries
}

// Writes returns the number of the latest write that was begun.
func (p *Partition) Writes() uint64 { return p.writes }

// Written tells that the write under way has succeeded. There is no way back from a write that may have arrived: it has
// to be repeated until it succeeds, or the share partition has to be loaded again.
func (p *Partition) Written() {
	p.writing, p.written = false, p.sending
	for i := range p.runs {
		r := &p.runs[i]
		if r.phase != sent {
			continue
		}
		r.phase = stored
		if !r.settling {
			continue
		}
		r.state, r.hold = r.then, hold{}
		r.settling, r.then = false, 0
		if !r.until.IsZero() {
			p.expect(r.until)
		}
	}
	p.settle()
}

// Letter is neighbouring records that belong on the dead letter topic.
type Letter struct {
	First, Last int64
	Deliveries  int16
	// Rejected says that a member rejected the records. Otherwise, they were delivered too often.
	Rejected bool
	// Reason says why the last attempt at the jobs of a queue has failed, if that is known.
	Reason string
}

// Dead returns the first records that belong on the dead letter topic. They stay there until Buried.
func (p *Partition) Dead() (l Letter, ok bool) {
	for i := range p.runs {
		if r := &p.runs[i]; r.state == Archiving && r.phase == stored {
			return Letter{r.first, r.last, r.deliveries, r.rejected, r.reason}, true
		}
	}
	return l, false
}

// Letters returns a Letter for each of the first records that belong on the dead letter topic, up to some number.
func (p *Partition) Letters(most int) (letters []Letter) {
	for i := 0; i < len(p.runs) && len(letters) < most; i++ {
		r := &p.runs[i]
		if r.state != Archiving || r.phase != stored {
			continue
		}

		for at := r.first; at <= r.last && len(letters) < most; at++ {
			letters = append(letters, Letter{at, at, r.deliveries, r.rejected, r.reason})
		}
	}

	return letters
}

// Buried tells that the records of some letters are on the dead letter topic, or that this has failed for good.
func (p *Partition) Buried(letters ...Letter) {
	for _, l := range letters {
		runs := p.between(l.First, l.Last)
		for i := range runs {
			if r := &runs[i]; r.state == Archiving {
				r.state, r.phase = Archived, queued
				r.reason = ""
			}
		}
	}

	p.settle()
}
