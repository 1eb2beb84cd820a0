package wal

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/klamm/klamm/internal/storage/disk"
)

// largeLog returns a log on a real disk whose first file holds many large rounds.
func largeLog(t *testing.T) (*Log, string) {
	dir := t.TempDir()
	w := New(disk.OS(), dir, Options{
		MaxBytes:  maxFile,
		FirstFile: maxFile,
		LastFile:  maxFile,
		Space:     func(int64) bool { return true },
		Fail:      func(err error) { t.Error(err) },
	})
	t.Cleanup(w.Close)

	for w.Keep() {
	}
	return w, dir
}

func TestRoundsOfAllSizesKeepTheirEntries(t *testing.T) {
	w, dir := largeLog(t)
	random := rand.NewChaCha8([32]byte{1})
	largest := maxRound - roundHead - entryHead - len("head ")

	var o owner
	var want []string
	for _, sizes := range [][]int{{10}, {10, smallRound, 10}, {20}, {largest}, {smallRound / 2, smallRound / 2}, {30}} {
		for _, size := range sizes {
			data := make([]byte, size)
			_, _ = random.Read(data)

			want = append(want, string(data))
			if !add(w, &o, int64(len(want)), string(data)) {
				t.Fatalf("an entry of %d bytes was refused", size)
			}
		}
		w.Commit()
	}

	if got, damaged := entries(t, disk.OS(), dir); damaged != nil || !slices.Equal(got, want) {
		t.Fatalf("found %d entries that differ from the %d added; damage: %v", len(got), len(want), damaged)
	}
}

func TestLargeRoundsAllocateNothing(t *testing.T) {
	w, _ := largeLog(t)
	head, batch := []byte("head"), [][]byte{make([]byte, 60<<10)}

	var o owner
	commit := func() {
		for range 24 {
			if !w.Add(&o, &o.place, Mark{}, head, batch, len(batch[0])) {
				t.Fatal("refused")
			}
		}
		w.Commit()
	}

	commit() // the first two rounds are new
	if n := testing.AllocsPerRun(5, commit); n > 0 {
		t.Errorf("a round of 1.4 MiB takes %v allocations", n)
	}
}
