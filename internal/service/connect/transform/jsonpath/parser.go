package jsonpath

import (
	"fmt"
	"math"
	"math/big"
	"strconv"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/foundation/config"
)

const (
	maxPathBytes = 32 << 10
	maxDepth     = 32
	maxPatterns  = 16
	space        = " \t\r\n"
)

// parser reads a path. After an error it has no more input, so that every loop ends.
type parser struct {
	rest     string
	depth    int
	patterns int
	scans    bool
	err      error
}

// Compile parses a path. It refuses lists of names or indexes, and functions other than length().
func Compile(text string) (*Path, error) {
	if len(text) > maxPathBytes {
		return nil, fmt.Errorf("the JSONPath is longer than %d bytes", maxPathBytes)
	}

	p := &parser{rest: strings.TrimSpace(text)}
	if !p.accept("$") && !p.accept("@") {
		p.rest = "." + p.rest
	}
	path := p.path()
	if p.rest != "" {
		p.fail("its end, or a filter such as $[?(@.a == 1)]")
	}
	return path, p.err
}

func (p *parser) path() *Path {
	path := &Path{}
	for strings.HasPrefix(p.rest, ".") || strings.HasPrefix(p.rest, "[") {
		if p.accept("..") {
			if p.scans { // each would multiply the work
				p.fail("at most one ..")
			}
			p.scans = true
			path.indefinite = true
			path.steps = append(path.steps, selectContainers)
		} else {
			p.accept(".")
		}

		next, several := p.step()
		path.steps = append(path.steps, next)
		path.indefinite = path.indefinite || several
		if path.indefinite && strings.HasPrefix(p.rest, ".length()") {
			p.fail("the operator size instead of length()")
		}
	}
	return path
}

func (p *parser) step() (next step, several bool) {
	switch {
	case p.accept("["):
		defer p.expect("]")
		return p.subscript()
	case p.accept("*"):
		return selectChildren, true
	case p.accept("length()"):
		return selectLength, false
	}

	name := p.word(".[]()<>=!~&|,")
	if name == "" || strings.HasPrefix(p.rest, "(") {
		p.fail("the name of a field, or length()")
	}
	return selectField(name), false
}

func (p *parser) subscript() (next step, several bool) {
	switch {
	case p.accept("*"):
		return selectChildren, true
	case p.accept("?"):
		p.expect("(")
		defer p.expect(")")
		return selectMatches(p.disjunction()), true
	case p.startsWith(`'"`):
		return selectField(p.quoted()), false
	}

	start := 0
	if !p.startsWith(":") {
		start = p.index()
	}
	several = p.accept(":")
	switch {
	case several && !p.startsWith("]"):
		return selectRange(start, p.index()), true
	case several || start == -1:
		return selectRange(start, math.MaxInt), several
	}
	return selectRange(start, start+1), false
}

func (p *parser) index() int {
	n, err := strconv.ParseInt(p.word(":,]"), 10, 31)
	if err != nil {
		p.fail("an index, a name in quotes, * or a filter")
	}
	return int(n)
}

func (p *parser) disjunction() condition {
	c := p.conjunction()
	for p.accept("||") {
		c = or(c, p.conjunction())
	}
	return c
}

func (p *parser) conjunction() condition {
	c := p.term()
	for p.accept("&&") {
		c = and(c, p.term())
	}
	return c
}

func (p *parser) term() condition {
	p.depth++
	defer func() { p.depth-- }()

	switch {
	case p.depth > maxDepth:
		p.fail("less nesting")
	case p.accept("!"):
		return not(p.term())
	case p.accept("("):
		defer p.expect(")")
		return p.disjunction()
	}

	left := p.operand()
	if p.startsWith(")&|") {
		if left.path == nil || left.path.indefinite { // in Java, even an empty list of results exists
			p.fail("a comparison, such as empty false")
		}
		return exists(left)
	}

	name := p.operator()
	if name == "=~" {
		return comparison(left, operators[name], operand{literal: p.pattern()})
	}
	right := p.operand()
	_, isList := right.literal.([]any)
	if right.path == nil && !isList && (name == "in" || name == "nin" || strings.HasSuffix(name, "of")) {
		p.fail("a list in brackets after " + name)
	}
	return comparison(left, operators[name], right)
}

