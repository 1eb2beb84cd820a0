// Package smallcluster creates topics in a cluster that has fewer brokers than they should have replicas.
package smallcluster

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/protocol/tagged"
)

// CreateTopic creates a topic with a replica on each broker that runs, up to wanted. Klamm adds the others when brokers join.
func CreateTopic(
	ctx context.Context, cl *kgo.Client, partitions int32, wanted int16, configs map[string]*string, name string,
) error {
	brokers, err := kadm.NewClient(cl).ListBrokers(ctx)
	if err != nil {
		return err
	}

	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic = name
	topic.NumPartitions = partitions
	topic.ReplicationFactor = int16(min(int(wanted), max(1, len(brokers))))
	topic.UnknownTags.Set(tagged.Wanted, tagged.WantedValue(max(0, int(wanted))))
	for _, key := range slices.Sorted(maps.Keys(configs)) {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: configs[key]})
	}

	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = []kmsg.CreateTopicsRequestTopic{topic}
	response, err := request.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	if len(response.Topics) != 1 {
		return fmt.Errorf("the response has %d topics instead of topic %s", len(response.Topics), name)
	}
	return kerr.ErrorForCode(response.Topics[0].ErrorCode)
}
