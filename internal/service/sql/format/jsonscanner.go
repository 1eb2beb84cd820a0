package format

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"unicode/utf8"

	"github.com/klamm/klamm/internal/data/schema"
)

// jsonScanner reads JSON without building a tree, so that the members that a query does not use cost no memory. After a fault it
// is at the end of its data, and err has the first one.
type jsonScanner struct {
	data   []byte
	at     int
	depth  int
	err    error
	strict bool // see Spec.Strict
	fields int  // in the structs that were read
}

func (s *jsonScanner) fail(err error) {
	if s.err == nil {
		s.err = err
	}
	s.at = len(s.data)
}

func (s *jsonScanner) malformed() {
	if s.err == nil {
		s.fail(fmt.Errorf("it is not valid JSON at byte %d", s.at))
	}
}

// peek returns the next byte that is not a space, or 0 at the end.
func (s *jsonScanner) peek() byte {
	for ; s.at < len(s.data); s.at++ {
		if c := s.data[s.at]; c > ' ' || c != ' ' && c != '\n' && c != '\t' && c != '\r' {
			return c
		}
	}
	return 0
}

func (s *jsonScanner) accept(c byte) bool {
	if s.peek() != c {
		return false
	}
	s.at++
	return true
}

// more reports whether an array or an object has an item at an index. At index 0, the scanner is at the opening bracket.
func (s *jsonScanner) more(index int, closing byte) bool {
	if index == 0 {
		s.at++
		if s.depth++; s.depth > schema.MaxPayloadDepth {
			s.fail(errors.New("the JSON is nested too deeply"))
		}
	}
	if s.accept(closing) {
		s.depth--
		return false
	}
	if index > 0 && !s.accept(',') {
		s.malformed()
	}
	return s.err == nil
}

// key reads the name of a member, and its colon.
func (s *jsonScanner) key() []byte {
	key := s.text()
	if !s.accept(':') {
		s.malformed()
	}
	return key
}

// text reads a string. The result may refer to the data.
func (s *jsonScanner) text() []byte {
	if !s.accept('"') {
		s.malformed()
		return nil
	}
	start := s.at
	for end := start; ; end++ {
		length := bytes.IndexByte(s.data[end:], '"')
		if length < 0 {
			s.malformed()
			return nil
		}
		end += length
		backslashes := 0
		for s.data[end-1-backslashes] == '\\' { // the opening quote stops this
			backslashes++
		}
		if backslashes%2 == 0 {
			s.at = end + 1
			return s.unquote(s.data[start-1 : s.at])
		}
	}
}

func (s *jsonScanner) unquote(quoted []byte) []byte {
	if !utf8.Valid(quoted) {
		s.fail(errors.New("the JSON is not valid UTF-8"))
	}
	if bytes.IndexByte(quoted, '\\') < 0 {
		return quoted[1 : len(quoted)-1]
	}
	var text string
	if json.Unmarshal(quoted, &text) != nil {
		s.malformed()
	}
	return []byte(text)
}

// literal reads a number, true, false or null.
func (s *jsonScanner) literal() []byte {
	start, data, onlyDigits := s.at, s.data, true
	end := start
	for ; end < len(data); end++ {
		if c := data[end]; c < '0' || c > '9' {
			if c != '-' && c != '+' && c != '.' && (c|0x20 < 'a' || c|0x20 > 'z') {
				break
			}
			onlyDigits = false
		}
	}
	text := data[start:end]
	if len(text) == 0 || !onlyDigits && string(text) != "null" && !json.Valid(text) {
		s.malformed()
		return nil
	}
	s.at = end
	return text
}

// skip passes a value, and returns its text.
func (s *jsonScanner) skip() []byte {
	first := s.peek()
	start := s.at
	switch first {
	case '"':
		s.text()
	case '[':
		for i := 0; s.more(i, ']'); i++ {
			s.skip()
		}
	case '{':
		for i := 0; s.more(i, '}'); i++ {
			s.key()
			s.skip()
		}
	default:
		s.literal()
	}
	return s.data[start:s.at]
}
