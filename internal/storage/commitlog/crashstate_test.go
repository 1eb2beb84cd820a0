package commitlog

import (
	"bytes"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog/framing"
	"github.com/klamm/klamm/internal/storage/commitlog/journal"
	"github.com/klamm/klamm/internal/storage/commitlog/layout"
	"github.com/klamm/klamm/internal/storage/commitlog/producer"
	"github.com/klamm/klamm/internal/storage/disk"
)

// This file is the crash suite's part for the cache files: indexes, summaries and idle producers.

// age makes the limits so small that a short run writes all of them, and adds transactions and short-lived producers.
func (c *crasher) age() {
	c.aged, c.draws = true, 3 // it has twice the calls of the disk
	c.opt.HeapProducers, c.opt.indexInterval, c.opt.sample = 4, 200, 16
	c.opt.CheckpointBytes = 16 << 10
	c.opt.Indexes = NewIndexCache(64)
}

// agedBatch returns a marker, or else the options for a batch of n records.
func (c *crasher) agedBatch(n int) (o record.BuilderOptions, marker record.Batch, err error) {
	id := int64(100 + c.rng.IntN(12))
	transactional := c.rng.IntN(3) > 0
	if transactional {
		id = int64(10 + c.rng.IntN(2))
	}

	o = idempotent(id, 0, c.seq[id])
	o.Transactional = transactional
	if _, open := c.l.Producers().OpenTransaction(id); !transactional || !open || c.rng.IntN(4) == 0 {
		c.seq[id] += int32(n)
		return o, nil, nil
	}

	o.Control, o.Producer.Sequence = true, record.NoSequence
	w := record.NewBuilder(nil, o)
	w.AppendEndTxn(c.ts, [...]record.ControlType{record.ControlAbort, record.ControlAbort, record.ControlCommit}[c.rng.IntN(3)], 1)
	marker, err = w.Finish()
	return o, marker, err
}

// cacheFiles returns the paths of the log's cache files.
func cacheFiles(m *disk.Mem) (names []string) {
	dir := path.Join("data", crashID.Dir())
	list, _ := m.List(dir)
	for _, e := range list {
		if ext := path.Ext(e.Name()); ext == ".index" || ext == layout.SummaryExtension || ext == producer.IdleExtension {
			names = append(names, path.Join(dir, e.Name()))
		}
	}
	return names
}

// foreignCaches returns intact cache files of other logs, by their paths.
var foreignCaches = sync.OnceValue(func() map[string][][]byte {
	files := map[string][][]byte{}
	for seed := uint64(1 << 20); seed < 1<<20+52; seed += 2 {
		c, err := newCrasher(seed, hooks{})
		for step := 0; err == nil && c.aged && step < 40; step++ {
			err = c.step()
		}
		_ = c.d.stop()
		_ = c.d.Close()

		for _, name := range cacheFiles(c.mem) {
			b, _ := disk.ReadFile(c.mem, name, disk.AnySize)
			files[name] = append(files[name], b)
		}
	}
	return files
})

// spoilCaches removes cache files, damages them, or replaces them with intact ones that describe other bytes.
func (c *crasher) spoilCaches(m *disk.Mem) error {
	for _, name := range cacheFiles(m) {
		b, err := disk.ReadFile(m, name, disk.AnySize)
		if err != nil {
			return err
		}

		foreign := foreignCaches()[name]
		switch r := c.rng.IntN(8); {
		case r == 0:
			b = nil
		case r == 1 && len(b) > 0:
			b[c.rng.IntN(len(b))] ^= 1 << c.rng.IntN(8)
		case r == 2 && strings.HasSuffix(name, producer.IdleExtension):
			b = withOtherSequences(b)
		case r < 4 && len(foreign) > 0:
			b = foreign[c.rng.IntN(len(foreign))]
		default:
			continue
		}

		if err := m.Remove(name); err != nil {
			return err
		}
		if len(b) > 0 {
			if err := disk.PutFile(m, name, b, disk.File.Sync); err != nil {
				return err
			}
		}
	}
	return nil
}

