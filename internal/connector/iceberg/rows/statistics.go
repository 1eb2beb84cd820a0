package rows

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"unicode/utf8"

	parquetformat "github.com/parquet-go/parquet-go/format"
)

// statistics describes the values of a leaf in a row group or a file.
type statistics struct {
	values, nulls, nans int64 // values includes the others
	bytes               int64 // in the file
	lowest, highest     []byte
	bounded             bool // there is a value that is neither null nor NaN
}

// observe includes values in the plain encoding, with booleans as bytes, in the bounds. It returns how many are NaN.
func (s *statistics) observe(c *column, plain []byte) (nans int64) {
	var lowest, highest []byte
	switch c.physicalType() {
	case parquetformat.Int32, parquetformat.Int64:
		lowest, highest = integerBounds(plain, c.width)
	case parquetformat.Float, parquetformat.Double:
		lowest, highest, nans = floatBounds(plain, c.width)
	default:
		for len(plain) > 0 {
			var value []byte
			value, plain = cutPlain(plain, c.width)

			switch {
			case lowest == nil:
				lowest, highest = value, value
			case compareBytes(c, value, lowest) < 0:
				lowest = value
			case compareBytes(c, value, highest) > 0:
				highest = value
			}
		}
	}

	if lowest != nil {
		s.include(c, lowest, highest)
	}
	return nans
}

// cutPlain splits values in the plain encoding after the first one, which it returns without its length.
func cutPlain(plain []byte, width int) (value, rest []byte) {
	if width == 0 {
		width = int(binary.LittleEndian.Uint32(plain))
		plain = plain[4:]
	}
	return plain[:width], plain[width:]
}

func integerBounds(plain []byte, width int) (lowest, highest []byte) {
	low, high := int64(math.MaxInt64), int64(math.MinInt64)
	for ; len(plain) > 0; plain = plain[width:] {
		n := numberOf(plain[:width])
		low, high = min(low, n), max(high, n)
	}

	if low > high {
		return nil, nil
	}
	lowest = binary.LittleEndian.AppendUint64(nil, uint64(low))
	highest = binary.LittleEndian.AppendUint64(nil, uint64(high))
	return lowest[:width], highest[:width]
}

func floatBounds(plain []byte, width int) (lowest, highest []byte, nans int64) {
	low, high := math.Inf(1), math.Inf(-1)
	for ; len(plain) > 0; plain = plain[width:] {
		f := floatOf(plain[:width])
		if f < low {
			low = f
		}
		if f > high {
			high = f
		}
		if math.IsNaN(f) {
			nans++
		}
	}
	if low > high {
		return nil, nil, nans
	}

	// Some readers order -0 before 0, and others do not, so the bounds include both.
	if low == 0 {
		low = math.Copysign(0, -1)
	}
	if high == 0 {
		high = math.Abs(high)
	}
	return appendFloat(nil, low, width), appendFloat(nil, high, width), nans
}

func appendFloat(dst []byte, f float64, width int) []byte {
	if width == 4 {
		return binary.LittleEndian.AppendUint32(dst, math.Float32bits(float32(f)))
	}
	return binary.LittleEndian.AppendUint64(dst, math.Float64bits(f))
}

func (s *statistics) include(c *column, lowest, highest []byte) {
	if !s.bounded || compareValues(c, lowest, s.lowest) < 0 {
		s.lowest = append(s.lowest[:0], lowest...)
	}
	if !s.bounded || compareValues(c, highest, s.highest) > 0 {
		s.highest = append(s.highest[:0], highest...)
	}
	s.bounded = true
}

func (s *statistics) merge(c *column, other *statistics) {
	s.values += other.values
	s.nulls += other.nulls
	s.nans += other.nans
	s.bytes += other.bytes

	// Shortened bounds keep large values out of the memory of an open writer. They are longer than a manifest's.
	if other.bounded {
		lowest, highest := other.lowest, other.highest
		if lower, upper, ok := other.bounds(c, maxPathBytes); ok {
			lowest, highest = lower, upper
		}
		s.include(c, lowest, highest)
	}
}

func compareValues(c *column, a, b []byte) int {
	switch c.physicalType() {
	case parquetformat.Int32, parquetformat.Int64:
		return cmp.Compare(numberOf(a), numberOf(b))
	case parquetformat.Float, parquetformat.Double:
		return cmp.Compare(floatOf(a), floatOf(b))
	}
	return compareBytes(c, a, b)
}

func compareBytes(c *column, a, b []byte) int {
	if len(a) == 0 || len(b) == 0 || a[0] == b[0] {
		return bytes.Compare(a, b)
	}
	if c.kind == kindDecimal {
		return cmp.Compare(int8(a[0]), int8(b[0]))
	}
	return cmp.Compare(a[0], b[0])
}

// bounds returns copies of the bounds, with strings and binary values shortened to a length in characters or bytes.
func (s *statistics) bounds(c *column, length int) (lower, upper []byte, ok bool) {
	if !s.bounded {
		return nil, nil, false
	}

	lower, upper = s.lowest, s.highest
	switch c.kind {
	case kindString:
		// Only another program's file can have brought such a string.
		if !utf8.Valid(lower) || !utf8.Valid(upper) {
			return nil, nil, false
		}
		lower = firstRunes(lower, length)
		if prefix := firstRunes(upper, length); len(prefix) < len(upper) {
			if upper = nextString(prefix); upper == nil {
				return nil, nil, false
			}
		}
	case kindBinary:
		lower = lower[:min(length, len(lower))]
		if len(upper) > length {
			if upper = nextBinary(upper[:length]); upper == nil {
				return nil, nil, false
			}
		}
	}
	return append([]byte{}, lower...), append([]byte{}, upper...), true
}

func firstRunes(text []byte, n int) []byte {
	end := 0
	for ; n > 0 && end < len(text); n-- {
		_, size := utf8.DecodeRune(text[end:])
		end += size
	}
	return text[:end]
}

// nextString returns a string above all that begin with a prefix, or nil if there is none.
func nextString(prefix []byte) []byte {
	for len(prefix) > 0 {
		last, size := utf8.DecodeLastRune(prefix)
		prefix = prefix[:len(prefix)-size]

		for last++; last <= utf8.MaxRune; last++ {
			if utf8.ValidRune(last) {
				return utf8.AppendRune(slices.Clone(prefix), last)
			}
		}
	}
	return nil
}

// nextBinary returns bytes above all that begin with a prefix, or nil if there are none.
func nextBinary(prefix []byte) []byte {
	for i, last := range slices.Backward(prefix) {
		if last < 0xff {
			return append(slices.Clone(prefix[:i]), last+1)
		}
	}
	return nil
}
