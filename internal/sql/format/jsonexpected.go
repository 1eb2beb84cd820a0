package format

import (
	"encoding/binary"
	"math"
	"time"

	"github.com/klamm/klamm/internal/data/jsonscan"
	"github.com/klamm/klamm/internal/sql/types"
)

// expectedMembers is a shortcut for members. It reads them from an index on, which is at a position of the data, as long
// as they have the names that the last object had, and simple values that fit their fields. It returns the index and the
// position of the first member that it has not read. The position of a member is the brace or the comma before it.
func (r *jsonReader) expectedMembers(data []byte, i, at int, into types.Row) (_, _ int) {
	// Near the end of the data, rest moves to a copy with room for a window. Position at of the data is its first byte.
	rest := data[at:]

	for recent := r.recent; i < len(recent); i++ {
		m := &recent[i]
		start := len(m.source)
		if len(rest) < start+headBytes+windowBytes {
			rest = r.padded(data[at:], start)
		}

		name := (*[headBytes]byte)(rest)
		differs := (binary.LittleEndian.Uint64(name[:8])^m.head.low)&m.mask.low |
			(binary.LittleEndian.Uint64(name[8:])^m.head.high)&m.mask.high
		if differs != 0 || start > headBytes && string(rest[:start]) != m.source {
			break
		}

		size := 0
		switch w := (*window)(rest[start:]); {
		case m.target < 0:
			size = w.skip()
		case m.isLate && r.isSkimming:
			size = m.reader.fitting(w)
		case !m.isWanted(into):
		case m.class == texts || m.class == times:
			size = m.reader.knownText(w, &into[m.target])
		case m.class == bigInts:
			size = m.reader.shortBigInt(w, &into[m.target])
		case m.class == doubles:
			size = m.reader.shortDouble(w, &into[m.target])
		}

		if size == 0 {
			if size = r.simpleMember(m, data[at+start:], into); size <= 0 {
				break
			}
		}
		at += start + size
		rest = rest[start+size:]
	}

	return i, at
}

// padded returns a copy of the end of some data, followed by enough zeros for a member whose source has some length.
func (r *jsonReader) padded(end []byte, sourceLength int) []byte {
	// The other members probably fit too.
	const spare = 2 * (headBytes + windowBytes)

	size := len(end) + sourceLength + spare
	if cap(r.end) < size {
		r.end = make([]byte, 2*size)
	}

	padded := r.end[:size]
	clear(padded[copy(padded, end):])
	return padded
}

// simpleMember reads or passes the value at the start of some data, and returns its size or -1.
func (r *jsonReader) simpleMember(m *jsonMember, data []byte, into types.Row) int {
	switch {
	case len(data) < 2:
		return -1
	case m.isLate && r.isSkimming:
		return m.reader.fittingEnd(data, &into[m.target])
	case m.isWanted(into):
		return m.reader.simpleValue(data, &into[m.target])
	case m.target >= 0:
		return -1 // it competes with an earlier member
	}
	return nestedEnd(data, simpleDepth)
}

// setSource prepares expectedMembers.
func (m *jsonMember) setSource(source []byte) {
	m.source = string(source)
	m.head = head{wordAt(source, 0), wordAt(source, 8)}
	m.mask = head{lowBytes(len(source)), lowBytes(max(len(source)-8, 0))}
}

// simpleEnd returns the position after a string, a short number or a literal. Otherwise it is -1.
func simpleEnd(data []byte) int {
	switch data[0] {
	case '"':
		end, _ := jsonscan.ValidEnd(data, 1)
		return end
	case 't':
		return wordEnd(data, "true")
	case 'f':
		return wordEnd(data, "false")
	case 'n':
		return wordEnd(data, "null")
	}

	_, _, end := shortNumber(data)
	return end
}

func wordEnd(data []byte, word string) int {
	end := len(word)
	if end >= len(data) || string(data[:end]) != word || !endsMember(data[end]) {
		return -1
	}
	return end
}

// endsMember reports whether a byte ends a member or an element.
func endsMember(c byte) bool { return c == ',' || c == '}' || c == ']' }

