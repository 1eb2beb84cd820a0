//go:build synctests

package sim

import (
	"flag"
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var (
	simtime   = flag.Duration("simtime", time.Minute, "how long the clusters run under faults, in virtual time")
	firstSeed = flag.Uint64("seed", 1, "the seed of the first cluster")
	eachTime  = flag.Duration("each", time.Minute, "how long each cluster runs")
	verbose   = flag.Bool("say", false, "print faults as they happen")
	plain     = flag.Bool("plain", false, "leave out transactions, share groups and streams groups, which take most of the time")
	only      = flag.String("faults", "", "only these faults of operators, separated by commas, such as oldCopy,absence")
	limits    = flag.Bool("limits", false, "start offsets, sequence numbers and producer epochs near their limits in all runs")
	balanced  = flag.Bool("balanced", false, "hasten the balancer and drain nodes in all runs")
	queued    = flag.Bool("queues", false, "run delayed records and share groups with retries in all runs")
	tiered    = flag.Bool("tiered", false, "keep the topics in a store that fails, in all runs")
	lookedUp  = flag.Bool("lookups", false, "compare lookups by key with scans in all runs")
	wals      = flag.Bool("wal", false, "give the write-ahead logs a volume of their own in all runs, with no faults but its own")
	clocks    = flag.Bool("clocks", false, "give the nodes clocks that differ and jump, in all runs")
	erased    = flag.Bool("erasures", false, "erase records in all runs")
	small     = flag.Bool("small", false, "set the nodes' limits so low that they are reached, in all runs")
	growing   = flag.Bool("growing", false, "add partitions to a topic with keys, in all runs")
	repeating = flag.Bool("duplicates", false, "send ids again to a topic with a window, in all runs")
	keep      = flag.Bool("keep", false, "save histories and logs also when nothing fails")
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(400) // there is little memory to collect, and a lot of time to save
	m.Run()
}

// TestClustersKeepWhatTheyAcknowledged runs clusters under random faults, as many at a time as there are processors. When
// one fails, its history and its nodes' logs are saved, and no further ones begin.
func TestClustersKeepWhatTheyAcknowledged(t *testing.T) {
	var begun, ended atomic.Int64
	var failed atomic.Bool
	count := int64((*simtime + *eachTime - 1) / *eachTime)
	t.Run("clusters", func(t *testing.T) {
		for i := range runtime.GOMAXPROCS(0) {
			t.Run(fmt.Sprint(i+1), func(t *testing.T) {
				t.Parallel()
				defer func() { failed.CompareAndSwap(false, t.Failed()) }() // a failed bubble ends its test
				for n := begun.Add(1); n <= count && !failed.Load(); n = begun.Add(1) {
					synctest.Test(t, func(t *testing.T) { simulate(t, *firstSeed+uint64(n)-1) })
					ended.Add(1)
					runtime.GC() // pools keep a cluster alive for two collections, which would become ever rarer
				}
			})
		}
	})
	t.Logf("%d clusters ran under faults for %s each without an anomaly, from seed %d on", ended.Load(), *eachTime, *firstSeed)
}

// simulate runs one cluster.
func simulate(t *testing.T, seed uint64) {
	r := newRun(seed, seed%3 != 0)
	if err := r.chooseOperator(*only); err != nil {
		t.Fatal(err)
	}
	if *balanced || *only == "" && seed%11 < 4 {
		r.hastenBalancer()
	}
	if *tiered || *only == "" && seed%13%3 == 2 {
		r.tier()
	}
	if *wals {
		r.faults = nil
	}
	if *wals || *only == "" && seed%17%3 == 2 {
		r.separateWALs()
	}
	r.limits = *limits || seed%7%3 == 1
	if *queued || !*plain && seed%5 == 2 {
		r.queues = newQueues(r.load)
		r.expiring = newExpiring(r.load)
	}
	if *lookedUp || !*plain && seed%29%3 == 1 {
		r.lookups = newLookups(r.load)
	}
	if *clocks || *only == "" && seed%19%3 == 2 {
		r.skewClocks()
	}
	if *small || *only == "" && seed%23%4 == 1 {
		r.shrinkLimits()
	}
	if *erased || !*plain && seed%31%3 == 2 {
		r.eraser = newEraser(r.load)
	}
	if *growing || !*plain && *only == "" && seed%29%5 == 3 {
		r.grower = newGrower(r)
	}
	if *repeating || !*plain && seed%37%3 == 1 {
		r.duplicates = newDuplicates(r)
	}
	if *verbose {
		r.tell = os.Stderr
	}
	if *plain {
		r.transactions, r.sharers, r.counters = false, 0, 0
	}
	problems := r.run(*eachTime)
	for _, p := range problems {
		t.Errorf("seed %d: %s", seed, p)
	}
	if len(problems) > 0 {
		t.Logf("the same faults again: make sim SIMTIME=%s SEED=%d SIMFLAGS='-plain=%t -limits=%t -balanced=%t "+
			"-queues=%t -lookups=%t -erasures=%t -tiered=%t -wal=%t -clocks=%t -small=%t -growing=%t -duplicates=%t -faults=%s'",
			*eachTime, seed, *plain, *limits, *balanced, *queued, *lookedUp, *erased, *tiered, *wals, *clocks, *small, *growing,
			*repeating, *only)
	}
	if len(problems) > 0 || *keep {
		dir, err := r.save()
		t.Logf("the history and the nodes' logs are in %s (%v)", dir, err)
	}
	t.Log(r.said[len(r.said)-1])
}

// TestTheSimulatorCatchesMutants runs clusters and clients that break a promise, and expects that the history tells.
func TestTheSimulatorCatchesMutants(t *testing.T) {
	lost := []string{"lost-write", "inconsistent-offsets", "unseen"}
	for name, m := range map[string]struct {
		durable bool
		faults  []fault
		change  func(r *run)
		// At least one of these anomalies must be found.
		anomalies []string
	}{
		"the write-ahead log is not synced": {true, []fault{powerOffAll}, func(r *run) {
			for _, m := range r.c.Machines {
				m.Lies = "klamm.wal/"
			}
		}, lost},
		"acknowledged from the page cache, and then no power": {false, []fault{powerOffAll}, func(*run) {}, lost},
		"acknowledged before replication": {true, []fault{isolate, kill}, func(r *run) {
			r.load.producer = []kgo.Opt{kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite()}
		}, lost},
		"retries without idempotence": {true, []fault{isolate, kill, slow}, func(r *run) {
			r.load.producer = []kgo.Opt{kgo.DisableIdempotentWrite()}
		}, []string{"duplicate"}},
	} {
		t.Run(name, func(t *testing.T) {
			catch(t, m.anomalies, func(seed uint64) []string {
				r := newRun(seed, m.durable)
				r.faults, r.careful = m.faults, false
				m.change(r)
				return r.run(30 * time.Second)
			})
		})
	}
}
