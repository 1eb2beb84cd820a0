package format

import (
	"encoding/binary"
	"math"
	"math/big"
	"math/bits"

	"github.com/klamm/klamm/internal/data/jsonscan"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/service/sql/types"
)

// expectedMembers is a shortcut for members. It reads them from an index on, as long as they have the names that the
// last object had, and simple values that fit their fields. It returns the index of the first member that it has not
// read.
func (r *jsonReader) expectedMembers(s *jsonScanner, first int, into types.Row, positions []int) int {
	if s.Depth >= schema.MaxPayloadDepth {
		return first
	}

	data, at, i := s.Data, s.Pos, first
	for ; i < len(r.recent); i++ {
		m := &r.recent[i]
		start := at + 1 + len(m.source) // after the brace or the comma
		if start+1 >= len(data) || i > 0 && data[at] != ',' || !m.isAt(data[at+1:]) {
			break
		}
		if data[start] == ' ' {
			start++
		}

		var end int
		if target := m.target(into, positions); target < 0 {
			end = simpleEnd(data, start)
		} else {
			end = r.fields[m.field].simpleValue(data, start, &into[target])
		}
		if end < 0 {
			break
		}
		at = end
	}

	s.Pos = at
	if first == 0 && i > 0 {
		s.Depth++
	}
	return i
}

// setSource prepares isAt.
func (m *jsonMember) setSource(source []byte) {
	m.source = string(source)

	var padded, mask [16]byte
	for i := range copy(padded[:], source) {
		mask[i] = 0xff
	}
	m.words = [2]uint64{binary.LittleEndian.Uint64(padded[:]), binary.LittleEndian.Uint64(padded[8:])}
	m.masks = [2]uint64{binary.LittleEndian.Uint64(mask[:]), binary.LittleEndian.Uint64(mask[8:])}
}

// isAt reports whether data, which is long enough, begins with the member's source.
func (m *jsonMember) isAt(data []byte) bool {
	if len(m.source) > 16 || len(data) < 16 {
		return string(data[:len(m.source)]) == m.source
	}
	return binary.LittleEndian.Uint64(data)&m.masks[0] == m.words[0] &&
		binary.LittleEndian.Uint64(data[8:])&m.masks[1] == m.words[1]
}

// simpleEnd returns the position after a string without escapes, a short number or a literal. Otherwise it is -1.
func simpleEnd(data []byte, start int) int {
	switch data[start] {
	case '"':
		return jsonscan.PlainEnd(data, start+1)
	case 't':
		return wordEnd(data, start, "true")
	case 'f':
		return wordEnd(data, start, "false")
	case 'n':
		return wordEnd(data, start, "null")
	}

	_, _, end := shortNumber(data, start)
	return end
}

func wordEnd(data []byte, start int, word string) int {
	end := start + len(word)
	if end >= len(data) || string(data[start:end]) != word || !endsMember(data[end]) {
		return -1
	}
	return end
}

func endsMember(c byte) bool { return c == ',' || c == '}' }

// shortNumber reads a number of up to 18 digits without an exponent, which is n × 10^-scale. Otherwise end is -1.
func shortNumber(data []byte, start int) (n int64, scale, end int) {
	const maxDigits = 18

	first := start
	if data[start] == '-' {
		first++
	}

	n, whole := appendDigits(0, data, first)
	end = first + whole
	if end < len(data) && data[end] == '.' {
		if n, scale = appendDigits(n, data, end+1); scale == 0 {
			return 0, 0, -1
		}
		end += 1 + scale
	}

	if whole == 0 || whole+scale > maxDigits || end == len(data) || !endsMember(data[end]) {
		return 0, 0, -1
	}
	if whole > 1 && data[first] == '0' || first > start && n == 0 {
		return 0, 0, -1
	}

	if first > start {
		n = -n
	}
	return n, scale, end
}

var powersOfTen = [...]int64{1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8}

