package serde

import (
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"reflect"

	"github.com/klamm/klamm/serde/internal/fastjson"
)

// For returns the default serde of a type. These types get the bytes of Kafka's own serializers:
//
//	string         UTF-8                  StringSerializer
//	[]byte         unchanged              ByteArraySerializer
//	bool           one byte               BooleanSerializer
//	int16          2 bytes, big-endian    ShortSerializer
//	int32          4 bytes, big-endian    IntegerSerializer
//	int64, int     8 bytes, big-endian    LongSerializer
//	float32        IEEE 754, big-endian   FloatSerializer
//	float64        IEEE 754, big-endian   DoubleSerializer
//
// Every other type gets [JSON], including a named type such as `type UserID string`. For keys, see [Plain], [Time] and [Ordered].
func For[T any]() Serde[T] {
	if s := kafkaSerde((*T)(nil)); s != nil {
		return s.(Serde[T])
	}
	return jsonSerde[T]{codec: fastjson.For(reflect.TypeFor[T]()), isDefault: true}
}

// kafkaSerde returns Kafka's serde for the type that a pointer points to, or nil if Kafka has none. It is not generic, so
// that the callers of For do not compile all these serdes again.
func kafkaSerde(pointer any) (s any) {
	switch pointer.(type) {
	case *string:
		s = New(func(dst []byte, v string) ([]byte, error) { return append(dst, v...), nil },
			func(data []byte) (string, error) { return string(data), nil })
	case *[]byte:
		s = New(func(dst, v []byte) ([]byte, error) { return append(dst, v...), nil },
			func(data []byte) ([]byte, error) { return append([]byte{}, data...), nil })
	case *bool:
		s = fixed(1, fromBool, func(bits uint64) bool { return bits != 0 })
	case *int16:
		s = kafkaNumber[int16]{integer[int16](2)}
	case *int32:
		s = kafkaNumber[int32]{integer[int32](4)}
	case *int64:
		s = kafkaNumber[int64]{long[int64]()}
	case *int:
		s = kafkaNumber[int]{long[int]()}
	case *float32:
		s = kafkaNumber[float32]{fixed(4, func(v float32) uint64 { return uint64(math.Float32bits(v)) },
			func(bits uint64) float32 { return math.Float32frombits(uint32(bits)) })}
	case *float64:
		s = kafkaNumber[float64]{fixed(8, math.Float64bits, math.Float64frombits)}
	}
	return s
}

// JSON returns the serde for plain JSON without a schema id. It has the bytes, values and errors of package encoding/json.
//
// It is several times faster than that package for numbers, strings and times, and for structs, slices, maps and pointers of
// those. It has the same speed for a type that contains itself, a marshaling method or a field with the option "string".
func JSON[T any]() Serde[T] { return jsonSerde[T]{codec: fastjson.For(reflect.TypeFor[T]())} }

// jsonSerde has a type of its own and is comparable, so that package streams can recognize JSON, and tell whether it was chosen.
type jsonSerde[T any] struct {
	codec     *fastjson.Codec
	isDefault bool
}

// Append implements Serde.
func (s jsonSerde[T]) Append(_ context.Context, dst []byte, _ Field, v T) ([]byte, error) {
	return s.codec.Append(dst, &v)
}

// Decode implements Serde.
func (s jsonSerde[T]) Decode(_ context.Context, _ Field, data []byte) (v T, err error) {
	err = s.codec.Decode(data, &v)
	return v, err
}

// kafkaNumber has a type of its own, so that package streams can tell that its negative numbers sort last.
type kafkaNumber[T any] struct{ *funcs[T] }

// long is the serde for integers of 8 bytes. It is quicker than fixed, because most keys and counts are of this kind.
func long[T int | int64]() *funcs[T] {
	return &funcs[T]{
		func(dst []byte, v T) ([]byte, error) { return binary.BigEndian.AppendUint64(dst, uint64(v)), nil },
		func(data []byte) (T, error) {
			if len(data) != 8 {
				return 0, sizeError(T(0), 8, data)
			}
			return T(binary.BigEndian.Uint64(data)), nil
		},
	}
}

func sizeError(v any, size int, data []byte) error {
	return fmt.Errorf("serde: %T has %d bytes, but the data has %d; choose the serde that the producer uses", v, size, len(data))
}

func integer[T int16 | int32](size int) *funcs[T] {
	return fixed(size, func(v T) uint64 { return uint64(v) }, func(bits uint64) T { return T(bits) })
}

// fixed returns the serde for a big-endian value of size bytes.
func fixed[T any](size int, toBits func(T) uint64, fromBits func(uint64) T) *funcs[T] {
	return &funcs[T]{
		func(dst []byte, v T) ([]byte, error) {
			var b [8]byte
			binary.BigEndian.PutUint64(b[:], toBits(v))
			return append(dst, b[8-size:]...), nil
		},
		func(data []byte) (v T, err error) {
			if len(data) != size {
				return v, sizeError(v, size, data)
			}
			var b [8]byte
			copy(b[8-size:], data)
			return fromBits(binary.BigEndian.Uint64(b[:])), nil
		},
	}
}

func fromBool(v bool) uint64 {
	if v {
		return 1
	}
	return 0
}
