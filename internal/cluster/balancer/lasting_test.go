package balancer

import (
	"fmt"
	"testing"

	"github.com/klamm/klamm/internal/protocol/balancing"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/slowdisk"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// evenCluster returns an idle cluster in which each broker leads 16 empty partitions.
func evenCluster(t *testing.T, brokers int) *world {
	w := newWorld(t, 1, brokers, 1)
	topic := wire.CreateTopicsRequestCreatableTopic{Name: "t", NumPartitions: int32(16 * brokers), ReplicationFactor: 3}
	w.ask(&wire.CreateTopicsRequest{Topics: []wire.CreateTopicsRequestCreatableTopic{topic}})
	w.data[w.img.Topic("t").ID] = make([]modelPartition, topic.NumPartitions)
	w.still(1)
	return w
}

// write gives the partitions that broker 0 leads one rate for the next round, and all others another.
func (w *world) write(first, others int64) {
	w.each(func(t *metadata.Topic, index int32, p *metadata.Partition, _ modelPartition) {
		data := &w.data[t.ID][index]
		data.in = others
		if p.Leader == 0 {
			data.in = first
		}
		data.bytes += data.in * int64(w.interval.Seconds())
	})
}

func TestAnEvenLoadThatBeginsUnevenlyMovesNothing(t *testing.T) {
	for _, brokers := range []int{3, 6} {
		t.Run(fmt.Sprint(brokers), func(t *testing.T) {
			w := evenCluster(t, brokers)
			w.write(1e6, 1e5)
			w.still(1)

			for range 60 {
				w.write(1e6, 1e6)
				w.still(1)
			}
		})
	}
}

func TestABurstMovesNothingWhileItsSmoothedRateFades(t *testing.T) {
	for _, steady := range []int64{0, 1e5} {
		w := evenCluster(t, 3)
		w.write(1e7, steady)
		w.still(3)
		w.write(steady, steady)
		w.still(200)
	}
}

func TestALastingDifferenceIsEvenedOut(t *testing.T) {
	w := evenCluster(t, 3)
	w.write(1e6, 1e5)
	w.still(12)
	w.wantUnmet(balancing.Ready, "has not had that for 2m0s yet")

	w.settle()
	if deviation := w.deviation(); deviation > 0.2 {
		t.Errorf("a load is %.0f %% from its share: %+v", 100*deviation, w.status)
	}
}

func TestBurstsThatRecurAreALastingDifference(t *testing.T) {
	w := evenCluster(t, 3)
	for range 13 {
		w.write(1e6, 0)
		w.step()
		w.write(0, 0)
		w.step()
	}
	if w.moves == 0 {
		t.Errorf("nothing has moved: %+v", w.status)
	}
}

func TestASlowDiskPausesEveningOutButNoDrain(t *testing.T) {
	for _, drained := range []int32{1, 2} {
		w := evenCluster(t, 5)
		w.slowDisks = slowdisk.List{{Broker: 1, Dir: dirOf(1), Aside: true}}
		w.env.Sessions.SetAside(w.slowDisks)
		w.write(1e6, 1e5)
		w.still(20)
		w.wantUnmet(balancing.Ready, "node 1 has a slow disk")

		w.drain(drained, true)
		w.settle()
		if n := w.replicasOn(drained); n > 0 {
			t.Errorf("broker %d keeps %d replicas: %+v", drained, n, w.status.Unmet)
		}
	}
}
