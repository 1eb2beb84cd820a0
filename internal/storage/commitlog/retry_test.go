package commitlog

import (
	"bytes"
	"io/fs"
	"path"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/disk"
)

// lockedFS refuses to open and change segments while err is set.
type lockedFS struct {
	*disk.Mem
	err error
}

type lockedFile struct {
	disk.File
	fs *lockedFS
}

func (f *lockedFS) refusal(name string) error {
	if strings.HasSuffix(name, ".log") {
		return f.err
	}
	return nil
}

func (f *lockedFS) Create(name string) (disk.File, error) {
	file, err := f.Mem.Create(name)
	return lockedFile{file, f}, err
}

func (f *lockedFS) Open(name string) (disk.File, error) {
	if err := f.refusal(name); err != nil {
		return nil, err
	}
	file, err := f.Mem.Open(name)
	return lockedFile{file, f}, err
}

func (f lockedFile) WriteAt(b []byte, at int64) (int, error) {
	if err := f.fs.refusal(f.Name()); err != nil {
		return 0, err
	}
	return f.File.WriteAt(b, at)
}

func (f lockedFile) Truncate(size int64) error {
	if err := f.fs.refusal(f.Name()); err != nil {
		return err
	}
	return f.File.Truncate(size)
}

// valueBatch returns a batch with one record.
func valueBatch(t *testing.T, value string) []byte {
	w := record.NewBuilder(nil, plain())
	w.Append(1, nil, []byte(value))
	b, err := w.Finish()
	if err != nil {
		t.Fatal(err)
	}
	return bytes.Clone(b)
}

// lockableLog returns a durable log whose second record is only durable in the write-ahead log.
func lockableLog(t *testing.T) (*lockedFS, *Dir, *Log) {
	f := &lockedFS{Mem: disk.NewMem(1)}
	initDir(t, f, "data")
	d := openTestDir(t, f, "data", DirOptions{})
	stop := run(t, d)
	t.Cleanup(func() { _ = stop() })
	l, err := d.Open(ID{Topic: "t"}, DefaultOptions(), nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, value := range []string{"first", strings.Repeat("second", 2000)} {
		appendOne(t, l, valueBatch(t, value), false)
		if err := l.Sync(); err != nil {
			t.Fatal(err)
		}
	}
	return f, d, l
}

func TestLogIsOnlineAgainOnceItsSegmentCanBeWritten(t *testing.T) {
	f, d, l := lockableLog(t)
	f.err = fs.ErrPermission
	if l.Append([]*Entry{{Records: valueBatch(t, "refused")}}, 0, time.Now()) == nil || l.Retry() == nil || d.Err() != nil {
		t.Fatalf("the log has the error %v, and its directory %v", l.Failed(), d.Err())
	}
	<-d.LogFailures()
	f.err = nil
	if err := l.Retry(); err != nil {
		t.Fatal(err)
	}
	if e := appendOne(t, l, valueBatch(t, "third"), false); e.BaseOffset != 2 || bytes.Contains(readAll(t, l), []byte("refused")) {
		t.Errorf("the log continues at %d", e.BaseOffset)
	}
}

func TestReadOnlyDiskStopsTheDirectory(t *testing.T) {
	f, d, l := lockableLog(t)
	f.err = syscall.EROFS
	if l.Append([]*Entry{{Records: valueBatch(t, "refused")}}, 0, time.Now()) == nil || d.Err() == nil {
		t.Error("the directory goes on")
	}
}

func TestFailedFsyncIsNotRetried(t *testing.T) {
	f, _, l := lockableLog(t)
	f.Fail(func(op disk.Op, _ string) error {
		if op == disk.OpSync {
			return disk.ErrIO
		}
		return nil
	})
	_ = l.Append([]*Entry{{Records: valueBatch(t, "third")}}, 0, time.Now())
	if l.flusher.settle() == nil {
		t.Fatal("the fsync has not failed")
	}
	if f.Fail(nil); l.Retry() == nil {
		t.Error("the log is online again")
	}
}

func TestLogThatCouldNotBeTakenBackOpensLater(t *testing.T) {
	f, d, l := lockableLog(t)
	want := readAll(t, l)
	if err := d.Keep(l.ID()); err != nil {
		t.Fatal(err)
	}
	list, err := f.List("data")
	must(t, err)
	aside := list[slices.IndexFunc(list, func(e fs.DirEntry) bool { return strings.HasSuffix(e.Name(), "-stray") })]
	if err := f.Remove(path.Join("data", aside.Name(), unitFile)); err != nil { // so that the segment has to be read
		t.Fatal(err)
	}
	f.err = fs.ErrPermission
	if _, err := d.Open(l.ID(), DefaultOptions(), nil); err == nil {
		t.Fatal("the log was opened")
	}
	f.err = nil
	if l, err := d.Open(l.ID(), DefaultOptions(), nil); err != nil || !bytes.Equal(readAll(t, l), want) {
		t.Errorf("the log is not back whole: %v", err)
	}
}

func TestLogThatCouldNotBeRecoveredOpensLaterWithAllRecords(t *testing.T) {
	f, _, l := lockableLog(t)
	want := readAll(t, l)
	f = &lockedFS{Mem: f.Clone(1), err: fs.ErrPermission}
	f.Crash()
	d := openTestDir(t, f, "data", DirOptions{})
	defer d.Close()
	for range 2 {
		if _, err := d.Open(l.ID(), DefaultOptions(), nil); err == nil {
			t.Fatal("the log was opened")
		}
	}
	f.err = nil
	l, err := d.Open(l.ID(), DefaultOptions(), nil)
	if err != nil {
		t.Fatal(err)
	}
	if got := readAll(t, l); !bytes.Equal(got, want) {
		t.Errorf("the log has %d of %d bytes", len(got), len(want))
	}
}
