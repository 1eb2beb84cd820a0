package debezium

import (
	"regexp"
	"regexp/syntax"
	"slices"

	"github.com/klamm/klamm/connect"
)

// Unmatched returns the patterns of a valid list key that match none of the names.
func Unmatched(config connect.Config, key string, names []string) []string {
	return slices.DeleteFunc(config.List(key), func(text string) bool {
		pattern, err := compilePattern(text)
		return err != nil || slices.ContainsFunc(names, pattern.MatchString)
	})
}

// mayBeginWith reports whether a pattern may match a name with a prefix. Package regexp has no partial matches, so this steps
// through the pattern's program, and takes each assertion for true.
func mayBeginWith(pattern *regexp.Regexp, prefix string) bool {
	parsed, _ := syntax.Parse(pattern.String(), syntax.Perl) // it has been compiled before
	program, _ := syntax.Compile(parsed.Simplify())
	runes := []rune(prefix)

	type state struct {
		instruction uint32
		matched     int
	}
	seen := map[state]bool{}

	var reachesEnd func(state) bool
	reachesEnd = func(s state) bool {
		if s.matched == len(runes) {
			return true
		}
		if seen[s] {
			return false
		}
		seen[s] = true

		switch next := program.Inst[s.instruction]; next.Op {
		case syntax.InstMatch, syntax.InstFail:
			return false
		case syntax.InstAlt, syntax.InstAltMatch:
			return reachesEnd(state{next.Out, s.matched}) || reachesEnd(state{next.Arg, s.matched})
		case syntax.InstCapture, syntax.InstEmptyWidth, syntax.InstNop:
			return reachesEnd(state{next.Out, s.matched})
		default:
			return next.MatchRune(runes[s.matched]) && reachesEnd(state{next.Out, s.matched + 1})
		}
	}
	return reachesEnd(state{instruction: uint32(program.Start)})
}
