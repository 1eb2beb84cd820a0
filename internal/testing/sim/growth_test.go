//go:build synctests

package sim

import (
	"encoding/json"
	"flag"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/broker/grow"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

var growthSeeds = flag.Uint64("growth.seeds", 1, "how many clusters grow a topic under faults, from -seed on")

const offsetFetchKey = 9

// newGrowingRun returns a run with little besides the topic that grows.
func newGrowingRun(seed uint64) *run {
	r := newRun(seed, true)
	r.transactions = false
	r.sharers, r.members, r.counters = 0, 0, 0
	r.state, r.revived = nil, nil
	r.grower = newGrower(r)
	return r
}

func TestKeysKeepTheirOrderWhileATopicGrows(t *testing.T) {
	for seed := *firstSeed; seed < *firstSeed+*growthSeeds; seed++ {
		synctest.Test(t, func(t *testing.T) {
			r := newGrowingRun(seed)
			for _, problem := range r.run(time.Minute) {
				t.Errorf("seed %d: %s", seed, problem)
			}

			if t.Failed() {
				dir, err := r.save()
				t.Logf("the faults and the nodes' logs are in %s (%v)", dir, err)
			}
		})
	}
}

// editReports returns a mutant whose brokers change their answers to a survey.
func editReports(edit func(*grow.Report)) *mutant {
	return &mutant{key: listOffsetsKey, response: func(m wire.Message) {
		a := m.(*wire.ListOffsetsResponse)
		encoded, _ := a.Tags.Field(tagged.Growth)

		var report grow.Report
		if json.Unmarshal(encoded, &report) == nil {
			edit(&report)
			encoded, _ = json.Marshal(report) // it was just decoded
			a.Tags = wire.OneTag(tagged.Growth, encoded)
		}
	}}
}

// trustWriters says that every producer has switched long ago.
func trustWriters(r *grow.Report) {
	r.Switched = map[int64]grow.Switch{}
	for _, w := range r.Writers {
		r.Switched[w.ProducerID] = grow.Switch{First: time.Hour, Last: time.Hour}
	}
}

func readHeldRecords(m wire.Message) wire.Message {
	if q := m.(*wire.FetchRequest); q.Tags == nil {
		q.Tags = wire.OneTag(tagged.ReadHeld, nil)
	}
	return nil
}

func forgetFirstOffsets(m wire.Message) {
	for _, g := range m.(*wire.OffsetFetchResponse).Groups {
		for _, topic := range g.Topics {
			for i := range topic.Partitions {
				if p := &topic.Partitions[i]; p.PartitionIndex >= grownPartitions && p.CommittedOffset == 0 {
					p.CommittedOffset = -1
				}
			}
		}
	}
}

func TestTheSimulatorCatchesMutantsOfGrowth(t *testing.T) {
	for name, c := range map[string]struct {
		mutant  *mutant
		anomaly string
	}{
		"new partitions are not held":          {&mutant{key: fetchKey, request: readHeldRecords}, "grown-disorder"},
		"the line does not wait for producers": {editReports(trustWriters), "grown-disorder"},
		"groups get no offset":                 {&mutant{key: offsetFetchKey, response: forgetFirstOffsets}, "grown-unseen"},
	} {
		t.Run(name, func(t *testing.T) {
			catch(t, []string{c.anomaly}, func(seed uint64) []string {
				r := newGrowingRun(4*seed + 2) // three nodes, without logins
				r.faults = []fault{func(*run) (string, func()) { return "nothing", nothing }}
				r.c.Between = c.mutant
				return r.run(40 * time.Second)
			})
		})
	}
}
