// Package ready lets tests wait until a cluster serves. It asks as a client does, so it works with Klamm and with
// Apache Kafka, on any network, and in a testing/synctest bubble.
//
// Each broker learns of a change at its own time, and a test's next request may reach any of them. So the package asks
// every broker.
package ready

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// The pause between two checks doubles from firstPause to longestPause.
	firstPause   = time.Millisecond
	longestPause = 50 * time.Millisecond

	// offsetsPartitions is the default of offsets.topic.num.partitions.
	offsetsPartitions = 50
	earliestOffset    = -2
)

// Cluster describes what must be ready. Without Topics and Groups, it is ready when each of its brokers answers, lists
// all the others, and names a controller.
type Cluster struct {
	// Brokers has the address of each broker by its id. Leave out the brokers that are down or cut off on purpose.
	Brokers map[int32]string
	// Topics must have a leader among Brokers for each partition. The leader must answer for the partition, and every
	// replica on one of Brokers must be in sync.
	Topics []string
	// Groups requires that all group coordinators answer. Asking for them creates the topic __consumer_offsets.
	Groups bool
	// Options say how to reach the brokers, such as with a dialer, TLS or SASL.
	Options []kgo.Opt
}

// Await returns when the cluster is ready, and leaves no connection open. If ctx ends first, the error says what is
// missing.
func (c Cluster) Await(ctx context.Context) error {
	if len(c.Brokers) == 0 {
		return nil
	}

	ids := slices.Sorted(maps.Keys(c.Brokers))
	var addresses []string
	for _, id := range ids {
		addresses = append(addresses, c.Brokers[id])
	}

	own := []kgo.Opt{kgo.SeedBrokers(addresses...), kgo.ClientID("ready"), kgo.DisableClientMetrics()}
	client, err := kgo.NewClient(slices.Concat(c.Options, own)...)
	if err != nil {
		return err
	}
	defer client.Close()

	var missing error
	for pause := firstPause; ; pause = min(2*pause, longestPause) {
		err := c.check(ctx, ids, client.SeedBrokers())
		if err == nil {
			return nil
		}

		// A check that was interrupted says less than the one before it.
		if missing == nil || ctx.Err() == nil {
			missing = err
		}

		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return fmt.Errorf("the cluster is not ready: %w: %w", missing, context.Cause(ctx))
		}
	}
}

// check asks each broker once. The ids and the brokers have the same order.
func (c Cluster) check(ctx context.Context, ids []int32, brokers []*kgo.Broker) error {
	for i, id := range ids {
		if err := c.checkBroker(ctx, id, brokers[i]); err != nil {
			return fmt.Errorf("broker %d: %w", id, err)
		}
	}

	return nil
}

func (c Cluster) checkBroker(ctx context.Context, id int32, broker *kgo.Broker) error {
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{} // nil would ask for all
	for _, topic := range c.Topics {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
	}

	metadata, err := request.RequestWith(ctx, broker)
	if err != nil {
		return err
	}

	for other := range c.Brokers {
		isOther := func(b kmsg.MetadataResponseBroker) bool { return b.NodeID == other }
		if !slices.ContainsFunc(metadata.Brokers, isOther) {
			return fmt.Errorf("it does not list broker %d", other)
		}
	}
	if metadata.ControllerID < 0 {
		return errors.New("it names no controller")
	}

	for _, topic := range metadata.Topics {
		err := c.checkReplicas(topic)
		if err == nil {
			err = checkLeader(ctx, id, broker, topic)
		}
		if err != nil {
			return fmt.Errorf("topic %s: %w", *topic.Topic, err)
		}
	}

	if c.Groups {
		return checkCoordinator(ctx, id, broker)
	}

	return nil
}

func (c Cluster) checkReplicas(topic kmsg.MetadataResponseTopic) error {
	if err := kerr.ErrorForCode(topic.ErrorCode); err != nil {
		return err
	}

	for _, partition := range topic.Partitions {
		if _, up := c.Brokers[partition.Leader]; !up {
			return fmt.Errorf("partition %d has the leader %d", partition.Partition, partition.Leader)
		}

		for _, replica := range partition.Replicas {
			if _, up := c.Brokers[replica]; up && !slices.Contains(partition.ISR, replica) {
				return fmt.Errorf("partition %d is not in sync on broker %d", partition.Partition, replica)
			}
		}
	}

	return nil
}

// checkLeader checks that a broker answers for the partitions that it leads. Its metadata names it a moment earlier.
func checkLeader(ctx context.Context, id int32, broker *kgo.Broker, topic kmsg.MetadataResponseTopic) error {
	led := kmsg.ListOffsetsRequestTopic{Topic: *topic.Topic}
	for _, partition := range topic.Partitions {
		if partition.Leader == id {
			led.Partitions = append(led.Partitions, kmsg.ListOffsetsRequestTopicPartition{
				Partition:          partition.Partition,
				CurrentLeaderEpoch: partition.LeaderEpoch,
				Timestamp:          earliestOffset,
			})
		}
	}
	if len(led.Partitions) == 0 {
		return nil
	}

	request := kmsg.NewPtrListOffsetsRequest()
	request.Topics = []kmsg.ListOffsetsRequestTopic{led}
	response, err := request.RequestWith(ctx, broker)
	if err != nil {
		return err
	}

	for _, partition := range response.Topics[0].Partitions {
		if err := kerr.ErrorForCode(partition.ErrorCode); err != nil {
			return fmt.Errorf("partition %d: %w", partition.Partition, err)
		}
	}

	return nil
}

// checkCoordinator checks that a broker knows the coordinators of all groups, and has loaded its own groups.
func checkCoordinator(ctx context.Context, id int32, broker *kgo.Broker) error {
	// These names have consecutive hashes, so each partition of the offsets topic gets one.
	find := kmsg.NewPtrFindCoordinatorRequest()
	for i := range rune(offsetsPartitions) {
		find.CoordinatorKeys = append(find.CoordinatorKeys, "ready-"+string('A'+i))
	}

	found, err := find.RequestWith(ctx, broker)
	if err != nil {
		return err
	}

	describe := kmsg.NewPtrDescribeGroupsRequest()
	for _, coordinator := range found.Coordinators {
		if err := kerr.ErrorForCode(coordinator.ErrorCode); err != nil {
			return fmt.Errorf("find a group coordinator: %w", err)
		}
		if coordinator.NodeID == id {
			describe.Groups = append(describe.Groups, coordinator.Key)
		}
	}

	described, err := describe.RequestWith(ctx, broker)
	if err != nil {
		return err
	}

	for _, group := range described.Groups {
		if err := kerr.ErrorForCode(group.ErrorCode); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
			return fmt.Errorf("describe a group: %w", err)
		}
	}

	return nil
}
