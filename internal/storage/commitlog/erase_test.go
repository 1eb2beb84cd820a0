package commitlog

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/protocol/erasure"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/disk"
)

// markedLog is a log in which each value names its offset.
type markedLog struct {
	*Log
	t   *testing.T
	mem *disk.Mem
	opt DirOptions
	// padding is added to each value.
	padding int
}

func newMarkedLog(t *testing.T, opt DirOptions, change func(*Options)) *markedLog {
	o := DefaultOptions()
	o.SegmentBytes = 1 << 10
	if change != nil {
		change(&o)
	}

	opt.BallastBytes, opt.WALFileBytes = -1, 16<<10
	m := &markedLog{t: t, mem: disk.NewMem(1), opt: opt}
	initDir(t, m.mem, "data")
	m.open(o)
	t.Cleanup(func() { m.d.Close() })
	return m
}

func (m *markedLog) open(o Options) {
	l, err := openTestDir(m.t, m.mem, "data", m.opt).Open(crashID, o, nil)
	must(m.t, err)
	m.Log = l
	for l.d.wal.Keep() {
	}
}

// crash restarts the log after a power failure.
func (m *markedLog) crash() {
	m.mem.Crash()
	_ = m.d.Close()
	m.open(m.Options())
}

func markOf(offset int64) string { return fmt.Sprintf("<value %d>", offset) }

// add appends and commits batches of three records. Each record's timestamp is the log's time plus its offset.
func (m *markedLog) add(batches int) {
	for range batches {
		base := m.Bounds().End
		w := record.NewBuilder(nil, idempotent(1, 0, int32(base)))
		for offset := base; offset < base+3; offset++ {
			w.Append(m.Now().UnixMilli()+offset, fmt.Append(nil, offset%7), []byte(markOf(offset)+strings.Repeat(".", m.padding)))
		}
		b, _ := w.Finish()

		e := &Entry{Records: b, Client: true}
		must(m.t, errors.Join(m.Append([]*Entry{e}, 0, m.Now()), e.Err, m.Sync()))
		m.SetHighWatermark(base + 3)
		for m.d.wal.Keep() {
		}
	}
}

// erase erases records of epoch 0, and wants no file to have them.
func (m *markedLog) erase(offsets ...int64) int {
	m.t.Helper()
	m.SetErased(setOf(offsets...))
	n, err := m.Erase(m.t.Context())
	must(m.t, err)
	m.wantGone(offsets...)
	return n
}

func (m *markedLog) filesWith(offset int64) []string { return filesWith(m.mem, ".", markOf(offset)) }

func (m *markedLog) wantGone(offsets ...int64) {
	m.t.Helper()
	for _, offset := range offsets {
		if found := m.filesWith(offset); len(found) > 0 {
			m.t.Errorf("the record at offset %d is in %v", offset, found)
		}
	}
}

// wantAllExcept wants a read to return every record from the start on, except those.
func (m *markedLog) wantAllExcept(erased ...int64) {
	m.t.Helper()
	b := m.Bounds()
	got := slices.DeleteFunc(offsetsIn(m.t, readAll(m.t, m.Log)), func(offset int64) bool { return offset < b.Start })
	if want := offsetsExcept(b.Start, b.End, erased...); !slices.Equal(got, want) {
		m.t.Errorf("the log has the offsets %v, want %v", got, want)
	}
}

func setOf(offsets ...int64) erasure.Set {
	var records []erasure.Record
	for _, offset := range offsets {
		records = append(records, erasure.Record{Offset: offset})
	}
	return erasure.NewSet(records...)
}

func offsetsExcept(from, to int64, left ...int64) (offsets []int64) {
	for offset := from; offset < to; offset++ {
		if !slices.Contains(left, offset) {
			offsets = append(offsets, offset)
		}
	}
	return offsets
}

