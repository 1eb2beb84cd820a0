package text

import (
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// Visible returns s as one line that cannot control a terminal or hide anything. Tabs and line endings become spaces.
// Other hidden characters, as ReplaceHidden defines them, become U+FFFD.
func Visible(s string) string { return visible(s, "") }

// VisibleLines is like Visible, but keeps tabs and LF.
func VisibleLines(s string) string { return visible(s, "\t\n") }

// visible implements Visible, and keeps some characters.
func visible(s, keep string) string {
	return string(ReplaceHidden([]byte(s), func(dst []byte, r rune, _ []byte) []byte {
		switch {
		case strings.ContainsRune(keep, r):
			return utf8.AppendRune(dst, r)
		case r >= '\t' && r <= '\r':
			return append(dst, ' ')
		}
		return utf8.AppendRune(dst, unicode.ReplacementChar)
	}))
}

// VisibleJSON escapes the hidden characters that JSON allows in strings. The value stays the same. The result may be b itself.
func VisibleJSON(b []byte) []byte {
	return ReplaceHidden(b, func(dst []byte, r rune, raw []byte) []byte {
		if r < ' ' { // white space between values
			return append(dst, raw...)
		}
		for _, unit := range utf16.AppendRune(nil, r) {
			dst = fmt.Appendf(dst, `\u%04x`, unit)
		}
		return dst
	})
}

// JSONWriter applies VisibleJSON to what it writes. A character must not be split between two calls.
type JSONWriter struct{ io.Writer }

// Write implements io.Writer.
func (w JSONWriter) Write(b []byte) (int, error) {
	if _, err := w.Writer.Write(VisibleJSON(b)); err != nil {
		return 0, err
	}
	return len(b), nil
}

// ReplaceHidden returns b with each hidden character replaced by what replace appends to dst. raw is the character's bytes. The
// result is b itself if there is none.
//
// Hidden characters are control characters, those that change the direction of text, those that take no space, and invalid bytes,
// for which r is U+FFFD. Joiners and variation selectors are not hidden where emoji and scripts such as Persian need them.
func ReplaceHidden(b []byte, replace func(dst []byte, r rune, raw []byte) []byte) []byte {
	var out []byte
	copied := 0
	joinable := false // the previous character is visible, and not ASCII
	for at := 0; at < len(b); {
		if c := b[at]; c >= ' ' && c <= '~' {
			at++
			joinable = false
			continue
		}

		r, size := utf8.DecodeRune(b[at:])
		invalid := r == utf8.RuneError && size == 1
		joinable = !invalid && (!isInvisible(r) || joinable && isJoiner(r))
		if !joinable {
			out = append(out, b[copied:at]...)
			out = replace(out, r, b[at:at+size])
			copied = at + size
		}
		at += size
	}

	if copied == 0 {
		return b
	}
	return append(out, b[copied:]...)
}

// isInvisible reports whether a character has no glyph of its own, and is not a space.
func isInvisible(r rune) bool {
	return unicode.In(r, unicode.Cc, unicode.Cf, unicode.Zl, unicode.Zp, unicode.Variation_Selector,
		unicode.Other_Default_Ignorable_Code_Point) && !unicode.Is(unicode.Prepended_Concatenation_Mark, r)
}

// isJoiner reports whether a character only changes the shape of its neighbours.
func isJoiner(r rune) bool { return unicode.In(r, unicode.Join_Control, unicode.Variation_Selector) }
