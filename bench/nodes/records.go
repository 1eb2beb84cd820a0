package main

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// topicPartitions is the number of partitions in a topic, except in the burst.
	topicPartitions = 30
	// burstTopics is the number of topics in the burst.
	burstTopics = 10
)

// partitionCount returns how many partitions give each node its replicas.
func (c *cluster) partitionCount() int { return c.size * *replicas / min(c.size, 3) }

// create returns a step that gives the nodes their replicas, in topics of that many partitions. It creates one right after
// another.
func create(c *cluster, partitions int) func(context.Context, *kgo.Client) error {
	return func(ctx context.Context, client *kgo.Client) error {
		factor := int16(min(c.size, 3))
		for missing := c.partitionCount(); missing > 0; missing -= partitions {
			topic := fmt.Sprint("topic-", len(c.partitions))
			c.partitions[topic] = int32(min(missing, partitions))

			if _, err := kadm.NewClient(client).CreateTopic(ctx, c.partitions[topic], factor, nil, topic); err != nil {
				return err
			}
		}
		return nil
	}
}

// produce returns a step that writes a value to every partition of some topics, with acks=all, one topic at a time.
func produce(c *cluster, topics []string, value string) func(context.Context, *kgo.Client) error {
	return func(ctx context.Context, client *kgo.Client) error {
		for _, topic := range topics {
			if err := produceAtOnce(c, []string{topic}, value)(ctx, client); err != nil {
				return fmt.Errorf("%s: %w", topic, err)
			}
		}
		return nil
	}
}

// produceAtOnce is like produce, but sends all records before it waits for any.
func produceAtOnce(c *cluster, topics []string, value string) func(context.Context, *kgo.Client) error {
	return func(ctx context.Context, client *kgo.Client) error {
		var records []*kgo.Record
		for _, topic := range topics {
			for partition := range c.partitions[topic] {
				records = append(records, &kgo.Record{Topic: topic, Partition: partition, Value: []byte(value)})
			}
		}
		return client.ProduceSync(ctx, records...).FirstErr()
	}
}

// topics returns the names of all topics, in the order of their creation.
func (c *cluster) topics() (names []string) {
	for i := range len(c.partitions) {
		names = append(names, fmt.Sprint("topic-", i))
	}
	return names
}

// consume returns a step that checks that every partition begins with these values.
func consume(c *cluster, values ...string) func(context.Context, *kgo.Client) error {
	return func(ctx context.Context, client *kgo.Client) error {
		missing := 0
		for topic, count := range c.partitions {
			client.AddConsumeTopics(topic)
			missing += int(count) * len(values)
		}

		for missing > 0 {
			fetches := client.PollFetches(ctx)
			if err := fetches.Err(); err != nil {
				return fmt.Errorf("%d records are missing: %w", missing, err)
			}

			for r := range fetches.RecordsAll() {
				if int64(slices.Index(values, string(r.Value))) != r.Offset {
					return fmt.Errorf("%s-%d has %q at offset %d", r.Topic, r.Partition, r.Value, r.Offset)
				}
				missing--
			}
		}
		return nil
	}
}
