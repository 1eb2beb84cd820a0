package reassign

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

func TestAMoveBetweenTwoLooksAddsNoReplica(t *testing.T) {
	moving, settled := []int32{1, 4, 5, 3}, []int32{1, 4, 5}
	s := &State{Topics: kadm.TopicDetails{"t": {Topic: "t", Partitions: kadm.PartitionDetails{
		0: {Partition: 0, Replicas: moving},
		1: {Partition: 1, Replicas: settled},
	}}}}
	later := kadm.TopicDetails{
		"t": {Partitions: kadm.PartitionDetails{
			0: {Partition: 0, Replicas: settled},
			1: {Partition: 1, Replicas: moving},
		}},
		"created": {Partitions: kadm.PartitionDetails{0: {Replicas: settled}}},
	}

	s.forgetEndedMoves(later, nil)
	s.addPartitions(nil)
	if len(s.Partitions) != 2 {
		t.Fatalf("got %+v", s.Partitions)
	}
	for _, p := range s.Partitions {
		if !slices.Equal(p.Replicas, settled) {
			t.Errorf("partition %d has the replicas %v", p.ID, p.Replicas)
		}
	}
}
