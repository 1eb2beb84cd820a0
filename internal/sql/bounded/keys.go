package bounded

import (
	"encoding/binary"
	"math"
	"math/big"
	"slices"

	"github.com/klamm/klamm/internal/sql/types"
)

// These begin no value of types.AppendValue.
const (
	tagInteger = 0xff - iota
	tagDecimal
	tagNested
	tagSpan
)

// A text of up to longestShortText bytes begins with tagShortText plus its length, which is none of the other tags.
const (
	tagShortText     = 0x40
	longestShortText = 0x7f
)

// appendKey appends bytes that are equal exactly if the values are.
func appendKey(dst []byte, values types.Row) []byte {
	for _, v := range values {
		dst = appendKeyValue(dst, v)
	}
	return dst
}

func appendKeyValue(dst []byte, value any) []byte {
	switch v := value.(type) {
	case string:
		if len(v) <= longestShortText {
			return append(append(dst, tagShortText+byte(len(v))), v...)
		}
	case int64:
		return appendInteger(dst, v)
	case int32:
		return appendInteger(dst, int64(v))
	case float64:
		if math.IsNaN(v) {
			value = math.NaN()
		}
	case types.Decimal:
		v = withoutTrailingZeros(v)
		return types.AppendValue(append(dst, tagDecimal), v)
	case types.Interval:
		days, micros := v.Span()
		return binary.AppendVarint(binary.AppendVarint(append(dst, tagSpan), days), micros)
	case []any:
		return appendKey(binary.AppendUvarint(append(dst, tagNested), uint64(len(v))), v)
	case types.Struct:
		return appendKey(append(dst, tagNested), v)
	case types.Map:
		dst = binary.AppendUvarint(append(dst, tagNested), uint64(len(v)))
		byKey := func(a, b types.Entry) int { return types.Compare(a.Key, b.Key) }
		for _, e := range slices.SortedFunc(slices.Values(v), byKey) {
			dst = appendKeyValue(appendKeyValue(dst, e.Key), e.Value)
		}
		return dst
	}
	return types.AppendValue(dst, value)
}

func appendInteger(dst []byte, n int64) []byte {
	return binary.AppendVarint(append(dst, tagInteger), n)
}

func withoutTrailingZeros(d types.Decimal) types.Decimal {
	if d.Unscaled.IsInt64() && d.Unscaled.Int64()%10 != 0 {
		return d
	}

	for ten := big.NewInt(10); d.Scale > 0; d.Scale-- {
		quotient, rest := new(big.Int).QuoRem(d.Unscaled, ten, new(big.Int))
		if rest.Sign() != 0 {
			break
		}
		d.Unscaled = quotient
	}
	return d
}