// offsetsIn returns the offsets of the records in batches, whose values must name them.
func offsetsIn(t *testing.T, batches []byte) (offsets []int64) {
	for r, err := range record.All(batches, nil, 0) {
		must(t, err)
		if !bytes.HasPrefix(r.Value, []byte(markOf(r.Offset))) {
			t.Errorf("offset %d has the value %.20s", r.Offset, r.Value)
		}
		offsets = append(offsets, r.Offset)
	}
	return offsets
}

// bytesOf returns the bytes of a slice, also if it is a file range.
func bytesOf(t *testing.T, s *Slice) []byte {
	f, pos, n := s.File()
	if f == nil {
		return s.Bytes()
	}

	b, err := disk.ReadFull(f, pos, make([]byte, n))
	must(t, err)
	return b
}

func viewed(t *testing.T, v *View) []int64 {
	var batches []byte
	must(t, v.Read(0, func(b record.Batch) error {
		batches = append(batches, b...)
		return nil
	}))
	return offsetsIn(t, batches)
}

func TestNoReadReturnsAnErasedRecordBeforeItLeavesTheDisk(t *testing.T) {
	m := newMarkedLog(t, DirOptions{TailCache: NewTailCache(8 << 20)}, func(o *Options) { o.SegmentBytes = 1 << 20 })
	m.padding = 2000
	m.add(20)
	readAll(t, m.Log) // the next batches go to the tail cache
	m.add(2)

	v := m.View()
	defer v.Close()
	erased := []int64{0, 4, 9, 10, 11, 61, 65}
	m.SetErased(setOf(erased...).Union(erasure.NewSet(erasure.Record{Offset: 20, Epoch: 1})))

	var s Slice
	defer s.Release()
	for offset := range int64(66) {
		for _, mode := range []ReadMode{ReadBytes, ReadRanges, ReadSmallRanges} {
			must(t, m.Read(&s, offset, 66, 1<<20, true, mode))
			for _, gone := range erased {
				if s.Len() == 0 || bytes.Contains(bytesOf(t, &s), []byte(markOf(gone))) {
					t.Fatalf("a read of %d bytes at %d in mode %d returns the record at %d", s.Len(), offset, mode, gone)
				}
			}
		}
	}
	m.wantAllExcept(erased...)

	e, err := m.Excerpt(0, 66)
	must(t, err)
	want := offsetsExcept(0, 66, erased...)
	if !slices.Equal(offsetsIn(t, e.Batches), want) || !slices.Equal(viewed(t, v), want) {
		t.Errorf("an excerpt has %v, and a view %v", offsetsIn(t, e.Batches), viewed(t, v))
	}

	// The tail cache must not outlive the set.
	m.erase(erased...)
	m.SetErased(erasure.Set{})
	must(t, m.Read(&s, 63, 66, 1<<20, true, ReadBytes))
	if got := offsetsIn(t, s.Bytes()); !slices.Equal(got, []int64{63, 64}) {
		t.Errorf("the last batch has %v", got)
	}
}

func TestSearchesByTimeSkipErasedRecords(t *testing.T) {
	now := time.UnixMilli(1_000_000)
	m := newMarkedLog(t, DirOptions{Now: func() time.Time { return now }}, nil)
	m.add(20)

	check := func(when string) {
		if offset, _, _, err := m.OffsetForTime(1_000_003, 60); offset != 7 || err != nil {
			t.Errorf("%s, the search by time finds %d: %v", when, offset, err)
		}
		if offset, _, _, err := m.MaxTimestamp(60); offset != 55 || err != nil {
			t.Errorf("%s, the greatest timestamp is at %d: %v", when, offset, err)
		}
	}

	erased := []int64{3, 4, 5, 6, 56, 57, 58, 59}
	m.SetErased(setOf(erased...))
	check("before Erase")

	m.erase(erased...)
	m.SetErased(erasure.Set{})
	check("after Erase")
}

