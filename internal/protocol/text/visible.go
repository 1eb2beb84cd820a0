package text

import (
	"fmt"
	"strings"
	"unicode"
)

// Visible returns s as one line that cannot control a terminal. Tabs and line endings become spaces, and other control
// characters and invalid bytes become U+FFFD.
func Visible(s string) string { return strings.Map(visible, s) }

// VisibleLines is like Visible, but keeps tabs and LF.
func VisibleLines(s string) string {
	return strings.Map(func(r rune) rune {
		if r == '\t' || r == '\n' {
			return r
		}
		return visible(r)
	}, s)
}

// visible returns the character that Visible shows for r.
func visible(r rune) rune {
	switch {
	case r >= '\t' && r <= '\r':
		return ' '
	case unicode.IsControl(r):
		return unicode.ReplacementChar
	}
	return r
}

// VisibleJSON escapes the control characters that JSON allows in strings, U+007F to U+009F. The value stays the same. The
// result may be b itself.
func VisibleJSON(b []byte) []byte {
	var out []byte
	copied := 0
	for i, c := range b {
		start := i
		if c >= 0x80 && c < 0xa0 && i > 0 && b[i-1] == 0xc2 {
			start--
		} else if c != 0x7f {
			continue
		}
		out = fmt.Appendf(append(out, b[copied:start]...), `\u%04x`, c)
		copied = i + 1
	}
	if out == nil {
		return b
	}
	return append(out, b[copied:]...)
}
