package commitlog

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/storage/disk"
)

// sizeless is a file system that reports no size, as ramfs does.
type sizeless struct{ *disk.Mem }

func (sizeless) Free(string) (total, free int64, err error) { return 0, 0, nil }

func TestAFileSystemWithoutASizeIsFullOnlyWhileWritesFail(t *testing.T) {
	m := disk.NewMem(1)
	initDir(t, m, "data")
	d, err := OpenDir(sizeless{m}, "data", DirOptions{Logger: quiet, BallastBytes: 1 << 10})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()

	d.space.Check()
	if total, free := d.Usage(); d.Full() || d.Short() > 0 || total != -1 || free != -1 {
		t.Fatalf("full: %t, short of %d bytes, %d of %d bytes free", d.Full(), d.Short(), free, total)
	}
	if !d.wal.Keep() {
		t.Error("the write-ahead log gets no file")
	}

	d.space.SetFull(disk.ErrFull)
	d.space.Check()
	if d.Full() {
		t.Error("appends are not tried again after one has failed")
	}
}

func TestAFullDiskFreesDeletedFilesWhateverTheirDelay(t *testing.T) {
	const capacity, minFree = 4 << 20, 1 << 20

	o := DefaultOptions()
	o.SegmentBytes, o.FileDeleteDelayMs = 128<<10, 3_600_000
	o.FlushBeforeAck = false

	trim := func(_ *Dir, l *Log) error {
		l.SetHighWatermark(l.Bounds().End)
		return l.AdvanceStart(l.Bounds().End)
	}
	remove := func(d *Dir, l *Log) error { return d.Delete(l.ID()) }

	for name, c := range map[string]struct {
		free  func(*Dir, *Log) error
		early bool // before the disk is full
	}{
		"segments":                  {free: trim},
		"segments deleted earlier":  {free: trim, early: true},
		"partition":                 {free: remove},
		"partition deleted earlier": {free: remove, early: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := disk.NewMem(1)
				m.SetCapacity(capacity)
				initDir(t, m, "data")
				d := openTestDir(t, m, "data", DirOptions{MinFree: minFree, BallastBytes: -1, NoPreallocation: true})
				stop := run(t, d)
				defer func() { must(t, stop()) }()

				write := func(topic string, bytes int64) *Log {
					l, err := d.Open(ID{Topic: topic}, o, nil)
					must(t, err)
					for l.Size() < bytes {
						appendOne(t, l, batch(t, plain(), 1, 1, 32<<10), false)
					}
					return l
				}
				awaitCheck := func() {
					time.Sleep(time.Second)
					synctest.Wait()
				}

				old := write("old", capacity/2)
				if c.early {
					must(t, c.free(d, old))
					awaitCheck()
					if _, free := d.Usage(); free > capacity/2 {
						t.Fatalf("%d bytes are free, although the disk had room for the deleted files", free)
					}
				}

				current := write("current", capacity/2-minFree)
				if !c.early {
					awaitCheck()
					if !d.Full() {
						t.Fatal("the disk is not full")
					}
					must(t, c.free(d, old))
				}

				awaitCheck()
				if _, free := d.Usage(); d.Full() || free < capacity/2 {
					t.Fatalf("full: %t, with %d bytes free", d.Full(), free)
				}
				appendOne(t, current, batch(t, plain(), 1, 1, 100), false)
			})
		})
	}
}
