package disk

import (
	"bytes"
	"path/filepath"
	"testing"
)

// What the page cache has depends on the machine, so this checks only what holds on every one.
func TestLoadsAndPartialSyncsLeaveAFileAsItIs(t *testing.T) {
	file, err := OS().Create(filepath.Join(t.TempDir(), "f"))
	if err != nil {
		t.Fatal(err)
	}
	f := file.(*osFile)

	want := bytes.Repeat([]byte("0123456789"), 100_000)
	if _, err := f.WriteAt(want, 0); err != nil {
		t.Fatal(err)
	}

	f.StartWriteBack(0, 5000)
	if err := f.SyncPrefix(300_001); err != nil {
		t.Fatal(err)
	}
	if f.syncsRanges() && f.wrote.Load() == 0 {
		t.Error("the whole file counts as durable, so it could lose its descriptor without an fsync")
	}

	allocations := testing.AllocsPerRun(10, func() {
		f.Load(1, 2<<20)
		f.Cached(1, 1000)
	})
	got := make([]byte, len(want)+1)
	if n, _ := f.ReadAt(got, 0); !bytes.Equal(got[:n], want) || allocations > 0 {
		t.Errorf("%d bytes, %v allocations", n, allocations)
	}

	if err := f.Close(); err != nil || f.SyncPrefix(1) == nil {
		t.Errorf("a closed file can be synced; %v", err)
	}
}
