package commitlog

import (
	"testing"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog/journal"
	"github.com/klamm/klamm/internal/storage/disk"
)

// appendInEpoch appends n records as a follower does, one in each batch.
func appendInEpoch(t *testing.T, l *Log, epoch int32, n int) {
	t.Helper()
	for range n {
		b := record.Batch(batch(t, plain(), 1, 1, 10))
		b.SetBaseOffset(l.Bounds().End)
		b.SetLeaderEpoch(epoch)
		if err := l.AppendAsFollower(b); err != nil {
			t.Fatal(err)
		}
	}
}

func TestStoredHighWatermarkAfterACrash(t *testing.T) {
	for _, c := range []struct {
		name string
		then func(t *testing.T, m *disk.Mem, l *Log)
		want int64
	}{
		{"kill", func(*testing.T, *disk.Mem, *Log) {}, 8},
		{"loss of power", func(t *testing.T, m *disk.Mem, l *Log) {
			must(t, l.flusher.settle())
			m.Crash()
		}, 8},
		{"shorter log", func(t *testing.T, _ *disk.Mem, l *Log) { must(t, l.Truncate(6)) }, 6},
		{"other records at these offsets", func(t *testing.T, _ *disk.Mem, l *Log) {
			must(t, l.Truncate(0))
			appendInEpoch(t, l, 4, 10)
		}, 0},
		{"damaged file", func(t *testing.T, m *disk.Mem, _ *Log) { change(t, m, "data/"+journal.WatermarksFile, 4, flip(3)) }, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := disk.NewMem(1)
			initDir(t, m, "data")
			d, l, _ := restart(t, m, Options{})
			appendInEpoch(t, l, 3, 10)
			for _, hw := range []int64{5, 8} { // a new file, then an append
				l.StoreHighWatermark(hw)
				d.storeWatermarks()
			}
			c.then(t, m, l)
			for range 2 {
				_ = d.Close()
				if d, l, _ = restart(t, m, Options{}); l.HighWatermark() != c.want {
					t.Fatalf("bounds %+v, want a high watermark of %d", l.Bounds(), c.want)
				}
			}
		})
	}
}

func TestOnlyMovedWatermarksOfReplicatedLogsAreWritten(t *testing.T) {
	m := disk.NewMem(1)
	initDir(t, m, "data")
	d, l, _ := restart(t, m, Options{})
	appendInEpoch(t, l, 3, 10)
	l.StoreHighWatermark(5)
	d.storeWatermarks()
	before := m.Ops()
	l.StoreHighWatermark(5)
	l.SetHighWatermark(8)
	if d.storeWatermarks(); m.Ops() != before {
		t.Errorf("%d calls of the disk, want none", m.Ops()-before)
	}
}
