package commitlog

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/storage/disk"
)

// pacedFS is a disk that takes 20 ms for each MiB that is written back.
type pacedFS struct {
	*disk.Mem
	written, largest atomic.Int64
	broken           atomic.Bool
}

type pacedFile struct {
	disk.File
	fs *pacedFS
}

func (f *pacedFS) Create(name string) (disk.File, error) {
	file, err := f.Mem.Create(name)
	return pacedFile{file, f}, err
}

func (f pacedFile) StartWriteBack(_, _ int64) {}

func (f pacedFile) WriteBack(_, n int64) error {
	if f.fs.broken.Load() {
		return disk.ErrIO
	}
	time.Sleep(time.Duration(n) * 20 * time.Millisecond >> 20)
	f.fs.written.Add(n)
	if n > f.fs.largest.Load() {
		f.fs.largest.Store(n)
	}
	return nil
}

func pacedLog(t *testing.T) (*pacedFS, *Dir, *Log) {
	f := &pacedFS{Mem: disk.NewMem(1)}
	initDir(t, f, "data")
	d := openTestDir(t, f, "data", DirOptions{NoPreallocation: true})
	d.writeback.limit = 2 * writebackStep
	d.PaceWriteback()
	stop := run(t, d)
	t.Cleanup(func() { _ = stop() })
	l, err := d.Open(ID{Topic: "t"}, Options{SegmentBytes: 5 << 20}, nil)
	if err != nil {
		t.Fatal(err)
	}

	l.store.st.Lock()
	l.journal.pending = true // so that no checkpoint syncs the sealed segments, and writeback is on its own
	l.store.st.Unlock()
	return f, d, l
}

func TestDirtyPagesStayBoundedWhenAppendsOutrunTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, d, l := pacedLog(t)
		time.Sleep(time.Minute)
		b := valueBatch(t, strings.Repeat("v", 1<<19))
		for range 60 {
			l.Throttle()
			appendOne(t, l, b, false)
			if dirty := l.Size() - f.written.Load(); dirty > d.writeback.limit+2*writebackStep {
				t.Fatalf("%d bytes are dirty", dirty)
			}
		}
		if n := f.largest.Load(); n >= 2*writebackStep {
			t.Errorf("the disk got %d bytes at once", n)
		}
		if since := d.SinceProgress(); since > time.Second {
			t.Errorf("the last progress was %v ago", since)
		}
		if flushed := l.Bounds().Flushed; flushed > 0 {
			t.Errorf("%d records count as durable without an fsync", flushed)
		}
	})
}

func TestFailedWritebackStopsTheDirectory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, d, l := pacedLog(t)
		f.broken.Store(true)
		appendOne(t, l, valueBatch(t, strings.Repeat("v", writebackStep)), false)
		synctest.Wait()
		if d.Err() == nil {
			t.Error("the directory goes on")
		}
	})
}
