package syntax

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/klamm/klamm/internal/sql/sqlstate"
)

// Pos is a place in a text. Lines and columns count from 1, and columns count characters.
type Pos struct{ Line, Column int }

// Errorf returns an error at this place. It has the code of an error among args, or else the one of a syntax error.
func (p Pos) Errorf(format string, args ...any) error {
	var code sqlstate.Code
	for _, arg := range args {
		if cause, ok := arg.(error); ok {
			code = cmp.Or(code, sqlstate.Of(cause))
		}
	}

	return p.Failf(code, format, args...)
}

// Failf is Errorf with a code.
func (p Pos) Failf(code sqlstate.Code, format string, args ...any) error {
	return &Error{Pos: p, Message: fmt.Sprintf(format, args...), code: code}
}

// Error is a mistake in a statement.
type Error struct {
	// Pos is where it is, or zero if it is about the whole statement.
	Pos     Pos
	Message string

	code sqlstate.Code
}

// SQLState implements sqlstate.Error.
func (e *Error) SQLState() sqlstate.Code { return cmp.Or(e.code, sqlstate.SyntaxError) }

// Error returns the place and the message.
func (e *Error) Error() string {
	if e.Pos.Line == 0 {
		return e.Message
	}
	return fmt.Sprintf("line %d, column %d: %s", e.Pos.Line, e.Pos.Column, e.Message)
}

type tokenKind int

const (
	endToken      tokenKind = iota
	wordToken               // a keyword, or a name without quotes
	quotedToken             // a name in backticks or double quotes
	stringToken             // a literal in single quotes
	numberToken             // without a sign
	paramToken              // $1
	variableToken           // ${name}
	symbolToken
	unclosedToken // a quote or a comment that the text does not end
)

type token struct {
	kind       tokenKind
	text       string // without quotes and escapes
	upper      string // of a word or a symbol
	pos        Pos
	start, end int  // in the text
	folded     bool // it is a name that the standard dialect takes to be in lower case
}

type lexer struct {
	text   string
	offset int
	pos    Pos
	// standard gives @ to the operators of the standard dialect before it gives it to a name.
	standard bool
}

func (l *lexer) rest() string { return l.text[l.offset:] }

func (l *lexer) advance(n int) {
	for i, r := range l.rest()[:n] {
		l.pos.Column++
		if r == '\n' || r == '\r' && !strings.HasPrefix(l.rest()[i+1:], "\n") {
			l.pos = Pos{l.pos.Line + 1, 1}
		}
	}
	l.offset += n
}

// span returns how many bytes of s, from an offset on, satisfy in.
func span(s string, from int, in func(rune) bool) int {
	return len(s) - from - len(strings.TrimLeftFunc(s[from:], in))
}

func isDigit(r rune) bool { return r >= '0' && r <= '9' }

func isWordPart(r rune) bool { return r == '_' || r == '@' || isDigit(r) || unicode.IsLetter(r) }

// skip passes spaces and comments, and stops before a comment that does not end.
func (l *lexer) skip() {
	for {
		l.advance(span(l.rest(), 0, func(r rune) bool { return unicode.IsSpace(r) || r == '\uFEFF' }))
		switch rest := l.rest(); {
		case strings.HasPrefix(rest, "--"):
			l.advance(span(rest, 0, func(r rune) bool { return r != '\n' && r != '\r' }))
		case strings.HasPrefix(rest, "/*") && strings.Contains(rest[2:], "*/"):
			l.advance(strings.Index(rest[2:], "*/") + 4)
		default:
			return
		}
	}
}

func (l *lexer) next() token {
	l.skip()
	t := token{pos: l.pos, start: l.offset}
	var size int
	t.kind, t.text, size = l.scan()
	if t.kind == wordToken || t.kind == symbolToken {
		t.upper = strings.ToUpper(t.text)
	}
	l.advance(size)
	t.end = l.offset
	return t
}