func TestEraseRewritesOnlyTheSegmentsThatHaveTheRecords(t *testing.T) {
	for _, volume := range []string{"", walVolume} {
		m := newMarkedLog(t, DirOptions{WALDir: volume}, nil)
		m.add(30)
		before := m.Segments()
		if len(m.filesWith(88)) != 2 {
			t.Fatalf("the record is not in a segment and the write-ahead log: %v", m.filesWith(88))
		}

		if n := m.erase(1, 88); n != 2 {
			t.Errorf("%d records were erased", n)
		}
		if after := m.Segments(); !slices.Equal(after[1:len(before)-1], before[1:len(before)-1]) {
			t.Errorf("the segments %v have become %v", before, after)
		}

		ops := m.mem.Ops()
		if n := m.erase(1, 88); n != 0 || m.mem.Ops() != ops {
			t.Errorf("a second call has erased %d records with %d calls of the disk", n, m.mem.Ops()-ops)
		}

		m.crash()
		before = m.Segments()
		if n := m.erase(1, 88); n != 0 || !slices.Equal(m.Segments(), before) {
			t.Errorf("after a restart, %d records were erased", n)
		}
		m.add(1)
		m.wantAllExcept(1, 88)

		if purged := m.Compactor().Purged(); purged != 0 {
			t.Errorf("the erasure counts as a purge up to %d", purged)
		}
	}
}

func TestEraseRemovesTheCopiesThatAreNoLongerInTheLog(t *testing.T) {
	m := newMarkedLog(t, DirOptions{}, nil)
	m.add(30)
	kept := m.path(missingName(0) + keptInfix + "0-0-torn")
	must(t, disk.PutFile(m.mem, kept, []byte(markOf(1)), disk.File.Sync))

	v := m.View()
	defer v.Close()
	must(t, m.AdvanceStart(50))
	must(t, m.Truncate(87))

	m.erase(1, 49, 88)
	if err := v.Read(0, func(record.Batch) error { return nil }); !errors.Is(err, ErrViewEnded) {
		t.Errorf("a view keeps the deleted segment: %v", err)
	}
}

func TestAViewGoesOnWithoutTheErasedRecords(t *testing.T) {
	m := newMarkedLog(t, DirOptions{}, nil)
	m.add(30)
	v := m.View()
	defer v.Close()

	var batches []byte
	must(t, v.Read(0, func(b record.Batch) error {
		if b.BaseOffset() == 0 {
			m.erase(4, 50, 89)
			m.SetErased(erasure.Set{})
		}
		batches = append(batches, b...)
		return nil
	}))
	if got := offsetsIn(t, batches); !slices.Equal(got, offsetsExcept(0, 90, 4, 50, 89)) || len(v.kept) > 0 {
		t.Errorf("the view has %v, and keeps %d files open", got, len(v.kept))
	}
}

func TestACopyLeavesOutErasedRecordsAndTakesThemForNoPurge(t *testing.T) {
	leader, knowing, unknowing := newMarkedLog(t, DirOptions{}, nil), newMarkedLog(t, DirOptions{}, nil), newMarkedLog(t, DirOptions{}, nil)
	leader.add(30)
	erased := []int64{1, 30, 31, 32, 89}

	knowing.SetErased(setOf(erased...))
	must(t, knowing.AppendAsFollower(readAll(t, leader.Log)))
	leader.SetErased(setOf(erased...))
	must(t, unknowing.AppendAsFollower(readAll(t, leader.Log)))

	for _, follower := range []*markedLog{knowing, unknowing} {
		follower.wantGone(erased...)
		follower.wantAllExcept(erased...)
		if purged := follower.Compactor().Purged(); purged != 0 {
			t.Errorf("the erasure counts as a purge up to %d", purged)
		}
		must(t, compareRetries(follower.Log))
	}
}

// breakBatch damages the batch with a record, and returns that damage.
func (m *markedLog) breakBatch(offset int64) *Damage {
	name := m.Segments()[m.store.segs.search(offset)].Path
	data, err := disk.ReadFile(m.mem, name, disk.AnySize)
	must(m.t, err)
	f, err := m.mem.Open(name)
	must(m.t, err)
	defer f.Close()

	_, err = f.WriteAt([]byte{0xff}, int64(bytes.Index(data, []byte(markOf(offset)))-2))
	must(m.t, err)
	_, damage, err := around(m.Log)
	must(m.t, err)
	return damage[0]
}

