package match

import (
	"bytes"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// maxEscapeLevels is how deep a search looks into JSON that is a string of other JSON.
const maxEscapeLevels = 3

// alsoUnescaped returns a function that applies find to bytes, and to what they mean if they are JSON with escapes. Many
// libraries write Zoë as "Zo\u00eb", and / as \/.
func alsoUnescaped(find func([]byte) bool) func([]byte) bool {
	return func(b []byte) bool {
		if find(b) {
			return true
		}

		for level := 0; level < maxEscapeLevels && bytes.IndexByte(b, '\\') >= 0 && beginsLikeJSON(b); level++ {
			b = unescape(b)
			if find(b) {
				return true
			}
		}
		return false
	}
}

func beginsLikeJSON(b []byte) bool {
	b = bytes.TrimLeft(b, " \t\r\n")
	return len(b) > 0 && (b[0] == '{' || b[0] == '[' || b[0] == '"')
}

// unescape returns a copy of b with JSON's escapes replaced. Any other backslash stays.
func unescape(b []byte) []byte {
	plain := make([]byte, 0, len(b))
	for {
		at := bytes.IndexByte(b, '\\')
		if at < 0 {
			return append(plain, b...)
		}

		r, size := readEscape(b[at:])
		plain = utf8.AppendRune(append(plain, b[:at]...), r)
		b = b[at+size:]
	}
}

// readEscape returns the character for which the backslash at the beginning of b stands, and the length of its escape.
func readEscape(b []byte) (r rune, size int) {
	const letters, meanings = `"\/bfnrt`, "\"\\/\b\f\n\r\t"
	if len(b) > 1 {
		if i := strings.IndexByte(letters, b[1]); i >= 0 {
			return rune(meanings[i]), 2
		}
	}

	first, ok := readCodeUnit(b)
	if !ok {
		return '\\', 1
	}

	second, _ := readCodeUnit(b[codeUnitBytes:])
	if pair := utf16.DecodeRune(first, second); pair != utf8.RuneError {
		return pair, 2 * codeUnitBytes
	}
	return first, codeUnitBytes
}

const codeUnitBytes = len(`\u0000`)

func readCodeUnit(b []byte) (rune, bool) {
	if len(b) < codeUnitBytes || b[0] != '\\' || b[1] != 'u' {
		return 0, false
	}

	n, err := strconv.ParseUint(string(b[2:codeUnitBytes]), 16, 16)
	return rune(n), err == nil
}
