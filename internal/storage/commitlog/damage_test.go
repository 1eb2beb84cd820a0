package commitlog

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/disk"
)

// written returns a disk with a log of n flushed batches, as a process leaves it that is
// killed, and the size of a batch.
func written(t testing.TB, n int, o Options) (*disk.Mem, int64) {
	t.Helper()
	m, d, l := memLog(t, o)
	for i := range n {
		b := batch(t, idempotent(7, 0, int32(2*i)), int64(1000+i), 2, 20)
		if err := l.Append([]*Entry{{Records: b, Client: true}}, 3, time.Now()); err != nil {
			t.Fatal(err)
		}
	}
	if err := l.Sync(); err != nil {
		t.Fatal(err)
	}
	size := l.Size() / int64(n)
	_ = d.Close()
	return m, size
}

// change calls f for the byte at pos of a file.
func change(t testing.TB, m *disk.Mem, name string, pos int64, f func(byte) byte) {
	t.Helper()
	file, err := m.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	var b [1]byte
	if _, err := file.ReadAt(b[:], pos); err != nil {
		t.Fatal(err)
	}
	if _, err := file.WriteAt([]byte{f(b[0])}, pos); err != nil {
		t.Fatal(err)
	}
	_ = file.Sync()
}

func flip(bit int) func(byte) byte { return func(b byte) byte { return b ^ 1<<bit } }

const firstSegment = "data/t-0/00000000000000000000.log"

// around reads a log from its start on and steps over damage, as a consumer can.
func around(l *Log) (got []record.Batch, damage []*Damage, err error) {
	var s Slice
	defer s.Release()
	b := l.Bounds()
	for o := b.Start; o < b.End; {
		err := l.Read(&s, o, b.End, 1000, true, ReadBytes)
		var d *Damage
		if errors.As(err, &d) {
			if o >= d.To || !errors.Is(err, code.CorruptMessage) {
				return nil, nil, fmt.Errorf("read at %d: %+v", o, d)
			}
			damage = append(damage, d)
			o = d.To
			continue
		}
		if err != nil {
			return nil, nil, fmt.Errorf("read at %d of %+v: %w", o, b, err)
		}
		if s.Len() == 0 && s.NextOffset() == o {
			return nil, nil, fmt.Errorf("nothing at %d of %+v", o, b)
		}
		for rest := s.Bytes(); len(rest) > 0; {
			b, r, err := record.Next(rest)
			if err != nil {
				return nil, nil, err
			}
			got, rest = append(got, record.Batch(bytes.Clone(b))), r
		}
		o = s.NextOffset()
	}
	return got, damage, nil
}

// readAround is around for tests, with the base offsets of the batches.
func readAround(t testing.TB, l *Log) (got []int64, damage []*Damage) {
	t.Helper()
	batches, damage, err := around(l)
	if err != nil {
		t.Fatal(err)
	}
	for _, b := range batches {
		got = append(got, b.BaseOffset())
	}
	return got, damage
}

// TestAFlippedBitCostsOneBatch flips every bit of a log after the process was killed, one
// at a time. All else can be read, and the log neither ends there nor takes appends.
func TestAFlippedBitCostsOneBatch(t *testing.T) {
	const n = 6
	m, size := written(t, n, DefaultOptions())
	for pos := range size * n {
		if testing.Short() && pos%7 != 0 {
			continue
		}
		bad := int(pos / size)
		field := pos % size
		if bad == n-1 && field < 16 {
			continue // no CRC covers these, and nothing follows that could contradict them
		}
		m := m.Clone(1)
		change(t, m, firstSegment, pos, flip(int(pos%8)))
		d := openTestDir(t, m, "data", DirOptions{BallastBytes: -1})
		l, err := d.Open(ID{Topic: "t"}, DefaultOptions(), nil)
		if err != nil {
			t.Fatalf("byte %d of batch %d: %v", field, bad, err)
		}
		got, damage := readAround(t, l)
		to := int64(2*bad + 2)
		if bad == n-1 { // how many records it had is a guess, and never too low by much
			to = l.Bounds().End
		}
		if len(got) != n-1 || len(damage) != 1 || damage[0].From != int64(2*bad) || damage[0].To != to || l.Bounds().End < 2*n-1 {
			t.Fatalf("byte %d of batch %d: read %d, damage %v, %+v", field, bad, got, damage, l.Bounds())
		}
		if err := l.Append([]*Entry{{Records: batch(t, plain(), 1, 1, 10)}}, 3, time.Now()); !errors.Is(err, code.KafkaStorageError) {
			t.Fatalf("byte %d of batch %d: an append after the loss: %v", field, bad, err)
		}
		_ = d.Close()
	}
}

