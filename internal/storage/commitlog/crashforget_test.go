package commitlog

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/protocol/erasure"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/disk"
)

// This file is the crash suite's part for records that have to leave the disk.

// forgetModel is what the crasher knows about erasures.
type forgetModel struct {
	// pending is the set that Erase is applying. The metadata would give it to a log that starts.
	pending erasure.Set
	// values counts the values, and gone has the marks of those that no file may have.
	values int
	gone   []string
	// appended has the records that were appended lately, also those that the log has lost since.
	appended []markedRecord
	// checked is the time of the last check for deleted records, in ms.
	checked int64
}

type markedRecord struct {
	erasure.Record
	mark string
}

// markBytes is the length of the mark that begins a value.
const markBytes = 8

// value returns a value with a mark that no other one has.
func (c *crasher) value() []byte {
	c.forget.values++
	mark := fmt.Appendf(nil, "<%06d>", c.forget.values)
	return append(mark, bytes.Repeat([]byte{byte(1 + c.rng.IntN(255))}, c.rng.IntN(190))...)
}

// note remembers the records of a batch that was appended.
func (f *forgetModel) note(b record.Batch) {
	if b.IsControl() {
		return
	}

	_ = b.Each(nil, 0, func(r record.Record) error {
		f.appended = append(f.appended, markedRecord{erasure.Record{Offset: r.Offset, Epoch: b.LeaderEpoch()}, string(r.Value[:markBytes])})
		return nil
	})
	f.appended = f.appended[max(0, len(f.appended)-40):]
}

// checkFiles returns an error if a file has an erased value.
func (f *forgetModel) checkFiles(m *disk.Mem) error {
	if len(f.gone) == 0 {
		return nil
	}

	for _, dir := range []string{"data", walVolume} {
		if found := filesWith(m, dir, f.gone...); len(found) > 0 {
			return fmt.Errorf("erased records are in %v", found)
		}
	}
	return nil
}

// filesWith returns the files below a directory that contain one of the texts.
func filesWith(f disk.FS, dir string, texts ...string) (found []string) {
	list, _ := f.List(dir)
	for _, e := range list {
		name := path.Join(dir, e.Name())
		if e.IsDir() {
			found = append(found, filesWith(f, name, texts...)...)
			continue
		}

		b, _ := disk.ReadFile(f, name, disk.AnySize)
		if slices.ContainsFunc(texts, func(text string) bool { return bytes.Contains(b, []byte(text)) }) {
			found = append(found, name)
		}
	}
	return found
}

// erase erases a few records, of which some may have been truncated, deleted or compacted away.
func (c *crasher) erase() error {
	f := &c.forget
	if len(f.appended) == 0 {
		return nil
	}
	c.mem.SetCapacity(0)

	var chosen []erasure.Record
	for range 1 + c.rng.IntN(4) {
		chosen = append(chosen, f.appended[c.rng.IntN(len(f.appended))].Record)
	}
	f.pending = erasure.NewSet(chosen...)
	c.l.SetErased(f.pending)

	least := 0
	for i := range c.m.batches {
		b := &c.m.batches[i]
		left, err := f.pending.Apply(b.b, nil, 0)
		if err != nil {
			return err
		}
		least += int(record.Batch(b.b).Count() - left.Count())
		b.b = left
	}
	if err := compare(c.l, &c.m); err != nil {
		return fmt.Errorf("before Erase: %w", err)
	}

	purged := c.l.Compactor().Purged()
	n, err := c.l.Erase(context.Background())
	switch {
	case c.d.wal.LeftVolume(): // the log has left its files there
		if err == nil {
			return errors.New("Erase has ignored the abandoned write-ahead log")
		}
	case err != nil:
		return err
	default:
		for _, r := range f.appended {
			if f.pending.Has(r.Offset, r.Epoch) {
				f.gone = append(f.gone, r.mark)
			}
		}
	}
	if n < least || n > len(chosen) || c.l.Compactor().Purged() != purged {
		return fmt.Errorf("erased %d of %d records, and Purged has moved from %d to %d", n, least, purged, c.l.Compactor().Purged())
	}

	f.pending = erasure.Set{}
	c.l.SetErased(f.pending)
	return errors.Join(f.checkFiles(c.mem), compare(c.l, &c.m))
}

// trim moves the log's start, and lets the records before it leave their segment.
func (c *crasher) trim() error {
	c.mem.SetCapacity(0)
	if err := c.advance(); err != nil || c.broken || c.m.start > c.m.end() {
		return err
	}

	var straddling *modelBatch
	if len(c.m.batches) > 0 && c.m.batches[0].base < c.m.start {
		straddling = &c.m.batches[0]
		straddling.left = c.l.withoutRecordsBefore(straddling.b, c.m.start)
		straddling.cleaned = !bytes.Equal(straddling.left, straddling.b)
	}

	// The first check notices the segment, and it is due at the second.
	purged := c.l.Compactor().Purged()
	for range 2 {
		c.forget.checked += maxPartlyDeleted
		if err := c.l.trim(context.Background(), c.forget.checked); err != nil {
			return err
		}
	}
	if straddling != nil {
		*straddling = modelBatch{base: straddling.base, next: straddling.next, b: straddling.left}
	}
	if c.l.Compactor().Purged() != purged {
		return errors.New("a trim counts as a purge")
	}

	c.d.Forget(context.Background(), time.UnixMilli(c.forget.checked))
	c.d.space.RemoveDue(time.Now().Add(time.Hour))

	// Only an erasure looks for the ends that truncations have cut off, and for what an abandoned volume has.
	for _, r := range c.forget.appended {
		deleted := r.Offset < c.m.start && r.Epoch == c.epoch && !c.d.wal.LeftVolume()
		if found := filesWith(c.mem, "data", r.mark); deleted && len(found) > 0 {
			return fmt.Errorf("the record at offset %d is in %v, and the log starts at %d", r.Offset, found, c.m.start)
		}
	}
	return compare(c.l, &c.m)
}
