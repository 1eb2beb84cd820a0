package machines

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// driver takes random steps in a world.
type driver struct {
	*world
	rand    *rand.Rand
	weights []int     // cumulative, in the order of step
	late    []message // of processes that have died since
	arrived []message // fetches that have arrived, and may do so again
}

func newDriver(t testing.TB, set *config.Set, seed uint64, b bugs) *driver {
	r := rand.New(rand.NewPCG(seed, 1))
	n := 3 + r.IntN(3)/2
	d := &driver{world: newWorld(t, set, n, 1+r.IntN(3), r.IntN(2) == 0, b, seed), rand: r}
	// Each cluster has its own mix of events.
	sum := 0
	for _, w := range []int{80, 100, 600, 10, 150, 150, 30, 40, 40, 60, 8, 3, 3, 3, 20, 2, 3, 20, 60, 60} {
		sum += 1 + r.IntN(w)
		d.weights = append(d.weights, sum)
	}
	return d
}

func (d *driver) step() {
	d.now = d.now.Add(time.Duration(d.rand.IntN(60)) * time.Millisecond)
	b := d.brokers[d.rand.IntN(len(d.brokers))]
	i, _ := slices.BinarySearch(d.weights, d.rand.IntN(d.weights[len(d.weights)-1])+1)
	switch i {
	case 0:
		for i := range d.brokers { // also in the past
			if b = d.brokers[(int(b.id)+i)%len(d.brokers)]; b.up && b.state.Leading() {
				d.append(b)
				break
			}
		}
	case 1:
		if b.fetching == 0 || d.rand.IntN(10) == 0 { // otherwise the follower gives up
			d.fetch(b)
		}
	case 2:
		if n := len(d.messages); n > 0 {
			i := d.rand.IntN(n)
			if m := d.messages[i]; m.kind == fetchRequest {
				d.arrived = append(d.arrived, m)
			}
			d.deliver(i, 1+d.rand.IntN(4), d.rand.IntN(10) == 0)
		}
	case 3:
		if n := len(d.messages); n > 0 && (n > 20 || d.rand.IntN(4) == 0) { // lost
			i := d.rand.IntN(n)
			d.messages = slices.Delete(slices.Clone(d.messages), i, i+1)
		}
	case 4:
		if d.commit > b.seen {
			d.observe(b, b.seen+1+d.rand.IntN(d.commit-b.seen))
		}
	case 5:
		if d.commit < len(d.meta) {
			d.commit += 1 + d.rand.IntN(len(d.meta)-d.commit)
		}
	case 6:
		d.flush(b)
	case 7:
		d.propose(b)
	case 8:
		d.heartbeat(b, false)
	case 9:
		d.start(b)
		if len(d.late) > 0 && d.late[0].from == b.id && d.rand.IntN(2) == 0 { // what it sent before arrives now
			d.heartbeat(b, false)
			d.commit = len(d.meta)
			other := d.brokers[d.rand.IntN(len(d.brokers))]
			if leader := d.latest().part.Leader; leader >= 0 && d.rand.IntN(2) == 0 { // it knows that b has left the ISR
				other = d.brokers[leader]
				d.observe(other, d.commit)
			}
			for len(d.late) > 0 {
				d.deliverLate()
			}
			d.propose(other)
		}
	case 10:
		if !b.up {
			break
		}
		if d.rand.IntN(2) == 0 {
			d.fetch(b) // its last request
		}
		keep, lossy := len(b.log), false
		if d.rand.IntN(2) == 0 {
			keep = b.flushed + d.rand.IntN(len(b.log)-b.flushed+1)
			lossy = keep < len(b.log)
		}
		if d.mayCrash(b, lossy) {
			d.late = slices.DeleteFunc(slices.Clone(d.messages), func(m message) bool {
				return m.from != b.id || m.kind != fetchRequest && m.kind != alterRequest
			})
			d.crash(b, keep, d.rand.Int64N(b.state.Watermark()+1))
		}
	case 11:
		b.stopping = b.up
		d.heartbeat(b, false)
	case 12:
		d.expire()
	case 13:
		if b.up {
			d.say("%d asks to be fenced", b.id)
			d.heartbeat(b, true)
		}
	case 14:
		d.electPreferred()
	case 15:
		d.failover(d.commit + d.rand.IntN(len(d.meta)-d.commit+1))
	case 16:
		switch d.rand.IntN(3) {
		case 0:
			d.now = d.now.Add(maxLag)
		case 1:
			d.now = d.now.Add(d.env.Defaults.SessionTimeout)
		case 2:
			// With a lower value, fewer replicas may lose records, and one may have done so already.
			if !slices.ContainsFunc(d.brokers, func(b *broker) bool { return b.suspect }) {
				d.setMinISR(1 + d.rand.IntN(3))
			}
		}
	case 17:
		if len(d.late) > 0 {
			d.deliverLate()
		}
	case 18:
		d.report(b)
	case 19:
		d.repeatOldFetch()
	}
}

