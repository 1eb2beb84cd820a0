// Package serde converts between Go values and the keys and values of records.
//
// [For] returns the serde that writes the same bytes as Kafka's own serializer for a type. The packages avro, protobuf and
// jsonschema have serdes that use a schema registry, with Confluent's wire format.
package serde

import (
	"context"
	"errors"
)

// ErrUnavailable is wrapped by the error of a serde that got no usable answer from its schema registry: the registry is
// unreachable, has failed, or refuses the login, or the context has ended. The data may be valid, so try again instead of
// skipping the record.
var ErrUnavailable = errors.New("the schema registry is unavailable")

// Serde encodes and decodes values of one type. It must be safe for concurrent use. A serde never sees a null key or value:
// the caller handles those.
type Serde[T any] interface {
	// Append appends the encoding of v to dst.
	Append(ctx context.Context, dst []byte, f Field, v T) ([]byte, error)
	// Decode decodes data. The result must not refer to data, which the caller may reuse.
	Decode(ctx context.Context, f Field, data []byte) (T, error)
}

// Field is the key or the value of a record in a topic. Serdes with a schema registry derive the subject from it.
type Field struct {
	// Topic is the topic of the record.
	Topic string
	// IsKey selects the key instead of the value.
	IsKey bool
	// SchemaHeader is for Decode. It is the value of the record header __key_schema_id or __value_schema_id, in which newer
	// clients can identify the schema, or nil if the record has no such header.
	SchemaHeader []byte
}

// Key returns the Field for the keys of a topic.
func Key(topic string) Field { return Field{Topic: topic, IsKey: true} }

// Value returns the Field for the values of a topic.
func Value(topic string) Field { return Field{Topic: topic} }

// Encode returns the encoding of v in a new slice. The slice is not nil even if it is empty, because nil means null in a record.
func Encode[T any](ctx context.Context, s Serde[T], f Field, v T) ([]byte, error) {
	return s.Append(ctx, []byte{}, f, v)
}

// New returns a serde made of two functions, for a format that is the same in every topic.
func New[T any](appendValue func(dst []byte, v T) ([]byte, error), decode func(data []byte) (T, error)) Serde[T] {
	return &funcs[T]{appendValue, decode}
}

type funcs[T any] struct {
	appendValue func([]byte, T) ([]byte, error)
	decode      func([]byte) (T, error)
}

// Append implements Serde.
func (s *funcs[T]) Append(_ context.Context, dst []byte, _ Field, v T) ([]byte, error) {
	return s.appendValue(dst, v)
}

// Decode implements Serde.
func (s *funcs[T]) Decode(_ context.Context, _ Field, data []byte) (T, error) { return s.decode(data) }