func TestADamagedLogIsRepairedOrGoesOnWhenAllowed(t *testing.T) {
	m, size := written(t, 10, DefaultOptions())
	pristine := m.Clone(1)
	change(t, m, firstSegment, 4*size+90, flip(3))
	id := ID{Topic: "t"}
	open := func(m *disk.Mem, o Options) (*Dir, *Log) {
		t.Helper()
		d := openTestDir(t, m, "data", DirOptions{BallastBytes: -1})
		l, err := d.Open(id, o, nil)
		if err != nil {
			t.Fatal(err)
		}
		return d, l
	}
	send := func(l *Log) error {
		return l.Append([]*Entry{{Records: batch(t, plain(), 1, 1, 10)}}, 3, time.Now())
	}
	d, l := open(m, DefaultOptions())
	if err := send(l); !errors.Is(err, code.KafkaStorageError) || len(l.Damage()) != 1 {
		t.Fatal(err, l.Damage())
	}
	if off, _, _, err := l.OffsetForTime(1005, 20); err != nil || off != 10 {
		t.Fatal("a search by time does not step over the damage:", off, err)
	}
	if err := run(t, d)(); err != nil {
		t.Fatal(err)
	}
	t.Run("it is known after a clean stop", func(t *testing.T) {
		d, l := open(m.Clone(1), DefaultOptions())
		if !d.clean || len(l.Damage()) != 1 || send(l) == nil {
			t.Fatal(d.clean, l.Damage())
		}
	})
	t.Run("the restored file is whole", func(t *testing.T) {
		m := m.Clone(1)
		from, _ := pristine.Open(firstSegment)
		to, _ := m.Open(firstSegment)
		b := make([]byte, size*10)
		if _, err := from.ReadAt(b, 0); err != nil {
			t.Fatal(err)
		}
		if _, err := to.WriteAt(b, 0); err != nil {
			t.Fatal(err)
		}
		_, l := open(m, DefaultOptions())
		if len(l.Damage()) != 0 || send(l) != nil {
			t.Fatal(l.Damage())
		}
	})
	t.Run("unclean.leader.election.enable lets it go on", func(t *testing.T) {
		o := DefaultOptions()
		o.UncleanLeaderElection = true
		d, l := open(m.Clone(1), o)
		if err := send(l); err != nil {
			t.Fatal(err)
		}
		if err := d.checkpoints.write([]*Log{l}); err != nil {
			t.Fatal(err)
		}
		got, damage := readAround(t, l)
		if len(got) != 10 || len(damage) != 1 || l.Bounds().End != 21 {
			t.Fatal(got, damage)
		}
	})
	t.Run("a truncation before it, as a follower's, ends it", func(t *testing.T) {
		_, l := open(m.Clone(1), DefaultOptions())
		if err := l.Truncate(9); err != nil || l.Bounds().End != 8 || len(l.Damage()) != 0 || send(l) != nil {
			t.Fatal(err, l.Bounds(), l.Damage())
		}
	})
	t.Run("and so does a start behind it", func(t *testing.T) {
		_, l := open(m.Clone(1), DefaultOptions())
		l.SetHighWatermark(20)
		if err := l.AdvanceStart(10); err != nil || len(l.Damage()) != 0 || send(l) != nil {
			t.Fatal(err, l.Damage())
		}
	})
}

// TestDamageInOldRecordsIsAnErrorThere is about records below the recovery point, which no
// start reads. Writes go on.
func TestDamageInOldRecordsIsAnErrorThere(t *testing.T) {
	for _, field := range []int64{8, 9, 16, 100} { // length, magic, records
		m, d, l := memLog(t, DefaultOptions())
		for i := range 100 {
			appendOne(t, l, batch(t, plain(), int64(i), 2, 300), true)
		}
		size := l.Size() / 100
		if err := run(t, d)(); err != nil {
			t.Fatal(err)
		}
		change(t, m, firstSegment, 40*size+field, flip(1))
		if err := m.Remove("data/t-0/00000000000000000000.index"); err != nil {
			t.Fatal(err)
		}
		d = openTestDir(t, m, "data", DirOptions{})
		l, err := d.Open(ID{Topic: "t"}, DefaultOptions(), nil)
		if err != nil || !d.clean {
			t.Fatal(err, d.clean)
		}
		got, damage := readAround(t, l)
		if len(got) != 99 || len(damage) != 1 || damage[0].From != 80 || damage[0].To != 82 {
			t.Fatalf("field %d: %d batches, %v", field, len(got), damage)
		}
		appendOne(t, l, batch(t, plain(), 1, 2, 300), true)
	}
}

