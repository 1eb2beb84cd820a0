// Package jsonscan is the one reader of the JSON in records and schemas. It builds nothing, so its callers decide what takes
// memory: jsontree builds a tree, and SQL fills only the columns that a query uses.
package jsonscan

import (
	"errors"
	"fmt"
	"unicode/utf8"
)

// The faults of a text, besides a SyntaxError.
var (
	ErrTooDeep = errors.New("the JSON is nested too deeply")
	ErrNotUTF8 = errors.New("the JSON is not valid UTF-8")
)

// SyntaxError says where a text stops being JSON.
type SyntaxError struct {
	// Offset counts bytes from 0.
	Offset int
}

// Error implements error.
func (e *SyntaxError) Error() string { return fmt.Sprintf("it is not valid JSON at byte %d", e.Offset) }

// Scanner reads one JSON value, a token at a time. After a fault it is at the end of its data, so callers need to check Err
// only once.
type Scanner struct {
	// Data is the text, and Pos the position of the next byte.
	Data []byte
	Pos  int
	// Depth is the number of open arrays and objects. More than MaxDepth are ErrTooDeep.
	Depth, MaxDepth int
	// Lenient accepts whole numbers with leading zeros, and control characters in strings that have no escapes.
	Lenient bool
	// Err is the first fault.
	Err error
}

// Fail records a fault, unless there is one already, and moves to the end.
func (s *Scanner) Fail(err error) {
	if s.Err == nil {
		s.Err = err
	}
	s.Pos = len(s.Data)
}

func (s *Scanner) malformed() {
	if s.Err == nil {
		s.Fail(&SyntaxError{Offset: s.Pos})
	}
}

// Peek skips white space, and returns the next byte, or 0 at the end.
func (s *Scanner) Peek() byte {
	for ; s.Pos < len(s.Data); s.Pos++ {
		if c := s.Data[s.Pos]; c > ' ' || c != ' ' && c != '\n' && c != '\t' && c != '\r' {
			return c
		}
	}
	return 0
}

// accept skips white space, and then c if that comes next.
func (s *Scanner) accept(c byte) bool {
	if s.Peek() != c {
		return false
	}

	s.Pos++
	return true
}

// End checks that only white space is left, and returns Err.
func (s *Scanner) End() error {
	s.Peek()
	if s.Pos < len(s.Data) {
		s.malformed()
	}
	return s.Err
}

// More reports whether an array or an object has an item at an index. At index 0, Peek must have returned the opening bracket.
func (s *Scanner) More(index int, closing byte) bool {
	if index == 0 {
		s.Pos++
		s.Depth++
		if s.Depth > s.MaxDepth {
			s.Fail(ErrTooDeep)
		}
	}

	if s.accept(closing) {
		s.Depth--
		return false
	}
	if index > 0 && !s.accept(',') {
		s.malformed()
	}
	return s.Err == nil
}

// Colon reads the colon after the name of a member.
func (s *Scanner) Colon() {
	if !s.accept(':') {
		s.malformed()
	}
}

// Key reads the name of a member and its colon. The result may refer to Data.
func (s *Scanner) Key() []byte {
	key := s.Text()
	s.Colon()
	return key
}

// Text reads a string, and returns its content. The result may refer to Data.
func (s *Scanner) Text() []byte {
	quoted, escaped := s.validQuoted()
	switch {
	case s.Err != nil:
		return nil
	case escaped:
		return []byte(Unquote(quoted))
	}
	return quoted[1 : len(quoted)-1]
}

// validQuoted is Quoted for a string that has to be UTF-8.
func (s *Scanner) validQuoted() (quoted []byte, escaped bool) {
	if s.Peek() == '"' {
		if end, escaped := ValidEnd(s.Data, s.Pos+1); end >= 0 {
			quoted = s.Data[s.Pos:end]
			s.Pos = end
			return quoted, escaped
		}
	}

	quoted, escaped = s.Quoted()
	if !utf8.Valid(quoted) {
		s.Fail(ErrNotUTF8)
	}
	return quoted, escaped
}

// Quoted reads a string, and returns it as it is written, with its quotes. It does not check that it is UTF-8.
func (s *Scanner) Quoted() (quoted []byte, escaped bool) {
	if !s.accept('"') {
		s.malformed()
		return nil, false
	}

	end, escaped := stringEnd(s.Data, s.Pos, s.Lenient)
	if end < 0 {
		s.malformed()
		return nil, false
	}

	quoted = s.Data[s.Pos-1 : end]
	s.Pos = end
	return quoted, escaped
}

// Literal reads a number, true, false or null, whose first byte Peek has returned.
func (s *Scanner) Literal() []byte {
	end := literalEnd(s.Data, s.Pos, s.Lenient)
	if end < 0 {
		s.malformed()
		return nil
	}

	text := s.Data[s.Pos:end]
	s.Pos = end
	return text
}

// Skip passes a value, and returns its text.
func (s *Scanner) Skip() []byte {
	first := s.Peek()
	start := s.Pos

	switch first {
	case '"':
		s.validQuoted()
	case '[':
		for i := 0; s.More(i, ']'); i++ {
			s.Skip()
		}
	case '{':
		for i := 0; s.More(i, '}'); i++ {
			s.validQuoted()
			s.Colon()
			s.Skip()
		}
	default:
		s.Literal()
	}

	return s.Data[start:s.Pos]
}
