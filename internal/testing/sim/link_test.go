//go:build synctests

package sim

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// longestWrite writes to each partition of the steady topic, one record after another, and returns the longest wait.
func (r *slowRun) longestWrite(during time.Duration, meanwhile func()) time.Duration {
	waits := make(chan time.Duration)
	until := time.Now().Add(during)
	for p := range r.load.partitions {
		go func() {
			// A client for each partition, because a connection's responses come in order.
			cl := r.load.client(fmt.Sprint("timer", p), kgo.ProducerLinger(0), kgo.RecordPartitioner(kgo.ManualPartitioner()),
				kgo.MetadataMinAge(100*time.Millisecond))
			defer cl.Close()

			var longest time.Duration
			for ; time.Now().Before(until); time.Sleep(100 * time.Millisecond) {
				began := time.Now()
				if cl.ProduceSync(context.Background(), &kgo.Record{Topic: steadyTopic, Partition: p}).FirstErr() != nil {
					longest = during
				}
				longest = max(longest, time.Since(began))
			}
			waits <- longest
		}()
	}

	time.Sleep(3 * time.Second)
	meanwhile()

	var longest time.Duration
	for range r.load.partitions {
		longest = max(longest, <-waits)
	}
	return longest
}

// failedLink returns a scenario that cuts links between the machines that pick returns.
func failedLink(pick func(*slowRun) (a, b *Machine), cut func(n *Network, a, b string)) func(*slowRun) {
	return func(r *slowRun) {
		r.within(patience, "not-restored", r.restored)
		a, b := pick(r)

		// The link stays cut for longer than replica.lag.time.max.ms, so that a follower could return too early.
		if took := r.longestWrite(50*time.Second, func() { cut(r.c.Net, a.Name, b.Name) }); took > 5*time.Second {
			r.problem("stalled: a write takes %s while the link of %s and %s is cut", took, a.Name, b.Name)
		}
		r.c.Net.Heal()
	}
}

func TestWritesContinueWithinFiveSecondsWhenOneLinkFails(t *testing.T) {
	picks := map[string]func(*slowRun) (a, b *Machine){
		"two brokers":         func(r *slowRun) (a, b *Machine) { return r.bystander(), r.bystander(r.bystander()) },
		"from the controller": func(r *slowRun) (a, b *Machine) { return r.controller.Load(), r.bystander() },
		"to the controller":   func(r *slowRun) (a, b *Machine) { return r.bystander(), r.controller.Load() },
	}
	cuts := map[string]func(n *Network, a, b string){
		"one way":   (*Network).Cut,
		"both ways": func(n *Network, a, b string) { n.Cut(a, b); n.Cut(b, a) },
	}

	for between, pick := range picks {
		for how, cut := range cuts {
			t.Run(between+"/"+how, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					for _, problem := range (slowSetup{seed: 950, nodes: 3, minISR: 2}).play(failedLink(pick, cut)) {
						t.Error(problem)
					}
				})
			})
		}
	}
}

func TestAFollowerBehindASlowLinkStaysInSync(t *testing.T) {
	scenario := func(r *slowRun) {
		r.within(patience, "not-restored", r.restored)
		a, b := r.bystander(), r.bystander(r.bystander())
		r.c.Net.Slow(a.Name, b.Name, 700*time.Millisecond)
		r.c.Net.Slow(b.Name, a.Name, 700*time.Millisecond)

		for range 200 {
			time.Sleep(200 * time.Millisecond)
			if !r.restored() {
				r.problem("flapping: %v", r.topics()[steadyTopic].Partitions)
				break
			}
		}
		r.c.Net.Heal()
	}

	synctest.Test(t, func(t *testing.T) {
		for _, problem := range (slowSetup{seed: 951, nodes: 3, minISR: 2}).play(scenario) {
			t.Error(problem)
		}
	})
}