// TestWhatAPowerFailureTookIsCut is the other side: a batch that never reached the disk
// before others behind it did.
func TestWhatAPowerFailureTookIsCut(t *testing.T) {
	m, size := written(t, 10, DefaultOptions())
	for i := range size {
		change(t, m, firstSegment, 4*size+i, func(byte) byte { return 0 })
	}
	m.Crash()
	d := openTestDir(t, m, "data", DirOptions{BallastBytes: -1})
	l, err := d.Open(ID{Topic: "t"}, DefaultOptions(), nil)
	if err != nil || l.Bounds().End != 8 || len(l.Damage()) != 0 {
		t.Fatal(err, l.Bounds(), l.Damage())
	}
	kept := fmt.Sprintf("00000000000000000000.log.cut-%d-", 4*size)
	if list, _ := m.List("data/t-0"); !slices.ContainsFunc(list, func(e fs.DirEntry) bool { return strings.HasPrefix(e.Name(), kept) }) {
		t.Fatal("what was cut is not kept aside", list)
	}
	appendOne(t, l, batch(t, plain(), 1, 2, 300), true)
}

// TestAnInterruptedWriteIsCut ends the log at every byte of its last batch, as a process
// does that is killed while it writes.
func TestAnInterruptedWriteIsCut(t *testing.T) {
	m, size := written(t, 5, DefaultOptions())
	for left := int64(1); left < size; left++ {
		m := m.Clone(1)
		f, _ := m.Open(firstSegment)
		if err := f.Truncate(4*size + left); err != nil {
			t.Fatal(err)
		}
		d := openTestDir(t, m, "data", DirOptions{BallastBytes: -1})
		l, err := d.Open(ID{Topic: "t"}, DefaultOptions(), nil)
		if err != nil || l.Bounds().End != 8 || len(l.Damage()) != 0 {
			t.Fatal(left, err, l.Bounds(), l.Damage())
		}
	}
}

// TestMissingFilesAreDamage takes away what the journal knows to be durable: a part of a
// segment, whole ones, all of them. What is left can be read.
func TestMissingFilesAreDamage(t *testing.T) {
	m, d, l := memLog(t, Options{SegmentBytes: 1000})
	for range 12 {
		appendOne(t, l, batch(t, plain(), 1, 2, 100), true) // three a segment
	}
	if err := d.checkpoints.write([]*Log{l}); err != nil {
		t.Fatal(err)
	}
	_ = d.Close()
	segs := l.Segments()
	if len(segs) != 4 {
		t.Fatal(segs)
	}
	whole := m.Clone(1)
	for name, c := range map[string]struct {
		remove   []int
		cut      int
		from, to int64
	}{
		"first":        {[]int{0}, -1, 0, 6},
		"middle":       {[]int{1, 2}, -1, 6, 18},
		"last":         {[]int{3}, -1, 18, 24},
		"all":          {[]int{0, 1, 2, 3}, -1, 0, 24},
		"directory":    {[]int{0, 1, 2, 3}, -1, 0, 24},
		"end of first": {nil, 0, 2, 6},
		"end of last":  {nil, 3, 20, 24},
	} {
		t.Run(name, func(t *testing.T) {
			m := whole.Clone(1)
			for _, i := range c.remove {
				if err := m.Remove(segs[i].Path); err != nil {
					t.Fatal(err)
				}
			}
			if name == "directory" {
				list, _ := m.List("data/t-0")
				for _, e := range list {
					_ = m.Remove("data/t-0/" + e.Name())
				}
				if err := m.Remove("data/t-0"); err != nil {
					t.Fatal(err)
				}
			}
			if c.cut >= 0 {
				f, _ := m.Open(segs[c.cut].Path)
				if err := f.Truncate(400); err != nil {
					t.Fatal(err)
				}
			}
			open := func(o Options) *Log {
				t.Helper()
				d = openTestDir(t, m, "data", DirOptions{BallastBytes: -1})
				l, err := d.Open(ID{Topic: "t"}, o, nil)
				if err != nil {
					t.Fatal(err)
				}
				return l
			}
			look := func(l *Log) {
				t.Helper()
				_, damage := readAround(t, l)
				if b := l.Bounds(); b.Start != 0 || b.End < 24 || len(damage) != 1 || damage[0].From != c.from || damage[0].To != c.to {
					t.Fatalf("%+v %v", b, damage)
				}
			}
			l := open(Options{})
			look(l)
			if err := l.Append([]*Entry{{Records: batch(t, plain(), 1, 1, 10)}}, 0, time.Now()); !errors.Is(err, code.KafkaStorageError) {
				t.Fatal(err)
			}
			if err := run(t, d)(); err != nil {
				t.Fatal(err)
			}
			l = open(Options{UncleanLeaderElection: true})
			look(l)
			if e := appendOne(t, l, batch(t, plain(), 1, 2, 100), true); e.BaseOffset != 24 {
				t.Fatal(e)
			}
			look(l)
			if err := run(t, d)(); err != nil {
				t.Fatal(err)
			}
			// The files come back from a copy.
			for i, s := range segs {
				if c.cut != i && !slices.Contains(c.remove, i) {
					continue
				}
				from, _ := whole.Open(s.Path)
				to, err := m.Open(s.Path)
				if err != nil {
					to, _ = m.Create(s.Path)
				}
				b := make([]byte, s.Size)
				if _, err := from.ReadAt(b, 0); err != nil {
					t.Fatal(err)
				}
				if _, err := to.WriteAt(b, 0); err != nil {
					t.Fatal(err)
				}
			}
			l = open(Options{})
			if got, damage := readAround(t, l); len(damage) != 0 || len(got) != 13 {
				t.Fatal(got, damage)
			}
		})
	}
}

