package commitlog

import (
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/storage/disk"
)

// sharedDir returns a directory whose write-ahead log is ready, with logs that use it.
func sharedDir(t *testing.T, m *disk.Mem, names ...string) (*Dir, []*Log) {
	t.Helper()
	initDir(t, m, "data")
	d := openTestDir(t, m, "data", DirOptions{WALFileBytes: 16 << 10})
	for d.wal.Keep() {
	}
	var logs []*Log
	for _, name := range names {
		l, err := d.Open(ID{Topic: name, TopicID: [16]byte{1}}, DefaultOptions(), nil)
		if err != nil {
			t.Fatal(err)
		}
		logs = append(logs, l)
		for range 3 { // the first one is synced in the segment, whose name is durable from then on
			appendOne(t, l, batch(t, plain(), 1, 1, 100), true)
			if err := l.Sync(); err != nil {
				t.Fatal(err)
			}
		}
	}
	return d, logs
}

func TestSmallAppendsOfManyLogsShareAnFsync(t *testing.T) {
	m := disk.NewMem(1)
	d, logs := sharedDir(t, m, "a", "b", "c", "d")
	defer d.Close()
	var synced []string
	m.Fail(func(op disk.Op, name string) error {
		if op == disk.OpSync {
			synced = append(synced, name)
		}
		return nil
	})
	for _, l := range logs {
		appendOne(t, l, batch(t, plain(), 1, 1, 100), true)
	}
	if err := logs[3].Sync(); err != nil {
		t.Fatal(err)
	}
	for _, l := range logs {
		if b := l.Bounds(); b.Flushed != b.End {
			t.Errorf("%s: %+v", l.name(), b)
		}
	}
	if len(synced) != 1 || !strings.Contains(synced[0], "klamm.wal") {
		t.Errorf("synced %q", synced)
	}
	synced = nil
	appendOne(t, logs[0], batch(t, plain(), 1, 1, maxSmall), true)
	if err := logs[0].Sync(); err != nil || len(synced) != 1 || strings.Contains(synced[0], "klamm.wal") {
		t.Errorf("a large append synced %q, %v", synced, err)
	}
}

func TestMediumAppendsAreWrittenOnceWhileSeveralWaitForTheDisk(t *testing.T) {
	const limit, medium, tiny = 2000, 1500, 200

	m := disk.NewMem(1)
	d, logs := sharedDir(t, m, "a")
	d.opt.small = limit
	l := logs[0]

	var segmentSynced bool
	m.Fail(func(op disk.Op, name string) error {
		segmentSynced = segmentSynced || op == disk.OpSync && strings.HasSuffix(name, ".log")
		return nil
	})

	for _, c := range []struct {
		size, count int
		direct      bool
	}{{medium, 4, false}, {medium, 5, true}, {medium, 1, false}, {tiny, 30, false}, {medium, 7, true}, {medium, 1, false}} {
		for d.wal.Keep() {
		}

		segmentSynced = false
		for range c.count {
			appendOne(t, l, batch(t, plain(), 1, 1, c.size), true)
		}
		if err := l.Sync(); err != nil || segmentSynced != c.direct {
			t.Errorf("%+v: the segment was synced: %v, %v", c, segmentSynced, err)
		}
	}

	end := l.Bounds().End
	m.Crash()
	d = openTestDir(t, m, "data", DirOptions{})
	defer d.Close()

	l, err := d.Open(l.id, DefaultOptions(), nil)
	if err != nil {
		t.Fatal(err)
	}
	if got, damage, err := around(l); err != nil || int64(len(got)) != end || len(damage) > 0 {
		t.Errorf("%d of %d batches are left, with the damage %v: %v", len(got), end, damage, err)
	}
}

// A power failure keeps nothing of the segments here, or a single byte of them is wrong.
func TestTheSharedLogRepairsSegments(t *testing.T) {
	for _, what := range []string{"power", "byte", "both damaged"} {
		m := disk.NewMem(3)
		_, logs := sharedDir(t, m, "a", "b")
		s := logs[0].Segments()[0]
		if what == "power" {
			m.Crash()
		} else {
			m = m.Clone(1)
			f, err := m.Open(s.Path)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := f.WriteAt([]byte{0xee}, s.Size/3*2+80); err != nil {
				t.Fatal(err)
			}
		}
		if what == "both damaged" {
			if err := m.Rename("data/klamm.wal", "data/lost"); err != nil {
				t.Fatal(err)
			}
		}
		d := openTestDir(t, m, "data", DirOptions{})
		for _, name := range []string{"a", "b"} {
			l, err := d.Open(ID{Topic: name, TopicID: [16]byte{1}}, DefaultOptions(), nil)
			if err != nil {
				t.Fatal(err)
			}
			got, damage, err := around(l)
			want := 3
			if what == "both damaged" && name == "a" {
				want = 2
			}
			if err != nil || len(got) != want || len(damage) != 3-want {
				t.Errorf("%s: %s has %d batches, damage %v, %v", what, name, len(got), damage, err)
			}
		}
		d.Close()
		if _, err := m.Stat("data/klamm.wal"); err == nil {
			t.Errorf("%s: the write-ahead log of the last process is still there", what)
		}
	}
}

