//go:build synctests

package sim

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cluster/outlier"
	"github.com/klamm/klamm/internal/protocol/slowdisk"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// slowRun is a cluster under steady writes, whose disks a scenario slows down.
type slowRun struct {
	*run
	controller atomic.Pointer[Machine]
	asides     atomic.Int64 // how often a disk was set aside
	refusals   atomic.Int64 // how often a leader has complained of refused changes
}

// slowSetup describes a slowRun.
type slowSetup struct {
	seed          uint64
	nodes, minISR int
	mutant        *mutant
}

// play runs a scenario, heals the disks, and returns the problems, including those in the clients' history.
func (s slowSetup) play(scenario func(*slowRun)) []string {
	c := NewCluster(s.seed, s.nodes)
	r := &slowRun{run: &run{c: c, durable: true}}
	r.load = &load{c: c, seed: s.seed, topic: "t", partitions: int32(s.nodes), began: time.Now()}
	if s.mutant != nil {
		c.Between = s.mutant
	}
	defer c.Net.Wait()
	defer c.Close()

	for _, m := range c.Machines {
		m.said.watch = func(line string) { r.noteLine(m, line) }
		m.revive()
	}
	r.within(patience, "not-ready", func() bool { return r.notReady() == "" })
	for _, topic := range []string{r.load.topic, steadyTopic} {
		if err := r.create(topic, r.load.partitions, fmt.Sprint("min.insync.replicas=", s.minISR)); err != nil {
			return []string{"no topic: " + err.Error()}
		}
	}

	ctx, stop := context.WithCancel(context.Background())
	var writers sync.WaitGroup
	writers.Go(func() { r.load.produce(ctx, context.Background(), 0) })
	writers.Go(func() { r.writeSteadily(ctx) })
	scenario(r)

	for _, m := range c.Machines {
		m.device.slow(0)
		m.revive()
	}
	r.within(patience, "no-return", r.restored)
	stop()
	writers.Wait()

	ctx, stop = context.WithTimeout(context.Background(), patience)
	defer stop()
	if err := r.load.readAll(ctx, 40); err != nil {
		r.problem("%v", err)
	}
	c.Close()
	if len(r.problems) == 0 {
		r.check()
	}
	if len(r.problems) > 0 && s.mutant == nil {
		dir, err := r.save()
		r.problem("the logs are in %s (%v)", dir, err)
	}
	return r.problems
}

func (r *slowRun) noteLine(m *Machine, line string) {
	switch {
	case strings.Contains(line, "event=controller_elected"):
		r.controller.Store(m)
	case strings.Contains(line, "event=slow_disk_set_aside"):
		r.asides.Add(1)
	case strings.Contains(line, "event=isr_change_refused"):
		r.refusals.Add(1)
	}
}

// steadyTopic gets records without a pause in which a slow follower could reach the high watermark.
const steadyTopic = "steady"

