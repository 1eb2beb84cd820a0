package balancer

import (
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/protocol/balancing"
)

var defaultLimits = flag.Bool("default-limits", false,
	"model 300 brokers with the default limits on moves, which takes more rounds")

// grownCluster returns brokers in three racks, with 1,000 skewed partitions for every three. A tenth of them are new.
func grownCluster(t testing.TB, brokers int) *world {
	w := newWorld(t, 1, brokers-brokers/10, 3)
	w.set(balancing.KeyInterval, 20*time.Minute)
	w.addTopics(brokers / 3 * 1000)
	for i := range brokers / 10 {
		w.addBroker(fmt.Sprint("r", i%3))
	}
	w.giveDisks(0.5)
	return w
}

func TestThreeHundredBrokersSettleWithLittleCopyingAndStayStill(t *testing.T) {
	brokers := 300
	if testing.Short() {
		brokers = 60
	}

	w := grownCluster(t, brokers)
	if !*defaultLimits {
		w.set(balancing.KeyMaxMoves, 3200)
		w.set(balancing.KeyMaxMovesPerBroker, 64)
		w.set(balancing.KeyThrottle, 16*balancing.DefaultThrottle)
	}
	began := w.env.Now

	// No plan can bring all brokers within 20 % of the mean with less.
	all, mean := w.totals()
	least := 0.0
	for _, total := range all {
		least += max(0, 0.8*mean[loadBytes]-total[loadBytes])
	}

	w.settle()
	deviation, ratio := w.deviation(), float64(w.copied)/least
	t.Logf("after %s and %d moves, the worst load is %.1f %% from the mean, and %.2f times the minimum was copied",
		w.env.Now.Sub(began), w.moves, 100*deviation, ratio)
	if deviation > 0.2 || ratio > 1.3 || w.status.State != balancing.Ready || len(w.status.Unmet) > 0 {
		t.Fatalf("want at most 20 %% and 1.3 times, and the state ready; it is %s with %+v", w.status.State, w.status.Unmet)
	}

	// A rack that is lost is a third of the brokers. Its partitions still take records, so they wait for it.
	var rack []int32
	for id := int32(0); id < int32(brokers); id += 3 {
		rack = append(rack, id)
	}
	w.kill(rack...)
	w.still(2)
	w.wantUnmet(balancing.Stalled, "a third of the nodes or more are down")
	for _, id := range rack {
		w.start(id)
	}
	w.newController()
	w.still(2)

	// One broker that is lost is rebuilt by many others, and nothing else is copied.
	all, _ = w.totals()
	w.copied = 0
	w.kill(7)
	w.step()
	w.settle()
	if ratio := float64(w.copied) / all[7][loadBytes]; w.replicasOn(7) > 0 || ratio > 1.3 || w.deviation() > 0.2 {
		t.Fatalf("the lost broker has %d replicas, %.2f times its bytes were copied, and the worst load is %.1f %% from the mean",
			w.replicasOn(7), ratio, 100*w.deviation())
	}

	w.set(balancing.KeyInterval, time.Hour)
	w.noise = 0.3
	w.moves = 0
	w.copied = 0
	for range 8 {
		w.env.Now = w.env.Now.Add(8 * time.Hour)
		w.step()
	}
	share := float64(w.copied) / mean[loadBytes] / float64(brokers)
	t.Logf("three days with 30 %% noise made %d moves, which copied %.3f %% of the bytes", w.moves, 100*share)
	if share > 0.001 {
		t.Error("want at most 0.1 %")
	}
}

// BenchmarkRound joins the metadata and the reports of 300 brokers and 100,000 partitions, plans a round, and makes the status.
// With -cpu 1, its time includes the garbage collector's. It fails if a round takes more than half a second.
func BenchmarkRound(b *testing.B) {
	for _, scenario := range []struct {
		name   string
		change func(*world)
	}{
		{"new brokers", func(*world) {}},
		{"a tenth lost", func(w *world) {
			w.set(balancing.KeyFailureThreshold, 0)
			for id := range int32(30) {
				w.kill(3 * id)
			}
		}},
		{"a rack drained", func(w *world) {
			for id := int32(0); id < 300; id += 3 {
				w.drain(id, true)
			}
		}},
		{"all disks full", func(w *world) {
			for _, broker := range w.brokers {
				broker.other = broker.capacity * 4 / 5
			}
		}},
		{"all brokers stuck", func(w *world) {
			w.set(balancing.KeyExcludePrefixes, "t")
			for i, broker := range w.brokers {
				broker.capacity *= int64(1 + i%2)
			}
		}},
	} {
		b.Run(scenario.name, func(b *testing.B) {
			w := grownCluster(b, 300)
			scenario.change(w)
			w.env.Now = w.env.Now.Add(w.interval)
			w.report()

			situation := w.situation()
			for b.Loop() {
				w.machine.Finish(w.machine.Plan(w.env.Now, situation))
			}
			if took := b.Elapsed() / time.Duration(b.N); took > time.Second/2 {
				b.Errorf("a round takes %v", took)
			}
		})
	}
}
