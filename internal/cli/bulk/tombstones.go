package bulk

import (
	"bytes"
	"context"
	"encoding/json"
	"hash/maphash"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/records"
)

// If a key is deleted after one run, and compaction removes its tombstone before the next, an import would bring the
// key back. So a resumed export compares the file's keys with the topic's, and adds the missing tombstones.
// It gives them unused offsets. There are enough, because each removed tombstone has left one.
//
// Compaction may also remove a tombstone after the comparison has seen it, and before the export reads it. Then the
// export adds it at its own offset.

// deletedKeys are the keys of a partition that need a tombstone.
type deletedKeys struct {
	keys []string
	seen map[int64]string // those whose tombstone the topic still had, by its offset
	next int64            // the offset after the last exported record
	time time.Time        // of the last record of the earlier runs
}

// storedKeys is what a partition has now.
type storedKeys struct {
	start      int64
	hashes     []uint64         // of its keys, sorted; new tombstones do not count
	tombstones map[uint64]int64 // the offsets of new tombstones, by the hash of their key
	newest     *kgo.Record      // the last record that is not after the end of the file
}

// findDeletedKeys finds the keys that have a value in the file, and that compaction has removed from the topic.
func (e *exporting) findDeletedKeys(ctx context.Context, f *exportFile) error {
	hash := newKeyHash(f)
	stored, err := e.readKeys(ctx, f, hash)
	if err != nil || len(stored) == 0 {
		return err
	}

	deleted := map[int32]map[string]bool{}
	for p := range stored {
		deleted[p] = map[string]bool{}
	}
	err = f.read(func(r *kgo.Record) error {
		s := stored[r.Partition]
		if s == nil || r.Key == nil || r.Offset < s.start { // an export keeps what retention deletes
			return nil
		}

		// The file's last record may be gone, so that checkSameLog had nothing to compare.
		if s.newest != nil && s.newest.Offset == r.Offset {
			return checkExported(r, s.newest)
		}

		if _, exists := slices.BinarySearch(s.hashes, hash.of(r.Key)); exists || r.Value == nil {
			delete(deleted[r.Partition], string(r.Key))
		} else {
			deleted[r.Partition][string(r.Key)] = true
		}
		return nil
	})

	e.deleted = map[int32]*deletedKeys{}
	for p, keys := range deleted {
		d := &deletedKeys{seen: map[int64]string{}, next: f.next(p), time: f.last[p].Timestamp}
		for _, key := range slices.Sorted(maps.Keys(keys)) {
			if offset, ok := stored[p].tombstones[hash.of([]byte(key))]; ok {
				d.seen[offset] = key
			} else {
				d.keys = append(d.keys, key)
			}
		}

		e.deleted[p] = d
	}
	return err
}

// readKeys reads the partitions that have changed since the file was written.
func (e *exporting) readKeys(ctx context.Context, f *exportFile, hash keyHash) (map[int32]*storedKeys, error) {
	stored := map[int32]*storedKeys{}
	var spans []records.Span
	for _, span := range e.spans {
		end, checked := f.earlier.Ends[span.Partition]
		if f.last[span.Partition] == nil || checked && end == span.Next {
			continue
		}

		stored[span.Partition] = &storedKeys{start: span.First, tombstones: map[uint64]int64{}}
		span.Start, span.End = span.First, span.Next
		span.Pinned = true // or the keys before a later start would look deleted
		spans = append(spans, span)
	}

	bar := e.Progress("compared", records.Total(spans))
	defer bar.Done()

	o := records.ReadOptions{Committed: e.o.Committed, Skips: &records.Skips{Allowed: true}, Progress: bar.Add}
	err := records.Read(ctx, e.cl, spans, o, func(r *kgo.Record) error {
		s := stored[r.Partition]
		exported := r.Offset < f.next(r.Partition)
		if exported {
			s.newest = r
		}

		if exported || r.Value != nil {
			s.hashes = hash.appendAll(s.hashes, r.Key)
			return nil
		}

		for _, h := range hash.appendAll(nil, r.Key) {
			s.tombstones[h] = r.Offset
		}
		return nil
	})
	if o.Skips.Failure() != nil {
		e.noteLoss("some records could not be read, so the export may have keys that were deleted from the topic")
		return nil, err
	}

	for _, s := range stored {
		slices.Sort(s.hashes)
	}
	return stored, err
}

// keyHash hashes keys, so that a large topic needs little memory.
type keyHash struct {
	seed maphash.Seed
	json bool // the file may have keys from which --key json has removed the spaces
}

func newKeyHash(f *exportFile) keyHash { return keyHash{seed: maphash.MakeSeed(), json: !f.binary} }

func (h keyHash) of(key []byte) uint64 { return maphash.Bytes(h.seed, key) }

// appendAll appends the hash of each form that a key of the topic can have in the file.
func (h keyHash) appendAll(hashes []uint64, key []byte) []uint64 {
	var compact bytes.Buffer
	if h.json && bytes.ContainsAny(key, "{[") && json.Compact(&compact, key) == nil && compact.Len() < len(key) {
		hashes = append(hashes, h.of(compact.Bytes()))
	}

	return append(hashes, h.of(key))
}

// addTombstones writes missing tombstones at the unused offsets before the next record.
func (e *exporting) addTombstones(partition int32, before int64) error {
	d := e.deleted[partition]
	if d == nil {
		return nil
	}

	for ; len(d.keys)+len(d.seen) > 0 && d.next < before; d.next++ {
		key, ok := d.take()
		if !ok {
			continue
		}

		r := &kgo.Record{Topic: e.of.topic, Partition: partition, Offset: d.next, Timestamp: d.time, Key: []byte(key)}
		if err := e.write(r); err != nil {
			return err
		}
		e.tombstones++
	}

	delete(d.seen, before)
	d.next = before + 1
	return nil
}

// take removes and returns the key whose tombstone gets the unused offset next.
func (d *deletedKeys) take() (key string, ok bool) {
	if key, ok = d.seen[d.next]; ok {
		delete(d.seen, d.next)
		return key, true
	}
	if len(d.keys) == 0 {
		return "", false
	}

	key = d.keys[0]
	d.keys = d.keys[1:]
	return key, true
}

// finishTombstones writes the tombstones that are left after the last records.
func (e *exporting) finishTombstones() error {
	for _, span := range e.spans {
		if err := e.addTombstones(span.Partition, span.End); err != nil {
			return err
		}

		if d := e.deleted[span.Partition]; d != nil && len(d.keys) > 0 {
			e.noteLoss("the export lacks the deletion of %s from partition %d, such as %.100q",
				humanize.Count(len(d.keys), "key"), span.Partition, d.keys[0])
		}
	}

	if e.tombstones > 0 {
		e.Say("added %s that compaction had removed since the last run", humanize.Count(e.tombstones, "tombstone"))
	}
	return nil
}
