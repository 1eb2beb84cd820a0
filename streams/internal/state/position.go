package state

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// positionFormat is the first byte of a stored position. The topic id (16 bytes), the offset (8), the time in ms (8) and the
// layout's ID follow.
const positionFormat = 1

// restoreSlack is how much longer than their retention restored entries are kept. A timestamp in the changelog may be ahead
// of the operator's clock.
const restoreSlack = 24 * time.Hour

// batchEntryOverhead is about what a batch needs for an entry besides its key and value.
const batchEntryOverhead = 13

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
	if len(stored) < 33 || stored[0] != positionFormat || string(stored[33:]) != spec.Layout.ID {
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

// Restore applies records of a changelog, and stores the position after them. It overwrites records. If they take a
// sixth of Options.MemoryBytes or more, Pebble writes them straight to a table, which is much faster.
func (db *DB) Restore(spec *Spec, partition int32, records []Entry, after Position) error {
	return db.RestoreAt(spec, partition, records, after, math.MaxInt64)
}

// RestoreAt is Restore for a store whose operator's clock may be far behind the records. It keeps what has not expired by
// that clock.
func (db *DB) RestoreAt(spec *Spec, partition int32, records []Entry, after Position, clock int64) error {
	v := view{prefix: spec.dataPrefix(partition)}
	var newest int64
	size := 1 << 10 // for the position
	for i, e := range records {
		newest = max(newest, e.Timestamp)
		if toLocal := spec.Layout.ToLocal; toLocal != nil {
			var ok bool
			if records[i], ok = toLocal(e); !ok {
				return fmt.Errorf("a record before offset %d does not have the format of this kind of store", after.Offset)
			}
		}
		size += len(v.prefix) + len(records[i].Key) + len(e.Value) + batchEntryOverhead
	}
	batch := db.pebble.NewBatchWithSize(size)
	defer batch.Close()
	// Pebble inserts sorted keys much faster, and only the last record of a key counts.
	order := sortByKey(records)
	for i, at := range order {
		e := records[at.index]
		if i+1 < len(order) && at.head == order[i+1].head && bytes.Equal(e.Key, records[order[i+1].index].Key) {
			continue
		}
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
	if expiredBefore := spec.Layout.ExpiredBefore; expiredBefore != nil {
		now := min(newest, clock) - restoreSlack.Milliseconds()
		if bound := expiredBefore(now); bound != nil && db.hasBefore(spec, partition, bound) {
			_ = batch.DeleteRange(v.prefix, upperBound(v.prefix, bound), nil)
		}
	}
	_ = batch.Set(spec.positionKey(partition), encodePosition(spec, after), nil)
	return db.write(batch)
}

// IsEmpty reports whether a partition of a store has no entries.
func (db *DB) IsEmpty(spec *Spec, partition int32) bool { return !db.hasBefore(spec, partition, nil) }

// hasBefore reports whether a store has a key before bound. Range deletions slow down reads, so none is written in vain.
func (db *DB) hasBefore(spec *Spec, partition int32, bound []byte) bool {
	for range db.Committed(spec, partition).Scan(nil, bound) {
		return true
	}
	return false
}

func encodePosition(spec *Spec, p Position) []byte {
	stored := binary.BigEndian.AppendUint64(append([]byte{positionFormat}, p.TopicID[:]...), uint64(p.Offset))
	return append(binary.BigEndian.AppendUint64(stored, uint64(time.Now().UnixMilli())), spec.Layout.ID...)
}
