// Package compaction decides which records stay in a log that is cleaned. It is given batches and returns batches. It does
// no I/O, and the same input gives the same output.
//
// The rules are Kafka's (Cleaner.java of 4.4):
//
//   - The last record of each key stays. Records without a key go.
//   - A tombstone, which has no value, stays until the delete horizon of its batch. The first cleaning that finds it sets the
//     horizon (KIP-534).
//   - Records of aborted transactions go at once.
//   - The marker that ends a transaction stays for as long as the log has a batch of the transaction, and then gets a horizon
//     like a tombstone. Without its marker, a transaction would be open forever.
//   - The last batch of each active producer stays, even without records, because it has the last sequence number. So does
//     the last batch of the log, because it has the last offset.
//   - Batches keep their offsets, and records too.
//
// Unlike in Kafka, tombstones and markers also stay while a copy of the log has yet to read them.
package compaction

import (
	"maps"
	"math"
	"slices"
	"sort"

	"github.com/klamm/klamm/internal/protocol/erasure"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog/layout"
	"github.com/klamm/klamm/internal/storage/commitlog/producer"
)

// Options describe one cleaning of a log.
type Options struct {
	// Start is where the first segment begins that is cleaned. The records from From up to To are dirty, and those before clean.
	Start, From, To int64
	// KeyBytes is the memory for the keys of the dirty records, and LoadFactor how much of it may be used.
	KeyBytes   int64
	LoadFactor float64

	// Codecs decompress batches, each up to BatchBytes.
	Codecs     *record.Codecs
	BatchBytes int

	// Now is the time of the cleaning, and RetentionMs how long tombstones and markers stay (delete.retention.ms).
	Now, RetentionMs int64
	// DeletedAt is when the topic was deleted, and AwayMs how long it took until it was restored. Both are 0 for most topics.
	DeletedAt, AwayMs int64
}

// Filter decides which records stay in one cleaning. It gets the log's batches in their order, twice: Index learns the last
// offset of each key, and Apply returns what is left of a batch. It belongs to one goroutine.
type Filter struct {
	opt Options
	// producers has the last batch of each producer that the log knows.
	producers map[int64]lastBatch
	// aborted has the aborted transactions by producer, in the order of their markers.
	aborted map[int64][]producer.Aborted

	// keys has the last offset of every key among the committed records from Options.From up to indexed, and no later one.
	// Records from indexed on are removed only if they are aborted.
	keys    *offsetMap
	indexed int64

	// open has the producers of which Apply has seen a transactional batch since their last marker.
	open map[int64]bool
	// end is the offset after the last batch that stays. The next one ends at most layout.MaxHole later, unless the input did not.
	end int64
	// read and kept count the records that Apply was given, and has returned.
	read, kept int64
	// nextHorizon is the earliest delete horizon of a tombstone that stays.
	nextHorizon int64

	// These are about the batches since BeginSegment.
	pinned int64   // tombstones and markers from this offset on stay
	gone   []int64 // offsets of the markers that do not stay, in their order
	purged int64   // offset after the last tombstone or marker that has expired, or 0

	// These are only memory that is used again.
	builder record.Builder
	stay    []record.Record
}

// NewFilter returns the filter for a log that knows these producers. aborted are its aborted transactions with records from
// Options.Start up to Options.To, in the order of their markers.
func NewFilter(o Options, known []producer.Producer, aborted []producer.Aborted) *Filter {
	return &Filter{
		opt:       o,
		producers: lastBatches(known),
		aborted:   byProducer(aborted),
		keys:      newOffsetMap(o.KeyBytes, o.LoadFactor, o.To-o.From),
		indexed:   o.From,
		open:      map[int64]bool{},
		end:       o.Start,

		nextHorizon: math.MaxInt64,
	}
}

// Indexed returns the offset up to which the keys are known.
func (f *Filter) Indexed() int64 { return f.indexed }

