package jsonscan

import (
	"bytes"
	"fmt"
	"strconv"
	"unicode"
	"unicode/utf16"
)

// CheckSurrogates returns an error if JSON has an escape for half of a surrogate pair. UTF-8 has no such character, so
// Unquote would replace it. It is for input that can still be refused, before it becomes a record.
func CheckSurrogates(json []byte) error {
	const escapeLength = len(`\u0000`)

	for {
		at := bytes.IndexByte(json, '\\')
		if at < 0 {
			return nil
		}
		json = json[at:]

		switch first := codeUnit(json); {
		case !utf16.IsSurrogate(first):
			json = json[min(len(json), 2):] // with the escaped character, which may be another backslash
		case utf16.DecodeRune(first, codeUnit(json[escapeLength:])) == unicode.ReplacementChar:
			return fmt.Errorf("%s is half of a surrogate pair, as in text that was cut inside an emoji; remove it",
				json[:escapeLength])
		default:
			json = json[2*escapeLength:]
		}
	}
}

// codeUnit returns the number of the \u escape at the beginning of b, or 0 if there is none.
func codeUnit(b []byte) rune {
	digits, ok := bytes.CutPrefix(b, []byte(`\u`))
	if !ok || len(digits) < 4 {
		return 0
	}

	n, _ := strconv.ParseUint(string(digits[:4]), 16, 16)
	return rune(n)
}
