//go:build race

package race

import (
	"go/version"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// In Go 1.26, the threads that fire a bubble's timers share one context of the detector and corrupt it. This test makes that
// crash almost certain, while other tests in a bubble hit it rarely. CI does not allow the skip, so it notices such a toolchain.
func TestTheDetectorSurvivesTimersThatFireInParallel(t *testing.T) {
	if version.Lang(runtime.Version()) == "go1.26" {
		t.Skip("with -race, Go 1.26 can crash in any test that uses synctest; run make race, which uses a newer Go")
	}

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
