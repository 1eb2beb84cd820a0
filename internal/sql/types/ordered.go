package types

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"math/bits"
	"slices"
	"strconv"
)

// The first bytes of ordered values. The state of views contains these, so they never change.
const (
	orderedEnd      = 0x00 // of a collection, and NULL where that comes first
	orderedNegative = 0x7f
	orderedValue    = 0x80
	orderedPositive = 0x81
	// OrderedNull is all that AppendOrdered writes for NULL.
	OrderedNull = 0xff
)

// AppendOrdered appends bytes that sort as Compare orders the values of one kind, and that are equal exactly if the values
// are. No value's bytes begin another's. They cannot be decoded.
func AppendOrdered(dst []byte, value any) []byte {
	switch v := value.(type) {
	case nil:
		return append(dst, OrderedNull)
	case bool:
		return appendOrderedInt(dst, int64(compareBools(v, false)))
	case int32:
		return appendOrderedInt(dst, int64(v))
	case int64:
		return appendOrderedInt(dst, v)
	case float64:
		return appendOrderedFloat(dst, v)
	case Decimal:
		return appendOrderedDecimal(dst, v)
	case string:
		return appendOrderedText(dst, v)
	case []byte:
		return appendOrderedText(dst, v)
	case Date, Time, Timestamp, MicroTime, MicroTimestamp:
		millis, rest := splitMillis(value)
		return appendOrderedInt(appendOrderedInt(dst, millis), rest)
	case Interval:
		days, micros := v.Span()
		return appendOrderedInt(appendOrderedInt(dst, days), micros)
	case []any:
		return append(AppendOrderedRow(append(dst, orderedValue), v), orderedEnd)
	case Struct:
		return AppendOrderedRow(append(dst, orderedValue), v)
	case Map:
		dst = appendOrderedInt(dst, int64(len(v)))
		for _, e := range v.sorted() {
			dst = AppendOrdered(AppendOrdered(dst, e.Key), e.Value)
		}
		return dst
	}

	panic(fmt.Sprintf("types: %T is not a value", value))
}

// HasOneSpelling reports whether nothing can tell equal values of the type apart, as text does a day and 24 hours.
func (t Type) HasOneSpelling() bool {
	return !t.Has(KindInterval) && !t.Has(KindMap) && !t.Has(KindDouble)
}

// HasOtherSpellings reports whether a value may look different from an equal one. All equal values get the same answer.
func HasOtherSpellings(value any) bool {
	switch v := value.(type) {
	case Interval, Map:
		return true
	case float64:
		return v == 0
	case []any:
		return slices.ContainsFunc(v, HasOtherSpellings)
	case Struct:
		return slices.ContainsFunc(v, HasOtherSpellings)
	}

	return false
}

// AppendOrderedRow is AppendOrdered for each value.
func AppendOrderedRow(dst []byte, row Row) []byte {
	for _, v := range row {
		dst = AppendOrdered(dst, v)
	}

	return dst
}

// AppendReversed is AppendOrdered for the opposite order, in which NULL comes first.
func AppendReversed(dst []byte, v any) []byte { return invert(AppendOrdered(dst, v), len(dst)) }

func invert(data []byte, from int) []byte {
	for i := from; i < len(data); i++ {
		data[i] = ^data[i]
	}

	return data
}

// appendOrderedInt writes the sign and the length in one byte, and then the digits.
func appendOrderedInt(dst []byte, n int64) []byte {
	if n < 0 {
		return invert(appendOrderedInt(dst, ^n), len(dst))
	}

	size := (bits.Len64(uint64(n)) + 7) / 8
	dst = binary.BigEndian.AppendUint64(append(dst, byte(orderedValue+size)), uint64(n)<<(64-8*size))

	return dst[:len(dst)-8+size]
}

func appendOrderedFloat(dst []byte, f float64) []byte {
	switch {
	case math.IsNaN(f):
		return append(dst, orderedPositive)
	case f < 0:
		return invert(appendOrderedFloat(dst, -f), len(dst))
	}

	return binary.BigEndian.AppendUint64(append(dst, orderedValue), math.Float64bits(math.Abs(f)))
}

// appendOrderedDecimal writes the sign, the place of the first digit, and the digits without zeros at their end.
func appendOrderedDecimal(dst []byte, d Decimal) []byte {
	if d.Unscaled.Sign() == 0 {
		return append(dst, orderedValue)
	}

	var digits []byte
	if d.Unscaled.IsInt64() {
		digits = strconv.AppendInt(make([]byte, 0, 20), d.Unscaled.Int64(), 10)
	} else {
		digits = d.Unscaled.Append(nil, 10)
	}
	digits, isNegative := bytes.CutPrefix(digits, []byte("-"))

	out := appendOrderedInt(append(dst, orderedPositive), int64(len(digits)-d.Scale))
	out = append(append(out, bytes.TrimRight(digits, "0")...), orderedEnd)
	if isNegative {
		return invert(out, len(dst))
	}

	return out
}

// appendOrderedText ends the text with 0, and writes its bytes 0 and 1 as 1 followed by themselves.
func appendOrderedText[T string | []byte](dst []byte, text T) []byte {
	dst = append(dst, orderedValue)

	copied := 0
	for i := range len(text) {
		if text[i] <= 1 {
			dst = append(append(dst, text[copied:i]...), 1)
			copied = i
		}
	}

	return append(append(dst, text[copied:]...), orderedEnd)
}
