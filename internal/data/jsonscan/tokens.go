package jsonscan

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"math/bits"
	"strings"
	"unicode/utf8"
)

// Unquote returns the content of a string that Scanner.Quoted has returned. It replaces invalid UTF-8.
func Unquote(quoted []byte) string {
	if content, end := AppendUnescaped(nil, quoted, 1); end == len(quoted) && utf8.Valid(content) {
		return string(content)
	}

	var text string
	_ = json.Unmarshal(quoted, &text) // the scanner has checked the escapes
	return text
}

// PlainEnd returns the position after the closing quote of a string whose content begins at start, if that content is UTF-8 and
// has neither escapes nor control characters. Otherwise it returns -1.
func PlainEnd(data []byte, start int) int {
	if end, escaped := ValidEnd(data, start); !escaped {
		return end
	}
	return -1
}

// ValidEnd is PlainEnd for a string that may have escapes.
func ValidEnd(data []byte, start int) (end int, escaped bool) {
	// Most strings are ASCII.
	pos := start + asciiPrefix(data[start:min(start+longBytes, len(data))])
	if pos == start+longBytes {
		pos += longASCIIPrefix(data[pos:])
	}

	for pos < len(data) {
		size := 1
		switch c := data[pos]; {
		case c == '"':
			return pos + 1, escaped
		case c >= utf8.RuneSelf:
			size = runeSize(data[pos:])
		case c == '\\':
			size, escaped = escapeSize(data[pos:]), true
		case c < ' ':
			size = 0
		case pos+8 <= len(data):
			size = firstMarked(Stops(binary.LittleEndian.Uint64(data[pos:])))
		}

		if size == 0 {
			break
		}
		pos += size
	}

	return -1, false
}

// runeSize returns the length of the character beyond ASCII at the start of b, or 0 if that is not UTF-8.
func runeSize(b []byte) int {
	// These first bytes allow any continuation bytes, and cover nearly all scripts.
	switch first := b[0]; {
	case len(b) < 3 || utf8.RuneStart(b[1]):
	case first >= 0xc2 && first <= 0xdf:
		return 2
	case first >= 0xe1 && first <= 0xec && !utf8.RuneStart(b[2]):
		return 3
	}

	if _, size := utf8.DecodeRune(b); size > 1 {
		return size
	}
	return 0
}

const (
	// longBytes is the length after which a string counts as long.
	longBytes  = 96
	blockBytes = 32
)

// longASCIIPrefix is asciiPrefix for the rest of a long string. The library finds single bytes with vector instructions,
// which leaves less to do for each word.
func longASCIIPrefix(data []byte) int {
	quote := bytes.IndexByte(data, '"')
	if quote < blockBytes || bytes.IndexByte(data[:quote], '\\') >= 0 {
		return asciiPrefix(data)
	}

	marks := unprintable((*[blockBytes]byte)(data[quote-blockBytes:]))
	for rest := data[:quote]; len(rest) > blockBytes; rest = rest[blockBytes:] {
		marks |= unprintable((*[blockBytes]byte)(rest))
	}
	if marks&highBits != 0 {
		return asciiPrefix(data)
	}
	return quote
}

// unprintable sets the high bit of some byte if a block has a control character or a byte beyond ASCII.
func unprintable(block *[blockBytes]byte) uint64 {
	a, b := binary.LittleEndian.Uint64(block[:]), binary.LittleEndian.Uint64(block[8:])
	c, d := binary.LittleEndian.Uint64(block[16:]), binary.LittleEndian.Uint64(block[24:])
	return a | b | c | d | (a - ' '*ones) | (b - ' '*ones) | (c - ' '*ones) | (d - ' '*ones)
}

// asciiPrefix is PlainPrefix that also stops at a byte beyond ASCII. It returns 0 for fewer than 16 bytes.
func asciiPrefix(data []byte) int {
	last := len(data) - 16
	if last < 0 {
		return 0
	}

	// The last step overlaps the one before.
	for n := 0; ; n = min(n+16, last) {
		words := (*[16]byte)(data[n:])
		low, high := binary.LittleEndian.Uint64(words[:]), binary.LittleEndian.Uint64(words[8:])
		lowMarks, highMarks := borrows(low)|low, borrows(high)|high

		switch {
		case (lowMarks|highMarks)&highBits == 0:
			if n == last {
				return len(data)
			}
		case lowMarks&highBits != 0:
			return n + firstMarked(lowMarks)
		default:
			return n + 8 + firstMarked(highMarks)
		}
	}
}

// These have a bit in each byte of a word.
const ones, highBits = 0x0101010101010101, 0x8080808080808080

// borrows sets the high bit of the lowest ASCII byte that is a quote, a backslash or a control character, and of no ASCII byte
// below it: subtracting k from each byte sets the high bit of one that was less than k.
func borrows(word uint64) uint64 {
	return (word - ' '*ones) | ((word ^ '"'*ones) - ones) | ((word ^ '\\'*ones) - ones)
}

