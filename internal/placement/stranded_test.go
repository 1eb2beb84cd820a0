package placement

import (
	"reflect"
	"testing"
)

func TestReplicasAreStrandedWithoutALeaderOrANodeAndInAWidespreadOutage(t *testing.T) {
	cluster := func(size int32, down ...int32) (brokers []Broker) {
		for id := range size {
			brokers = append(brokers, Broker{ID: id})
		}
		for _, id := range down {
			brokers[id].Fenced = true
		}
		return brokers
	}
	on := func(outOfSync []int32, replicas ...int32) Partition {
		return Partition{Replicas: replicas, OutOfSync: outOfSync, MinISR: 2}
	}
	zero, one := []int32{0}, []int32{1}

	for name, test := range map[string]struct {
		brokers []Broker
		parts   []Partition
		want    map[int32]Stranded
	}{
		"a spare node": {cluster(4, 0), []Partition{on(zero, 0, 1, 2)}, map[int32]Stranded{}},
		"three nodes": {
			cluster(3, 0), []Partition{on(zero, 0, 1, 2), on(zero, 0, 1), on(zero, 0), on(one, 1, 2)},
			map[int32]Stranded{0: {2, []string{string(noBroker), string(noLeader)}}},
		},
		"one spare node for two replicas": {
			cluster(4, 0, 1), []Partition{on([]int32{0, 1}, 0, 1, 2)}, map[int32]Stranded{1: {1, []string{string(noBroker)}}},
		},
		"a third is down": {
			cluster(6, 0, 1), []Partition{on(zero, 0, 2, 3), on(one, 1, 2)}, map[int32]Stranded{0: {1, []string{string(outage)}}},
		},
	} {
		if got := FindStranded(test.brokers, test.parts); !reflect.DeepEqual(got, test.want) {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}
