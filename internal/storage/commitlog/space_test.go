package commitlog

import (
	"testing"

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

	d.lookAtSpace()
	if total, free := d.Usage(); d.Full() || d.Short() > 0 || total != -1 || free != -1 {
		t.Fatalf("full: %t, short of %d bytes, %d of %d bytes free", d.Full(), d.Short(), free, total)
	}
	if !d.wal.Keep() {
		t.Error("the write-ahead log gets no file")
	}

	d.setFull(disk.ErrFull)
	d.lookAtSpace()
	if d.Full() {
		t.Error("appends are not tried again after one has failed")
	}
}
