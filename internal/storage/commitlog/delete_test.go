package commitlog

import (
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/storage/commitlog/journal"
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
	err := d.checkpoints.write(logs)
	size := func() int64 {
		info, err := m.Stat("data/" + journal.FileName)
		must(t, err)
		return info.Size()
	}
	for start := size(); err == nil && size() < start+4096; {
		err = d.checkpoints.write(logs[1:])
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
	if err := d.checkpoints.write(logs[1:]); err != nil {
		t.Fatal(err)
	}
}

// failDeletion deletes a log while the journal cannot be written. The journal has an old unit of it, and the log ends at 3.
func failDeletion(t *testing.T) (*disk.Mem, *Dir, ID) {
	m, d, l, id := oneLog(t)
	appendOne(t, l, batch(t, plain(), 1, 1, 100), true)
	if err := d.checkpoints.write([]*Log{l}); err != nil {
		t.Fatal(err)
	}
	appendOne(t, l, batch(t, plain(), 1, 2, 100), true)

	m.Fail(func(o disk.Op, path string) error {
		if o == disk.OpWrite && strings.HasSuffix(path, journal.FileName) {
			return disk.ErrFull
		}
		return nil
	})
	defer m.Fail(nil)
	if err := d.Delete(id); !errors.Is(err, disk.ErrFull) {
		t.Fatalf("the deletion returns %v", err)
	}
	return m, d, id
}

func TestALogThatCouldNotBeDeletedIsReadAgain(t *testing.T) {
	for _, restart := range []bool{false, true} {
		m, d, id := failDeletion(t)
		if restart {
			if err := errors.Join(d.stop(), d.Close()); err != nil {
				t.Fatal(err)
			}
			d = openTestDir(t, m, "data", DirOptions{})
		}

		l, err := d.Open(id, DefaultOptions(), nil)
		if err != nil {
			t.Fatal(err)
		}
		d.retryRemovals()
		if l.Bounds().End != 3 || l.deleted() {
			t.Errorf("restart=%t: the log ends at %d; deleted: %t", restart, l.Bounds().End, l.deleted())
		}
		d.Close()
	}
}

func TestADeletionEndsOnceTheDiskHasRoom(t *testing.T) {
	_, d, _ := failDeletion(t)
	defer d.Close()

	d.retryRemovals()
	if found := d.Found(); len(found) > 0 {
		t.Errorf("the directory still has %v", found)
	}
}
