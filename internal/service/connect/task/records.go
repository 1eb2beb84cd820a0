package task

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/convert"
	"github.com/klamm/klamm/internal/kafka/loss"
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

// tolerate returns nil if a bad record may be skipped, and otherwise the error that stops the task. l says where the record is.
// An operator can only accept a loss with a Cause.
func (t *Task) tolerate(ctx context.Context, l loss.Loss, bad *recordError) error {
	if t.Spec.Config.String("errors.tolerance") == "all" {
		return nil
	}

	l.Err = fmt.Errorf("the record at %s is bad: %v", l.Position, bad)
	l.Remedy = "correct the cause, or skip such records with errors.tolerance=all"
	if l.Cause == "" {
		return fmt.Errorf("%w; %s", l.Err, l.Remedy)
	}
	return t.lose(ctx, l)
}

func sinkLoss(r *kgo.Record) loss.Loss { return loss.BadRecord(r.Topic, r.Partition, r.Offset, nil) }

// sourceLoss says where a record of a poll is. Without a source offset, nothing tells it from the records of later polls.
func sourceLoss(records []connect.Record, i int) loss.Loss {
	position, hasOffset := sourcePosition(records, i)
	if !hasOffset {
		return loss.Loss{Position: position}
	}

	// All rows of a snapshot may have the same offset.
	return loss.Loss{Position: position, Detail: fmt.Sprint(records[i].Topic, " ", records[i].Key), Cause: loss.BadRecordCause}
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
	return loss.Position(r.Topic, r.Partition, r.Offset)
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
	if err := spec.CheckTarget(r.Topic); err != nil {
		return &recordError{stageProduce, "producer", fmt.Errorf("topic %q: %w", r.Topic, err)}
	}
	*out = kgo.Record{Topic: r.Topic, Partition: anyPartition, Timestamp: r.Timestamp}
	if r.Partition != nil {
		out.Partition = *r.Partition
	}
	if out.Key, err = encodePart(ctx, c.Key, out, r.KeySchema, r.Key); err != nil {
		return &recordError{stageKey, c.Key.Class, err}
	}
	if out.Value, err = encodeValue(ctx, c.Value, out, r); err != nil {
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
	if r.KeySchema, r.Key, err = decodePart(ctx, c.Key, in, in.Key); err != nil {
		return false, &recordError{stageKey, c.Key.Class, err}
	}
	if r.ValueSchema, r.Value, err = decodePart(ctx, c.Value, in, in.Value); err != nil {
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

func encodeValue(ctx context.Context, c spec.Converter, out *kgo.Record, r *connect.Record) ([]byte, error) {
	if encoder, ok := c.Converter.(convert.RecordEncoder); ok {
		return encoder.EncodeValue(ctx, r)
	}
	return encodePart(ctx, c, out, r.ValueSchema, r.Value)
}

// encodePart returns the bytes of a record's key or value, and adds the headers that its converter needs.
func encodePart(ctx context.Context, c spec.Converter, r *kgo.Record, s *connect.Schema, v any) ([]byte, error) {
	user, ok := c.Converter.(convert.HeaderUser)
	if !ok {
		return c.Encode(ctx, r.Topic, s, v)
	}

	data, headers, err := user.EncodeWithHeaders(ctx, r.Topic, s, v)
	for _, h := range headers {
		r.Headers = append(r.Headers, kgo.RecordHeader(h))
	}
	return data, err
}

// decodePart returns the value of a record's key or value.
func decodePart(ctx context.Context, c spec.Converter, r *kgo.Record, data []byte) (*connect.Schema, any, error) {
	user, ok := c.Converter.(convert.HeaderUser)
	if !ok || len(r.Headers) == 0 {
		return c.Decode(ctx, r.Topic, data)
	}

	headers := make([]convert.Header, len(r.Headers))
	for i, h := range r.Headers {
		headers[i] = convert.Header(h)
	}
	return user.DecodeWithHeaders(ctx, r.Topic, data, headers)
}

func origin(r *kgo.Record) connect.Position {
	return connect.Position{TopicPartition: connect.TopicPartition{Topic: r.Topic, Partition: r.Partition}, Offset: r.Offset}
}
