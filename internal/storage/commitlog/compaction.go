package commitlog

import (
	"math"
	"sort"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog/producer"
)

// compaction decides which records stay in a log that is cleaned. It gets the log's batches in their order, twice: index learns
// the last offset of each key, and filter returns what is left of a batch. It does no I/O, and the same input gives the same output.
//
// The rules are Kafka's (Cleaner.java of 4.4):
//
//   - The last record of each key stays. Records without a key go.
//   - A tombstone, which has no value, stays until the delete horizon of its batch. The first cleaning that finds it sets the
//     horizon (KIP-534).
//   - Records of aborted transactions go at once.
//   - The marker that ends a transaction stays for as long as the log has a batch of the transaction, and then gets a horizon
//     like a tombstone. Without its marker, a transaction would be open forever.
//   - The last batch of each active producer stays, even without records, because it has the last sequence number. So does the last
//     batch of the log, because it has the last offset.
//   - Batches keep their offsets, and records too.
//
// Unlike in Kafka, tombstones and markers also stay while a copy of the log has yet to read them; see purges.
type compaction struct {
	codecs    *record.Codecs
	limit     int   // of a batch in bytes, when it is decompressed
	now       int64 // ms
	retention int64 // of tombstones and markers in ms
	deletedAt int64 // Options.DeletedAt
	away      int64 // Options.AwayMs
	first     int64 // records before this offset are clean, and not indexed
	pinned    int64 // tombstones and markers from this offset on stay
	keys      *offsetMap
	producers map[int64]lastBatch
	aborted   map[int64][]producer.Aborted // by producer, in the order of their markers

	indexed int64          // all records from first up to this offset are in keys
	open    map[int64]bool // producers with batches of the current transaction
	end     int64          // offset after the last batch that stays
	gone    []int64        // offsets of markers that do not stay
	purged  int64          // offset after the last tombstone or marker that has expired

	builder record.Builder
	stay    []record.Record
	read    int64 // records
	kept    int64 // records
}

// lastBatch says which batch has the last state of a producer.
type lastBatch struct {
	offset int64 // of its last record, or -1 if the last one is a marker
	epoch  int16
}

// maxHole is how many offsets may be missing between two batches. Indexes and followers count on less than 2^31.
const maxHole = math.MaxInt32 / 2

// index adds the records of b. It returns false if there is no room for more keys.
func (c *compaction) index(b record.Batch) (more bool, err error) {
	if !b.IsControl() && !c.isAborted(b) {
		it := b.Iter(c.codecs, c.limit)
		defer it.Close()
		var r record.Record
		for it.Next(&r) {
			if r.Key == nil || r.Offset < c.first {
				continue
			}
			if !c.keys.put(r.Key, r.Offset) {
				return false, nil
			}
			c.indexed = r.Offset + 1
		}
		if err := it.Err(); err != nil {
			return false, err
		}
	}
	c.indexed = max(c.indexed, b.NextOffset())
	return true, nil
}

// filter returns what stays of b: b itself, nothing, or another batch, which is valid until the next call. last means that b is the
// last batch that is cleaned.
func (c *compaction) filter(b record.Batch, last bool) (record.Batch, error) {
	c.read += int64(b.Count())
	out, err := c.records(b)
	if err != nil {
		return nil, err
	}
	if out == nil && (last || c.isLastOf(b) || b.NextOffset()-c.end > maxHole) {
		if out = b; b.Count() > 0 {
			if out, err = c.rebuild(b, nil, 0); err != nil {
				return nil, err
			}
			out.SetMaxTimestamp(b.TimestampType(), b.MaxTimestamp())
		}
	}
	if out != nil {
		c.end = b.NextOffset()
		c.kept += int64(out.Count())
	}
	return out, nil
}

