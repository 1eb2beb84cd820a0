//go:build synctests

package sim

import (
	"bytes"
	"flag"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/protocol/wire"
)

var expirySeeds = flag.Uint64("expiry.seeds", 2, "how many clusters have expiring jobs under faults, from -seed on")

// newExpiringRun returns a run with little besides the queue whose jobs expire.
func newExpiringRun(seed uint64) *run {
	r := newRun(seed, true)
	r.transactions = false
	r.sharers, r.members, r.counters = 0, 0, 0
	r.state, r.revived, r.rights = nil, nil, nil
	r.expiring = newExpiring(r.load)
	return r
}

func TestNoWorkerGetsAnExpiredJobAndNoLiveOneIsLost(t *testing.T) {
	for seed := *firstSeed; seed < *firstSeed+*expirySeeds; seed++ {
		synctest.Test(t, func(t *testing.T) {
			r := newExpiringRun(seed)
			if seed%3 == 2 {
				r.skewClocks()
			}

			for _, problem := range r.run(40 * time.Second) {
				t.Errorf("seed %d: %s", seed, problem)
			}
			if t.Failed() {
				dir, err := r.save()
				t.Logf("the faults and the nodes' logs are in %s (%v)", dir, err)
			}
		})
	}
}

// withQueueTTL returns a mutant whose queues have another time to live than they are given.
func withQueueTTL(millis string) *mutant {
	return &mutant{key: wire.NewCreateTopicsRequest().Key(), request: func(m wire.Message) wire.Message {
		for _, topic := range m.(*wire.CreateTopicsRequest).Topics {
			for i := range topic.Configs {
				if topic.Configs[i].Name == queue.KeyTTL {
					topic.Configs[i].Value = &millis
				}
			}
		}
		return nil
	}}
}

// dropLetters acknowledges dead letters without storing them.
func dropLetters(m wire.Message) wire.Message {
	topics := m.(*wire.ProduceRequest).TopicData
	isLetter := func(p wire.ProduceRequestPartitionProduceData) bool {
		return bytes.Contains(p.Records, []byte(queue.HeaderReason))
	}
	if len(topics) != 1 || !slices.ContainsFunc(topics[0].PartitionData, isLetter) {
		return nil
	}

	done := wire.ProduceResponseTopicProduceResponse{PartitionResponses: make([]wire.ProduceResponsePartitionProduceResponse, 1)}
	return &wire.ProduceResponse{Responses: []wire.ProduceResponseTopicProduceResponse{done}}
}

func TestTheSimulatorCatchesMutantsOfExpiry(t *testing.T) {
	for anomaly, m := range map[string]*mutant{
		"expired-delivered": withQueueTTL("0"),
		"expired-early":     withQueueTTL("1"),
		"job-lost":          {key: produceKey, request: dropLetters},
	} {
		t.Run(anomaly, func(t *testing.T) {
			catch(t, []string{anomaly}, func(seed uint64) []string {
				r := newExpiringRun(seed)
				r.faults, r.careful = []fault{kill}, true
				r.c.Between = m
				return r.run(20 * time.Second)
			})
		})
	}
}
