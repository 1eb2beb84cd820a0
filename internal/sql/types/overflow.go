package types

import (
	"errors"
	"math"
)

// ErrOverflowed is the warning for an integer that ksqlDB's dialect lets overflow. The name of the operation comes before it.
var ErrOverflowed = errors.New("has overflowed, and ksqlDB's dialect continues with a wrong integer; " +
	"use a wider type: BIGINT for INTEGER, or DECIMAL for BIGINT")

// IsInteger reports whether the type is INTEGER or BIGINT.
func (t Type) IsInteger() bool { return t.Kind == KindInt || t.Kind == KindBigInt }

// Overflows reports whether the whole part of a number is outside the range of an integer type.
func Overflows(number any, to Type) bool {
	n, _ := Int(number)

	switch v := number.(type) {
	case float64:
		if math.IsNaN(v) || v < math.MinInt64 || v >= math.MaxInt64 {
			return true
		}
		n = int64(v)
	case Decimal:
		// Int keeps the low 64 bits, so it is off either by a fraction or by about 2^64 or more.
		n = v.Int()
		if math.Abs(v.Float()-float64(n)) >= math.MaxInt64 {
			return true
		}
	}

	return to.Kind == KindInt && n != int64(int32(n))
}

// IsLowestInteger reports whether a value is the one integer of its type that has no opposite.
func IsLowestInteger(v any) bool { return v == int32(math.MinInt32) || v == int64(math.MinInt64) }
