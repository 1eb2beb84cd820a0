//go:build synctests

package sim

import (
	"flag"
	"fmt"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

var realtime = flag.Duration("for", 0, "begin new mirrored runs for this long in real time, whatever -simtime says")

// TestMirrorsCopyWhatTheirSourcesKeep runs pairs of clusters with a mirror between them. Each pair lasts twice as long as -each,
// and counts five times as much towards -simtime.
func TestMirrorsCopyWhatTheirSourcesKeep(t *testing.T) {
	count, deadline := int64((*simtime+5**eachTime-1)/(5**eachTime)), time.Now().Add(*realtime)
	var begun, ended atomic.Int64
	var failed atomic.Bool
	var mu sync.Mutex
	steps := map[string]int{}

	t.Run("pairs", func(t *testing.T) {
		for i := range runtime.GOMAXPROCS(0) {
			t.Run(fmt.Sprint(i+1), func(t *testing.T) {
				t.Parallel()
				defer func() { failed.CompareAndSwap(false, t.Failed()) }() // a failed bubble ends its test

				for n := begun.Add(1); (n <= count || time.Now().Before(deadline)) && !failed.Load(); n = begun.Add(1) {
					synctest.Test(t, func(t *testing.T) {
						done := simulateMirror(t, *firstSeed+uint64(n)-1)

						mu.Lock()
						defer mu.Unlock()
						for step, times := range done {
							steps[step] += times
						}
					})
					ended.Add(1)
					runtime.GC()
				}
			})
		}
	})
	t.Logf("%d pairs of clusters ran under faults without an anomaly, from seed %d on: %v", ended.Load(), *firstSeed, steps)
}

// simulateMirror runs one pair, and returns how often each step was taken.
func simulateMirror(t *testing.T, seed uint64) map[string]int {
	m := newMirrorRun(seed)
	if *verbose {
		m.notes.tell, m.old.tell, m.home.tell = os.Stderr, os.Stderr, os.Stderr
	}

	problems := m.run(2 * *eachTime)
	for _, p := range problems {
		t.Errorf("seed %d: %s", seed, p)
		t.Logf("the same faults again: make sim SIMTIME=%s SEED=%d SIMFLAGS='-run MirrorsCopy -each=%[1]s'", *eachTime, seed)
	}
	if len(problems) > 0 || *keep {
		dir, err := m.save()
		t.Logf("the steps, the faults and the logs are in %s (%v)", dir, err)
	}

	t.Logf("seed %d: %v", seed, m.done)
	return m.done
}