func TestACleanStopLeavesNoSharedLog(t *testing.T) {
	m := disk.NewMem(1)
	d, _ := sharedDir(t, m, "a")
	if err := run(t, d)(); err != nil {
		t.Fatal(err)
	}
	list, err := m.List("data")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range list {
		if strings.Contains(e.Name(), "wal") {
			t.Errorf("%s is left", e.Name())
		}
	}
}

func TestAPartitionThatComesBackHasNoRecordsOfTheDeletedOne(t *testing.T) {
	m := disk.NewMem(1)
	d, logs := sharedDir(t, m, "a")
	m.Fail(func(op disk.Op, name string) error { // the write-ahead log cannot be told
		if op == disk.OpWrite && strings.Contains(name, "klamm.wal") {
			return disk.ErrFull
		}
		return nil
	})
	if err := d.Delete(logs[0].id); err != nil {
		t.Fatal(err)
	}
	m.Fail(nil)
	l, err := d.Open(logs[0].id, DefaultOptions(), nil)
	if err != nil {
		t.Fatal(err)
	}
	appendOne(t, l, batch(t, plain(), 1, 1, 10), true)
	if err := l.Sync(); err != nil {
		t.Fatal(err)
	}
	m.Crash()
	d = openTestDir(t, m, "data", DirOptions{})
	defer d.Close()
	if l, err = d.Open(logs[0].id, DefaultOptions(), nil); err != nil {
		t.Fatal(err)
	}
	if got, damage, err := around(l); len(got) != 1 || len(damage) > 0 || err != nil {
		t.Errorf("%d batches, damage %v, %v", len(got), damage, err)
	}
}

// A commit says nothing about a log that was truncated meanwhile, so its segments have to.
func TestTruncationRequestsAFlushOfWhatIsLeft(t *testing.T) {
	d, logs := sharedDir(t, disk.NewMem(1), "a")
	defer d.Close()
	l := logs[0]
	d.commits.queue.logs, l.flusher.queued = nil, false // from before
	for range 2 {
		appendOne(t, l, batch(t, plain(), 1, 1, 100), true)
	}
	end := l.Bounds().End
	if err := l.Truncate(end - 1); err != nil {
		t.Fatal(err)
	}
	d.wal.Commit()
	d.commits.queue.mu.Lock()
	defer d.commits.queue.mu.Unlock()
	if b := l.Bounds(); b.Flushed < b.End && len(d.commits.queue.logs) == 0 {
		t.Errorf("%+v, and no flush is requested", b)
	}
}

// unsettledLog returns a log whose last five records are durable only in the write-ahead log.
func unsettledLog(t *testing.T, m *disk.Mem) (*Dir, *Log) {
	t.Helper()
	d, logs := sharedDir(t, m, "a")
	if err := d.checkpoints.write(logs); err != nil {
		t.Fatal(err)
	}
	for range 5 {
		appendOne(t, logs[0], batch(t, plain(), 1, 1, 600), true)
	}
	if err := logs[0].Sync(); err != nil {
		t.Fatal(err)
	}
	return d, logs[0]
}

// The first start after a crash sees a log start whose name is not durable, and removes the write-ahead log.
// When power fails again, the log may begin where it did before.
func TestRecordsSurviveACrashAfterTheOneThatReplayedThem(t *testing.T) {
	for seed := range uint64(40) {
		m := disk.NewMem(seed)
		d, l := unsettledLog(t, m)
		end := l.Bounds().End
		l.SetHighWatermark(end)
		d.hooks.noNameSync = true
		if err := l.AdvanceStart(end); err != nil {
			t.Fatal(err)
		}
		m = m.Clone(seed) // the process is killed
		openTestDir(t, m, "data", DirOptions{}).Close()
		m.Crash()
		d = openTestDir(t, m, "data", DirOptions{})
		l, err := d.Open(l.id, DefaultOptions(), nil)
		if err != nil {
			t.Fatal(err)
		}
		if b := l.Bounds(); b.End != end || len(l.Damage()) > 0 {
			t.Fatalf("seed %d: %+v, want the end at %d, damage %v", seed, b, end, l.Damage())
		}
		if got, damage, err := around(l); err != nil || len(damage) > 0 || int64(len(got)) != end-l.Bounds().Start {
			t.Fatalf("seed %d: %d batches from %d on, damage %v, %v", seed, len(got), l.Bounds().Start, damage, err)
		}
		d.Close()
	}
}

// The log's start is at the end of a segment whose last records are durable only in the write-ahead log, and
// a segment follows that nobody was told about.
func TestRecordsBeforeTheStartLeaveNoHoleInTheirSegment(t *testing.T) {
	for seed := range uint64(40) {
		m := disk.NewMem(seed)
		_, l := unsettledLog(t, m)
		start := l.Bounds().End
		l.SetHighWatermark(start)
		if err := l.AdvanceStart(start); err != nil {
			t.Fatal(err)
		}
		appendOne(t, l, batch(t, plain(), 1, 1, 600), true)
		l.mu.Lock()
		err := l.writer.roll(l.store.end)
		l.mu.Unlock()
		if err != nil {
			t.Fatal(err)
		}
		m.Crash()
		d := openTestDir(t, m, "data", DirOptions{})
		if l, err = d.Open(l.id, DefaultOptions(), nil); err != nil {
			t.Fatal(err)
		}
		if b := l.Bounds(); b.Start != start || len(l.Damage()) > 0 {
			t.Fatalf("seed %d: %+v, want the start %d, damage %v", seed, b, start, l.Damage())
		}
		d.Close()
	}
}
