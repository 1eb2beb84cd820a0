//go:build synctests

package sim

import (
	"context"
	"encoding/binary"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/testing/sim/history"
)

var sizes = flag.String("nodes", "", "the sizes of the large clusters, such as 3,30,300; see make scale")

const (
	// partitionsPerNode, with three replicas each, is how the topic grows with a cluster.
	partitionsPerNode = 10
	// From this size on, a broker's replicas limit how many others it talks to, and no longer the cluster.
	saturatedSize = 30
	// allowedGrowth is how much more traffic the mean broker may have in a larger cluster than in one of that size.
	allowedGrowth = 1.5
)

// TestLargeClustersGrowLinearlyAndSurviveFaults counts the traffic of idle clusters of several sizes, and then lets each
// fault happen to each of them.
func TestLargeClustersGrowLinearlyAndSurviveFaults(t *testing.T) {
	if *sizes == "" {
		t.Skip("it takes minutes and gigabytes, and runs only with -nodes")
	}

	var base traffic
	for text := range strings.SplitSeq(*sizes, ",") {
		size, err := strconv.Atoi(text)
		if err != nil || size < 3 {
			t.Fatalf("-nodes has %q; use numbers from 3 up", text)
		}

		var mean traffic
		synctest.Test(t, func(t *testing.T) { mean = simulateLarge(t, size) })
		switch {
		case size < saturatedSize:
		case base == traffic{}:
			base = mean
		case max(mean.requests/base.requests, mean.bytes/base.bytes, mean.connections/base.connections) > allowedGrowth:
			t.Errorf("among %d nodes, a broker has %v; in a smaller cluster it has %v", size, mean, base)
		}
	}
}

// simulateLarge runs one cluster, and returns the traffic of its mean broker while it is idle.
func simulateLarge(t *testing.T, size int) traffic {
	r := newPlainRun(*firstSeed, size, int32(size*partitionsPerNode))
	if *verbose {
		r.tell = os.Stderr
	}
	meter := newMeter(r.c)
	defer r.c.Net.Wait()
	defer r.c.Close()

	if err := r.startAll(); err != nil {
		t.Fatal(err)
	}
	time.Sleep(70 * time.Second) // the connections that only the start needed are closed after a minute
	mean, highest := meter.measure(20 * time.Second)
	t.Logf("%d idle nodes: the mean has %v; the highest are %v", size, mean, highest)

	r.sufferEachFault()
	for _, p := range r.problems {
		t.Errorf("%d nodes, seed %d: %s", size, *firstSeed, p)
	}
	if len(r.problems) > 0 || *keep {
		dir, err := r.save()
		t.Logf("the history and the nodes' logs are in %s (%v)", dir, err)
	}
	t.Logf("%d nodes: %s", size, strings.TrimSpace(r.said[len(r.said)-1]))
	return mean
}

// newPlainRun returns a run with one durable topic, and nodes with their default settings.
func newPlainRun(seed uint64, nodes int, partitions int32) *run {
	c := NewCluster(seed, nodes)
	return &run{
		c:        c,
		load:     &load{c: c, seed: seed, topic: "t", partitions: partitions, began: time.Now()},
		rand:     rand.New(rand.NewPCG(seed, 8)),
		durable:  true,
		degraded: true,
	}
}

// startAll starts all nodes at once, creates the topic on them, and writes to each of its partitions.
func (r *run) startAll() error {
	for _, m := range r.c.Machines {
		m.revive()
	}
	r.recover()
	if len(r.problems) > 0 {
		return fmt.Errorf("the cluster has not started: %s", r.problems)
	}

	if err := r.create(r.load.topic, r.load.partitions); err != nil {
		return err
	}
	return r.load.writeToAll()
}

// sufferEachFault lets the faults happen one after another while clients write and read, and checks what the clients saw.
func (r *run) sufferEachFault() {
	ctx, cancel := context.WithCancel(context.Background())
	late, giveUp := context.WithCancel(context.Background())
	var sending, reading sync.WaitGroup
	for i := range producers {
		sending.Go(func() { r.load.produce(ctx, late, i) })
	}
	reading.Go(func() { r.load.follow(late, 10) })

	// Nodes do not restart in turn, join or leave here, which would take hours in a large cluster.
	faults := []fault{
		kill, powerOff, pause, isolate, link, slow, drop, fill, broken, lag, hang, wipe, move, powerOffAll,
		killController, isolateController, powerOffSome,
	}
	for _, i := range r.rand.Perm(len(faults)) {
		if len(r.problems) == 0 {
			r.faults = faults[i : i+1]
			r.careful = true // one at a time
			r.disturb()
		}
	}
	cancel()

	if r.recover(); len(r.problems) == 0 {
		sending.Wait()
		r.readBack()
	}
	giveUp()
	r.load.closeClients()
	sending.Wait()
	reading.Wait()

	if len(r.problems) == 0 {
		r.stopBalancer()
	}
	if len(r.problems) == 0 {
		r.checkAgreement()
	}
	r.c.Close()
	r.check()
}

// readBack checks that every partition still takes records, and reads them all.
func (r *run) readBack() {
	if err := r.load.writeToAll(); err != nil {
		r.problem("%v", err)
		return
	}

	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if err := r.load.readAll(ctx, 40); err != nil {
		r.problem("%v", err)
	}
}

// writeToAll writes a record to every partition.
func (l *load) writeToAll() error {
	cl := l.client("writer", kgo.ProducerLinger(0), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer cl.Close()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()

	var records []*kgo.Record
	for p := range l.partitions {
		records = append(records, &kgo.Record{Topic: l.topic, Partition: p, Value: binary.AppendVarint(nil, l.values.Add(1))})
	}
	start := l.now()
	if err := cl.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return fmt.Errorf("not every partition takes records: %w", err)
	}

	for _, record := range records {
		l.acked.Add(1)
		l.note(history.Op{Process: 41, F: "send", Type: history.OK, Start: start, Send: []history.Record{recordOf(record)}})
	}
	return nil
}

// killController kills the active controller, which a random choice among many nodes would hardly hit.
func killController(r *run) (string, func()) {
	r.settle()
	m := r.controller()
	m.Kill()
	return "kill the controller " + m.Name, m.revive
}

// isolateController cuts the active controller off from all other nodes.
func isolateController(r *run) (string, func()) {
	r.settle()
	m := r.controller()
	for _, other := range r.c.Machines {
		if other != m {
			r.c.Net.Cut(m.Name, other.Name)
			r.c.Net.Cut(other.Name, m.Name)
		}
	}
	time.Sleep(5 * time.Second) // until another one has taken over
	return "cut off the controller " + m.Name, nothing
}

// powerOffSome takes the power of a third of the machines, as the loss of a rack does.
func powerOffSome(r *run) (string, func()) {
	ids := r.someBrokers(len(r.c.Machines) / 3)
	for _, id := range ids {
		r.c.Machines[id-1].PowerOff()
	}
	return fmt.Sprintf("power off %d machines", len(ids)), func() {
		for _, id := range ids {
			r.c.Machines[id-1].revive()
		}
	}
}