// scan reads the next token in the lexer's dialect.
func (l *lexer) scan() (kind tokenKind, text string, size int) {
	s := l.rest()
	if l.standard && (strings.HasPrefix(s, "@>") || strings.HasPrefix(s, "<@") || strings.HasPrefix(s, "^@")) {
		return symbolToken, s[:2], 2
	}

	kind, text, size = scan(s)
	if l.standard && kind == wordToken && strings.HasPrefix(s[size-1:], "@>") {
		return scan(s[:size-1])
	}
	return kind, text, size
}

// scan reads the token at the start of s.
func scan(s string) (kind tokenKind, text string, size int) {
	first, size := utf8.DecodeRuneInString(s)
	switch {
	case s == "":
		return endToken, "", 0
	case strings.HasPrefix(s, "/*"):
		return unclosedToken, "*/", len(s)
	case first == '\'' || first == '`' || first == '"':
		return scanQuoted(s)
	case strings.HasPrefix(s, "${"):
		if n := span(s, 2, isWordPart); strings.HasPrefix(s[2+n:], "}") {
			return variableToken, s[2 : 2+n], n + 3
		}
	case first == '$' && span(s, 1, isDigit) > 0:
		n := 1 + span(s, 1, isDigit)
		return paramToken, s[1:n], n
	case isDigit(first) || first == '.' && span(s, 1, isDigit) > 0:
		// A name may begin with a digit.
		if n := numberSize(s); n >= span(s, 0, isWordPart) {
			return numberToken, s[:n], n
		}
		fallthrough
	case isWordPart(first):
		n := span(s, 0, isWordPart)
		return wordToken, s[:n], n
	}
	for _, symbol := range [...]string{"<>", "!=", "<=", ">=", "||", "->", "=>", ":=", "::"} {
		if strings.HasPrefix(s, symbol) {
			return symbolToken, symbol, 2
		}
	}
	return symbolToken, s[:size], size
}

// scanQuoted reads text in quotes, in which two quotes mean one.
func scanQuoted(s string) (kind tokenKind, text string, size int) {
	quote := s[:1]
	for size = 1; ; size++ {
		i := strings.Index(s[size:], quote)
		if i < 0 {
			return unclosedToken, quote, len(s)
		}
		if size += i + 1; !strings.HasPrefix(s[size:], quote) {
			break
		}
	}
	text = strings.ReplaceAll(s[1:size-1], quote+quote, quote)
	if quote == "'" {
		return stringToken, text, size
	}
	return quotedToken, text, size
}

func numberSize(s string) int {
	n := span(s, 0, isDigit)
	if strings.HasPrefix(s[n:], ".") {
		n += 1 + span(s, n+1, isDigit)
	}
	if n < len(s) && s[n]|0x20 == 'e' {
		digits := n + 1
		if digits < len(s) && (s[digits] == '+' || s[digits] == '-') {
			digits++
		}
		if size := span(s, digits, isDigit); size > 0 {
			return digits + size
		}
	}
	return n
}

// Text is the text of one statement, without its semicolon.
type Text struct {
	// SQL starts at the first token.
	SQL string
	// Pos is where it starts in its script.
	Pos Pos
	// Terminated reports whether a semicolon followed.
	Terminated bool
}

// Split divides a script at its semicolons, and leaves out empty statements. It finds no mistakes; Parse does.
func Split(script string) []Text { return slices.Collect(SplitSeq(script)) }

// SplitSeq is like Split, but takes no memory for the statements. A server uses it, because a script can have millions.
func SplitSeq(script string) iter.Seq[Text] {
	return func(yield func(Text) bool) {
		l := lexer{text: script, pos: Pos{1, 1}}
		for {
			text, more := l.statement()
			if text.SQL != "" && !yield(text) || !more {
				return
			}
		}
	}
}

// statement reads up to the next semicolon, and reports whether there was one.
func (l *lexer) statement() (text Text, terminated bool) {
	first := l.next()
	t, end := first, first.start
	for t.kind != endToken && t.upper != ";" {
		end = t.end
		t = l.next()
	}

	terminated = t.kind != endToken
	return Text{SQL: l.text[first.start:end], Pos: first.pos, Terminated: terminated}, terminated
}
