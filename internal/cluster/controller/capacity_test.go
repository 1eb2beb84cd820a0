package controller

import (
	"fmt"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/balancing"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// A broker with 24 MiB holds smallReplicas, and knows smallEntries.
const (
	small         = 24 << 20
	smallReplicas = 2048
	smallEntries  = 6144
)

// brokersWith returns a cluster whose brokers, from 0 on, have these amounts of memory. With 0, one does not report it.
func brokersWith(t *testing.T, memory ...int64) *cluster {
	c := newCluster(t, 1)
	for id, bytes := range memory {
		c.features = nil
		if bytes > 0 {
			c.features = append(c.features,
				wire.BrokerRegistrationRequestFeature{Name: metadata.MemoryFeature, MaxSupportedVersion: metadata.MemoryLevel(bytes)})
		}
		c.register(int32(id), 1, -1, true, "")
		c.heartbeat(int32(id), false, false)
	}
	return c
}

func errorOf(errorCode int16, message *string) error {
	if errorCode == 0 {
		return nil
	}
	return code.Errorf(code.Error(errorCode), "%s", *message)
}

// createAll creates topics with one request, and returns the error of the last one.
func (c *cluster) createAll(topics ...wire.CreateTopicsRequestCreatableTopic) error {
	results := c.ask(&wire.CreateTopicsRequest{Topics: topics}).(*wire.CreateTopicsResponse).Topics
	last := results[len(results)-1]
	return errorOf(last.ErrorCode, last.ErrorMessage)
}

func spread(name string, partitions int32, factor int16) wire.CreateTopicsRequestCreatableTopic {
	return wire.CreateTopicsRequestCreatableTopic{Name: name, NumPartitions: partitions, ReplicationFactor: factor}
}

func assignedTo(name string, partitions, broker int32) wire.CreateTopicsRequestCreatableTopic {
	t := spread(name, -1, -1)
	for n := range partitions {
		t.Assignments = append(t.Assignments,
			wire.CreateTopicsRequestCreatableReplicaAssignment{PartitionIndex: n, BrokerIds: []int32{broker}})
	}
	return t
}

func (c *cluster) growTo(name string, count int32, assignments ...wire.CreatePartitionsRequestCreatePartitionsAssignment) error {
	topics := []wire.CreatePartitionsRequestCreatePartitionsTopic{{Name: name, Count: count, Assignments: assignments}}
	result := c.ask(&wire.CreatePartitionsRequest{Topics: topics}).(*wire.CreatePartitionsResponse).Results[0]
	return errorOf(result.ErrorCode, result.ErrorMessage)
}

func TestEveryWayToAddReplicasStopsAtABrokersMemory(t *testing.T) {
	// Each way adds n replicas to broker 0. Topic "both" is on both brokers, and "other" on broker 1 only.
	ways := map[string]func(c *cluster, n int32) error{
		"a topic":         func(c *cluster, n int32) error { return c.createAll(spread("new", n, 2)) },
		"assignments":     func(c *cluster, n int32) error { return c.createAll(assignedTo("new", n, 0)) },
		"more partitions": func(c *cluster, n int32) error { return c.growTo("both", smallReplicas-3+n) },
		"several topics": func(c *cluster, n int32) error {
			return c.createAll(spread("first", n-1, 2), spread("second", 1, 2))
		},
		"several requests": func(c *cluster, n int32) (err error) {
			for i := range n {
				err = c.createAll(spread(fmt.Sprint("new", i), 1, 2))
			}
			return err
		},
		"moves": func(c *cluster, n int32) error {
			topic := wire.AlterPartitionReassignmentsRequestReassignableTopic{Name: "other"}
			for i := range n {
				topic.Partitions = append(topic.Partitions,
					wire.AlterPartitionReassignmentsRequestReassignablePartition{PartitionIndex: i, Replicas: []int32{0}})
			}
			q := &wire.AlterPartitionReassignmentsRequest{Topics: []wire.AlterPartitionReassignmentsRequestReassignableTopic{topic}}
			last := c.ask(q).(*wire.AlterPartitionReassignmentsResponse).Responses[0].Partitions[n-1]
			return errorOf(last.ErrorCode, last.ErrorMessage)
		},
		"the balancer": func(c *cluster, n int32) error {
			c.env.Keys = testKeys(c.t, config.Key{
				Name: balancing.KeyEnable, Scope: config.Broker, Kind: config.Boolean, Default: "true", Doc: "d",
			})
			var orders []Order
			for i := range n {
				orders = append(orders, Order{Topic: c.img.Topic("other").ID, Partition: i, Replicas: []int32{0}})
			}
			c.decide(Balance(orders))
			return orders[n-1].Refused
		},
		"a deleted topic": func(c *cluster, n int32) error {
			c.must(c.createAll(spread("old", 3, 2)))
			c.ask(&wire.DeleteTopicsRequest{Topics: []wire.DeleteTopicsRequestDeleteTopicState{{Name: new("old")}}})
			if n > 3 {
				c.must(c.createAll(spread("meanwhile", n-3, 2)))
			}
			result := c.restore("old", "old")
			return errorOf(result.ErrorCode, result.ErrorMessage)
		},
		"a restored topic":   func(c *cluster, n int32) error { return c.restoreFromPoint(new(points.NewJob), n) },
		"a restored cluster": func(c *cluster, n int32) error { return c.restoreFromPoint(&points.NewJob{Whole: true}, n) },
	}

	for name, add := range ways {
		t.Run(name, func(t *testing.T) {
			nearlyFull := func() *cluster {
				c := brokersWith(t, small, 0)
				c.must(c.createAll(spread("both", smallReplicas-3, 2)))
				c.must(c.createAll(assignedTo("other", 4, 1)))
				return c
			}

			if err := add(nearlyFull(), 3); err != nil {
				t.Errorf("replicas that fit are refused: %v", err)
			}
			err := add(nearlyFull(), 4)
			if code.Of(err) != code.PolicyViolation || !strings.Contains(err.Error(), "broker 0 to 2049 replicas") {
				t.Errorf("one replica too many gives %v", err)
			}
		})
	}
}

func (c *cluster) restoreFromPoint(job *points.NewJob, partitions int32) error {
	topic := tiering.Topic{Name: "restored", Partitions: partitions, ReplicationFactor: 2}
	job.Topics = []points.Topic{{Topic: topic, KafkaID: points.UUID{1, 2}}}
	return c.changeBackup(0, points.Change{Restore: job})
}

func TestNewPartitionsAvoidABrokerWithoutMemory(t *testing.T) {
	c := brokersWith(t, small, 10*small, 10*small)
	c.must(c.createAll(assignedTo("crowd", smallReplicas-1, 0)))
	c.must(c.createAll(spread("new", 100, 2)))

	if n := newCapacity(c.img).replicasOn(0); n > smallReplicas {
		t.Errorf("the small broker has %d replicas", n)
	}
}

func TestEveryNodeNeedsMemoryForTheMetadata(t *testing.T) {
	c := brokersWith(t, 0)
	c.must(c.createAll(spread("large", smallEntries-2, 1)))

	features := []wire.RegisterControllerRecordControllerFeature{
		{Name: metadata.MemoryFeature, MaxSupportedVersion: metadata.MemoryLevel(small)},
	}
	c.apply([]metadata.Record{&wire.RegisterControllerRecord{ControllerId: 9, Features: features}})

	if err := c.createAll(spread("new", 1, 1)); code.Of(err) != code.PolicyViolation || !strings.Contains(err.Error(), "Node 9") {
		t.Errorf("a topic and its partition give %v", err)
	}
	c.must(c.growTo("large", smallEntries-1))
}

func TestAFullBrokerStillGetsTheCoordinatorsTopics(t *testing.T) {
	const offsets = "__consumer_offsets"
	c := brokersWith(t, small)
	c.must(c.createAll(spread("crowd", smallReplicas, 1)))
	c.must(c.createAll(spread(offsets, 50, 1)))

	if err := c.growTo(offsets, 1000); code.Of(err) != code.PolicyViolation {
		t.Errorf("a large one gives %v", err)
	}
}
