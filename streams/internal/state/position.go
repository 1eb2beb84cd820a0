package state

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// The first byte of a stored position. The topic id (16 bytes), the offset (8), the time in ms (8) and the layout's ID
// follow.
const (
	positionOfEntries = 1
	// positionWithRuns makes a release that knows no runs restore the store from the start, rather than miss their
	// records.
	positionWithRuns = 2
)

// restoreSlack is how much longer than their retention restored entries are kept. A timestamp in the changelog may be ahead
// of the operator's clock.
const restoreSlack = 24 * time.Hour

// batchEntryOverhead is about what a batch needs for an entry besides its key and value.
const batchEntryOverhead = 13

// positionBytes is room in a batch for a position, and for the few other keys that go with it.
const positionBytes = 1 << 10

// Position says how much of a changelog a local store has.
type Position struct {
	// TopicID tells the changelog from an earlier one with the same name.
	TopicID [16]byte
	// Offset is the next offset to restore.
	Offset int64
	// Stored is when the position was written. The database sets it.
	Stored time.Time
}

// Position returns the position of a partition of a store. It reports false if the local copy is missing or has another format;
// the caller then has to Clear it.
func (db *DB) Position(spec *Spec, partition int32) (p Position, ok bool, err error) {
	stored, closer, err := db.pebble.Get(spec.positionKey(partition))
	if errors.Is(err, pebble.ErrNotFound) {
		return p, false, nil
	}
	if err != nil {
		return p, false, db.health.check(err)
	}
	defer closer.Close()
	if len(stored) < 33 || string(stored[33:]) != spec.Layout.ID {
		return p, false, nil
	}
	if stored[0] != positionOfEntries && stored[0] != positionFormat(spec) {
		return p, false, nil
	}

	offset, at := binary.BigEndian.Uint64(stored[17:]), binary.BigEndian.Uint64(stored[25:])
	return Position{[16]byte(stored[1:]), int64(offset), time.UnixMilli(int64(at))}, true, nil
}

// Clear deletes the local copy of a partition of a store, or of all partitions if the store is global.
func (db *DB) Clear(spec *Spec, partition int32) error {
	prefix := spec.prefix(partition)
	end := slices.Concat(prefix, []byte{0xff})
	it, err := db.pebble.NewIter(&pebble.IterOptions{LowerBound: prefix, UpperBound: end})
	if err != nil {
		return db.health.check(err)
	}
	exists := it.First()
	if err := db.health.check(it.Close()); err != nil || !exists {
		return err
	}
	return db.health.check(db.pebble.DeleteRange(prefix, end, pebble.NoSync))
}

// Restore applies records of a changelog, and stores the position after them. It overwrites records. A [Loader] is
// faster for many.
func (db *DB) Restore(spec *Spec, partition int32, records []Entry, after Position) error {
	return db.RestoreAt(spec, partition, records, after, math.MaxInt64)
}

// RestoreAt is Restore for a store whose operator's clock may be far behind the records. It keeps what has not expired by
// that clock.
func (db *DB) RestoreAt(spec *Spec, partition int32, records []Entry, after Position, clock int64) error {
	newest, err := toLocal(spec, records, after.Offset)
	if err != nil {
		return err
	}

	batch := db.newSortedBatch(spec, partition, records)
	defer batch.Close()
	db.expireRestored(batch, spec, partition, min(newest, clock))
	_ = batch.Set(spec.positionKey(partition), encodePosition(spec, after), nil)
	return db.write(batch)
}

// toLocal replaces records from before an offset with their entries, and returns the highest timestamp.
func toLocal(spec *Spec, records []Entry, before int64) (newest int64, err error) {
	for i, e := range records {
		newest = max(newest, e.Timestamp)
		if spec.Layout.ToLocal == nil {
			continue
		}

		var ok bool
		if records[i], ok = spec.Layout.ToLocal(e); !ok {
			return 0, fmt.Errorf("a record before offset %d does not have the format of this kind of store", before)
		}
	}
	return newest, nil
}

// newSortedBatch returns a batch that sets or deletes local entries.
func (db *DB) newSortedBatch(spec *Spec, partition int32, records []Entry) *pebble.Batch {
	v := view{prefix: spec.dataPrefix(partition)}
	size := positionBytes
	for _, e := range records {
		size += len(v.prefix) + len(e.Key) + len(e.Value) + batchEntryOverhead
	}
	batch := db.pebble.NewBatchWithSize(size)

	// Pebble inserts sorted keys much faster, and only the last record of a key counts.
	for _, at := range new(sorter).sort(len(records), func(i int) []byte { return records[i].Key }) {
		e := records[at.index]
		// A batch without an index cannot fail.
		if indexKey := spec.Layout.IndexKey; indexKey != nil && e.Value == nil {
			_ = batch.Delete(v.fullKey(indexKey(e.Key)), nil)
		} else if indexKey != nil {
			_ = batch.Set(v.fullKey(indexKey(e.Key)), appendStored(nil, nil, e.Timestamp), nil)
		}
		if e.Value == nil {
			_ = batch.Delete(v.fullKey(e.Key), nil)
			continue
		}
		v.value = appendStored(v.value[:0], e.Value, e.Timestamp)
		_ = batch.Set(v.fullKey(e.Key), v.value, nil)
	}
	return batch
}

// expireRestored makes a batch delete the entries that have long expired at a time.
func (db *DB) expireRestored(batch *pebble.Batch, spec *Spec, partition int32, now int64) {
	if spec.Layout.ExpiredBefore == nil {
		return
	}

	bound := spec.Layout.ExpiredBefore(now - restoreSlack.Milliseconds())
	if bound != nil && db.hasBefore(spec, partition, bound) {
		prefix := spec.dataPrefix(partition)
		_ = batch.DeleteRange(prefix, upperBound(prefix, bound), nil)
	}
}

// IsEmpty reports whether a partition of a store has neither entries nor runs.
func (db *DB) IsEmpty(spec *Spec, partition int32) bool {
	runs := view{source: db.pebble, health: db.health, prefix: spec.runPrefix(partition)}
	for range runs.Scan(nil, nil) {
		return false
	}
	return !db.hasBefore(spec, partition, nil)
}

// hasBefore reports whether a store has a key before bound. Range deletions slow down reads, so none is written in vain.
func (db *DB) hasBefore(spec *Spec, partition int32, bound []byte) bool {
	for range db.Committed(spec, partition).Scan(nil, bound) {
		return true
	}
	return false
}

func positionFormat(spec *Spec) byte {
	if spec.Layout.Runs {
		return positionWithRuns
	}
	return positionOfEntries
}

func encodePosition(spec *Spec, p Position) []byte {
	stored := binary.BigEndian.AppendUint64(append([]byte{positionFormat(spec)}, p.TopicID[:]...), uint64(p.Offset))
	return append(binary.BigEndian.AppendUint64(stored, uint64(time.Now().UnixMilli())), spec.Layout.ID...)
}
