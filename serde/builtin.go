package serde

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math"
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
// Every other type gets [JSON], including a named type such as `type UserID string`.
func For[T any]() Serde[T] {
	var s any
	switch any(*new(T)).(type) {
	case string:
		s = New(func(dst []byte, v string) ([]byte, error) { return append(dst, v...), nil },
			func(data []byte) (string, error) { return string(data), nil })
	case []byte:
		s = New(func(dst, v []byte) ([]byte, error) { return append(dst, v...), nil },
			func(data []byte) ([]byte, error) { return append([]byte{}, data...), nil })
	case bool:
		s = fixed(1, fromBool, func(bits uint64) bool { return bits != 0 })
	case int16:
		s = integer[int16](2)
	case int32:
		s = integer[int32](4)
	case int64:
		s = integer[int64](8)
	case int:
		s = integer[int](8)
	case float32:
		s = fixed(4, func(v float32) uint64 { return uint64(math.Float32bits(v)) },
			func(bits uint64) float32 { return math.Float32frombits(uint32(bits)) })
	case float64:
		s = fixed(8, math.Float64bits, math.Float64frombits)
	default:
		return JSON[T]()
	}
	return s.(Serde[T])
}

// JSON returns the serde for plain JSON without a schema id, as package encoding/json writes and reads it.
func JSON[T any]() Serde[T] {
	return New(
		func(dst []byte, v T) ([]byte, error) {
			data, err := json.Marshal(v)
			return append(dst, data...), err
		},
		func(data []byte) (v T, err error) {
			err = json.Unmarshal(data, &v)
			return v, err
		})
}

func integer[T int | int16 | int32 | int64](size int) Serde[T] {
	return fixed(size, func(v T) uint64 { return uint64(v) }, func(bits uint64) T { return T(bits) })
}

// fixed returns the serde for a big-endian value of size bytes.
func fixed[T any](size int, toBits func(T) uint64, fromBits func(uint64) T) Serde[T] {
	return New(
		func(dst []byte, v T) ([]byte, error) {
			var b [8]byte
			binary.BigEndian.PutUint64(b[:], toBits(v))
			return append(dst, b[8-size:]...), nil
		},
		func(data []byte) (v T, err error) {
			if len(data) != size {
				return v, fmt.Errorf("serde: %T has %d bytes, but the data has %d; choose the serde that the producer uses", v, size, len(data))
			}
			var b [8]byte
			copy(b[8-size:], data)
			return fromBits(binary.BigEndian.Uint64(b[:])), nil
		})
}

func fromBool(v bool) uint64 {
	if v {
		return 1
	}
	return 0
}
