package testcluster

import (
	"context"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// InSync waits until all replicas of a topic are in sync, every broker says so, and the leaders serve their partitions.
func (c *Cluster) InSync(tb testing.TB, topic string) {
	tb.Helper()
	cl := c.Client(tb)
	q := kmsg.NewPtrMetadataRequest()
	q.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}

	c.Until(tb, "all replicas of "+topic+" are in sync", func(ctx context.Context) bool {
		first, err := q.RequestWith(ctx, cl)
		if err != nil || !inSync(first.Topics[0]) {
			return false
		}

		// Each broker learns of a change at its own time, and the test's next request may reach any of them.
		return !slices.ContainsFunc(first.Brokers, func(b kmsg.MetadataResponseBroker) bool {
			m, err := q.RequestWith(ctx, cl.Broker(int(b.NodeID)))
			return err != nil || !inSync(m.Topics[0]) || !serves(ctx, cl, b.NodeID, m.Topics[0])
		})
	})
}

func inSync(topic kmsg.MetadataResponseTopic) bool {
	lags := func(p kmsg.MetadataResponseTopicPartition) bool {
		return p.ErrorCode != 0 || len(p.ISR) < len(p.Replicas)
	}
	return len(topic.Partitions) > 0 && !slices.ContainsFunc(topic.Partitions, lags)
}

// serves reports whether a broker answers for the partitions that it leads.
// Its metadata names it as their leader a moment earlier.
func serves(ctx context.Context, client *kgo.Client, broker int32, topic kmsg.MetadataResponseTopic) bool {
	const earliest = -2

	led := kmsg.ListOffsetsRequestTopic{Topic: *topic.Topic}
	for _, partition := range topic.Partitions {
		if partition.Leader == broker {
			led.Partitions = append(led.Partitions, kmsg.ListOffsetsRequestTopicPartition{
				Partition:          partition.Partition,
				CurrentLeaderEpoch: partition.LeaderEpoch,
				Timestamp:          earliest,
			})
		}
	}
	if len(led.Partitions) == 0 {
		return true
	}

	request := kmsg.NewPtrListOffsetsRequest()
	request.Topics = []kmsg.ListOffsetsRequestTopic{led}
	response, err := request.RequestWith(ctx, client.Broker(int(broker)))
	if err != nil {
		return false
	}

	refused := func(partition kmsg.ListOffsetsResponseTopicPartition) bool { return partition.ErrorCode != 0 }
	return !slices.ContainsFunc(response.Topics[0].Partitions, refused)
}
