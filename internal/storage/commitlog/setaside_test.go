package commitlog

import (
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/storage/commitlog/stray"
	"github.com/klamm/klamm/internal/storage/disk"
)

func none(ID) bool { return false }

func TestStraysAreRemovedAfterADay(t *testing.T) {
	m := disk.NewMem(1)
	initDir(t, m, "data")
	d := openTestDir(t, m, "data", DirOptions{})
	for _, id := range []ID{{Topic: "gone", TopicID: [16]byte{1}}, {Topic: "here", TopicID: [16]byte{2}}} {
		l, err := d.Open(id, DefaultOptions(), nil)
		if err != nil {
			t.Fatal(err)
		}
		appendOne(t, l, batch(t, plain(), 1, 1, 900), true)
	}
	if err := run(t, d)(); err != nil {
		t.Fatal(err)
	}
	// Klamm 0.2 set directories aside without a time.
	if err := m.MkdirAll("data/old-1.0123456789abcdef-stray"); err != nil {
		t.Fatal(err)
	}
	strays := func() (n int) {
		list, err := m.List("data")
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range list {
			if strings.HasSuffix(e.Name(), "-stray") {
				n++
			}
		}
		return n
	}
	d = openTestDir(t, m, "data", DirOptions{})
	if err := d.SetAside(func(id ID) bool { return id.Topic == "gone" }, none); err != nil {
		t.Fatal(err)
	}
	if found := d.Found(); len(found) != 1 || found[0].Topic != "here" || strays() != 2 {
		t.Fatalf("found %v and %d strays", found, strays())
	}
	if err := run(t, d)(); err != nil { // a clean stop removes what was deleted, and no strays
		t.Fatal(err)
	}
	d = openTestDir(t, m, "data", DirOptions{})
	if d.strays.RemoveExpired(time.Now().Add(stray.Retention + time.Minute)); strays() != 2 {
		t.Error("strays are removed before anybody knows whether they belong to a deleted topic")
	}
	d.Review(none)
	if d.strays.RemoveExpired(time.Now().Add(stray.Retention - time.Minute)); strays() != 2 || len(d.Strays()) != 2 {
		t.Errorf("%d strays are left before the day is over", strays())
	}
	if d.strays.RemoveExpired(time.Now().Add(stray.Retention + time.Minute)); strays() != 0 || len(d.Strays()) != 0 {
		t.Errorf("%d strays are left after a day", strays())
	}
}

// A topic's name may be so long that its directory's has no room for another word.
func TestTopicsWithTheLongestNameCanBeDeletedAndSetAside(t *testing.T) {
	dir := t.TempDir()
	initDir(t, disk.OS(), dir)
	d := openTestDir(t, disk.OS(), dir, DirOptions{})
	defer d.Close()
	for i := range int32(2) {
		id := ID{Topic: strings.Repeat("n", 249), TopicID: [16]byte{7}, Partition: i}
		l, err := d.Open(id, DefaultOptions(), nil)
		if err != nil {
			t.Fatal(err)
		}
		appendOne(t, l, batch(t, plain(), 1, 1, 900), true)
		if i == 0 {
			err = d.Delete(id)
		} else if l, err = d.detach(id); err == nil {
			err = d.moveAside(l, unknown)
		}
		if _, there := os.Stat(dir + "/" + id.Dir()); err != nil || there == nil {
			t.Fatalf("partition %d: %v, and the directory is still there: %v", i, err, there == nil)
		}
	}
	l, err := d.Open(ID{Topic: strings.Repeat("n", 249), TopicID: [16]byte{7}, Partition: 1}, DefaultOptions(), nil)
	if err != nil || l.Bounds().End != 1 {
		t.Errorf("the directory that was set aside is not taken back: %v", err)
	}
}

// A topic is deleted and restored under another name, and the machine loses its power between any two writes.
func TestADeletedLogComesBackWholeAfterACrashAtAnyWrite(t *testing.T) {
	old, restored := ID{Topic: "t", TopicID: [16]byte{1}, Partition: 2}, ID{Topic: "again", TopicID: [16]byte{2}, Partition: 2}
	isOld := func(id ID) bool { return id.TopicID == old.TopicID }
	comeBack := func(t *testing.T, d *Dir) *Log {
		t.Helper()
		if err := d.SetAside(isOld, isOld); err != nil { // the broker was down when the topic was deleted
			t.Fatal(err)
		}
		if err := d.Rename(old.TopicID, restored); err != nil {
			t.Fatal(err)
		}
		l, err := d.Open(restored, DefaultOptions(), nil)
		if err != nil {
			t.Fatal(err)
		}
		return l
	}
	m := disk.NewMem(1)
	initDir(t, m, "data")
	o := DirOptions{WALFileBytes: 16 << 10, BallastBytes: -1, MinFree: -1, ReserveBytes: -1}
	d := openTestDir(t, m, "data", o)
	for d.wal.Keep() {
	}
	l, err := d.Open(old, DefaultOptions(), nil)
	if err != nil {
		t.Fatal(err)
	}
	for i := range 3 {
		appendOne(t, l, batch(t, plain(), int64(i), 1, 900), true)
		if err := l.Sync(); err != nil { // the first in its segment, the others in the write-ahead log
			t.Fatal(err)
		}
	}
	want := readAll(t, l)
	var crashed []*disk.Mem
	m.OnChange(func(clone func(uint64) *disk.Mem) {
		for range 4 {
			crashed = append(crashed, clone(uint64(len(crashed))))
		}
	})
	if err := d.Keep(old); err != nil {
		t.Fatal(err)
	}
	d.Review(isOld)
	if kept := d.Kept()[old.TopicID]; kept < int64(len(want)) || len(d.Found()) > 0 {
		t.Fatalf("%d bytes are kept, and %v is found", kept, d.Found())
	}
	if l = comeBack(t, d); string(readAll(t, l)) != string(want) {
		t.Fatal("the log came back with other records")
	}
	appendOne(t, l, batch(t, plain(), 9, 1, 900), true)
	m.OnChange(nil)
	d.Close()
	for i, m := range crashed {
		m.Crash()
		d := openTestDir(t, m, "data", o)
		if got := readAll(t, comeBack(t, d)); string(got[:min(len(got), len(want))]) != string(want) {
			t.Errorf("crash %d of %d: %d bytes came back, want %d", i, len(crashed), len(got), len(want))
		}
		d.Close()
	}
	t.Logf("%d crashes", len(crashed))
}

