package producer

import (
	"math"
	"slices"
	"sort"

	"github.com/klamm/klamm/internal/protocol/record"
)

// RememberedBatches is how many batches of a producer are remembered to detect duplicates (KIP-98).
// A producer may have as many in flight.
const RememberedBatches = 5

// RememberedLeaders is the number of former leaders whose last batches are also remembered for each producer.
const RememberedLeaders = 4

// rememberedRecords is how many more records a producer writes before one of its batches is forgotten. That is half of
// all sequence numbers, which wrap: the other half belongs to future batches.
const rememberedRecords = 1 << 30

// Producer is the state of one producer. It is copied to undo changes, so the elements of former are never modified.
type Producer struct {
	ID int64
	// First is the offset of its first batch. A truncation at or before it removes the producer.
	First int64
	// LastTime is the greatest timestamp of its batches and markers.
	LastTime int64
	// Appended is the broker's time of the last append in ms, for expiry. It never decreases.
	Appended int64
	// TxnStart is the first offset of the open transaction, or -1. In a Table, only setTxnStart changes it.
	TxnStart int64
	// LastMarker is the offset of the last marker, and Coordinator the epoch of its coordinator. Both are -1 without one.
	LastMarker  int64
	Coordinator int32

	// leaderEpoch is the last batch's. It is not stored.
	leaderEpoch int32

	// Epoch is the greatest one so far, or the last one for a mirrored producer. All remembered batches have it.
	Epoch int16
	// The first N of Batches are the last batches, oldest first.
	N       uint8
	Batches [RememberedBatches]Batch
	// former has the last batches that former leaders appended, oldest first. It is not stored.
	former []Batch
}

// Batch is one batch of a producer.
type Batch struct {
	Offset int64 // of the last record
	Delta  int32 // last minus first
	Seq    int32 // of the last record
}

func (s Batch) firstSeq() int32 { return int32((int64(s.Seq) - int64(s.Delta)) & math.MaxInt32) }

// distance returns how many records follow the batch, up to and including the one with sequence number seq.
func (s Batch) distance(seq int32) int64 { return (int64(seq) - int64(s.Seq)) & math.MaxInt32 }

// State is the state of an idempotent or transactional producer (KIP-360, KIP-664).
type State struct {
	// ID is the producer's id, and Epoch its greatest epoch so far.
	ID    int64
	Epoch int16
	// LastSequence is the last sequence number of this epoch, or -1.
	LastSequence int32
	// LastOffset is the offset of the record with LastSequence, or -1.
	LastOffset int64
	// LastTimestamp is the time of the last batch or marker in milliseconds.
	LastTimestamp int64
	// CoordinatorEpoch is the epoch of the transaction coordinator that wrote the last marker,
	// or -1.
	CoordinatorEpoch int32
	// TxnStart is the first offset of the open transaction, or -1.
	TxnStart int64
}

// State returns what users may know about the producer.
func (p *Producer) State() State {
	s := State{
		ID:               p.ID,
		Epoch:            p.Epoch,
		LastSequence:     -1,
		LastOffset:       -1,
		LastTimestamp:    p.LastTime,
		CoordinatorEpoch: p.Coordinator,
		TxnStart:         p.TxnStart,
	}
	if p.N > 0 {
		s.LastSequence, s.LastOffset = p.Batches[p.N-1].Seq, p.Batches[p.N-1].Offset
	}
	return s
}

// lastOffset returns the offset of the producer's last record or marker, as far as its state tells.
func (p *Producer) lastOffset() int64 {
	last := max(p.First, p.TxnStart, p.LastMarker)
	if p.N > 0 {
		last = max(last, p.Batches[p.N-1].Offset)
	}
	return last
}

// repeated returns the remembered batch with these first and last sequence numbers, or nil.
func (p *Producer) repeated(first, last int32) *Batch {
	if p.N > 0 && p.Batches[p.N-1].distance(first) == 1 { // it continues the sequence, so it is new
		return nil
	}
	for _, list := range [...][]Batch{p.Batches[:p.N], p.former} {
		for i := range list {
			if s := &list[i]; s.Seq == last && s.firstSeq() == first {
				return s
			}
		}
	}
	return nil
}

// remember adds a batch of records to the remembered ones.
func (p *Producer) remember(b record.Batch) {
	// The limit on batches in flight is per connection. While its requests to a former leader hang, Java's producer sends any number
	// of batches to the new one. If those displaced the old ones, it would retry them in vain until delivery.timeout.ms
	// (KAFKA-9199).
	if e := b.LeaderEpoch(); e != p.leaderEpoch {
		p.leaderEpoch = e
		if p.N > 0 {
			all := slices.Concat(before(p.former, p.Batches[0].Offset), p.Batches[:p.N])
			p.former = all[max(0, len(all)-RememberedLeaders*RememberedBatches):]
		}
	}
	p.forgetDistant(b.LastSequence())
	if p.N == RememberedBatches {
		copy(p.Batches[:], p.Batches[1:])
		p.N--
	}
	p.Batches[p.N] = Batch{b.LastOffset(), b.LastOffsetDelta(), b.LastSequence()}
	p.N++
}

// forgetDistant forgets the batches that will be too far behind once the producer has reached sequence number seq.
func (p *Producer) forgetDistant(seq int32) {
	if p.N == 0 {
		return
	}

	// The distance has two parts, because their sum may exceed what sequence numbers can express.
	newest := p.Batches[p.N-1]
	distant := func(s Batch) bool { return s.distance(newest.Seq)+newest.distance(seq) >= rememberedRecords }
	for len(p.former) > 0 && distant(p.former[0]) {
		p.former = p.former[1:]
	}
	for p.N > 0 && distant(p.Batches[0]) {
		copy(p.Batches[:], p.Batches[1:])
		p.N--
	}
}

// recall gives a replayed state the batches before offset to that the present one remembers, if the log has lost the last of
// them to retention or compaction. Without it, the producer's next sequence number would be refused.
func (p *Producer) recall(present *Producer, to int64) {
	kept := before(present.Batches[:present.N], to)
	if p.Epoch != present.Epoch || len(kept) == 0 || p.N > 0 && p.Batches[p.N-1].Offset >= kept[len(kept)-1].Offset {
		return
	}

	p.N = uint8(copy(p.Batches[:], kept))
	p.First = min(p.First, present.First)
	p.former = before(p.former, kept[0].Offset)
}

// before returns the batches of a sorted list that end before offset.
func before(list []Batch, offset int64) []Batch {
	return list[:sort.Search(len(list), func(i int) bool { return list[i].Offset >= offset })]
}

// StatesBefore returns what the state of producers was at offset, as far as it is remembered. It overwrites all.
func StatesBefore(all []Producer, offset int64) []Producer {
	list := all[:0]
	for _, p := range all {
		p.N = uint8(len(before(p.Batches[:p.N], offset)))
		if p.N == 0 {
			continue
		}

		p.TxnStart, p.former = -1, nil
		if p.LastMarker >= offset {
			p.LastMarker = noMarker
		}
		list = append(list, p)
	}
	return list
}
