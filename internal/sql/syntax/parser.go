// Package syntax parses the statements of ksqlDB's dialect, and the additions that docs/reference/sql-reference.md lists. It knows nothing about the
// sources and functions that they name.
package syntax

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/types"
)

// Limits on a statement.
const (
	MaxStatementBytes = 1 << 20
	MaxDepth          = 500  // levels of expressions or of types; each operator in a chain such as a + b + c is one
	MaxJoins          = 32   // in one FROM
	MaxQueryDepth     = 64   // levels of queries inside each other
	MaxRelations      = 1000 // sources and queries in a statement, once each use of a WITH query is written out
	MaxGroupingSets   = 4096
	MaxTypeNodes      = 10_000 // types in a type, once named types are written out
	// MaxTypeBytes limits all types in a statement together, once named types are written out.
	MaxTypeBytes = 16 << 20
)

// Options are what the text of a statement may refer to.
type Options struct {
	// Variables replace ${name}.
	Variables map[string]string
	// Types are the names from CREATE TYPE.
	Types map[string]types.Type
	// Standard chooses the standard dialect.
	Standard bool
	// Catalog adds the types and operators that only queries on Postgres's catalog have. It needs Standard.
	Catalog bool
}

// Parse parses one statement. The error is an *Error. It also returns the highest number of a parameter such as $1.
func Parse(text Text, o Options) (s Statement, params int, err error) {
	err = run(text, o, func(p *parser) {
		s = p.statement()
		params = p.params
	})
	if err != nil {
		return nil, 0, err
	}
	return s, params, nil
}

// ParseBytes returns an upper bound for the memory that parsing a statement takes. One beyond MaxStatementBytes needs none.
func ParseBytes(text Text) int64 {
	const tokenBytes, copies = 256, 4

	if len(text.SQL) > MaxStatementBytes {
		return 0
	}

	size := copies*len(text.SQL) + tokenBytes*countTokens(text.SQL)
	if strings.Contains(text.SQL, "${") {
		size += copies * MaxStatementBytes
	}

	return int64(size)
}

// ParseColumns parses a list of columns, such as "id INT KEY, name STRING".
func ParseColumns(text string) (columns []ColumnDefinition, err error) {
	err = run(Text{SQL: text, Pos: Pos{1, 1}}, Options{}, func(p *parser) { columns = list(p, p.columnDefinition) })
	return columns, err
}

// ParseDuration parses a duration such as "30 SECONDS".
func ParseDuration(text string) (d time.Duration, err error) {
	err = run(Text{SQL: text, Pos: Pos{1, 1}}, Options{}, func(p *parser) { d = p.duration() })
	return d, err
}

// Suggest returns advice for an unknown name: the most similar of the known ones, or else otherwise.
func Suggest(name string, known []string, otherwise string) string {
	const longest = 200 // comparing takes the product of the lengths
	upper := make([]string, len(known))
	for i, k := range known {
		upper[i] = strings.ToUpper(k[:min(len(k), longest)])
	}
	if nearest := failure.Nearest(strings.ToUpper(name[:min(len(name), longest)]), upper); nearest != "" {
		return "did you mean " + Spell(known[slices.Index(upper, nearest)]) + "?"
	}
	return otherwise
}

// Spell returns a name as a statement has to write it: in backticks unless it is a plain word in upper case.
func Spell(name string) string {
	if kind, text, _ := scan(name); kind == wordToken && text == name && name == strings.ToUpper(name) && !isReserved(name) {
		return name
	}
	return types.Quote(name)
}

// Keywords returns the words that a shell may complete.
func Keywords() []string {
	return strings.Fields(`ADVANCE AFTER ALTER AND ARRAY AS ASSERT BEGINNING BETWEEN BIGINT BOOLEAN BY BYTES CASCADE
		CASE CAST CHANGES CONNECTOR CONNECTORS CREATE DATE DAYS DECIMAL DEFINE DELETE DESC DESCRIBE DISTINCT DOUBLE
		DROP ELSE EMIT END EXISTS EXPLAIN EXTENDED FINAL FROM FULL FUNCTION FUNCTIONS GRACE GROUP HAVING HEADERS
		HOPPING HOURS IDLE INNER INSERT INTEGER INTO JOIN KEY LEFT LIKE LIMIT MAP MATERIALIZED MILLISECONDS MINUTES
		NOT NULL OFFSET ON OR ORDER PARTITION PAUSE PERIOD PRIMARY PRINT PROPERTIES QUERIES REFRESH RENAME REPLACE
		RESUME RETENTION RIGHT ROWS SECONDS SELECT SESSION SET SHOW SINK SIZE SOURCE STREAM STREAMS STRING STRUCT
		TABLE TABLES TERMINATE THEN TIME TIMESTAMP TOPIC TOPICS TUMBLING TYPE TYPES UNDEFINE UNSET VALUES VARIABLES
		VIEW VIEWS WHEN WHERE WINDOW WITH WITHIN`)
}

