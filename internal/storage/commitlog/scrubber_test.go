package commitlog

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/disk"
)

// scrubbedDir runs a directory with a log of so many MiB, or opens it again.
func scrubbedDir(t *testing.T, m *disk.Mem, mebibytes int) (d *Dir, l *Log, stop func() error) {
	d = openTestDir(t, m, "data", DirOptions{BallastBytes: -1})
	l, err := d.Open(ID{Topic: "t"}, Options{SegmentBytes: 1 << 20, RetentionMs: -1}, nil)
	must(t, err)

	for range mebibytes * 10 {
		appendOne(t, l, batch(t, plain(), 1, 1, 100_000), false)
	}
	return d, l, run(t, d)
}

func TestAScrubFindsDamageThatNobodyReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := disk.NewMem(1)
		initDir(t, m, "data")
		d, l, stop := scrubbedDir(t, m, 3)
		defer func() { must(t, stop()) }()

		time.Sleep(scrubDelay + time.Minute)
		if status := d.scrubber.Status(); !status.Complete || status.Done != l.Size() || len(l.Damage()) > 0 {
			t.Fatalf("after the first pass: %+v, %v", status, l.Damage())
		}

		change(t, m, firstSegment, 500_000, flip(1))
		time.Sleep(scrubPeriod)
		if status := d.scrubber.Status(); status.Age > time.Hour || len(l.Damage()) != 1 || len(d.scrubber.DamageFound()) != 1 {
			t.Fatalf("after the second pass: %+v, %v", status, l.Damage())
		}
	})
}

func TestAScrubContinuesAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := disk.NewMem(1)
		initDir(t, m, "data")
		d, l, stop := scrubbedDir(t, m, 8)

		time.Sleep(scrubDelay + 4500*time.Millisecond) // at its least speed, it is about half way then
		if status := d.scrubber.Status(); !status.Running || status.Done == 0 {
			t.Fatalf("before the restart: %+v", status)
		}
		last := l.Segments()[7].Path
		must(t, stop())

		change(t, m, firstSegment, 500_000, flip(1))
		change(t, m, last, 500_000, flip(1))
		d, l, stop = scrubbedDir(t, m, 0)
		defer func() { must(t, stop()) }()

		time.Sleep(2 * scrubSaveInterval)
		if damage := l.Damage(); !d.scrubber.Status().Complete || len(damage) != 1 || damage[0].Path != last {
			t.Fatalf("after the restart: %+v, %v", d.scrubber.Status(), damage)
		}

		d.scrubber.Start()
		synctest.Wait()
		if status := d.scrubber.Status(); status.Running || status.Age != 0 || len(l.Damage()) != 2 {
			t.Fatalf("after a requested pass: %+v, %v", status, l.Damage())
		}
	})
}

// readRanges returns what a reader gets that accepts ranges of files, up to the first error.
func readRanges(t *testing.T, l *Log) (got []byte, ranges int, err error) {
	var s Slice
	defer s.Release()

	for offset, end := int64(0), l.Bounds().End; offset < end; offset = s.NextOffset() {
		if err := l.Read(&s, offset, end, 1<<20, true, ReadRanges); err != nil {
			return got, ranges, err
		}

		part := s.Bytes()
		if f, pos, n := s.File(); f != nil {
			part, err = disk.ReadFull(f, pos, make([]byte, n))
			must(t, err)
			ranges++
		}
		got = append(got, part...)
	}
	return got, ranges, nil
}

// TestNoDamagedBatchIsInARange changes each field of a batch's header, and a record, in a real file.
func TestNoDamagedBatchIsInARange(t *testing.T) {
	const damaged = 20

	for _, at := range []int64{0, 6, 7, 10, 11, 12, 15, 16, 18, 26, 40, record.HeaderSize + 100} {
		t.Run(fmt.Sprint(at), func(t *testing.T) {
			dir := t.TempDir()
			initDir(t, disk.OS(), dir)
			d := openTestDir(t, disk.OS(), dir, DirOptions{BallastBytes: -1})
			defer d.Close()
			l, err := d.Open(ID{Topic: "t"}, Options{SegmentBytes: 1 << 20}, nil)
			must(t, err)

			for range 70 {
				appendOne(t, l, batch(t, plain(), 1, 16, 1000), false)
			}
			want := readAll(t, l)
			size := int64(len(want) / 70)

			f, err := os.OpenFile(l.Segments()[0].Path, os.O_WRONLY, 0)
			must(t, err)
			_, err = f.WriteAt([]byte{want[damaged*size+at] ^ 2}, damaged*size+at)
			must(t, errors.Join(err, f.Close()))

			got, ranges, err := readRanges(t, l)
			found, ok := errors.AsType[*Damage](err)
			if !ok || found.From != damaged*16 || found.To != (damaged+1)*16 || ranges == 0 || !bytes.Equal(got, want[:damaged*size]) {
				t.Errorf("it has read %d bytes with %d ranges, want %d; the error is %v", len(got), ranges, damaged*size, err)
			}

			// The scrub reads past the page cache, and has to see the same.
			l.store.st.Lock()
			l.store.setDamage(nil)
			l.store.st.Unlock()
			must(t, d.scrubber.Check(t.Context(), l))
			if !slices.EqualFunc(l.Damage(), []*Damage{found}, func(a, b *Damage) bool { return a.From == b.From && a.To == b.To }) {
				t.Errorf("a scrub finds %v", l.Damage())
			}
		})
	}
}

func TestBytesAreFreshOnlyBriefly(t *testing.T) {
	var f freshBytes
	for pos := range int64(100) { // an append every 100 ms
		f.note(pos, 1000+100*pos)
	}

	const now = 1000 + 100*99
	if !f.covers(85, now) || f.covers(59, now) || f.covers(99, now+freshFor) || f.covers(99, 0) {
		t.Errorf("%+v", f)
	}
}

func TestCompactionResumesAfterARepair(t *testing.T) {
	all, _ := filledReplicas(t)
	a := all[0]
	spoilBatch(t, a, 70)
	d := onlyDamage(t, a)

	a.l.compactor.abandon(d)
	if a.l.Compactor().Dirt().Problem == nil {
		t.Fatal("the cleaner has no problem")
	}

	must(t, a.l.Repair(t.Context(), d, []Source{sourceOf(all[1])}))
	if err := a.l.Compactor().Dirt().Problem; err != nil {
		t.Error(err)
	}
}
