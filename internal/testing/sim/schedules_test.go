//go:build synctests

package sim

import (
	"bytes"
	"flag"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/recurring"
	"github.com/klamm/klamm/internal/protocol/wire"
)

var scheduleSeeds = flag.Uint64("schedules.seeds", 1, "how many clusters run schedules under faults, from -seed on")

// newSchedulingRun returns a run with little besides its queues.
func newSchedulingRun(seed uint64) *run {
	r := newRun(seed, true)
	r.transactions = false
	r.sharers, r.members, r.counters = 0, 0, 0
	r.state, r.revived, r.rights = nil, nil, nil
	r.queues = newQueues(r.load)
	return r
}

func TestAScheduleRunsOnceForEachTime(t *testing.T) {
	for seed := *firstSeed; seed < *firstSeed+*scheduleSeeds; seed++ {
		synctest.Test(t, func(t *testing.T) {
			r := newSchedulingRun(seed)
			if seed%3 > 0 {
				r.skewClocks()
			}

			for _, problem := range r.run(40 * time.Second) {
				t.Errorf("seed %d: %s", seed, problem)
			}

			t.Logf("seed %d: %d jobs of %d schedules", seed, len(r.queues.scheduled.arrived), len(r.queues.scheduled.lives))
			if t.Failed() {
				dir, err := r.save()
				t.Logf("the faults and the nodes' logs are in %s (%v)", dir, err)
			}
		})
	}
}

// dropRemovals acknowledges the removal of a schedule without storing it. The planner's next batch then has a gap in its
// sequence numbers, from which its client recovers.
func dropRemovals(m wire.Message) wire.Message {
	q := m.(*wire.ProduceRequest)
	if len(q.TopicData) != 1 || len(q.TopicData[0].PartitionData) != 1 {
		return nil
	}

	records := q.TopicData[0].PartitionData[0].Records
	if !bytes.Contains(records, []byte(recurring.Never)) || bytes.Contains(records, []byte(lastingName)) {
		return nil
	}

	done := wire.ProduceResponseTopicProduceResponse{
		Name:               q.TopicData[0].Name,
		TopicId:            q.TopicData[0].TopicId,
		PartitionResponses: make([]wire.ProduceResponsePartitionProduceResponse, 1),
	}
	return &wire.ProduceResponse{Responses: []wire.ProduceResponseTopicProduceResponse{done}}
}

// forgetDeliveries makes the checkpoints of the schedules' topic say that nothing was delivered.
func forgetDeliveries(m wire.Message) wire.Message {
	if q := m.(*wire.TxnOffsetCommitRequest); q.GroupId == delay.Group(schedulesTopic) {
		for _, topic := range q.Topics {
			for i := range topic.Partitions {
				topic.Partitions[i].CommittedOffset = 0
				topic.Partitions[i].CommittedMetadata = nil
			}
		}
	}
	return nil
}

func TestTheSimulatorCatchesMutantsOfSchedules(t *testing.T) {
	for anomaly, m := range map[string]*mutant{
		"schedule-twice":   {key: wire.NewTxnOffsetCommitRequest().Key(), request: forgetDeliveries},
		"schedule-removed": {key: produceKey, request: dropRemovals},
	} {
		t.Run(anomaly, func(t *testing.T) {
			catch(t, []string{anomaly}, func(seed uint64) []string {
				r := newSchedulingRun(seed)
				r.faults, r.careful = []fault{kill}, true
				r.c.Between = m
				return r.run(20 * time.Second)
			})
		})
	}
}
