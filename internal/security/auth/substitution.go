package auth

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"
)

// lineBreaks are the characters that a dot in one of Java's patterns does not match. Go's matches all but the first.
const lineBreaks = "\n\r\u0085\u2028\u2029"

// lookalikes are the long s and the sign of Kelvin. With (?i), they are an s and a k in Go but not in Java, so somebody with a certificate
// for a name that contains them could pose as somebody else.
const lookalikes = "\u017f\u212a"

// substitution replaces what a pattern matches, with the result of Java's String.replaceAll and replaceFirst.
type substitution struct {
	pattern *regexp.Regexp
	// after is the pattern behind one other character. Java also replaces an empty match that touches the match before it, and Go does
	// not: in Java, replacing .* with x makes xx. This pattern finds such matches.
	after *regexp.Regexp
	with  []piece
}

// piece is a part of a replacement: a text, or what a group of the pattern has matched.
type piece struct {
	text  string
	group int // -1 for a text
}

// newSubstitution compiles a pattern and its replacement. If literal is set, a reference to a group that does not exist is a text,
// unless the pattern has no groups at all.
func newSubstitution(pattern, with string, literal bool) (*substitution, error) {
	re, err := compile(pattern)
	if err != nil {
		return nil, err
	}
	s := &substitution{pattern: re}
	if s.after, err = regexp.Compile(`\A(?s:.)(?:` + pattern + `)`); err != nil {
		return nil, err
	}
	s.with, err = pieces(with, re, literal && re.NumSubexp() > 0)
	return s, err
}

// compile compiles a pattern that was written for Java. It refuses what Go would take for something else.
func compile(pattern string) (*regexp.Regexp, error) {
	re, err := regexp.Compile(pattern)
	if err == nil {
		err = sameInGo(pattern)
	}
	if err != nil {
		return nil, fmt.Errorf("the pattern %q cannot be used; Klamm knows no lookaround, back references or possessive quantifiers: %w", pattern, err)
	}
	return re, nil
}

// compileWhole compiles a pattern that has to match a whole text.
func compileWhole(pattern string) (*regexp.Regexp, error) {
	if _, err := compile(pattern); err != nil {
		return nil, err
	}
	return regexp.Compile(`\A(?:` + pattern + `)\z`)
}

// sameInGo checks that a pattern has none of the expressions that Java and Go both accept, but understand differently.
func sameInGo(pattern string) error {
	class := -1 // where the current class begins
	for i := 0; i < len(pattern); i++ {
		rest := pattern[i:]
		switch {
		case strings.HasPrefix(rest, `\Q`):
			end := strings.Index(rest, `\E`)
			if end < 0 {
				return nil
			}
			i += end + 1
		case rest[0] == '\\':
			if i++; i < len(pattern) && pattern[i] >= '0' && pattern[i] <= '9' {
				return fmt.Errorf("\\%c is a back reference or an octal number", pattern[i])
			}
		case class >= 0 && rest[0] == ']' && i > class+1:
			class = -1
		case class >= 0 && (rest[0] == '[' || strings.HasPrefix(rest, "&&")):
			return errors.New("a class contains [ or &&; put a backslash before it")
		case class < 0 && rest[0] == '[':
			if class = i; strings.HasPrefix(rest, "[^") {
				i++
				class = i
			}
		case class < 0 && strings.HasPrefix(rest, "(?"):
			flags := rest[2 : 2+len(rest[2:])-len(strings.TrimLeft(rest[2:], "imsU-"))]
			if strings.Contains(flags, "U") {
				return errors.New("the flag U has another meaning")
			}
		}
	}
	return nil
}

// pieces reads a replacement, in which $1 and ${name} are groups and a backslash makes the next character a text.
func pieces(with string, re *regexp.Regexp, literal bool) (list []piece, err error) {
	var text strings.Builder
	group := func(n int) {
		list = append(list, piece{text: text.String(), group: -1}, piece{group: n})
		text.Reset()
	}
	for i := 0; i < len(with); i++ {
		switch c := with[i]; {
		case c == '\\' && i+1 == len(with):
			return nil, fmt.Errorf("the replacement %q ends with a backslash", with)
		case c == '\\':
			i++
			text.WriteByte(with[i])
		case c == '$' && strings.HasPrefix(with[i+1:], "{"):
			name, _, ok := strings.Cut(with[i+2:], "}")
			n := re.SubexpIndex(name)
			if !ok || n < 0 {
				return nil, fmt.Errorf("the replacement %q refers to a group that its pattern does not have", with)
			}
			group(n)
			i += len(name) + 2
		case c == '$':
			n, digits := 0, 0
			for _, d := range with[i+1:] {
				// $12 is the first group and a 2 if there are less than twelve.
				if d < '0' || d > '9' || digits > 0 && 10*n+int(d-'0') > re.NumSubexp() {
					break
				}
				n = 10*n + int(d-'0')
				digits++
			}
			switch {
			case digits == 0:
				return nil, fmt.Errorf("the replacement %q has a $ without the number of a group; write \\$", with)
			case n <= re.NumSubexp():
				group(n)
				i += digits
			case literal:
				text.WriteByte('$')
			default:
				return nil, fmt.Errorf("the replacement %q refers to group %d, which its pattern does not have", with, n)
			}
		default:
			text.WriteByte(c)
		}
	}
	return append(list, piece{text: text.String(), group: -1}), nil
}

// replace returns s with the replacement for all matches, or only for the first one.
func (r *substitution) replace(s string, all bool) string {
	most := 1
	if all {
		most = -1
	}
	var b strings.Builder
	end := 0
	write := func(match []int, shift int) {
		b.WriteString(s[end:max(end, match[0]+shift)])
		for _, p := range r.with {
			if p.group < 0 {
				b.WriteString(p.text)
			} else if from := match[2*p.group]; from >= 0 {
				b.WriteString(s[from+shift : match[2*p.group+1]+shift])
			}
		}
		end = match[1] + shift
	}
	for _, match := range r.pattern.FindAllStringSubmatchIndex(s, most) {
		write(match, 0)
		if !all || match[0] == match[1] {
			continue
		}
		_, width := utf8.DecodeLastRuneInString(s[:end])
		if next := r.after.FindStringSubmatchIndex(s[end-width:]); next != nil && next[1] == width {
			next[0] = width
			write(next, end-width)
		}
	}
	return b.String() + s[end:]
}

// upper and lower return s as Java does, where a ß becomes SS.
func upper(s string) string { return strings.ToUpper(strings.ReplaceAll(s, "ß", "SS")) }

func lower(s string) string { return strings.ToLower(s) }
