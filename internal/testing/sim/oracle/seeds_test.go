//go:build synctests

package oracle

import (
	"flag"
	"fmt"
	"regexp"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

var (
	firstSeed = flag.Uint64("seed", 1, "the seed of the first scenario")
	seeds     = flag.Int64("seeds", 20, "how many scenarios run")
	duration  = flag.Duration("for", 0, "start scenarios for this long in real time, whatever -seeds says")
	only      = flag.String("only", "", "run only the scenarios whose description matches this regular expression")
	except    = flag.String("except", "^$", "leave out the scenarios whose description matches this regular expression")
	verbose   = flag.Bool("say", false, "print the journal of each scenario")
)

// TestSeeds runs the scenarios of consecutive seeds, as many at a time as there are processors.
func TestSeeds(t *testing.T) {
	wanted, unwanted := regexp.MustCompile(*only), regexp.MustCompile(*except)
	began := time.Now()
	var started int64
	var failed atomic.Int64

	scenarios := make(chan *scenario)
	var workers sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for s := range scenarios {
				passed := t.Run(fmt.Sprint(s.seed), func(t *testing.T) {
					journal := check(t, s, fmt.Sprintf("make oracle SEED=%d SEEDS=1", s.seed))
					if *verbose {
						t.Log("\n", journal)
					}
				})
				if !passed {
					failed.Add(1)
				}
			}
		})
	}

	for seed := *firstSeed; *duration == 0 && started < *seeds || time.Since(began) < *duration; seed++ {
		if s := newScenario(seed); wanted.MatchString(s.String()) && !unwanted.MatchString(s.String()) {
			scenarios <- s
			started++
		}
	}
	close(scenarios)
	workers.Wait()

	t.Logf("%d of %d scenarios have failed, from seed %d on", failed.Load(), started, *firstSeed)
}
