//go:build race

package race

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// A detector whose threads share one context for a bubble's timers corrupts it. This test makes that crash almost certain, while
// other tests in a bubble would hit it rarely.
func TestTheDetectorSurvivesTimersThatFireInParallel(t *testing.T) {
	const goroutines, timers = 4, 50_000

	synctest.Test(t, func(t *testing.T) {
		var fired atomic.Int64
		var wg sync.WaitGroup

		for range goroutines {
			wg.Go(func() {
				for range timers {
					<-time.After(0)
					fired.Add(1)
				}
			})
		}
		wg.Wait()

		if got := fired.Load(); got != goroutines*timers {
			t.Errorf("%d timers fired, want %d", got, goroutines*timers)
		}
	})
}
