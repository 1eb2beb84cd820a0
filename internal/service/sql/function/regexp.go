package function

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/dlclark/regexp2"
)

// matchTimeout limits one search with a pattern that needs backtracking.
const matchTimeout = time.Second

func defineRegexps(s section) {
	s.add("REGEXP_EXTRACT", "Returns the first match of a pattern, or one of its groups.",
		variant("pattern STRING, text STRING, group INTEGER? -> STRING", searching(0, 1, 1, func(args []any, matches [][]int) (any, error) {
			if groups := groupOf(args, matches); len(groups) > 0 {
				return groups[0], nil
			}
			return nil, nil
		})))
	s.add("REGEXP_EXTRACT_ALL", "Returns all matches of a pattern, or one group of each.",
		variant("pattern STRING, text STRING, group INTEGER? -> ARRAY<STRING>", searching(0, 1, -1, func(args []any, matches [][]int) (any, error) {
			if groups := groupOf(args, matches); groups != nil {
				return groups, nil
			}
			return nil, nil
		})))
	s.add("REGEXP_REPLACE", "Replaces all matches of a pattern. In the replacement, $1 is the first group, and a backslash escapes.",
		variant("text STRING, pattern STRING, replacement STRING -> STRING", searching(1, 0, -1, regexpReplace)))
	s.add("REGEXP_SPLIT_TO_ARRAY", "Splits a text at each match of a pattern.",
		variant("text STRING, pattern STRING -> ARRAY<STRING>", searching(1, 0, -1, regexpSplit)))
}

// finder returns up to n matches, or all if n is negative. A match has the byte offsets of each group, which are -1 for an unused one.
type finder func(text string, n int) ([][]int, error)

// searching returns code that looks for the pattern in one argument in the text of another.
func searching(pattern, text, n int, result func(args []any, matches [][]int) (any, error)) binder {
	return func(*Call) Body {
		compile := remember(compileRegexp)
		return func(args []any) (any, error) {
			find, err := compile(args[pattern].(string))
			if err != nil {
				return nil, err
			}
			matches, err := find(args[text].(string), n)
			if err != nil {
				return nil, err
			}
			return result(args, matches)
		}
	}
}

// compileRegexp prefers Go's engine, which takes linear time. Lookaround and backreferences need the other.
func compileRegexp(pattern string) (finder, error) {
	pattern = strings.NewReplacer(`\\`, `\\`, `\p{Alpha}`, `\p{L}`, `\p{Digit}`, `\d`, `\p{Upper}`, `\p{Lu}`, `\p{Lower}`, `\p{Ll}`,
		`\p{Space}`, `\s`).Replace(pattern)
	if linear, err := regexp.Compile(pattern); err == nil {
		return func(text string, n int) ([][]int, error) { return linear.FindAllStringSubmatchIndex(text, n), nil }, nil
	}
	backtracking, err := regexp2.Compile(pattern, regexp2.None)
	if err != nil {
		return nil, errors.New("the pattern is not a valid regular expression")
	}
	backtracking.MatchTimeout = matchTimeout
	return func(text string, n int) (matches [][]int, _ error) {
		var offsets []int // of each character
		for i := range text + " " {
			offsets = append(offsets, i)
		}
		deadline := time.Now().Add(matchTimeout)
		m, err := backtracking.FindStringMatch(text)
		for ; m != nil && len(matches) != n && time.Now().Before(deadline); m, err = backtracking.FindNextMatch(m) {
			var match []int
			for _, g := range m.Groups() {
				if len(g.Captures) == 0 {
					match = append(match, -1, -1)
				} else {
					match = append(match, offsets[g.Index], offsets[g.Index+g.Length])
				}
			}
			matches = append(matches, match)
		}
		if len(matches) != n && (err != nil || m != nil) {
			return nil, fmt.Errorf("the search took more than %v; simplify the pattern", matchTimeout)
		}
		return matches, nil
	}, nil
}

// groupOf returns a group of each match, or nil if the pattern has no such group.
func groupOf(args []any, matches [][]int) []any {
	text, group := args[1].(string), int(optional(args, 2, int32(0)))
	groups := make([]any, len(matches))
	for i, m := range matches {
		if group < 0 || 2*group >= len(m) {
			return nil
		}
		if m[2*group] >= 0 {
			groups[i] = text[m[2*group]:m[2*group+1]]
		}
	}
	return groups
}

func regexpReplace(args []any, matches [][]int) (any, error) {
	text, replacement := args[0].(string), args[2].(string)
	var out []byte
	done := 0
	for _, m := range matches {
		out, done = append(out, text[done:m[0]]...), m[1]
		for i := 0; i < len(replacement); i++ {
			if len(out) > MaxResultBytes {
				return nil, errTooLarge
			}
			if replacement[i] != '$' {
				if replacement[i] == '\\' && i+1 < len(replacement) {
					i++
				}
				out = append(out, replacement[i])
				continue
			}
			// As in Java, a group's number takes as many digits as name a group.
			group := -1
			for start := i + 1; i+1 < len(replacement); i++ {
				n, err := strconv.ParseUint(replacement[start:i+2], 10, 16)
				if err != nil || 2*int(n) >= len(m) {
					break
				}
				group = int(n)
			}
			if group < 0 {
				return nil, errors.New(`a $ in the replacement names no group; for a dollar sign, write \$`)
			}
			if m[2*group] >= 0 {
				out = append(out, text[m[2*group]:m[2*group+1]]...)
			}
		}
	}
	return string(out) + text[done:], nil
}

func regexpSplit(args []any, matches [][]int) (any, error) {
	text, done := args[0].(string), 0
	var parts []any
	for _, m := range matches {
		if m[0] < m[1] || m[0] > 0 && m[0] < len(text) {
			parts, done = append(parts, text[done:m[0]]), m[1]
		}
	}
	return append(parts, text[done:]), nil
}
