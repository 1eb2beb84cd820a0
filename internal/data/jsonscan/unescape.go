package jsonscan

import (
	"encoding/binary"
	"slices"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// shortEscapes has the byte that each letter after a backslash stands for, or 0.
var shortEscapes = [256]byte{'"': '"', '\\': '\\', '/': '/', 'b': '\b', 'f': '\f', 'n': '\n', 'r': '\r', 't': '\t'}

// AppendUnescaped appends the content of a string that begins at start, after its opening quote, and returns the position after
// its closing quote. That is -1 if the string is malformed, or has half of a surrogate pair. It does not check that data is UTF-8.
func AppendUnescaped(dst, data []byte, start int) (content []byte, end int) {
	// No content is longer than its spelling, so there is room to copy whole words before it is known how much of them counts.
	n := len(dst)
	dst = slices.Grow(dst, len(data)-start)
	dst = dst[:cap(dst)]

	for pos := start; pos < len(data); {
		if pos+8 <= len(data) {
			word := binary.LittleEndian.Uint64(data[pos:])
			binary.LittleEndian.PutUint64(dst[n:], word)

			plain := firstMarked(borrows(word) &^ word)
			n += plain
			pos += plain
			if plain == 8 {
				continue
			}
		}

		switch c := data[pos]; {
		case c == '"':
			return dst[:n], pos + 1
		case c < ' ':
			return dst[:n], -1
		case c != '\\':
			dst[n] = c
			n++
			pos++
		case pos+1 < len(data) && shortEscapes[data[pos+1]] != 0:
			dst[n] = shortEscapes[data[pos+1]]
			n++
			pos += 2
		default:
			r, size := unicodeEscape(data[pos:])
			if size == 0 {
				return dst[:n], -1
			}
			n += utf8.EncodeRune(dst[n:], r)
			pos += size
		}
	}

	return dst[:n], -1
}

// unicodeEscape returns the character of a \u escape or a pair of them, and their length. That is 0 if b begins with neither.
func unicodeEscape(b []byte) (r rune, size int) {
	const unitSize = len(`\u0000`)

	if escapeSize(b) != unitSize {
		return 0, 0
	}
	if r = codeUnit(b); !utf16.IsSurrogate(r) {
		return r, unitSize
	}

	if r = utf16.DecodeRune(r, codeUnit(b[unitSize:])); r == unicode.ReplacementChar {
		return 0, 0
	}
	return r, 2 * unitSize
}
