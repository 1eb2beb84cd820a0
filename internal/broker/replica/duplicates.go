package replica

import (
	"bytes"
	"fmt"

	"github.com/klamm/klamm/internal/broker/replica/idset"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/dedup"
	"github.com/klamm/klamm/internal/protocol/erasure"
	"github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

const (
	// maxRefusedIDs limits the records of a batch that an error names.
	maxRefusedIDs = 100
	// keepIDs limits the scratch memory that is used again, in ids.
	keepIDs = 1 << 16
)

// duplicates removes the duplicates from the entries of one append. It is scratch memory that is used again.
//
// A batch loses its duplicates as it would to the cleaner: it keeps its offsets and sequence numbers, and so may become empty.
// Producers compute each record's offset from the batch's, and a new leader learns their sequence numbers from the log.
type duplicates struct {
	window     *window
	opts       commitlog.Options
	partitions int // of the topic, or 0 if that has not been needed

	entries []checkedEntry
	ids     []recordID
	// pending has the new ids of the entries that are about to be written, each with the index of its entry.
	pending map[idset.Hash]int

	builder record.Builder
	kept    []record.Record
}

// checkedEntry is what is known about the ids of an entry.
type checkedEntry struct {
	from, to int   // its part of duplicates.ids
	records  int32 // with and without ids
	// original is -1 unless the entry only repeats consecutive records of the log. Then it is the offset of the first.
	original int64
}

// recordID is the id of one record.
type recordID struct {
	hash        idset.Hash
	index       int32 // of the record in its entry
	isDuplicate bool
}

func newDuplicates() *duplicates { return &duplicates{pending: map[idset.Hash]int{}} }

// append is Partition.lockAndWrite for a partition with a window.
func (w *window) append(entries []*Produced, opts commitlog.Options, o AppendOptions) (written, error) {
	d := w.all.scratch.Get().(*duplicates)
	defer d.release()

	d.window, d.opts = w, opts
	for _, e := range entries {
		d.parse(e)
	}

	o.window = w
	if len(d.ids) == 0 {
		return w.partition.lockAndWrite(entries, &opts, &o)
	}

	w.mu.Lock()
	defer w.mu.Unlock()

	switch {
	case w.closed.Load():
		return written{}, errWindowChanged
	case !w.loaded.Load():
		return written{}, w.notLoaded()
	}

	w.expire(&opts)
	defer w.limit(&opts)

	var all written
	for from := 0; from < len(entries); {
		to := d.decide(entries, from)
		last, err := w.partition.lockAndWrite(entries[from:to], &opts, &o)
		all = all.then(last)
		d.remember(entries, from, to, err)

		if err != nil && from == 0 {
			return all, err
		}
		if err != nil { // the entries that were written count
			for _, e := range entries[from:] {
				e.Entry.Err = err
			}
			break
		}
		from = to
	}
	return all, nil
}

// errWindowChanged refuses records that were checked against another window than the partition has now, or against none.
var errWindowChanged = code.Errorf(code.NotEnoughReplicas, "the partition's leader or %s has just changed; try again",
	dedup.KeyWindow)

func (d *duplicates) release() {
	pool := &d.window.all.scratch
	if cap(d.ids) > keepIDs {
		return
	}

	*d = duplicates{entries: d.entries[:0], ids: d.ids[:0], pending: d.pending}
	pool.Put(d)
}

// parse finds the ids of an entry, and refuses it if one is invalid or belongs elsewhere. It needs no lock.
func (d *duplicates) parse(e *Produced) {
	checked := checkedEntry{from: len(d.ids), original: -1}

	for rest := e.Entry.Records; len(rest) > 0 && e.Entry.Err == nil; {
		var b record.Batch
		b, rest, _ = record.Next(rest) // the validator has checked them

		if !b.IsTransactional() { // it may abort
			e.Entry.Err = d.parseBatch(e, b, checked.records)
		}
		checked.records += b.Count()
	}

	if e.Entry.Err != nil {
		d.ids = d.ids[:checked.from]
	}
	checked.to = len(d.ids)
	d.entries = append(d.entries, checked)
}

// parseBatch is parse for one batch, whose first record has an index.
func (d *duplicates) parseBatch(e *Produced, b record.Batch, index int32) error {
	p := d.window.partition
	records := b.Iter(p.validator.codecs, record.OutputLimit(d.opts.MaxMessageBytes))
	defer records.Close()

	var r record.Record
	for ; records.Next(&r) && len(e.RecordErrors) < maxRefusedIDs; index++ {
		id, err := dedup.ID(r.Headers, d.window.exempt)
		if id != nil && (r.Key == nil || bytes.Equal(r.Key, id)) {
			err = d.checkPartition(id)
		}

		switch {
		case err != nil:
			e.RecordErrors = append(e.RecordErrors, record.RecordError{Index: index, Message: err.Error()})
		case id != nil:
			d.ids = append(d.ids, recordID{hash: d.window.all.hash(id), index: index})
		}
	}

	if len(e.RecordErrors) > 0 {
		first := e.RecordErrors[0]
		return code.Errorf(code.InvalidRecord, "record %d of the batch for %s-%d is invalid: %s",
			first.Index, p.topic, p.index, first.Message)
	}
	return records.Err()
}

// checkPartition refuses a record that is placed by its id, if its duplicates would go to another partition. That is also the
// case if the id is its key, because clients have different partitioners.
func (d *duplicates) checkPartition(id []byte) error {
	p := d.window.partition
	if d.partitions == 0 {
		d.partitions = 1
		if topic := d.window.all.set.latestImage().TopicByID(p.id); topic != nil {
			d.partitions = len(topic.Partitions)
		}
	}

	if d.partitions == 1 {
		return nil
	}
	if home := dedup.Partition(id, d.partitions); home != int(p.index) {
		return fmt.Errorf("its %s %.40q belongs in partition %d, where its duplicates meet; use the id as the key, with the "+
			"partitioner of Java's client (in librdkafka, partitioner=murmur2_random)", queue.HeaderID, id, home)
	}
	return nil
}

// decide removes the duplicates from the entries from an index on, and returns the index at which it has stopped. It stops before
// an entry that repeats a new id of an earlier one, because the log may still refuse that. The window's mu is held.
func (d *duplicates) decide(entries []*Produced, from int) (to int) {
	clear(d.pending)

	for to = from; to < len(entries); to++ {
		checked := &d.entries[to]
		ids := d.ids[checked.from:checked.to]

		var dropped, inOrder int32
		var first int64
		for i := range ids {
			id := &ids[i]
			offset, isStored := d.window.ids.Find(id.hash)
			if isStored {
				if i == 0 {
					first = offset
				}
				if offset == first+int64(id.index) {
					inOrder++
				}
			}

			id.isDuplicate = isStored
			if !isStored {
				entry, isPending := d.pending[id.hash]
				if isPending && entry != to {
					return to
				}
				id.isDuplicate = isPending
				d.pending[id.hash] = to
			}
			if id.isDuplicate {
				dropped++
			}
		}

		if dropped > 0 {
			if inOrder == checked.records {
				checked.original = first
			}
			entries[to].Dropped = dropped
			d.remove(entries[to], checked)
		}
	}
	return to
}

// remove takes the duplicates out of an entry.
func (d *duplicates) remove(e *Produced, checked *checkedEntry) {
	// Nothing needs to be stored if there are no sequence numbers, and the originals' offsets can be the answer. The response
	// waits for the last of them. In all other cases it waits for the batch, which follows the originals.
	if checked.original >= 0 && record.Batch(e.Entry.Records).ProducerID() < 0 {
		e.Entry.AppendTime = record.Batch(e.Entry.Records).MaxTimestamp()
		e.Entry.Records = nil
		e.Entry.Duplicate = true
		e.Entry.LastOffset = checked.original + int64(checked.records) - 1
		return
	}

	var out []byte
	var index int32
	ids := d.ids[checked.from:checked.to]
	isKept := func() bool {
		isDuplicate := false
		if len(ids) > 0 && ids[0].index == index {
			isDuplicate = ids[0].isDuplicate
			ids = ids[1:]
		}

		index++
		return !isDuplicate
	}

	for rest := e.Entry.Records; len(rest) > 0 && e.Entry.Err == nil; {
		var b record.Batch
		b, rest, _ = record.Next(rest)
		out, e.Entry.Err = d.appendFiltered(out, b, isKept)
	}
	e.Entry.Records = out
}

// appendFiltered appends a batch to out, with the records for which isKept returns true.
func (d *duplicates) appendFiltered(out []byte, b record.Batch, isKept func() bool) ([]byte, error) {
	codecs := d.window.partition.validator.codecs
	records := b.Iter(codecs, record.OutputLimit(d.opts.MaxMessageBytes))
	defer records.Close()

	d.kept = d.kept[:0]
	for r := new(record.Record); records.Next(r); {
		if isKept() {
			d.kept = append(d.kept, *r)
		}
	}
	if err := records.Err(); err != nil {
		return nil, err
	}

	rebuilt, err := erasure.Rebuild(&d.builder, codecs, b, d.kept, record.NoTimestamp)
	return append(out, rebuilt...), err
}

// remember adds the new ids of the entries that the log has got, and completes their results. err is the write's.
// The window's mu is held.
func (d *duplicates) remember(entries []*Produced, from, to int, err error) {
	for i := from; i < to; i++ {
		e, checked := entries[i], &d.entries[i]
		if e.Entry.Err != nil || e.Entry.LastOffset < 0 {
			continue
		}

		// The log knows a batch that an idempotent producer sends again. Its records are no duplicates, but the same ones.
		isRetry := e.Entry.Duplicate && e.Entry.Records != nil
		if isRetry {
			e.Dropped = 0
		} else {
			for _, id := range d.ids[checked.from:checked.to] {
				if !id.isDuplicate {
					d.window.ids.Add(id.hash, e.Entry.BaseOffset+int64(id.index), 0)
				}
			}
		}

		if checked.original >= 0 {
			e.Entry.BaseOffset = checked.original
			e.Entry.Duplicate = true
		}
		if err == nil {
			d.window.partition.stats.Duplicates.Add(int64(e.Dropped))
		}
	}
}
