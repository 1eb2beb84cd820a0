package format

import (
	"bytes"
	"unicode/utf8"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/service/sql/types"
)

// expectedMembers is a shortcut for members. It reads them from an index on, as long as they have the names that the last object had,
// and whole numbers or simple strings as values. It returns the index of the first member that it has not read.
func (r *jsonReader) expectedMembers(s *jsonScanner, first int, into types.Row, positions []int) int {
	if s.depth >= schema.MaxPayloadDepth {
		return first
	}
	data, at, i := s.data, s.at, first
	for ; i < len(r.recent); i++ {
		m := &r.recent[i]
		start := at + 1 + len(m.source) // after the brace or the comma
		if start+1 >= len(data) || i > 0 && data[at] != ',' || string(data[at+1:start]) != m.source {
			break
		}
		if data[start] == ' ' {
			start++
		}
		target, end := m.target(into, positions), 0
		if data[start] == '"' {
			if end = simpleStringEnd(data, start+1); end < 0 || target >= 0 && m.kind != types.KindString {
				break
			}
			if target >= 0 {
				into[target] = string(data[start+1 : end-1])
			}
		} else {
			var n int64
			if n, end = wholeNumber(data, start); end < 0 {
				break
			}
			if target >= 0 && m.kind == types.KindBigInt {
				into[target] = n
			} else if target >= 0 && m.kind == types.KindInt && n == int64(int32(n)) {
				into[target] = int32(n)
			} else if target >= 0 {
				break
			}
		}
		at = end
	}
	if s.at = at; first == 0 && i > 0 {
		s.depth++
	}
	return i
}

// wholeNumber reads digits that surely fit, and that end a member or an element. end is -1 for anything else.
func wholeNumber(data []byte, start int) (n int64, end int) {
	const maxDigits = 18
	for end = start; end < len(data); end++ {
		c := data[end]
		if c-'0' > 9 {
			if end == start || end-start > maxDigits || c != ',' && c != '}' && c != ']' {
				break
			}
			return n, end
		}
		n = 10*n + int64(c-'0')
	}
	return 0, -1
}

// simpleStringEnd returns the position after the closing quote of a valid string without escapes, or else -1.
func simpleStringEnd(data []byte, start int) int {
	length := bytes.IndexByte(data[start:], '"')
	if length < 0 {
		return -1
	}
	if text := data[start : start+length]; bytes.IndexByte(text, '\\') >= 0 || !utf8.Valid(text) {
		return -1
	}
	return start + length + 1
}
