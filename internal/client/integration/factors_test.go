package integration_test

import (
	"context"
	"maps"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/testing/testcluster"
)

func TestReplicasThatAMoveAddsAreNoPartOfTheReplicationFactor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Start(t, 4)
		cl := connectTo(t, c)
		ctx := t.Context()

		placed := map[string][]int32{"moving": {1, 2}, "growing": {1, 2}, "degraded": {1, 4}, "healthy": {1, 2, 3}}
		for topic, replicas := range placed {
			request := kmsg.NewPtrCreateTopicsRequest()
			request.Topics = []kmsg.CreateTopicsRequestTopic{{
				Topic: topic, NumPartitions: -1, ReplicationFactor: -1,
				ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}},
			}}
			if _, err := request.RequestWith(ctx, cl); err != nil {
				t.Fatal(err)
			}
			c.InSync(t, topic)
		}

		var moves kadm.AlterPartitionAssignmentsReq
		moves.Assign("moving", 0, []int32{1, 4})
		moves.Assign("growing", 0, []int32{1, 2, 4})

		c.PowerOff(4)
		if _, err := cl.Admin.AlterPartitionAssignments(ctx, moves); err != nil {
			t.Fatal(err)
		}

		var cluster kadm.Metadata
		c.Until(t, "the moves wait for broker 4", func(ctx context.Context) bool {
			cluster, _ = cl.CurrentMetadata(ctx)
			first := func(topic string) kadm.PartitionDetail { return cluster.Topics[topic].Partitions[0] }
			return len(first("moving").Replicas) == 3 && len(first("growing").Replicas) == 3 && len(first("degraded").ISR) == 1
		})

		want := map[string]int16{"moving": 2, "growing": 3, "degraded": 2, "healthy": 3}
		if got := cl.ReplicationFactors(ctx, cluster.Topics.Sorted()...); !maps.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	})
}
