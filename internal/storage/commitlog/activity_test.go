package commitlog

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/storage/commitlog/journal"
)

// rested runs a test with a directory whose next round of maintenance is nine seconds away.
func rested(t *testing.T, test func(t *testing.T, d *Dir, l *Log)) {
	synctest.Test(t, func(t *testing.T) {
		_, d, l, _ := oneLog(t)
		stop := run(t, d)
		defer func() { _ = stop() }() // a test may let it fail
		appendOne(t, l, batch(t, plain(), 1, 1, 100), true)

		time.Sleep(dormantInterval + time.Second)
		if d.activity.state.Load() != dormant {
			t.Fatal("the directory is not dormant")
		}
		test(t, d, l)
	})
}

func TestADirectoryThatWasMovedWhileDormantTakesNoRecord(t *testing.T) {
	rested(t, func(t *testing.T, d *Dir, l *Log) {
		if err := d.fs.Rename(d.path, "elsewhere"); err != nil {
			t.Fatal(err)
		}
		if err := l.Append([]*Entry{{Records: batch(t, plain(), 1, 1, 100)}}, 0, time.Now()); err == nil || d.Err() == nil {
			t.Errorf("the append has returned %v, and the directory's error is %v", err, d.Err())
		}
	})
}

func TestAHighWatermarkIsStoredInTimeWhileDormant(t *testing.T) {
	rested(t, func(t *testing.T, d *Dir, l *Log) {
		l.StoreHighWatermark(1)
		time.Sleep(time.Second)
		if _, err := d.fs.Stat(d.path + "/" + journal.WatermarksFile); err != nil {
			t.Error(err)
		}
	})
}
