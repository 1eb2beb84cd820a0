package kafka

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/flow"
	"github.com/klamm/klamm/internal/kafka/produce"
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
// key go to the same partition as in Java, in their order. A record is finished when all in-sync replicas have it. It may be as
// large as the topic's max.message.bytes allows. The sink fails if it reaches no broker at the start, and later waits for brokers
// that are away.
func To[K, V any](c Cluster, topic string, o SinkOptions[K, V]) flow.Sink[Record[K, V]] {
	o.Keys, o.Values = orDefault(o.Keys), orDefault(o.Values)
	return func(ctx context.Context, s flow.Source[Record[K, V]]) error {
		w := &writer{cluster: c, topic: topic}
		if err := w.open(ctx); err != nil {
			return fmt.Errorf("write to topic %q: %w", topic, err)
		}
		defer func() { w.close() }()

		return flow.Batch(s, maxBatch, 0).To(ctx, flow.ForEach(func(ctx context.Context, batch []Record[K, V]) (err error) {
			records := make([]*kgo.Record, len(batch))
			for i, r := range batch {
				if records[i], err = o.encode(ctx, topic, r); err != nil {
					return fmt.Errorf("encode a record for topic %q: %w", topic, err)
				}
			}
			if err := w.write(ctx, records); err != nil {
				return fmt.Errorf("write to topic %q: %w", topic, err)
			}
			return nil
		}))
	}
}

func (o SinkOptions[K, V]) encode(ctx context.Context, topic string, r Record[K, V]) (raw *kgo.Record, err error) {
	raw = &kgo.Record{Partition: -1, Timestamp: r.Time, Headers: slices.Clip(r.Headers)}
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

// writer writes the records of a sink.
type writer struct {
	cluster  Cluster
	topic    string
	producer *produce.Writer
	close    func()
}

func (w *writer) open(ctx context.Context) error {
	var cl client
	producer, err := produce.Open(ctx, produce.Options{Connect: func(opts ...kgo.Opt) (_ *kgo.Client, err error) {
		cl, err = w.cluster.connect(ctx, append(opts, kgo.AllowAutoTopicCreation())...)
		return cl.Client, err
	}})
	if err != nil {
		return err
	}

	w.producer = producer
	w.close = func() {
		cl.abort()
		producer.Close()
	}
	return nil
}

// write returns when the brokers have all records. If they have lost track of the producer, a new one writes the records again.
func (w *writer) write(ctx context.Context, records []*kgo.Record) error {
	err := w.writeOnce(ctx, records)
	if !errors.Is(err, kerr.UnknownProducerID) && !errors.Is(err, kerr.OutOfOrderSequenceNumber) {
		return err
	}

	w.close()
	if err := w.open(ctx); err != nil {
		return err
	}
	return w.writeOnce(ctx, records)
}

func (w *writer) writeOnce(ctx context.Context, records []*kgo.Record) error {
	defer context.AfterFunc(ctx, w.close)() // some of the library's requests end only with their client

	topic := w.producer.Topic(w.topic, produce.MaxBatchBytes, nil)
	for _, r := range records {
		w.producer.Append(ctx, topic, r)
	}

	err := w.producer.Flush(ctx)
	if failed, ok := errors.AsType[*produce.WriteError](err); ok {
		err = failed.Err // the sink names the topic
	}

	switch {
	case err != nil && ctx.Err() != nil:
		return context.Cause(ctx)
	case errors.Is(err, kerr.MessageTooLarge):
		return fmt.Errorf("%w; raise the topic's max.message.bytes", err)
	}
	return err
}
