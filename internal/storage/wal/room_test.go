package wal

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/storage/disk"
)

// runningLog returns a log of 1 MiB that has a file, and runs until the test ends.
func runningLog(t *testing.T, settleAll func([]Owner, bool) error) *Log {
	return runningLogOf(t, 1<<20, settleAll)
}

func runningLogOf(t *testing.T, maxBytes int64, settleAll func([]Owner, bool) error) *Log {
	w := New(disk.NewMem(1), "d", Options{
		MaxBytes: maxBytes, FirstFile: 64 << 10, LastFile: 64 << 10, SettleAll: settleAll,
		Space: func(int64) bool { return true }, Fail: func(err error) { t.Error(err) },
	})
	w.Keep()

	ctx, cancel := context.WithCancel(context.Background())
	var run sync.WaitGroup
	run.Go(func() { w.Run(ctx) })
	t.Cleanup(func() {
		cancel()
		run.Wait()
	})

	synctest.Wait()
	return w
}

// flood adds four times what the log holds, and returns how many entries it has refused.
func flood(w *Log) (refused int) {
	owners, data := make([]owner, 50), strings.Repeat("x", 4000)
	for i := range 1000 {
		w.AwaitRoom()
		if !add(w, &owners[i%len(owners)], int64(i), data) {
			refused++
		}
		w.Commit()
	}
	return refused
}

func TestWritersWaitForOwnersThatSettleSlowly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var overdue, grouped atomic.Bool
		w := runningLog(t, func(owners []Owner, late bool) error {
			overdue.CompareAndSwap(false, late)
			grouped.CompareAndSwap(false, len(owners) > 1)
			<-time.After(10 * time.Millisecond)
			return nil
		})

		if refused := flood(w); refused > 0 || !overdue.Load() || !grouped.Load() {
			t.Errorf("%d entries were refused; turns were overdue: %t, and shared: %t", refused, overdue.Load(), grouped.Load())
		}
	})
}

func TestWritersDoNotWaitForOwnersThatCannotSettle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := runningLog(t, func([]Owner, bool) error { return errors.New("no file descriptor") })

		began := time.Now()
		if refused := flood(w); refused == 0 || time.Since(began) > 0 || w.First() != 1 {
			t.Errorf("%d entries were refused in %v, and commits count from %d on", refused, time.Since(began), w.First())
		}
	})
}

func TestWritersDoNotWaitForGoodWhenTheDiskHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hung := make(chan struct{})
		defer close(hung)

		w := runningLog(t, func([]Owner, bool) error {
			<-hung
			return nil
		})

		began := time.Now()
		if refused := flood(w); refused == 0 || time.Since(began) > 2*maxWait || w.First() != 1 {
			t.Errorf("%d entries were refused in %v, and commits count from %d on", refused, time.Since(began), w.First())
		}
	})
}

func TestFilesForLargeCommitsGetNoZeros(t *testing.T) {
	for size, zeroed := range map[int64]bool{largeRound / 4: true, largeRound: false} {
		m := disk.NewMem(1)
		w := newLog(t, m, "d")
		w.roundSize = size

		wrote := false
		m.Fail(func(op disk.Op, _ string) error {
			wrote = wrote || op == disk.OpWrite
			return nil
		})
		if err := w.create(1 << 20); err != nil || wrote != zeroed {
			t.Errorf("with commits of %d bytes, zeros were written: %t; %v", size, wrote, err)
		}
	}
}

func TestWritersOfASmallLogDoNotWaitForATurnThatIsNotDue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := runningLogOf(t, 192<<10, func([]Owner, bool) error { return nil })

		began, only := time.Now(), new(owner)
		for i := range 100 {
			w.AwaitRoom()
			add(w, only, int64(i), strings.Repeat("x", 4000))
			w.Commit()
		}
		if waited := time.Since(began); waited >= maxWait {
			t.Errorf("the writers waited %v on an idle disk", waited)
		}
	})
}
