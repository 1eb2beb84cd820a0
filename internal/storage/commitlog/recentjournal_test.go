package commitlog

import (
	"testing"
	"time"

	dto "github.com/prometheus/client_model/go"

	"github.com/klamm/klamm/internal/storage/disk"
)

// fill appends n batches of one producer, which has sent from batches before.
func fill(t testing.TB, l *Log, from, n int) {
	t.Helper()
	for i := range n {
		b := batch(t, idempotent(7, 0, int32(2*(from+i))), int64(1000+i), 2, 20)
		e := &Entry{Records: b, Client: true}
		if err := l.Append([]*Entry{e}, 3, time.Now()); err != nil || e.Err != nil {
			t.Fatal(err, e.Err)
		}
	}
}

// restart opens the directory as a process left it that was killed, and returns how much was read of its logs.
func restart(t testing.TB, m *disk.Mem, o Options) (d *Dir, l *Log, read int64) {
	t.Helper()
	d = openTestDir(t, m, "data", DirOptions{recent: 1000})
	t.Cleanup(func() { _ = d.Close() })
	l, err := d.Open(ID{Topic: "t"}, o, nil)
	if err != nil {
		t.Fatal(err)
	}
	var recovered dto.Metric
	if err := d.metrics.recovered.Write(&recovered); err != nil {
		t.Fatal(err)
	}
	return d, l, int64(recovered.Counter.GetValue())
}

func TestAfterAKillOnlyTheEndOfALogIsRead(t *testing.T) {
	m := disk.NewMem(1)
	initDir(t, m, "data")
	o := Options{SegmentBytes: 20_000}
	d, l, _ := restart(t, m, o)
	fill(t, l, 0, 1000)
	size := l.Size()
	for i := range 3 {
		_ = d.Close()
		var read int64
		if d, l, read = restart(t, m, o); read > size/10 {
			t.Errorf("start %d read %d of %d bytes", i, read, size)
		}
		if b := l.Bounds(); b.End != 2000 || b.Flushed != 0 {
			t.Errorf("bounds %+v: all was written, and nothing is known to be durable", b)
		}
		if d.Flushing() {
			t.Error("the start floods the disk with records that need not be durable")
		}
		if got, damage := readAround(t, l); len(got) != 1000 || len(damage) > 0 {
			t.Errorf("%d batches, damage %v", len(got), damage)
		}
	}
	_ = d.Close()
	d, l, _ = restart(t, m, o)
	fill(t, l, 1000, 1) // the producer is known
	var s Slice
	if err := l.Read(&s, 2000, 2002, 1000, true, ReadBytes); err != nil || s.FirstOffset() != 2000 {
		t.Errorf("read from %d, %v", s.FirstOffset(), err)
	}
	if l.writer.lastSegment().indexed {
		t.Error("a consumer at the end had to wait for an index of the whole segment")
	}
	s.Release()
	if err := l.Sync(); err != nil {
		t.Fatal(err)
	}
	_ = d.Close()
	m.Crash()
	if _, l, read := restart(t, m, o); read < size || l.Bounds().End != 2002 {
		t.Errorf("after a power failure, only %d of %d bytes were read; bounds %+v", read, size, l.Bounds())
	}
}

func TestADeletedTopicLeavesNothingToItsSuccessor(t *testing.T) {
	m := disk.NewMem(1)
	initDir(t, m, "data")
	d, l, _ := restart(t, m, Options{})
	fill(t, l, 0, 100)
	if err := d.Delete(l.ID()); err != nil {
		t.Fatal(err)
	}
	d.opt.recent = 1 << 20 // so that nothing is noted of the new log
	l, err := d.Open(l.ID(), Options{}, nil)
	if err != nil {
		t.Fatal(err)
	}
	fill(t, l, 5000, 100) // as many as before
	want := l.producers.table.Snapshot()[0]
	_ = d.Close()
	_, l, _ = restart(t, m, Options{})
	if got := l.producers.table.Snapshot(); len(got) != 1 || got[0].ID != 7 || got[0].Batches != want.Batches {
		t.Errorf("producer %+v, want %+v", got, want)
	}
}

func TestWhatAStartDoesNotReadIsReadLater(t *testing.T) {
	for _, i := range []int64{100, 101, 500} { // 100 is the first after the checkpoint
		m := disk.NewMem(1)
		initDir(t, m, "data")
		d, l, _ := restart(t, m, Options{})
		fill(t, l, 0, 100)
		if err := d.checkpoints.write([]*Log{l}); err != nil {
			t.Fatal(err)
		}
		fill(t, l, 100, 900)
		size := l.Size() / 1000
		_ = d.Close()
		change(t, m, firstSegment, i*size+80, flip(3))
		d, l, _ = restart(t, m, Options{})
		if len(l.Damage()) > 0 {
			t.Fatal("the start has read everything")
		}
		d.readUnread(t.Context())
		if bad := l.Damage(); len(bad) != 1 || bad[0].From != 2*i || bad[0].To != 2*i+2 {
			t.Errorf("damage %v, want two offsets from %d on", bad, 2*i)
		}
	}
}

// Somebody copied the directory while the broker ran, and its file of the log is older than klamm.recent.
func TestWhatIsNotInTheLogIsNotBelieved(t *testing.T) {
	m := disk.NewMem(1)
	initDir(t, m, "data")
	d, l, _ := restart(t, m, Options{})
	fill(t, l, 0, 100)
	size := l.Size()
	_ = d.Close()
	f, err := m.Open(firstSegment)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt(make([]byte, size/2), size/2); err != nil {
		t.Fatal(err)
	}
	if _, l, _ = restart(t, m, Options{}); l.Bounds().End != 100 || l.Failed() != nil {
		t.Errorf("bounds %+v", l.Bounds())
	}
	if got, damage := readAround(t, l); len(got) != 50 || len(damage) > 0 {
		t.Errorf("%d batches, damage %v", len(got), damage)
	}
}

func TestABusyLogDoesNotHoldUpTheNotesOfItsDirectory(t *testing.T) {
	_, d, l := memLog(t, Options{})
	appendOne(t, l, batch(t, plain(), 1, 2, 10), true)
	l.journal.sinceRecent = l.journal.recentStep()

	l.mu.Lock() // as a truncation does while it waits for a flush
	d.noteRecents()
	l.mu.Unlock()
	if l.journal.sinceRecent == 0 {
		t.Fatal("the log was noted while it was busy")
	}

	d.noteRecents()
	if l.journal.sinceRecent != 0 {
		t.Fatal("the log has not had its turn")
	}
}
