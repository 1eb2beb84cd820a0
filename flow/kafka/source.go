package kafka

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/flow"
	"github.com/klamm/klamm/internal/kafka/loss"
	"github.com/klamm/klamm/serde"
)

// SourceOptions configure a source.
type SourceOptions[K, V any] struct {
	// Group is the consumer group, whose members share the partitions and continue at its committed offsets. Without a group,
	// the source reads all partitions and commits nothing.
	Group string
	// FromEnd starts at the end of partitions without a committed offset, instead of at their beginning. Partitions that are
	// added during a run start at their beginning.
	FromEnd bool
	// Keys and Values decode the records; nil means serde.For.
	Keys   serde.Serde[K]
	Values serde.Serde[V]
	// OnBadRecord is called for a record that cannot be decoded. If it returns nil, the record is skipped and finished. Without
	// it, such a record ends the run. An unavailable schema registry always ends the run.
	OnBadRecord func(context.Context, *RecordError) error
	// OnOffsetReset is called when records were deleted before they were read, or a partition has lost records. If it returns
	// nil, the source continues at the next record that exists. An error ends the run before that. Without it, such a loss ends
	// the run. With a Group, that error names the command that accepts the loss, as does the one for a bad record.
	OnOffsetReset func(context.Context, *OffsetResetError) error
}

// RecordError says which record could not be decoded.
type RecordError struct {
	// Record is the record as the topic has it.
	Record Record[[]byte, []byte]
	Err    error
}

// Error names the record, the reason and the remedies.
func (e *RecordError) Error() string {
	return fmt.Sprintf("cannot decode the record at offset %d of topic %q, partition %d: %v; "+
		"correct the serde, or skip the record with SourceOptions.OnBadRecord", e.Record.Offset, e.Record.Topic, e.Record.Partition, e.Err)
}

// Unwrap returns the reason.
func (e *RecordError) Unwrap() error { return e.Err }

// From returns an endless source of a topic's records. It skips aborted transactions, and waits for open ones. It fails if it reaches
// no broker at the start or the topic does not exist, and later waits for brokers that are away. If the topic is deleted, it
// fails with [ErrTopicDeleted].
//
// A group commits every second, when it gives up a partition, and at the end of the run. While the sink is stalled, the source
// stops fetching, and stays in its group.
func From[K, V any](c Cluster, topic string, o SourceOptions[K, V]) flow.Source[Record[K, V]] {
	o.Keys, o.Values = orDefault(o.Keys), orDefault(o.Values)
	options := consumerOptions{topic: topic, group: o.Group, fromEnd: o.FromEnd, onReset: o.OnOffsetReset}

	return flow.Open(func(ctx context.Context) (flow.Reader[Record[K, V]], error) {
		consumer, err := newConsumer(ctx, c, options)
		if err != nil {
			return nil, fmt.Errorf("read topic %q: %w", topic, err)
		}
		return reader[K, V]{consumer, o}, nil
	})
}

// reader decodes the records of a consumer.
type reader[K, V any] struct {
	*consumer
	options SourceOptions[K, V]
}

func (r reader[K, V]) Read(ctx context.Context) (Record[K, V], func(), error) {
	for {
		raw, ack, err := r.next(ctx)
		if err != nil {
			return Record[K, V]{}, nil, err
		}
		record, err := r.decode(ctx, raw)
		if err == nil {
			return record, ack, nil
		}
		if err := r.reject(ctx, raw, err); err != nil {
			return record, nil, err
		}
		if ack != nil {
			ack()
		}
	}
}

// reject returns nil if a record that was not decoded may be skipped.
func (r reader[K, V]) reject(ctx context.Context, raw *kgo.Record, reason error) error {
	if errors.Is(reason, serde.ErrUnavailable) || ctx.Err() != nil {
		return fmt.Errorf("read topic %q: %w", raw.Topic, reason)
	}
	bad := &RecordError{Record: envelope[[]byte, []byte](raw), Err: reason}
	bad.Record.Key, bad.Record.Value, bad.Record.Headers = raw.Key, raw.Value, raw.Headers
	if r.options.OnBadRecord == nil {
		return r.lose(ctx, loss.BadRecord(raw.Topic, raw.Partition, raw.Offset, bad))
	}
	return r.options.OnBadRecord(ctx, bad)
}

func (r reader[K, V]) decode(ctx context.Context, raw *kgo.Record) (record Record[K, V], err error) {
	record = envelope[K, V](raw)
	key, value := serde.Key(raw.Topic), serde.Value(raw.Topic)
	for _, h := range raw.Headers {
		// The schema headers describe these bytes, so they would be wrong for a record that is encoded again.
		switch h.Key {
		case "__key_schema_id":
			key.SchemaHeader = h.Value
		case "__value_schema_id":
			value.SchemaHeader = h.Value
		default:
			record.Headers = append(record.Headers, h)
		}
	}
	if !record.NullKey {
		if record.Key, err = r.options.Keys.Decode(ctx, key, raw.Key); err != nil {
			return record, fmt.Errorf("key: %w", err)
		}
	}
	if !record.NullValue {
		if record.Value, err = r.options.Values.Decode(ctx, value, raw.Value); err != nil {
			return record, fmt.Errorf("value: %w", err)
		}
	}
	return record, nil
}

// envelope returns a record without its key, value and headers.
func envelope[K, V any](raw *kgo.Record) Record[K, V] {
	return Record[K, V]{
		NullKey:   raw.Key == nil,
		NullValue: raw.Value == nil,
		Time:      raw.Timestamp,
		Topic:     raw.Topic,
		Partition: raw.Partition,
		Offset:    raw.Offset,
	}
}
