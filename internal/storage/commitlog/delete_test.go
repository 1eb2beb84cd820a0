package commitlog

import (
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/storage/disk"
)

// TestDeletingWhileFlushingStopsNothing deletes logs in the middle of their
// flushes and checkpoints: a file that is gone because its log was deleted is no
// failure of the directory.
func TestDeletingWhileFlushingStopsNothing(t *testing.T) {
	dir := t.TempDir()
	initDir(t, disk.OS(), dir)
	d := openTestDir(t, disk.OS(), dir, DirOptions{CheckpointBytes: 1})
	stop := run(t, d)
	o := DefaultOptions()
	o.FlushBeforeAck, o.FileDeleteDelayMs = true, 0
	var wg sync.WaitGroup
	for p := range int32(8) {
		wg.Go(func() {
			id := ID{Topic: "t", Partition: p}
			for range 40 {
				l, err := d.Open(id, o, nil)
				if err != nil {
					t.Error(err)
					return
				}
				for range 3 {
					if err := l.Append([]*Entry{{Records: batch(t, plain(), 1, 1, 100)}}, 0, time.Now()); err != nil {
						t.Error(err)
						return
					}
				}
				if err := d.Delete(id); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()
	if err := d.Err(); err != nil {
		t.Errorf("the directory failed: %v", err)
	}
	if err := stop(); err != nil {
		t.Errorf("the directory ended with %v", err)
	}
}

func TestATornJournalDoesNotBringADeletedLogBack(t *testing.T) {
	m := disk.NewMem(1)
	m.SetSectors(4096, notSegment)
	initDir(t, m, "data")
	d := openTestDir(t, m, "data", DirOptions{BallastBytes: -1})
	defer d.Close()

	deletedID := ID{Topic: "deleted"}
	var logs []*Log
	for _, id := range []ID{deletedID, {Topic: "other"}} {
		l, err := d.Open(id, DefaultOptions(), nil)
		if err != nil {
			t.Fatal(err)
		}
		appendOne(t, l, batch(t, plain(), 1, 1, 100), true)
		logs = append(logs, l)
	}

	// The deletion has to be in a later sector than the unit that it ends.
	err := d.checkpointNow(logs)
	for start := d.journal.end; err == nil && d.journal.end < start+4096; {
		err = d.checkpointNow(logs[1:])
	}
	if err := errors.Join(err, d.Delete(deletedID)); err != nil {
		t.Fatal(err)
	}

	m.OnChange(func(clone func(uint64) *disk.Mem) {
		for seed := range uint64(200) {
			crashed := clone(seed)
			crashed.Crash()
			after := openTestDir(t, crashed, "data", DirOptions{BallastBytes: -1})
			l, err := after.Open(deletedID, DefaultOptions(), nil)
			if err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
			if l.Bounds().End != 0 || len(l.Damage()) > 0 {
				t.Errorf("seed %d: the deleted log ends at %d, with damage %v", seed, l.Bounds().End, l.Damage())
			}
			after.Close()
		}
	})
	defer m.OnChange(nil)
	if err := d.checkpointNow(logs[1:]); err != nil {
		t.Fatal(err)
	}
}