func TestARepairBringsNoErasedRecordBack(t *testing.T) {
	other, m := newMarkedLog(t, DirOptions{}, nil), newMarkedLog(t, DirOptions{}, nil)
	other.add(30)
	must(t, m.AppendAsFollower(readAll(t, other.Log)))
	d := m.breakBatch(4)

	// The erasure begins and ends while the answer is on its way.
	late := func(_ context.Context, from, to int64) (Excerpt, error) {
		m.SetErased(setOf(4))
		m.SetErased(erasure.Set{})
		return other.Excerpt(from, to)
	}
	must(t, m.Repair(t.Context(), d, []Source{late}))
	if len(m.Damage()) == 0 {
		t.Fatal("an outdated repair has replaced the segment")
	}

	m.SetErased(setOf(4))
	if _, err := m.Erase(t.Context()); !errors.Is(err, d) {
		t.Fatalf("Erase has passed over damaged bytes: %v", err)
	}

	source := func(_ context.Context, from, to int64) (Excerpt, error) { return other.Excerpt(from, to) }
	must(t, m.Repair(t.Context(), d, []Source{source}))
	m.erase(4)
	m.SetErased(erasure.Set{})
	m.wantAllExcept(4)

	// The other replica has larger batches, and is repaired from this one.
	must(t, other.Repair(t.Context(), other.breakBatch(4), []Source{
		func(_ context.Context, from, to int64) (Excerpt, error) { return m.Excerpt(from, to) },
	}))
	other.wantAllExcept(4)
}

func TestEraseEndsACleaningThatHasCopiedTheRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMarkedLog(t, DirOptions{}, func(o *Options) { o.Compact = true })
		m.add(30)
		o := m.Options()
		o.SegmentBytes = 1 << 20 // all segments become one
		m.SetOptions(o)
		latest := m.store.segs.last().Base - 1

		var erasing sync.WaitGroup
		started := false
		pace := func(context.Context, int64) error {
			if !started && slices.ContainsFunc(m.filesWith(latest), func(name string) bool { return strings.HasSuffix(name, ".tmp") }) {
				started = true
				erasing.Go(func() { m.erase(latest) })
				synctest.Wait()
			}
			return nil
		}

		_, err := m.clean(t.Context(), m.compactor.cleanable(m.Now().UnixMilli()), cleanerMemory{1 << 20, .9, 1}, pace)
		erasing.Wait()
		if !started || !errors.Is(err, errDropped) {
			t.Fatalf("the erasure has started: %t; the cleaning: %v", started, err)
		}
		m.SetErased(erasure.Set{})
		m.wantAllExcept(latest)
	})
}

func TestAStandbyCanRewindPastAnErasure(t *testing.T) {
	m := newMarkedLog(t, DirOptions{}, func(o *Options) { o.Mirror, o.Standby = "m", true })
	m.add(30)
	m.erase(40, 80)
	m.crash()

	prefix, err := m.Prefix(45)
	if err != nil || prefix != (Prefix{End: 45, Stable: 45}) {
		t.Fatalf("the prefix is %+v: %v", prefix, err)
	}
	must(t, m.Rewind(45))
	m.add(1)
	m.crash()
	m.wantAllExcept(40)
}

func TestEraseGoesOnBesideAppendsAndReads(t *testing.T) {
	m := newMarkedLog(t, DirOptions{}, nil)
	stop := run(t, m.d)
	m.add(10)

	var others sync.WaitGroup
	others.Go(func() { m.add(150) })
	others.Go(func() {
		for range 50 {
			offsetsIn(t, readAll(t, m.Log))
		}
	})

	var erased []int64
	for range 30 {
		erased = append(erased, m.HighWatermark()-1)
		m.erase(erased[len(erased)-1])
	}
	others.Wait()

	m.wantAllExcept(erased...)
	must(t, stop())
}