// shortNumber reads a number of up to 18 digits without an exponent, which is n × 10^-scale. Otherwise end is -1.
func shortNumber(data []byte) (n int64, scale, end int) {
	const maxDigits = 18

	first := 0
	if data[0] == '-' {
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
	if whole > 1 && data[first] == '0' || first > 0 && n == 0 {
		return 0, 0, -1
	}

	if first > 0 {
		n = -n
	}
	return n, scale, end
}

// simpleValue reads a string, a short number, a literal or an object of such values, and returns the position after it. It
// returns -1, and leaves the value to the general code, if that might report something.
func (r *jsonReader) simpleValue(data []byte, into *any) (end int) {
	var v any
	switch first := data[0]; first {
	case '"':
		v, end = r.simpleString(data)
	case '{':
		v, end = r.simpleStruct(data)
	case 'n':
		if end = simpleEnd(data); end >= 0 {
			*into = nil
		}
		return end
	case 't', 'f':
		if end = simpleEnd(data); end >= 0 && r.class == booleans {
			v = first == 't'
		}
	default:
		v, end = r.simpleNumber(data)
	}

	if v == nil {
		return -1
	}
	*into = v
	return end
}

// simpleString returns the value of a string or nil, and the position after it.
func (r *jsonReader) simpleString(data []byte) (_ any, end int) {
	end, escaped := jsonscan.ValidEnd(data, 1)
	switch {
	case end < 0 || escaped && r.class != texts:
		return nil, -1
	case escaped:
		return jsonscan.Unquote(data[:end]), end
	}

	return r.simpleText(data, 1, end-1), end
}

// simpleText returns the value of the string from start to before end, or nil.
func (r *jsonReader) simpleText(data []byte, start, end int) any {
	isLong := end-start > longestCached
	switch {
	case r.class == texts && (isLong || r.cache.isUseless):
		return types.BoxString(data[start:end])
	case r.class != texts && (r.class != times || isLong):
		return nil
	}

	entry := r.cache.find(data, start, end)
	if entry.value != nil {
		return entry.value
	}

	if r.class == texts {
		entry.value = types.BoxString(data[start:end])
		entry.text = entry.value.(string)
	} else {
		entry.text = string(data[start:end])
		entry.value = r.simpleTime(entry.text)
	}
	return entry.value
}

// simpleTime returns the value of a date or a time in ISO 8601, or nil.
func (r *jsonReader) simpleTime(text string) (v any) {
	var err error
	switch isDated := len(text) >= len(time.DateOnly) && text[4] == '-'; {
	case r.watchesFraction && losesFraction(text, r.t):
	case r.t.Micro:
		v, err = parseMicroTime(text, r.t)
	case isDated && r.t.Kind == types.KindDate:
		v, err = types.ParseDate(text)
	case isDated && r.t.Kind == types.KindTimestamp:
		v, err = types.ParseTimestamp(text)
	default:
		v, err = parseScalar(text, r.t)
	}

	if err != nil {
		return nil
	}
	return v
}

// simpleNumber returns the value of a short number or nil, and the position after it.
func (r *jsonReader) simpleNumber(data []byte) (_ any, end int) {
	// exact has exactDigits. Dividing such a number by an exact power of ten rounds correctly.
	const exact = 999_999_999_999_999

	n, scale, end := shortNumber(data)
	if end < 0 {
		return nil, -1
	}

	switch {
	case r.class == doubles && n >= -exact && n <= exact:
		return r.doubles.Box(float64(n) / math.Pow10(scale)), end
	case r.class == decimals:
		return r.simpleDecimal(n, scale, data, end), end
	case scale > 0 || !r.integer:
		return nil, -1
	case r.class == bigInts && n >= 0 && n <= types.SmallInteger:
		return n, end
	case r.class == bigInts:
		return r.bigInts.Box(n), end
	case r.class == ints && (n < 0 || n > types.SmallInteger) && n == int64(int32(n)):
		return r.ints.Box(int32(n)), end
	}

	v, _ := fromInteger(n, r.t)
	return v, end
}

// simpleDecimal returns the value of n × 10^-scale, whose text ends at a position of the data, or nil.
func (r *jsonReader) simpleDecimal(n int64, scale int, data []byte, end int) any {
	if r.cache.isUseless || end >= headBytes {
		return r.fitDecimal(n, scale)
	}

	// The head of the entry is the whole text.
	entry := r.cache.find(data, 0, end)
	if entry.value == nil {
		entry.value = r.fitDecimal(n, scale)
	}
	return entry.value
}

func (r *jsonReader) fitDecimal(n int64, scale int) any {
	d, err := types.NewDecimal(n, scale).FitExactly(*r.t)
	if err != nil {
		return nil
	}
	return d
}