// Stops returns 0 if the bytes of a word, the first one lowest, are ASCII and need no escape in a string. Otherwise its
// lowest bit is in the first byte that is not.
func Stops(word uint64) uint64 { return (borrows(word) | word) & highBits }

// firstMarked returns the index of the lowest byte whose high bit is set.
func firstMarked(word uint64) int { return bits.TrailingZeros64(word&highBits) / 8 }

// WholeNumber reads digits at start that surely fit an int64, and that end a member or an element. end is -1 for anything
// else. Like a lenient Scanner, it accepts leading zeros.
func WholeNumber(data []byte, start int) (n int64, end int) {
	const maxDigits = 18

	for end = start; end < len(data); end++ {
		c := data[end]
		if isDigit(c) {
			n = 10*n + int64(c-'0')
			continue
		}
		if end == start || end-start > maxDigits || c != ',' && c != '}' && c != ']' {
			break
		}
		return n, end
	}

	return 0, -1
}

// PlainPrefix returns the number of bytes before the first quote, backslash or control character.
func PlainPrefix[T string | []byte](s T) int {
	n := 0
	for ; n+8 <= len(s); n += 8 {
		b := s[n : n+8]
		word := uint64(b[0]) | uint64(b[1])<<8 | uint64(b[2])<<16 | uint64(b[3])<<24 |
			uint64(b[4])<<32 | uint64(b[5])<<40 | uint64(b[6])<<48 | uint64(b[7])<<56
		if marks := borrows(word) &^ word; marks&highBits != 0 {
			return n + firstMarked(marks)
		}
	}

	for n < len(s) && s[n] >= ' ' && s[n] != '"' && s[n] != '\\' {
		n++
	}
	return n
}

// stringEnd returns the position after the closing quote of a string whose content begins at pos, or -1 if it is malformed.
func stringEnd(data []byte, pos int, lenient bool) (end int, escaped bool) {
	controls := false
	for {
		pos += PlainPrefix(data[pos:])
		if pos == len(data) {
			return -1, false
		}

		switch data[pos] {
		case '"':
			if controls && (escaped || !lenient) {
				return -1, false
			}
			return pos + 1, escaped
		case '\\':
			size := escapeSize(data[pos:])
			if size == 0 {
				return -1, false
			}
			escaped = true
			pos += size
		default:
			controls = true
			pos++
		}
	}
}

// escapeSize returns the length of the escape at the start of b, or 0 if it is malformed.
func escapeSize(b []byte) int {
	const unicodeSize = len(`\u0000`)

	switch {
	case len(b) >= 2 && strings.IndexByte(`"\/bfnrt`, b[1]) >= 0:
		return 2
	case len(b) >= unicodeSize && b[1] == 'u' && len(bytes.TrimLeft(b[2:unicodeSize], "0123456789abcdefABCDEF")) == 0:
		return unicodeSize
	}
	return 0
}

// literalEnd returns the position after the number, true, false or null at pos, or -1 if it is malformed.
func literalEnd(data []byte, pos int, lenient bool) int {
	end := pos
	onlyDigits := true
	for ; end < len(data); end++ {
		c := data[end]
		if isDigit(c) {
			continue
		}
		if c != '-' && c != '+' && c != '.' && (c|0x20 < 'a' || c|0x20 > 'z') {
			break
		}
		onlyDigits = false
	}

	text := data[pos:end]
	whole := onlyDigits && len(text) > 0 && (lenient || len(text) == 1 || text[0] != '0')
	if !whole && !isLiteral(text) {
		return -1
	}
	return end
}

// isLiteral reports whether text is a number, true, false or null.
func isLiteral(text []byte) bool {
	switch string(text) {
	case "true", "false", "null":
		return true
	}

	text = skipOneOf(text, "-")
	rest, ok := skipDigits(text)
	if !ok || text[0] == '0' && len(text)-len(rest) > 1 {
		return false
	}

	if len(rest) > 0 && rest[0] == '.' {
		rest, ok = skipDigits(rest[1:])
	}
	if ok && len(rest) > 0 && rest[0]|0x20 == 'e' {
		rest, ok = skipDigits(skipOneOf(rest[1:], "+-"))
	}
	return ok && len(rest) == 0
}

func isDigit(c byte) bool { return c-'0' <= 9 }

// skipDigits also reports whether there were any.
func skipDigits(b []byte) (rest []byte, found bool) {
	n := 0
	for n < len(b) && isDigit(b[n]) {
		n++
	}
	return b[n:], n > 0
}

func skipOneOf(b []byte, set string) []byte {
	if len(b) > 0 && strings.IndexByte(set, b[0]) >= 0 {
		return b[1:]
	}
	return b
}