func (r *slowRun) writeSteadily(ctx context.Context) {
	cl := r.load.client("steady", kgo.ProducerLinger(0), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer cl.Close()
	for ; ctx.Err() == nil; time.Sleep(400 * time.Millisecond) {
		for p := range r.load.partitions {
			cl.Produce(ctx, &kgo.Record{Topic: steadyTopic, Partition: p}, nil)
		}
	}
}

// within notes a problem unless a condition comes true in time. After an earlier problem it does nothing.
func (r *slowRun) within(limit time.Duration, anomaly string, holds func() bool) {
	for began := time.Now(); len(r.problems) == 0 && !holds(); time.Sleep(time.Second) {
		if time.Since(began) > limit {
			r.problem("%s: after %s, at %s: %v", anomaly, limit, time.Since(r.load.began), r.topics()[steadyTopic].Partitions)
		}
	}
}

// everyPartition reports whether a condition holds for all partitions of the steady topic.
func (r *slowRun) everyPartition(holds func(leader int32, replicas, isr []int32) bool) bool {
	partitions := r.topics()[steadyTopic].Partitions
	for _, p := range partitions {
		if !holds(p.Leader, p.Replicas, p.ISR) {
			return false
		}
	}
	return len(partitions) > 0
}

// restored reports whether all replicas are in sync, and the preferred ones lead.
func (r *slowRun) restored() bool {
	return r.everyPartition(func(leader int32, replicas, isr []int32) bool { return leader == replicas[0] && len(isr) == 3 })
}

// bystander returns a machine that is neither the active controller nor one of some others.
func (r *slowRun) bystander(others ...*Machine) *Machine {
	others = append(others, r.controller.Load())
	return r.c.Machines[slices.IndexFunc(r.c.Machines, func(m *Machine) bool { return !slices.Contains(others, m) })]
}

// slowDown delays a machine's syncs, and expects that writes stop waiting for them, and stay quick.
func (r *slowRun) slowDown(m *Machine, delay time.Duration) {
	m.device.slow(delay)
	time.Sleep(40 * time.Second)

	cl := r.load.client("timer", kgo.ProducerLinger(0), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer cl.Close()
	for i := int32(0); i < 30 && len(r.problems) == 0; i++ {
		began := time.Now()
		err := cl.ProduceSync(context.Background(), &kgo.Record{Topic: steadyTopic, Partition: i % r.load.partitions}).FirstErr()
		connected := i >= r.load.partitions
		if took := time.Since(began); err != nil || connected && took >= delay {
			r.problem("slow-write: it takes %s while %s needs %s for a sync (%v)", took, m.Name, delay, err)
		}
		time.Sleep(500 * time.Millisecond)
	}

	// A longer delay counts as a hang at first, and leaders are not told of those.
	if r.refusals.Load() > 0 && delay < 2*time.Second {
		r.problem("refused-change: leaders keep asking for %s", m.Name)
	}
	if r.controller.Load() == m {
		r.problem("slow-controller: %s is still the active controller", m.Name)
	}
}

func oneSlowDisk(delay time.Duration) func(*slowRun) {
	return func(r *slowRun) { r.slowDown(r.bystander(), delay) }
}

func slowController(r *slowRun) {
	r.slowDown(r.controller.Load(), 300*time.Millisecond)
	if n := r.asides.Load(); n != 1 {
		r.problem("forgotten: the disk was set aside %d times", n)
	}
}

func allSlowDisks(r *slowRun) {
	for _, m := range r.c.Machines {
		m.device.slow(200*time.Millisecond + time.Duration(m.ID)*50*time.Millisecond)
	}
	time.Sleep(time.Minute)
	if r.asides.Load() > 0 || !r.restored() {
		r.problem("false-outlier: a disk was set aside although all are slow")
	}
}

func failureBesideASlowDisk(r *slowRun) {
	slow := r.bystander()
	r.slowDown(slow, 900*time.Millisecond)
	r.bystander(slow).Kill()

	// That is a few of its syncs, for the records and for the metadata, and well before it would return anyway.
	r.within(15*time.Second, "not-recalled", func() bool {
		return r.everyPartition(func(_ int32, _, isr []int32) bool { return slices.Contains(isr, slow.ID) })
	})
}

func slowDiskSwitchedOff(r *slowRun) {
	r.slowDown(r.bystander(), 450*time.Millisecond)
	r.within(patience, "not-configured", func() bool { return r.setBrokerConfig("", slowdisk.KeyEnable, "false") == nil })
	r.within(15*time.Second, "no-return", r.restored)
}

func TestSlowDisks(t *testing.T) {
	three := slowSetup{nodes: 3, minISR: 2}
	for i, c := range []struct {
		name     string
		setup    slowSetup
		scenario func(*slowRun)
	}{
		{"100 ms", three, oneSlowDisk(100 * time.Millisecond)},
		{"2.5 s", three, oneSlowDisk(2500 * time.Millisecond)},
		{"one of five", slowSetup{nodes: 5, minISR: 2}, oneSlowDisk(1200 * time.Millisecond)},
		{"the active controller", three, slowController},
		{"all", three, allSlowDisks},
		{"another node fails", three, failureBesideASlowDisk},
		{"the leader could continue alone", slowSetup{nodes: 3, minISR: 1}, failureBesideASlowDisk},
		{"switched off", three, slowDiskSwitchedOff},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c.setup.seed = uint64(900 + i)
				for _, problem := range c.setup.play(c.scenario) {
					t.Error(problem)
				}
			})
		})
	}
}

const brokerHeartbeatKey = 63

// misreport returns a mutant that changes the samples of all nodes except the active controller, which sends no requests.
func misreport(change func(*slowdisk.Sample)) *mutant {
	return &mutant{key: brokerHeartbeatKey, request: func(m wire.Message) wire.Message {
		q := m.(*wire.BrokerHeartbeatRequest)
		report := outlier.Read[slowdisk.Report](q.Tags)
		if len(report.Samples) == 0 {
			return nil
		}

		change(&report.Samples[0])
		q.Tags.Fields = slices.DeleteFunc(q.Tags.Fields, func(tag wire.Tag) bool { return tag.ID == tagged.SlowDisks })
		q.Tags = outlier.Attach(q.Tags, report)
		return nil
	}}
}

func TestTheSimulatorCatchesMutantsOfSlowDisks(t *testing.T) {
	var wasSlow sync.Map
	unforgiving := misreport(func(s *slowdisk.Sample) {
		if s.Latency >= time.Second {
			wasSlow.Store(s.Dir, true)
		}
		if _, ok := wasSlow.Load(s.Dir); ok {
			s.Latency = time.Second
		}
	})
	blind := misreport(func(s *slowdisk.Sample) { s.Latency = time.Millisecond })
	mute := &mutant{key: brokerHeartbeatKey, response: func(a wire.Message) { a.(*wire.BrokerHeartbeatResponse).Tags = nil }}

	for name, c := range map[string]struct {
		mutant    *mutant
		scenario  func(*slowRun)
		anomalies []string
	}{
		"a slow disk is not noticed":          {blind, oneSlowDisk(time.Second), []string{"slow-write"}},
		"slow peers count as quick":           {blind, allSlowDisks, []string{"false-outlier"}},
		"a recovery is not noticed":           {unforgiving, oneSlowDisk(time.Second), []string{"no-return"}},
		"leaders are not told of a slow disk": {mute, oneSlowDisk(100 * time.Millisecond), []string{"refused-change"}},
	} {
		t.Run(name, func(t *testing.T) {
			catch(t, c.anomalies, func(seed uint64) []string {
				return slowSetup{seed: seed, nodes: 3, minISR: 2, mutant: c.mutant}.play(c.scenario)
			})
		})
	}
}
