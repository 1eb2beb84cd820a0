package kafka

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/flow"
	"github.com/klamm/klamm/serde"
)

// maxBatch is the highest number of records that a sink writes at once.
const maxBatch = 1000

// SinkOptions configure a sink.
type SinkOptions[K, V any] struct {
	// Keys and Values encode the records; nil means serde.For.
	Keys   serde.Serde[K]
	Values serde.Serde[V]
}

// To returns a sink that writes to a topic, which must exist unless the brokers create topics on first use. Records with the same
// key go to the same partition as in Java, in their order. A record is finished when all in-sync replicas have it. The sink fails
// if it reaches no broker at the start, and later waits for brokers that are away.
func To[K, V any](c Cluster, topic string, o SinkOptions[K, V]) flow.Sink[Record[K, V]] {
	o.Keys, o.Values = orDefault(o.Keys), orDefault(o.Values)
	return func(ctx context.Context, s flow.Source[Record[K, V]]) error {
		client, err := c.connect(ctx, kgo.DefaultProduceTopic(topic), kgo.AllowAutoTopicCreation())
		if err != nil {
			return fmt.Errorf("write to topic %q: %w", topic, err)
		}
		closeClient := sync.OnceFunc(client.Close)
		defer closeClient()
		return flow.Batch(s, maxBatch, 0).To(ctx, flow.ForEach(func(ctx context.Context, batch []Record[K, V]) error {
			// An idempotent producer ignores the context of records that it has already sent.
			defer context.AfterFunc(ctx, closeClient)()
			records := make([]*kgo.Record, len(batch))
			for i, r := range batch {
				if records[i], err = o.encode(ctx, topic, r); err != nil {
					return fmt.Errorf("encode a record for topic %q: %w", topic, err)
				}
			}
			if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
				return fmt.Errorf("write to topic %q: %w", topic, err)
			}
			return nil
		}))
	}
}

func (o SinkOptions[K, V]) encode(ctx context.Context, topic string, r Record[K, V]) (raw *kgo.Record, err error) {
	raw = &kgo.Record{Timestamp: r.Time, Headers: slices.Clip(r.Headers)}
	if !r.NullKey {
		if raw.Key, err = serde.Encode(ctx, o.Keys, serde.Key(topic), r.Key); err != nil {
			return nil, fmt.Errorf("key: %w", err)
		}
	}
	if !r.NullValue {
		if raw.Value, err = serde.Encode(ctx, o.Values, serde.Value(topic), r.Value); err != nil {
			return nil, fmt.Errorf("value: %w", err)
		}
	}
	return raw, nil
}
