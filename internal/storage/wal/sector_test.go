package wal

import (
	"fmt"
	"slices"
	"testing"

	"github.com/klamm/klamm/internal/storage/disk"
)

func TestATornSectorHoldsNoEarlierCommit(t *testing.T) {
	for _, sector := range []int{512, 2048, 4096} {
		m := disk.NewMem(1)
		m.SetSectors(sector, func(string) bool { return true })
		w := newLog(t, m, "d")

		var o owner
		var acked []string
		var crashed []*disk.Mem
		for i := range 3 {
			crashed = nil
			m.OnChange(func(clone func(uint64) *disk.Mem) {
				for seed := range uint64(100) {
					crashed = append(crashed, clone(seed))
				}
			})
			add(w, &o, int64(i), fmt.Sprint(i))
			w.Commit()

			for _, c := range crashed {
				c.Crash()
				got, damaged := entries(t, c, "d")
				if damaged != nil || len(got) < len(acked) || !slices.Equal(got[:len(acked)], acked) {
					t.Fatalf("with sectors of %d bytes, %q is left of %q: %v", sector, got, acked, damaged)
				}
			}
			acked = append(acked, fmt.Sprint(i))
		}
	}
}

// Releases up to 0.4 wrote for sectors of 512 bytes on every disk, and a directory may be copied to another disk.
func TestALogIsReadOnADiskWithOtherSectors(t *testing.T) {
	for written, read := range map[int]int{512: 4096, 4096: 512} {
		m := disk.NewMem(1)
		m.SetSectors(written, nil)
		w := newLog(t, m, "d")
		var o owner
		want := []string{"a", "b", "c"}
		for i, s := range want {
			add(w, &o, int64(i), s)
			w.Commit()
		}

		m.SetSectors(read, nil)
		if got, damaged := entries(t, m, "d"); !slices.Equal(got, want) || damaged != nil {
			t.Errorf("written with sectors of %d bytes: %q, %v", written, got, damaged)
		}
	}
}
