package commitlog

import (
	"bytes"
	"errors"
	"math"
	"testing"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog/journal"
	"github.com/klamm/klamm/internal/storage/disk"
)

// cleaned returns batches as a log cleaner leaves them: of every five offsets, the batch
// that holds the last two.
func cleaned(t testing.TB, from, to int64) (out []byte) {
	t.Helper()
	for o := from; o < to; o += 5 {
		b := batch(t, plain(), 1000+o, 2, 300)
		b.SetBaseOffset(o + 3)
		b.SetLeaderEpoch(int32(o / 50))
		out = append(out, b...)
	}
	return out
}

// gapped returns a log that follows a cleaned one, in several segments.
func gapped(t testing.TB, m *disk.Mem) (*Dir, *Log, []byte) {
	t.Helper()
	initDir(t, m, "data")
	d := openTestDir(t, m, "data", DirOptions{})
	o := DefaultOptions()
	o.SegmentBytes = 8 << 10
	l, err := d.Open(ID{Topic: "t"}, o, nil)
	if err != nil {
		t.Fatal(err)
	}
	want := cleaned(t, 0, 300)
	for _, part := range [][]byte{want[:len(want)/3], want[len(want)/3:]} {
		if err := l.AppendAsFollower(part); err != nil {
			t.Fatal(err)
		}
	}
	if len(l.Segments()) < 3 {
		t.Fatalf("%+v", l.Segments())
	}
	return d, l, want
}

// checkGapped reads from every offset, in memory and as ranges of the file.
func checkGapped(t *testing.T, l *Log, want []byte) {
	t.Helper()
	if b := l.Bounds(); b.End != 300 {
		t.Fatalf("%+v", b)
	}
	if !bytes.Equal(readAll(t, l), want) {
		t.Fatal("other bytes")
	}
	var s Slice
	defer s.Release()
	for o := range int64(300) {
		for _, max := range []int{1, 2000} {
			first := o - o%5 + 3
			if err := l.Read(&s, o, math.MaxInt64, max, true, ReadBytes); err != nil || s.FirstOffset() != first || record.Batch(s.Bytes()).BaseOffset() != first {
				t.Fatalf("read at %d: %v, first offset %d", o, err, s.FirstOffset())
			}
		}
		// Below the next batch there is nothing, and the reader is told how far that holds.
		if o%5 < 3 {
			if err := l.Read(&s, o, o-o%5+3, 1000, true, ReadBytes); err != nil || s.Len() != 0 || s.NextOffset() != o-o%5+3 {
				t.Fatalf("read at %d in a gap: %v, %d bytes, next %d", o, err, s.Len(), s.NextOffset())
			}
		}
	}
	if off, at, _, err := l.OffsetForTime(1012, 300); err != nil || off != 18 || at != 1015 {
		t.Fatal(off, at, err)
	}
}

func TestALogWithGapsIsReadAndRecoveredWhole(t *testing.T) {
	m := disk.NewMem(1)
	d, l, want := gapped(t, m)
	checkGapped(t, l, want)
	if err := l.Sync(); err != nil {
		t.Fatal(err)
	}
	reopen := func() {
		t.Helper()
		d = openTestDir(t, m, "data", DirOptions{})
		var err error
		if l, err = d.Open(ID{Topic: "t"}, DefaultOptions(), nil); err != nil {
			t.Fatal(err)
		}
		checkGapped(t, l, want)
	}
	m.Crash()
	reopen()
	if err := run(t, d)(); err != nil {
		t.Fatal(err)
	}
	reopen() // by the journal
	_ = d.Close()
	if err := m.Remove("data/" + journal.FileName); err != nil {
		t.Fatal(err)
	}
	reopen() // by the files alone
	if err := l.Truncate(271); err != nil || l.Bounds().End != 270 {
		t.Fatal(err, l.Bounds())
	}
	if err := l.AppendAsFollower(cleaned(t, 270, 300)); err != nil {
		t.Fatal(err)
	}
	checkGapped(t, l, want)
}