func TestSeekFindsNoBatchInsideARecord(t *testing.T) {
	// A record whose value is a batch of this very log, as a backup of it would be.
	inner := batch(t, plain(), 1, 1, 50)
	inner.SetBaseOffset(3)
	w := record.NewBuilder(nil, plain())
	w.Append(1, nil, bytes.Repeat([]byte{'x'}, 100))
	w.Append(1, nil, inner)
	w.Append(1, nil, bytes.Repeat([]byte{'y'}, 100))
	outer, err := w.Finish()
	if err != nil {
		t.Fatal(err)
	}
	m, d, l := memLog(t, DefaultOptions())
	for _, b := range [][]byte{outer, batch(t, plain(), 1, 2, 10), batch(t, plain(), 1, 2, 10)} {
		appendOne(t, l, append([]byte(nil), b...), true)
	}
	_ = d.Close()
	change(t, m, firstSegment, 16, flip(0)) // the magic, so that the length is not believed
	d = openTestDir(t, m, "data", DirOptions{BallastBytes: -1})
	if l, err = d.Open(ID{Topic: "t"}, DefaultOptions(), nil); err != nil {
		t.Fatal(err)
	}
	if got, damage := readAround(t, l); len(got) != 2 || len(damage) != 1 || damage[0].To != 3 {
		t.Fatal(got, damage)
	}
}

