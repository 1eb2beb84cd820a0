package client

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/security/auth"
)

// movesTimeout limits the wait for the list of moves. Unlike metadata, that needs a controller.
const movesTimeout = 2 * time.Second

// ReplicationFactors returns the replication factors of topics by name: the fewest replicas that any partition has, or will
// have after its move. Metadata lists the old and the new replicas of a moving partition together.
//
// If the moves cannot be listed, the factor of a topic whose partitions are all moving is too high.
func (c *Client) ReplicationFactors(ctx context.Context, topics ...kadm.TopicDetail) map[string]int16 {
	factors := make(map[string]int16, len(topics))
	var unsure kadm.TopicsSet

	for _, t := range topics {
		partitions := t.Partitions.Sorted()

		fewest := t.Partitions.NumReplicas()
		for _, p := range partitions {
			fewest = min(fewest, len(p.Replicas))
		}
		factors[t.Topic] = int16(fewest)

		// A move ends when its new replicas are in sync. So healthy topics cost no request, and no denial in a broker's log.
		if len(partitions) > 0 && !slices.ContainsFunc(partitions, isInSync) {
			unsure.Add(t.Topic, t.Partitions.Numbers()...)
		}
	}

	if len(unsure) == 0 || Forbidden(ctx, auth.Describe, auth.Cluster, auth.ClusterName) != nil {
		return factors
	}

	ctx, cancel := context.WithTimeout(ctx, movesTimeout)
	defer cancel()

	moves, _ := c.Admin.ListPartitionReassignments(ctx, unsure)
	moves.Each(func(m kadm.ListPartitionReassignmentsResponse) {
		factors[m.Topic] = min(factors[m.Topic], int16(len(m.Replicas)-len(m.RemovingReplicas)))
	})
	return factors
}

func isInSync(p kadm.PartitionDetail) bool { return len(p.ISR) >= len(p.Replicas) }