func (p *parser) operator() (longest string) {
	for name := range operators {
		if len(name) > len(longest) && len(name) <= len(p.rest) && strings.EqualFold(p.rest[:len(name)], name) {
			longest = name
		}
	}

	p.rest = p.rest[len(longest):]
	if longest == "" {
		p.fail("an operator such as ==, =~ or in")
	}
	return longest
}

func (p *parser) operand() operand {
	switch {
	case p.accept("@"):
		return operand{path: p.path()}
	case p.accept("$"):
		path := p.path()
		if path.indefinite {
			p.fail("a path to one value after $")
		}
		return operand{path: path, fromRoot: true}
	case !p.accept("["):
		return operand{literal: p.scalar()}
	}

	list := []any{}
	for more := !p.startsWith("]"); more; more = p.accept(",") {
		list = append(list, p.scalar())
	}
	p.expect("]")
	return operand{literal: list}
}

func (p *parser) scalar() any {
	if p.startsWith(`'"`) {
		return p.quoted()
	}

	word := p.word("])<>=!&|,")
	switch word {
	case "null":
		return nil
	case "true", "false":
		return word == "true"
	}

	n, ok := parseNumber(word)
	if !ok {
		p.rest = word + p.rest
		p.fail("a path, a number, a string in quotes, true, false or null")
	}
	return n
}

// parseNumber returns an int64 or an exact decimal.
func parseNumber(text string) (n any, ok bool) {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return n, true
	}

	const maxDigits = 400
	digits, exponent, hasExponent := strings.Cut(strings.ToLower(text), "e")
	shift, err := strconv.ParseInt(exponent, 10, 10)
	if hasExponent && err != nil || len(digits) > maxDigits {
		return nil, false
	}

	whole, fraction, _ := strings.Cut(digits, ".")
	unscaled, ok := new(big.Int).SetString(whole+fraction, 10)
	return connect.Decimal{Unscaled: unscaled, Scale: len(fraction) - int(shift)}, ok
}

func (p *parser) quoted() string {
	var text strings.Builder
	for raw := p.delimited(); raw != ""; {
		r, _, rest, err := strconv.UnquoteChar(raw, 0)
		if err != nil {
			raw = raw[1:] // a backslash before any other character means that character
			continue
		}
		text.WriteRune(r)
		raw = rest
	}
	return text.String()
}

func (p *parser) pattern() any {
	p.patterns++
	if !p.startsWith("/") || p.patterns > maxPatterns {
		p.fail(fmt.Sprintf("a /pattern/, and at most %d of them", maxPatterns))
		return nil
	}

	text := p.delimited()
	flags := strings.ReplaceAll(p.word(")&|"), "u", "") // Go always folds the case of Unicode
	if strings.Trim(flags, "ims") != "" {
		p.fail("only the flags i, m, s and u")
	}

	whole, _, err := config.Pattern("(?" + flags + ")" + text)
	if err != nil {
		p.fail(fmt.Sprintf("a pattern without lookarounds and backreferences (%v)", err))
	}
	return whole
}

// delimited returns the text between the next character and its next occurrence that has no backslash.
func (p *parser) delimited() string {
	text := p.rest
	for i := 1; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case text[0]:
			p.rest = text[i+1:]
			return text[1:i]
		}
	}
	p.fail("a closing " + text[:1])
	return ""
}

// word returns the text up to a space or one of the ends.
func (p *parser) word(ends string) string {
	n := strings.IndexAny(p.rest, ends+space)
	if n < 0 {
		n = len(p.rest)
	}
	word := p.rest[:n]
	p.rest = p.rest[n:]
	return word
}

func (p *parser) startsWith(anyOf string) bool {
	p.rest = strings.TrimLeft(p.rest, space)
	return p.rest != "" && strings.IndexByte(anyOf, p.rest[0]) >= 0
}

func (p *parser) accept(token string) (found bool) {
	p.rest, found = strings.CutPrefix(strings.TrimLeft(p.rest, space), token)
	return found
}

func (p *parser) expect(token string) {
	if !p.accept(token) {
		p.fail(token)
	}
}

func (p *parser) fail(expected string) {
	if p.err == nil {
		p.err = fmt.Errorf("the JSONPath is invalid before %.20q; expected %s", p.rest, expected)
	}
	p.rest = ""
}
