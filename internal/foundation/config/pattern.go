package config

import (
	"errors"
	"regexp"
	"regexp/syntax"
)

// A few bytes can describe an expression that takes 100 MB to compile and seconds to match. These limits leave room
// for the names of a thousand topics, and for the repetitions of a sensible expression.
const (
	maxPattern  = 32 << 10
	maxWide     = 20    // classes that can have thousands of characters
	maxRepeated = 2_000 // instructions in repetitions
)

var wide = regexp.MustCompile(`\\[pP]|-\\x\{|-[^\x00-\x7F]`)

// Pattern compiles a regular expression in RE2 syntax that a client sent. The result matches whole names, and all of
// them begin with prefix. Expressions that would take much memory or time are refused.
func Pattern(text string) (whole *regexp.Regexp, prefix string, err error) {
	if len(text) > maxPattern || len(wide.FindAllStringIndex(text, maxWide+1)) > maxWide {
		return nil, "", errTooLarge
	}
	tree, err := syntax.Parse(text, syntax.Perl)
	if err != nil {
		return nil, "", err
	}
	if repeated(tree, false) > maxRepeated {
		return nil, "", errTooLarge
	}
	if whole, err = regexp.Compile(`\A(?:` + text + `)\z`); err != nil { // it is nested too deeply now
		return nil, "", err
	}
	parts := []*syntax.Regexp{tree}
	if tree.Op == syntax.OpConcat {
		parts = tree.Sub
	}
	if parts[0].Op == syntax.OpBeginText && len(parts) > 1 {
		parts = parts[1:]
	}
	if first := parts[0]; first.Op == syntax.OpLiteral && first.Flags&syntax.FoldCase == 0 {
		prefix = string(first.Rune)
	}
	return whole, prefix, nil
}

var errTooLarge = errors.New("the expression is too large; name fewer topics or ids in it, and repeat less")

// repeated returns about how many instructions the repetitions in re take.
func repeated(re *syntax.Regexp, inside bool) int {
	switch re.Op {
	case syntax.OpStar, syntax.OpPlus, syntax.OpQuest, syntax.OpRepeat:
		inside = true
	}
	n := 0
	for _, sub := range re.Sub {
		n += repeated(sub, inside)
	}
	if re.Op == syntax.OpRepeat {
		n *= max(re.Min, re.Max, 1)
	}
	if !inside {
		return n
	}
	if re.Op == syntax.OpLiteral {
		return n + len(re.Rune)
	}
	return n + 1
}
