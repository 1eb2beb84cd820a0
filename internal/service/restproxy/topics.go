package restproxy

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/records"
)

type topicInfo struct {
	Name       string            `json:"name"`
	Configs    map[string]string `json:"configs"`
	Partitions []partitionInfo   `json:"partitions"`
}

type partitionInfo struct {
	Partition int32         `json:"partition"`
	Leader    int32         `json:"leader"`
	Replicas  []replicaInfo `json:"replicas"`
}

type replicaInfo struct {
	Broker int32 `json:"broker"`
	Leader bool  `json:"leader"`
	InSync bool  `json:"in_sync"`
}

func listBrokers(ctx context.Context, _ *request, s *session) (any, error) {
	brokers, err := s.client.Admin.ListBrokers(ctx)
	return map[string][]int32{"brokers": brokers.NodeIDs()}, err
}

func listTopics(ctx context.Context, _ *request, s *session) (any, error) {
	topics, err := s.client.Admin.ListTopics(ctx)
	return append([]string{}, topics.Names()...), err
}

func describeTopic(ctx context.Context, q *request, s *session) (any, error) {
	topic, err := lookUp(ctx, s.client, q.PathValue("topic"))
	if err != nil {
		return nil, err
	}

	described, err := s.client.Admin.DescribeTopicConfigs(ctx, topic.Topic)
	if err != nil {
		return nil, err
	}

	// A user who may not read the configuration still gets the partitions.
	info := topicInfo{Name: topic.Topic, Configs: map[string]string{}, Partitions: partitionsOf(topic)}
	for _, resource := range described {
		for _, config := range resource.Configs {
			if config.Value != nil {
				info.Configs[config.Key] = *config.Value
			}
		}
	}
	return info, nil
}

func listPartitions(ctx context.Context, q *request, s *session) (any, error) {
	topic, err := lookUp(ctx, s.client, q.PathValue("topic"))
	return partitionsOf(topic), err
}

func describePartition(ctx context.Context, q *request, s *session) (any, error) {
	partition, err := q.lookUpPartition(ctx, s.client)
	return infoOf(partition), err
}

func describeOffsets(ctx context.Context, q *request, s *session) (any, error) {
	partition, err := q.lookUpPartition(ctx, s.client)
	if err != nil {
		return nil, err
	}

	spans, err := records.Resolve(ctx, s.client, []string{partition.Topic}, []int32{partition.Partition}, records.Whole(), false)
	if err != nil {
		return nil, err
	}
	return map[string]int64{"beginning_offset": spans[0].First, "end_offset": spans[0].Next}, nil
}

// lookUpPartition returns the partition in the request's path.
func (q *request) lookUpPartition(ctx context.Context, cl *client.Client) (kadm.PartitionDetail, error) {
	index, err := parsePartition(q.PathValue("partition"))
	if err != nil {
		return kadm.PartitionDetail{}, err
	}

	topic, err := lookUp(ctx, cl, q.PathValue("topic"))
	if err != nil {
		return kadm.PartitionDetail{}, err
	}
	return topic.Partitions[index], checkPartition(topic, index)
}

func lookUp(ctx context.Context, cl *client.Client, name string) (kadm.TopicDetail, error) {
	topics, err := records.LookUp(ctx, cl, []string{name})
	return topics[name], err
}

func checkPartition(topic kadm.TopicDetail, index int32) error {
	if _, ok := topic.Partitions[index]; ok {
		return nil
	}

	p := problemOf(failure.MissingPartition(topic.Topic, index, len(topic.Partitions)))
	p.Code = codePartitionNotFound
	return p
}

func partitionsOf(topic kadm.TopicDetail) []partitionInfo {
	return client.Map(topic.Partitions.Sorted(), infoOf)
}

func infoOf(p kadm.PartitionDetail) partitionInfo {
	info := partitionInfo{Partition: p.Partition, Leader: p.Leader}
	for _, broker := range p.Replicas {
		replica := replicaInfo{Broker: broker, Leader: broker == p.Leader, InSync: slices.Contains(p.ISR, broker)}
		info.Replicas = append(info.Replicas, replica)
	}
	return info
}