// IndexedTo says that Index has got all batches before an offset. An earlier cleaning may have removed the last ones.
func (f *Filter) IndexedTo(offset int64) { f.indexed = offset }

// BeginSegment says that what Apply returns from now on goes into a new segment. Tombstones and markers from offset pinned
// on stay.
func (f *Filter) BeginSegment(pinned int64) {
	f.pinned = pinned
	f.gone, f.purged = f.gone[:0], 0
}

// Purged returns the offsets of the markers that Apply has removed since BeginSegment, which are valid until the next one,
// and the offset after the last tombstone or marker that it has removed, or 0.
func (f *Filter) Purged() (markers []int64, end int64) { return f.gone, f.purged }

// Records returns how many records Apply was given, and how many of them stay.
func (f *Filter) Records() (read, kept int64) { return f.read, f.kept }

// NextHorizon returns when the first of the tombstones expires that Apply has kept, in ms, or math.MaxInt64 if there is none.
func (f *Filter) NextHorizon() int64 { return f.nextHorizon }

// MemoryUsed returns which part of the memory for keys is used.
func (f *Filter) MemoryUsed() float64 { return f.keys.used() }

// Clone returns a filter for a trial run of Apply, which leaves this one as it is. Neither may index any more.
func (f *Filter) Clone() *Filter {
	clone := *f
	clone.open, clone.gone = maps.Clone(f.open), slices.Clone(f.gone)
	clone.builder, clone.stay = record.Builder{}, nil
	return &clone
}

// lastBatch says which batch has the last state of a producer.
type lastBatch struct {
	offset int64 // of its last record, or -1 if the last one is a marker
	epoch  int16
}

// Index adds the records of b. It returns false if there is no room for more keys.
func (f *Filter) Index(b record.Batch) (more bool, err error) {
	if !b.IsControl() && !f.isAborted(b) {
		it := b.Iter(f.opt.Codecs, f.opt.BatchBytes)
		defer it.Close()
		var r record.Record
		for it.Next(&r) {
			if r.Key == nil || r.Offset < f.opt.From {
				continue
			}
			if !f.keys.put(r.Key, r.Offset) {
				return false, nil
			}
			f.indexed = r.Offset + 1
		}
		if err := it.Err(); err != nil {
			return false, err
		}
	}
	f.indexed = max(f.indexed, b.NextOffset())
	return true, nil
}

// Apply returns what stays of b: b itself, nothing, or another batch, which is valid until the next call. last means that b
// is the last batch that is cleaned.
func (f *Filter) Apply(b record.Batch, last bool) (record.Batch, error) {
	f.read += int64(b.Count())
	out, err := f.records(b)
	if err != nil {
		return nil, err
	}
	if out == nil && (last || f.isLastOf(b) || b.NextOffset()-f.end > layout.MaxHole) {
		if out = b; b.Count() > 0 {
			if out, err = f.rebuild(b, nil, 0); err != nil {
				return nil, err
			}
		}
	}
	if out != nil {
		f.end = b.NextOffset()
		f.kept += int64(out.Count())
	}
	return out, nil
}

// records returns a batch with the records of b that stay, or nil if there are none.
func (f *Filter) records(b record.Batch) (record.Batch, error) {
	if b.IsControl() {
		return f.marker(b)
	}
	if b.IsTransactional() {
		f.open[b.ProducerID()] = true
	}
	if b.Count() == 0 || f.isAborted(b) {
		return nil, nil
	}
	if b.BaseOffset() >= f.indexed {
		return b, nil // the next cleaning looks at it
	}
	it := b.Iter(f.opt.Codecs, f.opt.BatchBytes)
	defer it.Close()
	var r record.Record
	f.stay = f.stay[:0]
	horizon, tombstones := b.DeleteHorizon(), false
	for it.Next(&r) {
		if r.Offset < f.indexed {
			if r.Key == nil || r.Offset < f.keys.last(r.Key) {
				continue
			}
			if r.Value == nil && f.expired(b) {
				f.purged = r.Offset + 1
				continue
			}
			tombstones = tombstones || r.Value == nil
		}
		f.stay = append(f.stay, r)
	}
	if err := it.Err(); err != nil {
		return nil, err
	}
	mark := tombstones && !b.HasDeleteHorizon()
	if mark {
		horizon = f.horizon()
	}
	if tombstones {
		f.nextHorizon = min(f.nextHorizon, horizon)
	}

	switch {
	case len(f.stay) == 0:
		return nil, nil
	case len(f.stay) == int(b.Count()) && !mark:
		return b, nil
	}
	return f.rebuild(b, f.stay, horizon)
}

