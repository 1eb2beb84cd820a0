package main

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// topicPartitions is the number of partitions in a topic.
const topicPartitions = 30

// createTopics creates topics, one after another, until the nodes have their replicas.
func (c *cluster) createTopics(ctx context.Context, client *kgo.Client) error {
	factor := min(c.size, 3)
	for missing := c.size * *replicas / factor; missing > 0; missing -= topicPartitions {
		topic := fmt.Sprint("topic-", len(c.partitions))
		c.partitions[topic] = int32(min(missing, topicPartitions))

		if _, err := kadm.NewClient(client).CreateTopic(ctx, c.partitions[topic], int16(factor), nil, topic); err != nil {
			return err
		}
	}
	return nil
}

// produce returns a step that writes a value to every partition, with acks=all. It takes one topic at a time: all replicas share
// one disk and a few processors here, and if they all created their files at once, nodes would not be scheduled for seconds.
func produce(c *cluster, value string) func(context.Context, *kgo.Client) error {
	return func(ctx context.Context, client *kgo.Client) error {
		for topic, count := range c.partitions {
			var records []*kgo.Record
			for partition := range count {
				records = append(records, &kgo.Record{Topic: topic, Partition: partition, Value: []byte(value)})
			}
			if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
				return fmt.Errorf("%s: %w", topic, err)
			}
		}
		return nil
	}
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
