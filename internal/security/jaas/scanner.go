package jaas

import (
	"errors"
	"fmt"
	"strings"
)

const (
	spaces      = " \t\r\n\f\v"
	punctuation = "=;{}"
)

// token is a word, which may have been quoted, or a punctuation mark. The zero token is the end of the input.
type token struct {
	text string
	word bool
	line int
}

func (t token) end() bool { return t.line == 0 }

// scanner hands out the tokens of a text. It follows java.io.StreamTokenizer as Kafka sets it up, and also accepts unquoted values that
// Java refuses, such as numbers and paths.
type scanner struct{ tokens []token }

func newScanner(s string) (*scanner, error) {
	if len(s) > MaxBytes {
		return nil, fmt.Errorf("it is larger than the limit of %d MiB", MaxBytes>>20)
	}
	var tokens []token
	for line := 1; s != ""; {
		n := 1
		switch afterEquals := len(tokens) > 0 && tokens[len(tokens)-1] == (token{"=", false, line}); {
		case strings.IndexByte(spaces, s[0]) >= 0:
		case strings.HasPrefix(s, "//"):
			if n = strings.IndexAny(s, "\r\n"); n < 0 {
				n = len(s)
			}
		case strings.HasPrefix(s, "/*"):
			if n = strings.Index(s[2:], "*/") + 4; n < 4 {
				return nil, fmt.Errorf("line %d: a comment is not closed; end it with */", line)
			}
		case s[0] == '"' || s[0] == '\'':
			var word string
			if word, n = unquote(s); n == 0 {
				return nil, fmt.Errorf("line %d: a quotation mark is not closed", line)
			}
			tokens = append(tokens, token{word, true, line})
		case afterEquals && s[0] != '=' && s[0] != ';':
			n = wordLength(s, "=;")
			tokens = append(tokens, token{s[:n], true, line})
		case strings.IndexByte(punctuation, s[0]) >= 0:
			tokens = append(tokens, token{s[:1], false, line})
		default:
			n = wordLength(s, punctuation)
			if strings.Contains(s[:n], "\u00a0") {
				return nil, fmt.Errorf("line %d has a no-break space, as text from web pages often does; replace it with a plain space", line)
			}
			tokens = append(tokens, token{s[:n], true, line})
		}
		line += strings.Count(s[:n], "\n")
		s = s[n:]
	}
	return &scanner{tokens}, nil
}

// peek returns the next token without consuming it.
func (s *scanner) peek() token {
	if len(s.tokens) == 0 {
		return token{}
	}
	return s.tokens[0]
}

// next consumes a token.
func (s *scanner) next() token {
	t := s.peek()
	s.tokens = s.tokens[min(1, len(s.tokens)):]
	return t
}

// skip consumes the next token if it is this punctuation mark.
func (s *scanner) skip(mark rune) bool {
	if t := s.peek(); t.word || t.text != string(mark) {
		return false
	}
	s.next()
	return true
}

// module consumes a login module and its semicolon.
func (s *scanner) module() (Module, error) {
	class, flag := s.next(), s.next()
	if !class.word || !flag.word || s.skip('=') {
		return Module{}, errors.New(`write CLASS required NAME="VALUE" ...; with a semicolon at the end`)
	}
	m := Module{Class: class.text, Options: map[string]string{}, flag: strings.ToLower(flag.text)}
	switch m.flag {
	case "required", "requisite", "sufficient", "optional":
	default:
		return Module{}, errors.New("the word after the class is not a control flag; write required")
	}
	for n := 1; !s.skip(';'); n++ {
		name := s.next()
		if !name.word {
			return Module{}, errors.New("there is no semicolon at the end")
		}
		if !s.skip('=') {
			return Module{}, fmt.Errorf("option %d has no = after its name; if the value before it contains a quotation mark, "+
				"write a backslash before the mark", n)
		}
		value := s.next()
		if !value.word {
			return Module{}, fmt.Errorf(`option %d has no value; write NAME="VALUE"`, n)
		}
		if _, twice := m.Options[name.text]; !twice {
			m.names = append(m.names, name.text)
		}
		m.Options[name.text] = value.text
	}
	return m, nil
}

// wordLength returns the length of the unquoted word at the start of s. It ends at a comment, but not at the // of a URL.
func wordLength(s, marks string) int {
	ends := spaces + `"'` + marks
	url := false
	for i := 1; i < len(s); i++ {
		url = url || strings.HasPrefix(s[i:], "://")
		comment := strings.HasPrefix(s[i:], "/*") || strings.HasPrefix(s[i:], "//")
		if comment && !url || strings.IndexByte(ends, s[i]) >= 0 {
			return i
		}
	}
	return len(s)
}

// unquote returns the quoted string at the start of s, and its length in s, which is 0 if it is not closed.
func unquote(s string) (string, int) {
	var b strings.Builder
	for i := 1; i < len(s); i++ {
		if s[i] == s[0] {
			return b.String(), i + 1
		}
		if s[i] != '\\' || i+1 == len(s) {
			b.WriteByte(s[i])
			continue
		}
		i++
		switch control := strings.IndexByte("abfnrtv", s[i]); {
		case control >= 0:
			b.WriteByte("\a\b\f\n\r\t\v"[control])
		case isOctal(s[i]):
			r := rune(s[i] - '0')
			for digits := 1; digits < 3 && r < 0o40 && i+1 < len(s) && isOctal(s[i+1]); digits++ {
				i++
				r = r<<3 | rune(s[i]-'0')
			}
			b.WriteRune(r)
		default:
			b.WriteByte(s[i])
		}
	}
	return "", 0
}

func isOctal(c byte) bool { return '0' <= c && c <= '7' }

func isLetter(r rune) bool { return 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' }

// isWordPart reports whether Java reads r as a part of an unquoted word.
func isWordPart(r rune) bool { return isLetter(r) || strings.ContainsRune("0123456789._-$", r) }
