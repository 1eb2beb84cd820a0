package match

import (
	"bytes"
	"strings"
	"unicode/utf8"
)

// commonBytes are frequent in records, the most frequent last.
const commonBytes = `jqxzkvbwyfgph9876543210_-.mudlcrsnioa, :te"`

// foldedFinder returns a function that reports whether bytes contain ASCII text in any case. It is many times faster than exact, a
// regular expression that does the same. That decides only where the text may have a letter that is not ASCII in another case.
func foldedFinder(text string, exact func([]byte) bool) func([]byte) bool {
	if text == "" || !isASCII([]byte(text)) {
		return exact
	}
	needle := []byte(strings.ToLower(text))
	rarest := 0
	for i, c := range needle {
		if strings.IndexByte(commonBytes, c) < strings.IndexByte(commonBytes, needle[rarest]) {
			rarest = i
		}
	}
	lower, upper := needle[rarest], strings.ToUpper(text)[rarest]
	hasK, hasS := bytes.IndexByte(needle, 'k') >= 0, bytes.IndexByte(needle, 's') >= 0
	return func(b []byte) bool {
		if containsAround(b, needle, rarest, lower) || upper != lower && containsAround(b, needle, rarest, upper) {
			return true
		}
		// These begin the Kelvin sign and the long s.
		return (hasK && bytes.IndexByte(b, 0xe2) >= 0 || hasS && bytes.IndexByte(b, 0xc5) >= 0) && exact(b)
	}
}

// containsAround reports whether b contains needle in any case, with c at its position at.
func containsAround(b, needle []byte, at int, c byte) bool {
	for len(b) >= len(needle) {
		i := bytes.IndexByte(b[at:len(b)-len(needle)+at+1], c)
		if i < 0 {
			return false
		}
		if bytes.EqualFold(b[i:i+len(needle)], needle) {
			return true
		}
		b = b[i+1:]
	}
	return false
}

func isASCII(b []byte) bool {
	return !bytes.ContainsFunc(b, func(r rune) bool { return r >= utf8.RuneSelf })
}