// parser reports a mistake by panicking with an *Error, which run recovers.
type parser struct {
	Options
	text       string
	tokens     []token
	at         int
	expected   []string // what was tried at the current token
	depth      int
	params     int
	typeBytes  int
	closers    []int32 // for each opening parenthesis, the index of the closing one; see closing
	queries    int     // how many queries enclose the current token
	setEntries int     // how many grouping sets were written out
	references []reference
}

func run(text Text, o Options, parse func(*parser)) (err error) {
	if len(text.SQL) > MaxStatementBytes {
		return text.Pos.Errorf("the statement has %d bytes, and the limit is %d; split it", len(text.SQL), MaxStatementBytes)
	}
	if !utf8.ValidString(text.SQL) {
		return text.Pos.Errorf("the statement is not valid UTF-8; save it in that encoding")
	}
	p := &parser{Options: o, text: text.SQL}
	if p.tokens, err = tokenize(text, o); err != nil {
		return err
	}
	if o.Standard {
		p.foldNames()
	}
	defer func() {
		if r := recover(); r != nil {
			mistake, ok := r.(*Error)
			if !ok {
				panic(r)
			}
			err = mistake
		}
	}()
	if parse(p); p.peek().kind != endToken {
		p.unexpected("the end of the statement")
	}
	return nil
}

func (p *parser) peek() *token { return p.ahead(0) }

func (p *parser) ahead(n int) *token { return &p.tokens[min(p.at+n, len(p.tokens)-1)] }

func (p *parser) next() *token {
	t := p.peek()
	p.at, p.expected = min(p.at+1, len(p.tokens)-1), p.expected[:0]
	return t
}

// accept consumes keywords or symbols if all of them follow.
func (p *parser) accept(words ...string) bool {
	for i, word := range words {
		if p.ahead(i).upper != word {
			if i == 0 {
				p.expected = append(p.expected, word)
			}
			return false
		}
	}
	for range words {
		p.next()
	}
	return true
}

// acceptClause is accept for keywords whose first one can only begin this clause.
func (p *parser) acceptClause(words ...string) bool {
	if !p.accept(words[0]) {
		return false
	}
	p.expect(words[1:]...)
	return true
}

// acceptOne consumes and returns one of some keywords or symbols, or returns "".
func (p *parser) acceptOne(words ...string) string {
	for _, word := range words {
		if p.accept(word) {
			return word
		}
	}
	return ""
}

func (p *parser) expect(words ...string) {
	for _, word := range words {
		p.expectOne(word)
	}
}

func (p *parser) expectOne(words ...string) string {
	word := p.acceptOne(words...)
	if word == "" {
		p.unexpected(Alternatives(words))
	}
	return word
}

// Alternatives joins words as in "A, B or C".
func Alternatives(words []string) string {
	if len(words) < 2 {
		return strings.Join(words, "")
	}
	return strings.Join(words[:len(words)-1], ", ") + " or " + words[len(words)-1]
}

func (p *parser) fail(pos Pos, format string, args ...any) { panic(pos.Errorf(format, args...)) }

// refuse is fail for a statement whose syntax is right.
func (p *parser) refuse(pos Pos, code sqlstate.Code, format string, args ...any) {
	panic(pos.Failf(code, format, args...))
}

func (p *parser) unexpected(want string) {
	t := p.peek()
	if t.kind == endToken {
		p.fail(t.pos, "expected %s, but the statement ends", want)
	}
	advice := ""
	if t.kind == wordToken {
		advice = Suggest(t.upper, p.expected, "")
	} else if strings.ContainsAny(t.text, "‘’“”") && t.kind == symbolToken {
		advice = "use straight quotes"
	}
	// A misspelled keyword often passes for an alias, so that the next word is the first that does not fit.
	if before := p.tokens[max(p.at-1, 0)]; advice == "" && before.kind == wordToken && !isReserved(before.upper) {
		if keyword := failure.Nearest(before.upper, p.expected); len(keyword) > 3 && len(before.upper) > 2 && keyword != before.upper {
			advice = fmt.Sprintf("did you mean %s instead of %s?", keyword, before.text)
		}
	}
	if advice != "" {
		advice = "; " + strings.ReplaceAll(advice, "`", "")
	}
	p.fail(t.pos, "expected %s, found %s%s", want, Shorten(p.text[t.start:t.end]), advice)
}

// Shorten returns the beginning of a long text, for a message.
func Shorten(text string) string {
	const longest = 80
	if len(text) <= longest {
		return text
	}
	return strings.ToValidUTF8(text[:longest], "") + "…"
}