func TestEraseNamesAWriteAheadLogThatWasKept(t *testing.T) {
	m := newMarkedLog(t, DirOptions{}, nil)
	m.add(1)
	const kept = "data/klamm.wal.kept-1"
	must(t, m.mem.MkdirAll(kept))

	m.SetErased(setOf(1))
	if _, err := m.Erase(t.Context()); err == nil || !strings.Contains(err.Error(), kept) {
		t.Errorf("the error is %v", err)
	}

	must(t, m.mem.Remove(kept))
	m.erase(1)
}

func TestALogThatWasSetAsideIsErasedOnceItIsBack(t *testing.T) {
	m := newMarkedLog(t, DirOptions{}, nil)
	m.add(3)
	must(t, m.d.Keep(crashID))

	var err error
	m.Log, err = m.d.Open(crashID, m.Options(), nil)
	must(t, err)
	m.erase(7)
	m.wantAllExcept(7)
}

func TestEraseDeletedRemovesAPartitionThatHasMovedAway(t *testing.T) {
	m := newMarkedLog(t, DirOptions{}, nil)
	m.add(3)

	must(t, m.d.Delete(crashID))
	must(t, m.d.EraseDeleted(t.Context()))
	m.mem.Crash()
	m.wantGone(0, 8)
}

func TestEveryFormOfSliceKnowsOfItsEmptyBatchesAndCanDropThem(t *testing.T) {
	leader, follower := newMarkedLog(t, DirOptions{}, nil), newMarkedLog(t, DirOptions{}, func(o *Options) { o.SegmentBytes = 1 << 20 })
	leader.padding = 250
	leader.add(100)
	erased := slices.Concat(offsetsExcept(150, 159), offsetsExcept(200, 220), offsetsExcept(291, 300))
	leader.SetErased(setOf(erased...))
	must(t, follower.AppendAsFollower(readAll(t, leader.Log)))

	var s Slice
	defer s.Release()
	for _, m := range []*markedLog{leader, follower} {
		for _, mode := range []ReadMode{ReadBytes, ReadSmallRanges} {
			var got []int64
			for offset := int64(0); offset < 300; offset = s.NextOffset() {
				must(t, m.Read(&s, offset, 300, 1<<20, true, mode))
				if s.HasEmpty() {
					must(t, m.Read(&s, offset, 300, 1<<20, true, ReadBytes))
					s.DropEmptyRuns()
				}
				got = append(got, offsetsIn(t, bytesOf(t, &s))...)

				empty := false
				for b := record.Batch(bytesOf(t, &s)); len(b) > 0; b = b[b.Size():] {
					if empty && b.Count() == 0 {
						t.Fatalf("mode %d returns another empty batch at offset %d", mode, b.BaseOffset())
					}
					empty = b.Count() == 0
				}
			}
			if !slices.Equal(got, offsetsExcept(0, 300, erased...)) {
				t.Errorf("mode %d returns %v", mode, got)
			}
		}
	}
}

func BenchmarkEraseOneRecordOfALargeLog(b *testing.B) {
	dir := b.TempDir()
	initDir(b, disk.OS(), dir)
	d := openTestDir(b, disk.OS(), dir, DirOptions{})
	defer run(b, d)()

	o := DefaultOptions()
	o.SegmentBytes = 16 << 20
	l, err := d.Open(crashID, o, nil)
	if err != nil {
		b.Fatal(err)
	}
	for range 2500 {
		appendOne(b, l, batch(b, plain(), time.Now().UnixMilli(), 100, 1000), true)
	}

	b.SetBytes(o.SegmentBytes)
	for offset := int64(0); b.Loop(); offset++ {
		l.SetErased(setOf(offset))
		if n, err := l.Erase(b.Context()); n != 1 || err != nil {
			b.Fatal(n, err)
		}
	}
}
