package sharestate

import (
	"iter"

	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// State is what a group has done in one partition, as a restore carries it from a point to a running cluster.
type State struct {
	// Start is the first offset that is not done with, and Complete how many records from there on are, or -1.
	Start    int64 `json:"start"`
	Complete int32 `json:"complete"`
	// Ranges are the records from Start on that were delivered.
	Ranges []Range `json:"ranges,omitempty"`
}

// Range is a [Batch] with its note.
type Range struct {
	First      int64  `json:"first"`
	Last       int64  `json:"last"`
	State      int8   `json:"state"`
	Deliveries int16  `json:"deliveries"`
	Note       []byte `json:"note,omitempty"`
}

// States yields the partitions in which a group has begun to read, in no particular order.
func (m *Machine) States() iter.Seq2[Key, State] {
	return func(yield func(Key, State) bool) {
		for k, p := range m.partitions {
			if p.start == NoOffset {
				continue
			}

			s := State{Start: p.start, Complete: p.complete}
			for _, b := range p.batches {
				s.Ranges = append(s.Ranges, Range{
					First:      b.FirstOffset,
					Last:       b.LastOffset,
					State:      b.DeliveryState,
					Deliveries: b.DeliveryCount,
					Note:       noteOf(b),
				})
			}
			if !yield(k, s) {
				return
			}
		}
	}
}

// Restore returns the decision to give a group its state in a partition that is being restored from a point. The only
// errors are code.InvalidRequest and code.UnknownTopicOrPartition.
//
// Several brokers send the same state, and a slow one may do so after the restore has ended and the group has gone on. This
// shard's metadata may be behind too, and still show the restore. So a state that has a start offset is never replaced.
func Restore(k Key, s State) Decision {
	return decide(k, func(r *run) {
		old := r.m.partitions[r.key]
		if r.isUnknown() || !r.env.Image.Backup().Loading(r.key.Topic) || old != nil && old.start != NoOffset {
			return
		}

		now := r.env.Now.UnixMilli()
		p := partition{start: s.Start, complete: s.Complete, created: now, written: now}
		if old != nil { // a member has joined early
			p.epoch = old.epoch
			p.snapshot = old.snapshot + 1
		}

		for _, part := range s.Ranges {
			b := Batch{FirstOffset: part.First, LastOffset: part.Last, DeliveryState: part.State, DeliveryCount: part.Deliveries}
			if len(part.Note) > 0 {
				b.Tags = wire.OneTag(tagged.JobNote, part.Note)
			}
			p.batches = append(p.batches, b)
		}
		r.out.Records = append(r.out.Records, withNotes(snapshotRecord(r.key, &p), r.key, &p)...)
	})
}