// repeatOldFetch has a copy of a fetch arrive at a broker that has become the leader again since.
func (d *driver) repeatOldFetch() {
	for _, m := range slices.Backward(d.arrived) {
		if l := d.brokers[m.to]; l.up && l.state.Leading() && m.epoch < l.state.LeaderEpoch() && d.rand.IntN(2) == 0 {
			d.serve(m, 1)
			return
		}
	}
}

func (d *driver) deliverLate() {
	n := len(d.late) - 1
	d.messages = append(d.messages, d.late[n])
	d.late = d.late[:n]
	d.deliver(len(d.messages)-1, 1, false)
}

func (w *world) electPreferred() {
	partitions := []wire.ElectLeadersRequestTopicPartitions{{Topic: topic, Partitions: []int32{0}}}
	w.ask(&wire.ElectLeadersRequest{TopicPartitions: partitions})
}

func (w *world) setMinISR(n int) {
	value := fmt.Sprint(n)
	w.say("min.insync.replicas=%d", n)
	w.ask(&wire.IncrementalAlterConfigsRequest{Resources: []wire.IncrementalAlterConfigsRequestAlterConfigsResource{{ResourceType: metadata.TopicResource, ResourceName: topic,
		Configs: []wire.IncrementalAlterConfigsRequestAlterableConfig{{Name: "min.insync.replicas", Value: &value}}}}})
}

// safely reports a violation that a step panicked with.
func safely(step func()) (err error) {
	defer func() {
		if v := recover(); v != nil {
			if v, ok := v.(violation); ok {
				err = fmt.Errorf("%s", string(v))
				return
			}
			panic(v)
		}
	}()
	step()
	return nil
}

// run takes steps until one breaks an invariant. Then it ends all faults, and expects
// that everybody catches up.
func (d *driver) run(steps int) error {
	for n := range steps {
		if err := safely(d.step); err != nil {
			return fmt.Errorf("step %d: %w", n, err)
		}
		if err := d.check(); err != nil {
			return fmt.Errorf("step %d: %w", n, err)
		}
	}
	return safely(func() {
		if err := d.heal(); err != nil {
			panic(violation("after healing: " + err.Error()))
		}
	})
}

// heal ends all faults and waits until all replicas are in sync and equal, and the preferred one leads.
func (d *driver) heal() error {
	d.say("all faults end")
	for round := range 100 {
		d.now = d.now.Add(time.Second)
		d.expire()
		for _, b := range d.brokers {
			d.heartbeat(b, false)
			d.start(b)
			d.heartbeat(b, false)
		}
		d.electPreferred()
		for range 3 {
			d.commit = len(d.meta)
			for _, b := range d.brokers {
				d.observe(b, d.commit)
				d.flush(b)
				d.fetch(b)
				d.propose(b)
				d.report(b)
			}
			for len(d.messages) > 0 {
				d.commit = len(d.meta)
				d.deliver(0, 10, false)
				if err := d.check(); err != nil {
					return err
				}
			}
		}
		if round > 3 && d.settled() {
			return nil
		}
	}
	return fmt.Errorf("not everybody caught up")
}

func (d *driver) settled() bool {
	p := d.latest().part
	if len(p.ISR) != len(p.Replicas) || p.Leader != p.Replicas[0] {
		return false
	}
	for _, b := range d.brokers {
		if b.seen != len(d.meta) || !slices.Equal(b.log, d.brokers[p.Leader].log) || b.state.Watermark() != int64(len(b.log)) {
			return false
		}
	}
	return true
}

// reached counts what a run was there to test.
type reached struct {
	elections, eligible, committed, joins, refusals, truncations int // eligible: elections from the ELR
	handovers                                                    int
}

func (r *reached) add(o *reached) {
	r.elections, r.eligible, r.committed = r.elections+o.elections, r.eligible+o.eligible, r.committed+o.committed
	r.joins, r.refusals, r.truncations = r.joins+o.joins, r.refusals+o.refusals, r.truncations+o.truncations
	r.handovers += o.handovers
}

var clusters = flag.Int("clusters", 1000, "how many random clusters to run, for 1000 steps each")

// TestRandomClusters takes a million steps in many clusters.
func TestRandomClusters(t *testing.T) {
	seeds, steps := uint64(*clusters), 1000
	if testing.Short() {
		seeds = min(seeds, 100)
	}
	set := keys(t)
	var next atomic.Uint64
	var mu sync.Mutex // guards sum
	var sum reached
	var wg sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		wg.Go(func() {
			for seed := next.Add(1) - 1; seed < seeds && !t.Failed(); seed = next.Add(1) - 1 {
				d := newDriver(t, set, seed, bugs{})
				if err := d.run(steps); err != nil {
					t.Errorf("seed=%d: %v\n%s", seed, err, d)
				}
				d.reached.committed = len(d.committed)
				mu.Lock()
				sum.add(&d.reached)
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	t.Logf("%d clusters, %d steps each: %+v", seeds, steps, sum)
	n := int(seeds)
	if sum.elections < n*3 || sum.committed < n*5 || sum.joins < n ||
		min(sum.eligible, sum.refusals, sum.truncations, sum.handovers) < n/10 {
		t.Error("the driver does not reach what it is to test")
	}
}