// isReserved reports whether a word needs quotes to be a name.
func isReserved(word string) bool {
	switch word {
	case "AND", "AS", "BETWEEN", "BY", "CASE", "CAST", "DISTINCT", "ELSE", "END", "FALSE", "FROM", "FULL", "GROUP", "HAVING", "IN", "INNER",
		"IS", "JOIN", "LEFT", "LIKE", "NOT", "NULL", "ON", "OR", "ORDER", "OUTER", "RIGHT", "SELECT", "THEN", "TRUE", "WHEN", "WHERE", "WITH":
		return true
	}
	return false
}

func (t *token) isName() bool {
	return t.kind == quotedToken || t.kind == wordToken && !isReserved(t.upper)
}

func (t *token) name() Name {
	if t.folded {
		return Name{Pos: t.pos, Value: strings.ToUpper(t.text), Spelling: t.text, folded: true}
	}
	if t.kind == wordToken {
		return Name{Pos: t.pos, Value: t.upper, Spelling: t.text}
	}
	return Name{Pos: t.pos, Value: t.text, Spelling: t.text, Quoted: true}
}

func (p *parser) name(what string) Name {
	switch t := p.peek(); {
	case t.kind == wordToken && !t.isName():
		p.fail(t.pos, "expected %s, found the keyword %s; to use it as a name, write %s", what, t.upper, types.Quote(t.upper))
	case !t.isName():
		p.unexpected(what)
	case t.text == "":
		p.fail(t.pos, "a name cannot be empty; for text, use single quotes")
	}
	return p.next().name()
}

// topicName reads a name that may contain dots and dashes without quotes, as long as it has no spaces.
func (p *parser) topicName(what string) Name {
	if t := p.peek(); t.kind == quotedToken || t.kind != wordToken && t.kind != numberToken {
		return p.name(what)
	}
	joined := func(n int) bool {
		t := p.ahead(n)
		return t.start == p.ahead(n-1).end && (t.kind == wordToken || t.kind == numberToken || t.upper == "." || t.upper == "-")
	}
	if !joined(1) {
		return p.name(what)
	}
	name := Name{Pos: p.peek().pos}
	for more := true; more; {
		more = joined(1)
		name.Spelling += p.next().text
	}
	name.Value = strings.ToUpper(name.Spelling)
	return name
}

func (p *parser) stringLiteral(what string) string {
	if p.peek().kind != stringToken {
		p.unexpected(what + " in single quotes")
	}
	return p.next().text
}

// count reads a whole number between two limits.
func (p *parser) count(what string, lowest, highest int64) int64 {
	t := p.peek()
	if t.kind != numberToken {
		p.unexpected(what)
	}
	n, err := strconv.ParseInt(t.text, 10, 64)
	if err != nil || n < lowest || n > highest {
		p.fail(t.pos, "%s must be a whole number from %d to %d", what, lowest, highest)
	}
	p.next()
	return n
}

// unitOf returns the length of a unit such as SECOND or SECONDS, or 0.
func unitOf(word string) time.Duration {
	switch strings.TrimSuffix(word, "S") {
	case "MILLISECOND":
		return time.Millisecond
	case "SECOND":
		return time.Second
	case "MINUTE":
		return time.Minute
	case "HOUR":
		return time.Hour
	case "DAY":
		return 24 * time.Hour
	}
	return 0
}

func (p *parser) duration() time.Duration {
	const longest = 50 * 366 * 24 * time.Hour // sums of several durations must fit
	pos := p.peek().pos
	if p.peek().upper == "INTERVAL" {
		p.fail(pos, "a duration has no INTERVAL and no quotes; write a number and a unit, as in 1 HOUR")
	}
	n := time.Duration(p.count("a duration", 0, int64(longest/time.Millisecond)))
	unit := unitOf(p.peek().upper)
	if unit == 0 {
		p.expectOne("MILLISECONDS", "SECONDS", "MINUTES", "HOURS", "DAYS")
	}
	if p.next(); n > longest/unit {
		p.fail(pos, "a duration can be at most 50 years")
	}
	return n * unit
}

// list reads one or more items with commas between them.
func list[T any](p *parser, item func() T) []T {
	items := []T{item()}
	for p.accept(",") {
		items = append(items, item())
	}
	return items
}

// listUntil reads any number of items, and the symbol that ends them.
func listUntil[T any](p *parser, closing string, item func() T) []T {
	if p.accept(closing) {
		return nil
	}
	items := list(p, item)
	if !p.accept(closing) {
		p.unexpected("a comma or " + closing)
	}
	return items
}

// nested counts a level of recursion. Call the result when the level ends.
func (p *parser) nested() (leave func()) {
	if p.depth++; p.depth > MaxDepth {
		p.tooDeep(p.peek().pos)
	}
	return func() { p.depth-- }
}

func (p *parser) tooDeep(pos Pos) {
	p.refuse(pos, sqlstate.ProgramLimitExceeded,
		"the statement nests more than %d levels deep; simplify it, or use IN for a long list of alternatives",
		MaxDepth)
}
