package commitlog

import (
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/storage/iosched"
)

// cachingFS is a disk whose segments have a page cache, which keeps only what is loaded.
type cachingFS struct {
	*disk.Mem
	writingBack func() // is called during the next WriteBack

	mu          sync.Mutex
	unscheduled int // reads of what was not loaded
}

type cachingFile struct {
	disk.File
	disk.PrefixSyncer
	fs    *cachingFS
	pages map[int64]bool
}

const testPage = 4096

func (c *cachingFS) Create(name string) (disk.File, error) {
	f, err := c.Mem.Create(name)
	if err != nil || !strings.HasSuffix(name, ".log") {
		return f, err
	}
	return &cachingFile{f, f.(disk.PrefixSyncer), c, map[int64]bool{}}, nil
}

func (f *cachingFile) Cached(off, n int64) bool {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()

	for page := off / testPage; page*testPage < off+n; page++ {
		if !f.pages[page] {
			return false
		}
	}
	return true
}

func (f *cachingFile) Load(off, n int64) {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()

	for page := off / testPage; page*testPage < off+n; page++ {
		f.pages[page] = true
	}
}

func (f *cachingFile) ReadAt(p []byte, off int64) (int, error) {
	if !f.Cached(off, int64(len(p))) {
		f.fs.unscheduled++
	}
	return f.File.ReadAt(p, off)
}

func (f *cachingFile) StartWriteBack(_, _ int64) {}

func (f *cachingFile) WriteBack(_, _ int64) error {
	if do := f.fs.writingBack; do != nil {
		f.fs.writingBack = nil
		do()
	}
	return nil
}

// coldLog returns a log with so many batches of that size, none of them cached.
func coldLog(t *testing.T, batches, size int) (*cachingFS, *Dir, *Log) {
	f := &cachingFS{Mem: disk.NewMem(1)}
	initDir(t, f, "data")
	d := openTestDir(t, f, "data", DirOptions{NoPreallocation: true})

	l, err := d.Open(ID{Topic: "t"}, Options{SegmentBytes: 1 << 20}, nil)
	must(t, err)
	for range batches {
		appendOne(t, l, valueBatch(t, strings.Repeat("v", size)), false)
	}
	must(t, l.Sync())
	return f, d, l
}

func TestColdReadsWaitForTheSchedulerAndWarmOnesDoNot(t *testing.T) {
	for _, mode := range []ReadMode{ReadBytes, ReadRanges, ReadSmallRanges} {
		for _, c := range []struct{ batches, size, max int }{{200, 10_000, 1 << 20}, {200, 10_000, 25_000}, {4, 700_000, 20_000}} {
			f, d, l := coldLog(t, c.batches, c.size)

			for range 2 {
				var s Slice
				for at := int64(0); at < int64(c.batches); at = max(at+1, s.NextOffset()) {
					must(t, l.Read(&s, at, int64(c.batches), c.max, true, mode.As(iosched.Consume)))
					if file, off, n := s.File(); file != nil && !file.(disk.Loader).Cached(off, int64(n)) {
						t.Fatalf("mode %d, %+v: sendfile would read offset %d from the disk", mode, c, at)
					}
				}
				s.Release()

				if granted := d.device.Stats().Bytes[iosched.Consume]; granted != l.Size() || f.unscheduled > 0 {
					t.Errorf("mode %d, %+v: %d of %d bytes were granted; %d reads did not ask",
						mode, c, granted, l.Size(), f.unscheduled)
				}
			}
		}
	}
}

func TestViewsAreReadInTheBackground(t *testing.T) {
	f, d, l := coldLog(t, 200, 10_000)
	l.SetHighWatermark(200)

	v := l.View()
	defer v.Close()
	must(t, v.Read(0, func(record.Batch) error { return nil }))

	if granted := d.device.Stats().Bytes[iosched.Bulk]; granted != l.Size() || f.unscheduled > 0 {
		t.Errorf("%d of %d bytes were granted, and %d reads did not ask", granted, l.Size(), f.unscheduled)
	}
}

func TestACommitDoesNotWaitBehindACheckpointOfItsLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, d, l := coldLog(t, 1, 10)
		whole := d.device.Acquire(iosched.Bulk, d.device.Stats().Window)
		rest := d.device.Acquire(iosched.Bulk, iosched.OperationBytes)

		done := make(chan error, 1)
		go func() { done <- d.checkpoints.write([]*Log{l}) }()
		synctest.Wait()

		appendOne(t, l, valueBatch(t, "v"), false)
		must(t, l.Sync())
		if len(done) > 0 {
			t.Error("the checkpoint did not wait for the scheduler")
		}

		whole.Done()
		rest.Done()
		must(t, <-done)
	})
}

func TestASyncInTheBackgroundClaimsOnlyWhatItMadeDurable(t *testing.T) {
	add := func(l *Log, size int) { appendOne(t, l, valueBatch(t, strings.Repeat("v", size)), false) }

	for name, c := range map[string]struct {
		meanwhile func(l *Log)
		flushed   int64
	}{
		"an append":     {func(l *Log) { add(l, 3000) }, 3},
		"a new segment": {func(l *Log) { add(l, 600_000); add(l, 600_000) }, 3},
		"a commit":      {func(l *Log) { add(l, 3000); must(t, l.Sync()); add(l, 3000) }, 4},
		"a truncation":  {func(l *Log) { must(t, l.Truncate(2)); add(l, 5000); add(l, 5000) }, 4},
	} {
		f, d, l := coldLog(t, 1, 10)
		add(l, 3000)
		add(l, 3000)

		f.writingBack = func() { c.meanwhile(l) }
		must(t, d.checkpoints.write([]*Log{l}))
		if got := l.Bounds().Flushed; got != c.flushed {
			t.Errorf("during %s: flushed up to %d", name, got)
		}

		for seed := range uint64(10) {
			crashed := f.Clone(seed)
			crashed.Crash()

			again, err := openTestDir(t, crashed, "data", DirOptions{}).Open(ID{Topic: "t"}, Options{}, nil)
			must(t, err)

			var s Slice
			for at := range c.flushed {
				if err := again.Read(&s, at, at+1, 1, true, ReadBytes); err != nil || s.Len() == 0 {
					t.Fatalf("during %s, disk %d: offset %d is lost; %v", name, seed, at, err)
				}
			}
			s.Release()
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