// withOtherSequences returns an intact file of idle producers that has the same size, and belongs to another log.
func withOtherSequences(b []byte) (other []byte) {
	for list, n := producer.ParseIdleBlock(b); n > 0; list, n = producer.ParseIdleBlock(b) {
		for i := range list {
			for k := range list[i].N {
				list[i].Batches[k].Seq ^= 1
			}
		}
		other = producer.AppendIdleBlock(other, list)
		b = b[n:]
	}
	return other
}

// dropAmendments leaves of the journal what release 0.6 reads.
func dropAmendments(m *disk.Mem) error {
	const (
		frameGroup = 4
		unknown    = "\x06\x00" // begins amendments, and the frame for a clean stop that follows them
	)

	name := path.Join("data", journal.FileName)
	b, _ := disk.ReadFile(m, name, disk.AnySize)

	var old []byte
	for p, n := framing.Next(b); n > 0; p, n = framing.Next(b) {
		frame := b[:n]
		if p[0] == frameGroup {
			frame = framing.Append(nil, frameGroup, func(group []byte) []byte {
				for rest := p[1:]; len(rest) > 0; {
					inner, size := framing.Next(rest)
					if !bytes.HasPrefix(inner, []byte(unknown)) {
						group = append(group, rest[:size]...)
					}
					rest = rest[size:]
				}
				return group
			})
		}
		old, b = append(old, frame...), b[n:]
	}

	if len(old) == 0 {
		return nil
	}
	return disk.ReplaceFile(m, name, old)
}

// compareState checks what the log says about transactions and positions against the batches that it has.
func compareState(l *Log, batches []record.Batch) error {
	bounds := l.Bounds()
	for i, b := range batches {
		offset := max(b.BaseOffset(), bounds.Start)

		var s Slice
		err := l.Read(&s, offset, bounds.End, 1, true, ReadBytes)
		same := bytes.Equal(s.Bytes(), b)
		s.Release()
		if err != nil || !same {
			return fmt.Errorf("a read at offset %d gives another batch: %v", offset, err)
		}

		if !b.IsTransactional() || b.IsControl() {
			continue
		}

		// The batch belongs to the transaction that the producer's next marker ends.
		ended, wantAborted := int64(-1), false
		ends := func(m record.Batch) bool { return m.IsControl() && m.ProducerID() == b.ProducerID() }
		if k := slices.IndexFunc(batches[i:], ends); k >= 0 {
			kind, _, _ := producer.ParseMarker(batches[i+k])
			ended, wantAborted = batches[i+k].BaseOffset(), kind == record.ControlAbort
		}

		list, err := l.Txns().Aborted(offset, b.NextOffset())
		aborted := slices.ContainsFunc(list, func(t AbortedTxn) bool { return t.Producer == b.ProducerID() })
		if err != nil || aborted != wantAborted && b.Count() > 0 {
			return fmt.Errorf("the batch at offset %d with the marker at %d is aborted: %t, want %t; %v", offset, ended, aborted, wantAborted, err)
		}

		if _, open := l.Producers().OpenTransaction(b.ProducerID()); ended < 0 && !open {
			return fmt.Errorf("the transaction of the batch at offset %d is not open", offset)
		}
	}
	return nil
}

// compareRetries sends the last batch of each producer again, which has to be a duplicate.
func compareRetries(l *Log) error {
	batches, _, err := around(l)
	if err != nil {
		return err
	}

	seen := map[int64]bool{}
	for _, b := range slices.Backward(batches) {
		id := b.ProducerID()
		if id < 0 || b.IsControl() || seen[id] {
			continue
		}
		seen[id] = true

		// If compaction has removed the producer's later batches, this one is refused instead.
		e := &Entry{Records: bytes.Clone(b), Client: true}
		end := l.Bounds().End
		if err := l.Append([]*Entry{e}, l.LastEpoch(), time.UnixMilli(0)); err != nil {
			return err
		}
		cleaned := l.compactor.cleaned.at != 0 || slices.ContainsFunc(l.store.segs, func(s *segment) bool { return s.Until > 0 })
		if l.Bounds().End != end || e.Duplicate && e.LastOffset != b.LastOffset() || !e.Duplicate && !cleaned {
			return fmt.Errorf("the retry of the batch at offset %d of producer %d: %+v", b.BaseOffset(), id, e.Err)
		}
	}
	return nil
}