// records returns a batch with the records of b that stay, or nil if there are none.
func (c *compaction) records(b record.Batch) (record.Batch, error) {
	if b.IsControl() {
		return c.marker(b)
	}
	if b.IsTransactional() {
		c.open[b.ProducerID()] = true
	}
	if b.Count() == 0 || c.isAborted(b) {
		return nil, nil
	}
	if b.BaseOffset() >= c.indexed {
		return b, nil // the next cleaning looks at it
	}
	it := b.Iter(c.codecs, c.limit)
	defer it.Close()
	var r record.Record
	c.stay = c.stay[:0]
	horizon, tombstones := b.DeleteHorizon(), false
	for it.Next(&r) {
		if r.Offset < c.indexed {
			if r.Key == nil || r.Offset < c.keys.last(r.Key) {
				continue
			}
			if r.Value == nil && c.expired(b) {
				c.purged = r.Offset + 1
				continue
			}
			tombstones = tombstones || r.Value == nil
		}
		c.stay = append(c.stay, r)
	}
	if err := it.Err(); err != nil {
		return nil, err
	}
	mark := tombstones && !b.HasDeleteHorizon()
	switch {
	case len(c.stay) == 0:
		return nil, nil
	case len(c.stay) == int(b.Count()) && !mark:
		return b, nil
	case mark:
		horizon = c.horizon()
	}
	return c.rebuild(b, c.stay, horizon)
}

// marker is records for a control batch.
func (c *compaction) marker(b record.Batch) (record.Batch, error) {
	if b.Count() == 0 {
		return nil, nil
	}
	if _, _, ok := producer.ParseMarker(b); !ok {
		return b, nil
	}
	open := c.open[b.ProducerID()]
	delete(c.open, b.ProducerID())
	switch {
	case open, b.HasDeleteHorizon() && !c.expired(b):
		return b, nil
	case b.HasDeleteHorizon():
		c.gone, c.purged = append(c.gone, b.BaseOffset()), b.NextOffset()
		return nil, nil
	}
	c.stay = c.stay[:0]
	err := b.Each(nil, 0, func(r record.Record) error {
		c.stay = append(c.stay, r)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return c.rebuild(b, c.stay, c.horizon())
}

// expired reports whether the tombstones or the marker in b can be purged.
func (c *compaction) expired(b record.Batch) bool {
	if !b.HasDeleteHorizon() || b.NextOffset() > c.pinned {
		return false
	}

	// Nobody could read a tombstone while its topic was deleted or in the store, so that time does not count.
	now := c.now
	if b.DeleteHorizon()-c.retention <= c.deletedAt {
		now -= c.away
	}
	return b.DeleteHorizon() <= now
}

// horizon returns the delete horizon of what is found to be deletable now.
func (c *compaction) horizon() int64 {
	if c.retention > math.MaxInt64-c.now {
		return math.MaxInt64
	}
	return c.now + c.retention
}

// rebuild returns b with other records. horizon is its delete horizon, or NoTimestamp or 0 for none.
func (c *compaction) rebuild(b record.Batch, records []record.Record, horizon int64) (record.Batch, error) {
	o := record.BuilderOptions{
		BaseOffset: b.BaseOffset(), LeaderEpoch: b.LeaderEpoch(), TimestampType: b.TimestampType(), AppendTime: b.MaxTimestamp(),
		Producer:      &record.Producer{ID: b.ProducerID(), Epoch: b.ProducerEpoch(), Sequence: b.BaseSequence()},
		Transactional: b.IsTransactional(), Control: b.IsControl(), DeleteHorizon: max(horizon, 0),
	}
	if len(records) > 0 {
		o.Codec = b.Codec()
	}
	c.builder.Reset(c.codecs, o)
	for _, r := range records {
		c.builder.AppendRecord(r)
	}
	c.builder.SetLastOffset(b.LastOffset()) // and so the last sequence number
	return c.builder.Finish()
}

// isAborted reports whether b belongs to an aborted transaction.
func (c *compaction) isAborted(b record.Batch) bool {
	if !b.IsTransactional() {
		return false
	}
	list := c.aborted[b.ProducerID()]
	i := sort.Search(len(list), func(i int) bool { return list[i].Marker >= b.BaseOffset() })
	return i < len(list) && list[i].Start <= b.BaseOffset()
}

// isLastOf reports whether b has the last state of an active producer.
func (c *compaction) isLastOf(b record.Batch) bool {
	p, ok := c.producers[b.ProducerID()]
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
