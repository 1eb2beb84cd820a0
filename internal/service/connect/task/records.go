package task

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/convert"
	"github.com/klamm/klamm/internal/service/connect/spec"
	"github.com/klamm/klamm/internal/service/connect/transform"
)

// The stages at which a record can fail, by Java's names.
const (
	stageKey       = "KEY_CONVERTER"
	stageValue     = "VALUE_CONVERTER"
	stageHeader    = "HEADER_CONVERTER"
	stageTransform = "TRANSFORMATION"
	stagePut       = "TASK_PUT"
	stageProduce   = "KAFKA_PRODUCE"
)

// anyPartition in a kgo.Record leaves the choice to the partitioner.
const anyPartition = -1

// recordError says why one record cannot be copied.
type recordError struct {
	stage, class string
	cause        error
}

func (e *recordError) Error() string { return fmt.Sprintf("%s %s: %v", e.stage, e.class, e.cause) }
func (e *recordError) Unwrap() error { return e.cause }

// badRecord returns what is wrong with the record itself, or nil if err has another cause.
func badRecord(err error) *recordError {
	bad, ok := errors.AsType[*recordError](err)
	if !ok || connect.IsRetriable(err) || errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return nil
	}
	return bad
}

// tolerate returns nil if a bad record may be skipped, and otherwise the error that stops the task.
func tolerate(c *spec.Connector, position string, bad *recordError) error {
	if c.Config.String("errors.tolerance") == "all" {
		return nil
	}
	return fmt.Errorf("the record at %s is bad: %v; correct the cause, or skip such records with errors.tolerance=all", position, bad)
}

// skipped reports a record that was tolerated.
func (t *Task) skipped(position string, bad *recordError, key, value any) {
	t.Observer.Skipped()
	if !t.Spec.Config.Bool("errors.log.enable") {
		return
	}
	log := t.Logger
	if t.Spec.Config.Bool("errors.log.include.messages") {
		log = log.With("key", fmt.Sprint(key), "value", fmt.Sprint(value))
	}
	log.Error("skipped a bad record", "event", "connect_record_skipped",
		"position", position, "stage", bad.stage, "class", bad.class, "error", t.Spec.Scrub(bad.cause.Error()))
}

func sinkPosition(r *kgo.Record) string {
	return fmt.Sprintf("topic %s, partition %d, offset %d", r.Topic, r.Partition, r.Offset)
}

// applyTransforms applies the chain to r, and reports whether the record is kept.
func applyTransforms(c *spec.Connector, r *connect.Record) (kept bool, err error) {
	kept, err = c.Transforms.Apply(r)
	if failed, ok := errors.AsType[*transform.Error](err); ok {
		return false, &recordError{stageTransform, failed.Class, err}
	}
	return kept && err == nil, err
}

// encode converts a source's record into out.
func encode(ctx context.Context, c *spec.Connector, r *connect.Record, out *kgo.Record) (err error) {
	if err := spec.CheckTopic(r.Topic); err != nil {
		return &recordError{stageProduce, "producer", fmt.Errorf("topic %q: %w", r.Topic, err)}
	}
	*out = kgo.Record{Topic: r.Topic, Partition: anyPartition, Timestamp: r.Timestamp}
	if r.Partition != nil {
		out.Partition = *r.Partition
	}
	if out.Key, err = c.Key.Encode(ctx, r.Topic, r.KeySchema, r.Key); err != nil {
		return &recordError{stageKey, c.Key.Class, err}
	}
	if out.Value, err = c.Value.Encode(ctx, r.Topic, r.ValueSchema, r.Value); err != nil {
		return &recordError{stageValue, c.Value.Class, err}
	}
	for _, h := range r.Headers {
		value, err := c.Header.Encode(ctx, r.Topic, h.Schema, h.Value)
		if err != nil {
			return &recordError{stageHeader, c.Header.Class, fmt.Errorf("header %q: %w", h.Key, err)}
		}
		out.Headers = append(out.Headers, kgo.RecordHeader{Key: h.Key, Value: value})
	}
	return nil
}

// decode converts and transforms a record for a sink into r, and reports whether it is kept.
func decode(ctx context.Context, c *spec.Connector, in *kgo.Record, r *connect.Record) (kept bool, err error) {
	*r = connect.Record{Topic: in.Topic, Partition: new(in.Partition), Timestamp: in.Timestamp, Origin: origin(in)}
	if r.KeySchema, r.Key, err = c.Key.Decode(ctx, in.Topic, withSchemaID(c.Key, in, in.Key)); err != nil {
		return false, &recordError{stageKey, c.Key.Class, err}
	}
	if r.ValueSchema, r.Value, err = c.Value.Decode(ctx, in.Topic, withSchemaID(c.Value, in, in.Value)); err != nil {
		return false, &recordError{stageValue, c.Value.Class, err}
	}
	for _, h := range in.Headers {
		schema, value, err := c.Header.Decode(ctx, in.Topic, h.Value)
		if err != nil {
			return false, &recordError{stageHeader, c.Header.Class, fmt.Errorf("header %q: %w", h.Key, err)}
		}
		r.Headers = append(r.Headers, connect.Header{Key: h.Key, Schema: schema, Value: value})
	}
	return applyTransforms(c, r)
}

// withSchemaID puts the id of a schema before data if the record has it in a header.
func withSchemaID(c spec.Converter, r *kgo.Record, data []byte) []byte {
	if len(r.Headers) == 0 || data == nil {
		return data
	}
	name := convert.SchemaHeader(c.Converter)
	for _, h := range slices.Backward(r.Headers) {
		if name != "" && h.Key == name {
			return slices.Concat(h.Value, data)
		}
	}
	return data
}

func origin(r *kgo.Record) connect.Position {
	return connect.Position{TopicPartition: connect.TopicPartition{Topic: r.Topic, Partition: r.Partition}, Offset: r.Offset}
}