// marker is records for a control batch.
func (f *Filter) marker(b record.Batch) (record.Batch, error) {
	if b.Count() == 0 {
		return nil, nil
	}
	if _, _, ok := producer.ParseMarker(b); !ok {
		return b, nil
	}
	open := f.open[b.ProducerID()]
	delete(f.open, b.ProducerID())
	switch {
	case open, b.HasDeleteHorizon() && !f.expired(b):
		return b, nil
	case b.HasDeleteHorizon():
		f.gone, f.purged = append(f.gone, b.BaseOffset()), b.NextOffset()
		return nil, nil
	}
	f.stay = f.stay[:0]
	err := b.Each(nil, 0, func(r record.Record) error {
		f.stay = append(f.stay, r)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return f.rebuild(b, f.stay, f.horizon())
}

// expired reports whether the tombstones or the marker in b can be purged.
func (f *Filter) expired(b record.Batch) bool {
	if !b.HasDeleteHorizon() || b.NextOffset() > f.pinned {
		return false
	}

	// Nobody could read a tombstone while its topic was deleted or in the store, so that time does not count.
	now := f.opt.Now
	if b.DeleteHorizon()-f.opt.RetentionMs <= f.opt.DeletedAt {
		now -= f.opt.AwayMs
	}
	return b.DeleteHorizon() <= now
}

// horizon returns the delete horizon of what is found to be deletable now.
func (f *Filter) horizon() int64 {
	if f.opt.RetentionMs > math.MaxInt64-f.opt.Now {
		return math.MaxInt64
	}
	return f.opt.Now + f.opt.RetentionMs
}

// rebuild returns b with other records. horizon is its delete horizon, or NoTimestamp or 0 for none.
func (f *Filter) rebuild(b record.Batch, records []record.Record, horizon int64) (record.Batch, error) {
	return erasure.Rebuild(&f.builder, f.opt.Codecs, b, records, horizon)
}

// isAborted reports whether b belongs to an aborted transaction.
func (f *Filter) isAborted(b record.Batch) bool {
	if !b.IsTransactional() {
		return false
	}
	list := f.aborted[b.ProducerID()]
	i := sort.Search(len(list), func(i int) bool { return list[i].Marker >= b.BaseOffset() })
	return i < len(list) && list[i].Start <= b.BaseOffset()
}

// isLastOf reports whether b has the last state of an active producer.
func (f *Filter) isLastOf(b record.Batch) bool {
	p, ok := f.producers[b.ProducerID()]
	switch {
	case !ok || b.ProducerID() < 0:
		return false
	case p.offset >= 0:
		return b.LastOffset() == p.offset
	}
	return b.IsControl() && b.ProducerEpoch() == p.epoch
}

// lastBatches returns the last batch of each of these producers.
func lastBatches(list []producer.Producer) map[int64]lastBatch {
	all := make(map[int64]lastBatch, len(list))
	for i := range list {
		all[list[i].ID] = lastBatch{list[i].State().LastOffset, list[i].Epoch}
	}
	return all
}

// byProducer returns a copy of aborted transactions, by producer id.
func byProducer(list []producer.Aborted) map[int64][]producer.Aborted {
	all := map[int64][]producer.Aborted{}
	for _, t := range list {
		all[t.Producer] = append(all[t.Producer], t)
	}
	return all
}
