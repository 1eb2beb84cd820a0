package serde

import (
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"reflect"
	"time"
)

const signBit = 1 << 63

// Plain returns the serde that writes a named type as [For] writes its underlying type. So a key of `type UserID string` has no
// quotes, and matches the keys that other programs write.
func Plain[T ~string | ~[]byte | ~bool | ~int16 | ~int32 | ~int64 | ~int | ~float32 | ~float64]() Serde[T] {
	switch reflect.TypeFor[T]().Kind() {
	case reflect.String:
		return underlying[T, string]()
	case reflect.Bool:
		return underlying[T, bool]()
	case reflect.Int16:
		return underlying[T, int16]()
	case reflect.Int32:
		return underlying[T, int32]()
	case reflect.Int64:
		return underlying[T, int64]()
	case reflect.Int:
		return underlying[T, int]()
	case reflect.Float32:
		return underlying[T, float32]()
	case reflect.Float64:
		return underlying[T, float64]()
	}
	return underlying[T, []byte]()
}

// Time returns a serde for times whose bytes sort as the times do, so that a range of keys is a range of times. It keeps the
// nanoseconds and not the time zone: the same instant is the same key, and decoded times are in UTC.
//
// It writes the seconds since 1970 as [Ordered] does, and then the nanoseconds in 4 bytes, big-endian.
func Time() Serde[time.Time] {
	const size = 12
	return New(
		func(dst []byte, t time.Time) ([]byte, error) {
			dst = binary.BigEndian.AppendUint64(dst, uint64(t.Unix())^signBit)
			return binary.BigEndian.AppendUint32(dst, uint32(t.Nanosecond())), nil
		},
		func(data []byte) (time.Time, error) {
			if len(data) != size {
				return time.Time{}, fmt.Errorf("serde: Time has %d bytes, but the data has %d; choose the serde that wrote it",
					size, len(data))
			}
			seconds, nanoseconds := binary.BigEndian.Uint64(data)^signBit, binary.BigEndian.Uint32(data[8:])
			return time.Unix(int64(seconds), int64(nanoseconds)).UTC(), nil
		})
}

// Ordered returns a serde for numbers whose bytes sort as the numbers do, negative ones included, so that a range of keys is a
// range of numbers. It writes 8 bytes for every type, in a format that Kafka's own serializers do not have.
func Ordered[
	T ~int | ~int8 | ~int16 | ~int32 | ~int64 | ~uint | ~uint8 | ~uint16 | ~uint32 | ~uint64 | ~float32 | ~float64,
]() Serde[T] {
	switch zero := reflect.ValueOf(T(0)); {
	case zero.CanUint():
		return fixed(8, func(v T) uint64 { return uint64(v) }, func(bits uint64) T { return T(bits) })
	case zero.CanInt():
		return fixed(8, func(v T) uint64 { return uint64(v) ^ signBit }, func(bits uint64) T { return T(int64(bits ^ signBit)) })
	}
	return fixed(8, func(v T) uint64 { return orderedBits(float64(v)) }, func(bits uint64) T { return T(orderedFloat(bits)) })
}

func orderedBits(v float64) uint64 {
	if v < 0 {
		return ^math.Float64bits(v)
	}
	return math.Float64bits(v) | signBit // so both zeros are one key
}

func orderedFloat(bits uint64) float64 {
	if bits&signBit == 0 {
		return math.Float64frombits(^bits)
	}
	return math.Float64frombits(bits &^ signBit)
}

// underlying returns the default serde of U for a type T that has U as its underlying type.
func underlying[T, U any]() Serde[T] {
	s := For[U]()
	return New(
		func(dst []byte, v T) ([]byte, error) {
			return s.Append(context.Background(), dst, Field{}, convert[U](v))
		},
		func(data []byte) (T, error) {
			v, err := s.Decode(context.Background(), Field{}, data)
			return convert[T](v), err
		})
}

// convert converts between two types with the same underlying type, which a constraint cannot express.
func convert[To, From any](v From) To {
	return *reflect.ValueOf(&v).Convert(reflect.TypeFor[*To]()).Interface().(*To)
}