func TestAFollowerTakesGapsAndNothingTwice(t *testing.T) {
	_, l, _ := gapped(t, disk.NewMem(1))
	b := batch(t, plain(), 1, 2, 10)
	b.SetLeaderEpoch(9)
	for _, at := range []int64{0, 298, 299, 300 + math.MaxInt32} {
		b.SetBaseOffset(at)
		if err := l.AppendAsFollower(b); !errors.Is(err, code.CorruptMessage) {
			t.Errorf("batch at %d: %v", at, err)
		}
	}
	b.SetBaseOffset(1 << 30)
	if err := l.AppendAsFollower(b); err != nil || l.Bounds().End != 1<<30+2 {
		t.Fatal(err, l.Bounds())
	}
}

// TestAChangedBaseOffsetIsNoGap flips bits that no CRC covers.
func TestAChangedBaseOffsetIsNoGap(t *testing.T) {
	m, _, l := memLog(t, DefaultOptions())
	for i := range 100 {
		appendOne(t, l, batch(t, plain(), int64(i), 1, 300), true)
	}
	size := l.Size() / 100
	f, err := m.Open(l.Segments()[0].Path)
	if err != nil {
		t.Fatal(err)
	}
	var s Slice
	defer s.Release()
	for _, at := range []int64{0, 1, 50, 98, 99} {
		for bit := range 63 {
			pos := at*size + 7 - int64(bit/8)
			var was [1]byte
			if _, err := f.ReadAt(was[:], pos); err != nil {
				t.Fatal(err)
			}
			if _, err := f.WriteAt([]byte{was[0] ^ 1<<(bit%8)}, pos); err != nil {
				t.Fatal(err)
			}
			if err := l.Read(&s, at, 100, 1, true, ReadBytes); !errors.Is(err, code.CorruptMessage) {
				t.Errorf("bit %d of offset %d: %v, first offset %d", bit, at, err, s.FirstOffset())
			}
			if _, err := f.WriteAt(was[:], pos); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// No batch follows the last one to contradict its offset, but nothing leaves a gap this wide.
func TestRecoveryTakesAnImpossibleGapForDamage(t *testing.T) {
	const batches = 3
	intact, size := written(t, batches, DefaultOptions())

	for bit := 31; bit < 64; bit++ {
		m := intact.Clone(1)
		change(t, m, firstSegment, (batches-1)*size+7-int64(bit/8), flip(bit%8))

		d := openTestDir(t, m, "data", DirOptions{BallastBytes: -1})
		l, err := d.Open(ID{Topic: "t"}, DefaultOptions(), nil)
		if err != nil {
			t.Fatal(err)
		}

		read, damage := readAround(t, l)
		if len(read) != batches-1 || len(damage) != 1 || l.Bounds().End != 2*batches {
			t.Errorf("bit %d: read %d, damage %v, %+v", bit, read, damage, l.Bounds())
		}
		_ = d.Close()
	}
}

func TestRecoveryKeepsTheWidestGapThatAFollowerTakes(t *testing.T) {
	m, _, l := memLog(t, DefaultOptions())
	b := batch(t, plain(), 1, 1, 10)
	b.SetBaseOffset(math.MaxInt32)
	if err := errors.Join(l.AppendAsFollower(b), l.Sync()); err != nil {
		t.Fatal(err)
	}

	m.Crash()
	l, err := openTestDir(t, m, "data", DirOptions{}).Open(ID{Topic: "t"}, DefaultOptions(), nil)
	if err != nil {
		t.Fatal(err)
	}

	if !bytes.Equal(readAll(t, l), b) {
		t.Errorf("the batch has changed; damage %v, %+v", l.Damage(), l.Bounds())
	}
}

// The cleaner has removed what was before the start, so truncation to the start removes nothing
// before it, and offsets before it are not given out again.
func TestTruncationToAStartInAGapKeepsTheStart(t *testing.T) {
	m := disk.NewMem(1)
	_, l, _ := gapped(t, m)
	if err := l.Sync(); err != nil {
		t.Fatal(err)
	}
	l.SetHighWatermark(300)
	if err := l.AdvanceStart(2); err != nil {
		t.Fatal(err)
	}
	check := func() {
		t.Helper()
		if b := l.Bounds(); b.Start != 2 || b.End != 2 {
			t.Errorf("%+v, want an empty log at 2", b)
		}
	}
	if err := l.Truncate(2); err != nil {
		t.Fatal(err)
	}
	check()
	m.Crash()
	d := openTestDir(t, m, "data", DirOptions{})
	var err error
	if l, err = d.Open(ID{Topic: "t"}, DefaultOptions(), nil); err != nil {
		t.Fatal(err)
	}
	check()
}

// The cleaner has removed what was before the first batch, and the start is inside that. The log then
// ends where the batch began, not where its file does.
func TestTruncationBelowTheStartKeepsTheGapBeforeIt(t *testing.T) {
	m, _, l := memLog(t, DefaultOptions())
	b := batch(t, plain(), 1, 3, 10)
	b.SetBaseOffset(9)
	if err := l.AppendAsFollower(b); err != nil {
		t.Fatal(err)
	}
	l.SetHighWatermark(12)
	if err := errors.Join(l.Sync(), l.AdvanceStart(10), l.Truncate(11)); err != nil {
		t.Fatal(err)
	}
	m.Crash()
	again, err := openTestDir(t, m, "data", DirOptions{}).Open(ID{Topic: "t"}, DefaultOptions(), nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, l := range []*Log{l, again} {
		if b := l.Bounds(); b.Start != 9 || b.End != 9 {
			t.Errorf("%+v, want an empty log at 9", b)
		}
	}
}

// The batch that contains the start is truncated as a whole. Whenever that is interrupted, and the
// start after it too, nobody misses what was removed.
func TestTruncationBelowTheStartSurvivesTwoCrashes(t *testing.T) {
	m, d, l := memLog(t, DefaultOptions())
	for i := range 3 {
		appendOne(t, l, batch(t, plain(), int64(i), 3, 10), true)
	}
	l.SetHighWatermark(9)
	if err := errors.Join(l.AdvanceStart(4), d.checkpoints.write([]*Log{l})); err != nil {
		t.Fatal(err)
	}
	var crashed []*disk.Mem
	m.OnChange(func(clone func(uint64) *disk.Mem) { crashed = append(crashed, clone(1)) })
	if err := l.Truncate(4); err != nil {
		t.Fatal(err)
	}
	m.OnChange(nil)
	for i, m := range append(crashed, m.Clone(1)) {
		for range 2 {
			d := openTestDir(t, m, "data", DirOptions{})
			l, err := d.Open(ID{Topic: "t"}, DefaultOptions(), nil)
			if err != nil || len(l.Damage()) > 0 {
				t.Fatalf("after %d changes: %v %v", i, err, l)
			}
			if b := l.Bounds(); b.End != 9 && b.End != b.Start {
				t.Errorf("after %d changes: %+v", i, b)
			}
			_ = d.Close()
		}
	}
}

// DeleteRecords makes the start durable, but not the records around it.
func TestRecordsBeforeTheStartThatWereNeverSyncedAreNoDamage(t *testing.T) {
	for seed := range uint64(60) {
		m := disk.NewMem(seed)
		initDir(t, m, "data")
		o := DefaultOptions()
		o.FlushBeforeAck = false

		d := openTestDir(t, m, "data", DirOptions{})
		l, err := d.Open(ID{Topic: "t"}, o, nil)
		if err != nil {
			t.Fatal(err)
		}
		appendOne(t, l, batch(t, plain(), 1, 1, 600), true)
		if err := errors.Join(l.Sync(), d.checkpoints.write([]*Log{l})); err != nil {
			t.Fatal(err)
		}

		for range 6 {
			appendOne(t, l, batch(t, plain(), 1, 1, 600), true)
		}
		l.mu.Lock()
		err = l.writer.roll(l.store.end)
		l.mu.Unlock()
		appendOne(t, l, batch(t, plain(), 1, 1, 600), true)
		l.SetHighWatermark(8)
		if err := errors.Join(err, l.AdvanceStart(4)); err != nil {
			t.Fatal(err)
		}

		for range 2 {
			m.Crash()
			if l, err = openTestDir(t, m, "data", DirOptions{}).Open(ID{Topic: "t"}, o, nil); err != nil {
				t.Fatal(err)
			}
			if b := l.Bounds(); b.Start != 4 || len(l.Damage()) > 0 {
				t.Fatalf("seed %d: %+v, %v", seed, b, l.Damage())
			}

			appendOne(t, l, batch(t, plain(), 1, 1, 600), true)
			readAll(t, l)
		}
	}
}