// appendDigits returns n followed by the digits at a position, and their count. It reads eight at a time, because the
// processor cannot predict where a loop over single digits ends.
func appendDigits(n int64, data []byte, at int) (_ int64, count int) {
	const ones = 0x0101010101010101

	for {
		// A byte is a digit if it is below 10 after this. A carry only disturbs the bytes after one that is not.
		word := wordAt(data, at+count) ^ '0'*ones
		digits := bits.TrailingZeros64((word|(word+(0x80-10)*ones))&(0x80*ones)) / 8

		// Zeros fill the front, and each step then joins neighbors: to 2, 4 and 8 digits.
		word <<= uint(64 - 8*digits)
		word = (word*10 + word>>8) & 0x00ff00ff00ff00ff
		word = (word*100 + word>>16) & 0x0000ffff0000ffff
		word = (word*10000 + word>>32) & 0xffffffff

		n = n*powersOfTen[digits] + int64(word)
		count += digits
		if digits < 8 {
			return n, count
		}
	}
}

// wordAt returns the 8 bytes at a position, the first one lowest. Bytes beyond the end are 0.
func wordAt(data []byte, at int) uint64 {
	if at+8 <= len(data) {
		return binary.LittleEndian.Uint64(data[at:])
	}
	if last := len(data) - 8; last >= 0 {
		return binary.LittleEndian.Uint64(data[last:]) >> uint(8*(at-last))
	}

	var padded [8]byte
	copy(padded[:], data[at:])
	return binary.LittleEndian.Uint64(padded[:])
}

// simpleValue is simpleEnd that also reads the value. It returns -1, and leaves the value to the general code, if that
// might report something.
func (r *jsonReader) simpleValue(data []byte, start int, into *any) (end int) {
	var v any
	switch first := data[start]; first {
	case '"':
		if end = jsonscan.PlainEnd(data, start+1); end >= 0 {
			v = r.simpleText(data[start+1 : end-1])
		}
	case 'n':
		if end = simpleEnd(data, start); end >= 0 {
			*into = nil
		}
		return end
	case 't', 'f':
		if end = simpleEnd(data, start); end >= 0 && r.t.Kind == types.KindBoolean {
			v = first == 't'
		}
	default:
		var n int64
		var scale int
		if n, scale, end = shortNumber(data, start); end >= 0 {
			v = r.simpleNumber(n, scale, data[start:end])
		}
	}

	if v == nil {
		return -1
	}
	*into = v
	return end
}

// simpleText returns the value of a string, or nil.
func (r *jsonReader) simpleText(text []byte) any {
	switch {
	case r.t.Kind != types.KindString && (!r.t.IsTemporal() || len(text) > longestCached):
		return nil
	case len(text) > longestCached:
		return string(text)
	}

	entry := r.cache.find(text)
	if entry.value != nil {
		return entry.value
	}

	boxed := boxString(text)
	entry.text = boxed.(string)
	if r.t.Kind == types.KindString {
		entry.value = boxed
	} else if v, err := parseScalar(entry.text, r.t); err == nil {
		entry.value = v
	}
	return entry.value
}

// simpleNumber returns the value of what shortNumber has read, or nil.
func (r *jsonReader) simpleNumber(n int64, scale int, text []byte) any {
	const (
		// small numbers go into an interface without an allocation.
		small = 255
		// exact has exactDigits. Dividing such a number by an exact power of ten rounds correctly.
		exact = 999_999_999_999_999
	)

	switch {
	case r.t.Kind == types.KindDouble && n >= -exact && n <= exact:
		return r.doubles.box(float64(n) / math.Pow10(scale))
	case r.t.Kind == types.KindDecimal:
		return r.simpleDecimal(n, scale, text)
	case scale > 0 || !r.integer:
		return nil
	case r.t.Kind == types.KindBigInt && (n < 0 || n > small):
		return r.bigInts.box(n)
	case r.t.Kind == types.KindInt && (n < 0 || n > small) && n == int64(int32(n)):
		return r.ints.box(int32(n))
	}

	v, _ := fromInteger(n, r.t)
	return v
}

func (r *jsonReader) simpleDecimal(n int64, scale int, text []byte) any {
	entry := r.cache.find(text)
	if entry.value != nil {
		return entry.value
	}

	if d, err := (types.Decimal{Unscaled: big.NewInt(n), Scale: scale}).FitExactly(*r.t); err == nil {
		entry.text, entry.value = string(text), d
	}
	return entry.value
}