// TestAMissingFileStopsItsOwnLogOnly removes a file while nobody has it open, as a clean stop
// leaves it, and writes to the partition.
func TestAMissingFileStopsItsOwnLogOnly(t *testing.T) {
	for name, remove := range map[string]func(m *disk.Mem, segs []SegmentInfo) error{
		"active segment": func(m *disk.Mem, segs []SegmentInfo) error { return m.Remove(segs[2].Path) },
		"old segment":    func(m *disk.Mem, segs []SegmentInfo) error { return m.Remove(segs[0].Path) },
		"directory": func(m *disk.Mem, _ []SegmentInfo) error {
			list, err := m.List("data/t-0")
			for _, e := range list {
				err = errors.Join(err, m.Remove("data/t-0/"+e.Name()))
			}
			return errors.Join(err, m.Remove("data/t-0"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			m, d, l := memLog(t, Options{SegmentBytes: 1000})
			for range 8 {
				appendOne(t, l, batch(t, plain(), 1, 1, 200), true)
			}
			segs := l.Segments()
			if err := run(t, d)(); err != nil || len(segs) != 3 {
				t.Fatal(err, segs)
			}
			if err := remove(m, segs); err != nil {
				t.Fatal(err)
			}
			d = openTestDir(t, m, "data", DirOptions{})
			l, err := d.Open(ID{Topic: "t"}, Options{SegmentBytes: 1000}, nil)
			if err != nil {
				t.Fatal(err)
			}
			other, err := d.Open(ID{Topic: "other"}, Options{}, nil)
			if err != nil {
				t.Fatal(err)
			}
			e := &Entry{Records: batch(t, plain(), 1, 1, 200)}
			if err := l.Append([]*Entry{e}, 0, time.Now()); (err == nil) != (name == "old segment") || err != nil && !errors.Is(err, code.KafkaStorageError) {
				t.Fatal(err)
			}
			_ = l.Sync()
			var s Slice
			at := int64(0)
			if name == "active segment" {
				at = 7
			}
			if err := l.Read(&s, at, 8, 1000, true, ReadBytes); err == nil {
				t.Fatal("records of a missing file were read")
			}
			appendOne(t, other, batch(t, plain(), 1, 1, 200), true)
			if err := other.Sync(); err != nil || d.Err() != nil {
				t.Fatal("the others stopped too:", err, d.Err())
			}
			if err := run(t, d)(); err != nil {
				t.Fatal(err)
			}
			// The next start has what is left.
			d = openTestDir(t, m, "data", DirOptions{})
			if l, err = d.Open(ID{Topic: "t"}, Options{}, nil); err != nil {
				t.Fatal(err)
			}
			if _, damage := readAround(t, l); len(damage) != 1 || l.Bounds().End < 8 {
				t.Fatal(damage, l.Bounds())
			}
		})
	}
}

// The header of a damaged batch says that it ends before the requested record.
func TestARecordIsNotSkippedBecauseOfADamagedHeader(t *testing.T) {
	m, size := written(t, 10, Options{})
	d := openTestDir(t, m, "data", DirOptions{})
	defer d.Close()
	l, err := d.Open(ID{Topic: "t"}, Options{}, nil)
	if err != nil {
		t.Fatal(err)
	}
	const lastOffsetDelta = 23 + 3 // its last byte
	change(t, m, firstSegment, 5*size+lastOffsetDelta, flip(0))
	for _, mode := range []ReadMode{ReadBytes, ReadRanges} {
		var s Slice
		var bad *Damage
		if err := l.Read(&s, 11, 20, 1<<20, true, mode); !errors.As(err, &bad) || bad.From > 11 || bad.To != 12 {
			t.Errorf("read at 11: %v, %d bytes from %d on", err, s.Len(), s.FirstOffset())
		}
		s.Release()
	}
}

// A part of the batch never reached the disk. The CRC alone cannot tell that from one changed byte.
func TestATornBatchIsNotTakenForOneChangedByte(t *testing.T) {
	f, err := disk.NewRAM().Create("log")
	if err != nil {
		t.Fatal(err)
	}
	rng := rand.New(rand.NewPCG(1, 1))
	value := make([]byte, 400)
	for i := range 40_000 {
		for k := range value {
			value[k] = byte(1 + rng.IntN(255))
		}
		w := record.NewBuilder(nil, plain())
		w.Append(int64(i), nil, value)
		b, err := w.Finish()
		if err != nil {
			t.Fatal(err)
		}
		const pos = 700 // so that a sector ends in the batch
		clear(b[record.HeaderSize+rng.IntN(1024-pos-record.HeaderSize-16) : 1024-pos])
		if _, err := f.WriteAt(b, pos); err != nil {
			t.Fatal(err)
		}
		if one, err := changed(f, pos, 0, len(b), 0); one || err != nil {
			t.Fatalf("batch %d is torn, and is taken for a changed byte: %v", i, err)
		}
	}
}

func TestADamagedLastOffsetAtTheEndOfASegmentIsNoGap(t *testing.T) {
	const lastOffsetDelta = 26 // its lowest byte
	for offset := int64(1); offset <= 2; offset++ {
		m := disk.NewMem(1)
		initDir(t, m, "data")
		d := openTestDir(t, m, "data", DirOptions{})
		defer d.Close()

		l, err := d.Open(crashID, DefaultOptions(), nil)
		if err != nil {
			t.Fatal(err)
		}
		appendOne(t, l, batch(t, plain(), 1, 3, 100), true)

		f, err := m.Open(l.Segments()[0].Path)
		if err == nil {
			_, err = f.WriteAt([]byte{0}, lastOffsetDelta)
		}
		if err != nil {
			t.Fatal(err)
		}

		var s Slice
		if err := l.Read(&s, offset, 3, 1000, true, ReadBytes); !errors.As(err, new(*Damage)) {
			t.Errorf("a read at %d continues at %d: %v", offset, s.NextOffset(), err)
		}
		s.Release()
	}
}