func TestALogThatComesBackIsNotReadAgain(t *testing.T) {
	m := disk.NewMem(1)
	initDir(t, m, "data")
	d := openTestDir(t, m, "data", DirOptions{})
	defer d.Close()
	id := ID{Topic: "t", TopicID: [16]byte{1}}
	l, err := d.Open(id, DefaultOptions(), nil)
	if err != nil {
		t.Fatal(err)
	}
	appendOne(t, l, batch(t, plain(), 1, 5, 900), true)
	if err := d.Keep(id); err != nil {
		t.Fatal(err)
	}
	m.Fail(func(op disk.Op, name string) error {
		if op == disk.OpRead && strings.HasSuffix(name, ".log") {
			t.Errorf("%s is read", name)
		}
		return nil
	})
	if l, err = d.Open(id, DefaultOptions(), nil); err != nil || l.Bounds().End != 5 {
		t.Errorf("%v", err)
	}
}

func TestWhatIsNoLongerKeptIsRemoved(t *testing.T) {
	m := disk.NewMem(1)
	initDir(t, m, "data")
	d := openTestDir(t, m, "data", DirOptions{})
	defer d.Close()
	for i := range byte(2) {
		id := ID{Topic: "t", TopicID: [16]byte{i + 1}}
		l, err := d.Open(id, DefaultOptions(), nil)
		if err != nil {
			t.Fatal(err)
		}
		appendOne(t, l, batch(t, plain(), 1, 1, 900), true)
		if err := d.Keep(id); err != nil {
			t.Fatal(err)
		}
	}
	second := func(id ID) bool { return id.TopicID == [16]byte{2} }
	d.strays.RemoveExpired(time.Now().Add(100 * stray.Retention)) // the metadata decides
	d.Review(second)
	d.space.RemoveDue(time.Now())
	list, err := m.List("data")
	if err != nil {
		t.Fatal(err)
	}
	var left []string
	for _, e := range list {
		if e.IsDir() {
			left = append(left, e.Name())
		}
	}
	if len(left) != 1 || !d.HasAside([16]byte{2}, 0) {
		t.Errorf("left are %v", left)
	}
}

// A log cannot be read after a crash, or when it comes back after it was set aside. It stays offline, and a restart loses nothing.
func TestALogThatCannotBeReadIsKeptForTheNextStart(t *testing.T) {
	for name, aside := range map[string]bool{"after a crash": false, "set aside": true} {
		m, d, l, id := oneLog(t)
		appendOne(t, l, batch(t, plain(), 1, 1, 100), true)
		end := d.Close
		if aside {
			end = func() error { return d.Keep(id) }
		}
		if err := end(); err != nil {
			t.Fatal(err)
		}
		m.Fail(func(o disk.Op, path string) error {
			if o == disk.OpRead && strings.Contains(path, "/t-") {
				return disk.ErrIO
			}
			return nil
		})
		if !aside {
			d = openTestDir(t, m, "data", DirOptions{})
		}
		for range 2 {
			if _, err := d.Open(id, DefaultOptions(), nil); !errors.Is(err, disk.ErrIO) {
				t.Errorf("%s: Open: %v", name, err)
			}
		}
		m.Fail(nil)
		if err := errors.Join(d.stop(), d.Close()); err != nil {
			t.Fatal(err)
		}
		d = openTestDir(t, m, "data", DirOptions{})
		l, err := d.Open(id, DefaultOptions(), nil)
		if err != nil || l.Bounds().End != 1 {
			t.Fatalf("%s: after the restart, the log ends at %+v, is damaged at %v: %v", name, l.Bounds(), l.Damage(), err)
		}
		appendOne(t, l, batch(t, plain(), 1, 1, 100), true)
	}
}

// An fsync fails when a log is set aside. The kernel then calls its pages written, so they have to be written again when it comes back.
func TestALogThatWasSetAsideIsDurableAlthoughAnFsyncFailed(t *testing.T) {
	m, d, l, id := oneLog(t)
	for range 5 {
		appendOne(t, l, batch(t, plain(), 1, 1, 100), true)
	}
	m.Fail(func(o disk.Op, path string) error {
		if o == disk.OpSync && strings.HasSuffix(path, ".log") {
			return disk.ErrIO
		}
		return nil
	})
	_ = d.Keep(id)
	m.Fail(nil)
	for seed := range uint64(2) { // the process ends, and then the machine
		m = m.Move(seed)
		if seed == 1 {
			m.Crash()
		}
		d = openTestDir(t, m, "data", DirOptions{})
		l, err := d.Open(id, DefaultOptions(), nil)
		if err != nil {
			t.Fatal(err)
		}
		if b := l.Bounds(); b.End != 5 || len(l.Damage()) > 0 {
			t.Errorf("the log ends at %d, and is damaged: %v", b.End, l.Damage())
		}
		if err := l.Sync(); err != nil {
			t.Fatal(err)
		}
	}
}
