package jsonschema

import (
	"errors"
	"fmt"
	"regexp"
	"regexp/syntax"
	"strings"
	"unicode/utf8"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/internal/walk"
)

// Limits on regular expressions.
const (
	maxPatternLength = 10_000  // bytes in one
	maxPatternSize   = 500_000 // instructions in all, with an allowance for large character classes
)

// pattern is a regular expression. Those that need backtracking, such as lookahead, cannot run in bounded time. A schema may
// have them, but they cannot be matched.
type pattern struct {
	text         string
	regexp       *regexp.Regexp // nil if it cannot be matched
	instructions int
}

// cost returns the steps for matching a text.
func (p *pattern) cost(text string) int { return 1 + (len(text)+1)*p.instructions/512 }

// patterns compiles the regular expressions of a schema and its imports.
type patterns struct {
	skip  bool // only the keywords matter, as when a payload is a schema
	known map[string]*pattern
	size  int
}

func (ps *patterns) compile(text string) (*pattern, error) {
	if p := ps.known[text]; p != nil || ps.skip {
		return p, nil
	}
	if len(text) > maxPatternLength {
		return nil, fmt.Errorf("%w: the pattern has more than %d bytes", schema.ErrTooLarge, maxPatternLength)
	}
	p := &pattern{text: text}
	if ps.known == nil {
		ps.known = map[string]*pattern{}
	}
	ps.known[text] = p
	translated := translate(text)
	if err := ps.grow(parseCost(translated)); err != nil {
		return nil, err
	}
	tree, err := syntax.Parse(translated, syntax.Perl)
	if fault, ok := errors.AsType[*syntax.Error](err); ok {
		switch fault.Code {
		case syntax.ErrInvalidPerlOp, syntax.ErrInvalidEscape, syntax.ErrInvalidNamedCapture,
			syntax.ErrInvalidRepeatOp, syntax.ErrInvalidRepeatSize, syntax.ErrInvalidCharRange:
			return p, nil
		}
		return nil, fmt.Errorf("invalid pattern %q: %s", walk.Clip(text), fault.Code)
	}
	instructions, ranges := measure(tree)
	p.instructions = instructions
	if err := ps.grow(instructions + ranges/8); err != nil {
		return nil, err
	}
	p.regexp, err = regexp.Compile(translated)
	return p, err
}

func (ps *patterns) grow(size int) error {
	if ps.size += size; ps.size > maxPatternSize {
		return fmt.Errorf("%w: the schema's patterns expand to more than %d instructions; simplify them", schema.ErrTooLarge,
			maxPatternSize)
	}
	return nil
}

// parseCost charges in advance for what is slow to parse: Unicode classes, and ranges beyond ASCII that ignore case.
func parseCost(text string) int {
	cost := 100 * (strings.Count(text, `\p`) + strings.Count(text, `\P`))
	ignoresCase := false
	for _, group := range strings.Split(text, "(?")[1:] {
		ignoresCase = ignoresCase || strings.HasPrefix(strings.TrimLeft(group, "msU"), "i")
	}
	if ignoresCase && (strings.Contains(text, `\x{`) || len(text) != utf8.RuneCountInString(text)) {
		cost += 5000 * strings.Count(text, "-")
	}
	return cost
}

// measure estimates the size of a compiled expression.
func measure(re *syntax.Regexp) (instructions, ranges int) {
	instructions = 1
	if re.Op == syntax.OpLiteral {
		instructions = len(re.Rune)
	} else {
		ranges = len(re.Rune) / 2
	}
	for _, sub := range re.Sub {
		i, r := measure(sub)
		instructions, ranges = instructions+i, ranges+r
	}
	copies := max(1, re.Min, re.Max)
	return instructions * copies, ranges * copies
}

// translate rewrites the escape \uXXXX in Go's syntax.
func translate(text string) string {
	var b strings.Builder
	for i := 0; i < len(text); i++ {
		switch {
		case strings.HasPrefix(text[i:], `\u`) && i+6 <= len(text):
			b.WriteString(`\x{` + text[i+2:i+6] + "}")
			i += 5
		case text[i] == '\\' && i+1 < len(text):
			b.WriteString(text[i : i+2])
			i++
		default:
			b.WriteByte(text[i])
		}
	}
	return b.String()
}
