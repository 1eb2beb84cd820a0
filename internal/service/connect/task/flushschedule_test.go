package task

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

func TestTheEndOfABacklogIsFlushedEarlyOnceInAnInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		schedule, began := newFlushSchedule(), time.Now()

		var flushes []time.Duration
		for _, records := range []int{1, 10, 3, 0, 10, 0, 3, 0} {
			if records == 0 {
				time.Sleep(schedule.pollTimeout())
			}

			schedule.observe(records, 10)
			if schedule.isDue() {
				_ = schedule.run(func() error {
					flushes = append(flushes, time.Since(began))
					return nil
				})
			}
		}

		if got, want := fmt.Sprint(flushes), "[0s 50ms 1.05s 2.05s]"; got != want {
			t.Errorf("flushed at %s, want %s", got, want)
		}
	})
}
