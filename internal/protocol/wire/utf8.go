package wire

import (
	"unicode/utf8"
	"unsafe"
)

// replaced returns a string that is not valid UTF-8 as Kafka decodes it, with U+FFFD in place of invalid bytes. Some
// clients have client ids in Latin-1, or commit binary metadata.
func (d *Decoder) replaced(p []byte) (s string, ok bool) {
	const longest = 3 // bytes of U+FFFD
	if !d.spend(longest * len(p)) {
		return "", false
	}
	b := make([]byte, 0, longest*len(p))
	for len(p) > 0 {
		r, size := decodeRune(p)
		b, p = utf8.AppendRune(b, r), p[size:]
	}
	if len(b) > MaxString && !d.stored {
		d.fail("it is not UTF-8, and longer than %d bytes with U+FFFD in place of invalid bytes", MaxString)
		return "", false
	}
	return unsafe.String(&b[0], len(b)), true
}

// decodeRune returns the first character of p and its size. For invalid bytes it returns U+FFFD, and the same size as
// Java's decoder: that of the incomplete character, or 1.
func decodeRune(p []byte) (r rune, size int) {
	if r, size = utf8.DecodeRune(p); r != utf8.RuneError || size > 1 {
		return r, size
	}
	next := func(i int, lo, hi byte) bool { return i < len(p) && lo <= p[i] && p[i] <= hi }
	switch c := p[0]; {
	case c == 0xe0 && !next(1, 0xa0, 0xbf), c == 0xf0 && !next(1, 0x90, 0xbf), c == 0xf4 && !next(1, 0x80, 0x8f):
		return utf8.RuneError, 1
	case c == 0xed && next(1, 0xa0, 0xbf) && next(2, 0x80, 0xbf): // a surrogate, which Java replaces as a whole
		return utf8.RuneError, 3
	case c&0xf0 == 0xe0 && next(1, 0x80, 0xbf):
		return utf8.RuneError, 2
	case c >= 0xf0 && c <= 0xf4 && next(1, 0x80, 0xbf):
		if next(2, 0x80, 0xbf) {
			return utf8.RuneError, 3
		}
		return utf8.RuneError, 2
	}
	return utf8.RuneError, 1
}
