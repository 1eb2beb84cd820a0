package health

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

func TestADeadNodeIsOneFindingThatHidesNoOther(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	s := &Cluster{
		Controller: 1,
		Members:    []Member{{ID: 1}, {ID: 2}, {ID: 3, Fenced: true}},
		Topics:     kadm.TopicDetails{},
		quorum:     Quorum{known: true, leader: 1, Voters: []Voter{{ID: 1, seen: now}, {ID: 2, seen: now}, {ID: 3}}},
	}
	add := func(topic string, leader int32, replicas []int32, isr ...int32) {
		p := kadm.PartitionDetail{Topic: topic, Leader: leader, Replicas: replicas, ISR: isr}
		s.Topics[topic] = kadm.TopicDetail{Topic: topic, Partitions: kadm.PartitionDetails{0: p}}
	}

	minISR := map[string]int{"pair": 2}
	expect := func(want ...string) {
		t.Helper()

		var problems []string
		for _, f := range s.findings(s.checks(nil, minISR, nil, 5), nil, minISR) {
			if f.Status == statusBad && f.Cause == "" {
				problems = append(problems, f.Check)
			}
		}
		if !slices.Equal(problems, want) {
			t.Errorf("the problems are %v, want %v", problems, want)
		}
	}

	for _, topic := range []string{"__consumer_offsets", "_schemas", "connect-configs", "orders"} {
		add(topic, 1, []int32{1, 2, 3}, 1, 2)
	}
	add("pair", 2, []int32{2, 3}, 2)
	add("single", -1, []int32{3}, 3)
	expect("brokers")

	thin := s.checkPartitions(minISR)[1]
	if !strings.Contains(thin.Detail, ": orders/0, pair/0, __consumer_offsets/0") || thin.Try != "klamm topic describe orders" {
		t.Errorf("users' topics do not come first: %+v", thin)
	}

	add("slow", 1, []int32{1, 2}, 1)
	add("on-a-failed-disk", -1, []int32{2}, 2)
	expect("brokers", "offline_partitions", "under_replicated_partitions")
}
