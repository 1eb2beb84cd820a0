package function

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/klamm/klamm/internal/sql/sqlstate"
)

// defineOccurrences adds the functions that go through the matches of a pattern.
func defineOccurrences(s section) {
	const search = "text STRING, pattern STRING, start BIGINT?"

	s.add("REGEXP_COUNT", "Counts the matches from a position on.",
		variant(search+", flags STRING? -> INTEGER", matching(3, func(c *Call, find finder, args []any) (any, error) {
			count := int32(0)
			err := eachMatch(c, find, args, func([]int) { count++ })
			return count, err
		})))
	s.add("REGEXP_SUBSTR", "Returns the nth match from a position on, or a group of it.",
		variant(search+", n BIGINT?, flags STRING?, group BIGINT? -> STRING", matching(4, matchedText)))
	s.add("REGEXP_INSTR", "Returns the position of the nth match from a position on, or 0.",
		variant(search+", n BIGINT? -> INTEGER", matching(-1, matchPosition)))

	s.add("REGEXP_SPLIT_TO_ARRAY", "Splits a text at each match of a pattern.",
		variant("text STRING, pattern STRING -> ARRAY<STRING>", searching(1, regexpSplit)), // as stored plans expect
		variant("text STRING, pattern STRING, flags STRING -> ARRAY<STRING>", matching(2, regexpSplit)))
	s.add("SIMILAR_TO_ESCAPE", "Returns the regular expression for a pattern of SIMILAR TO.",
		variant("pattern STRING, escape STRING? -> STRING", body(similarPattern)))
}

func defineMatchRows(s section) {
	const search = "text STRING, pattern STRING, flags STRING?"

	s.add("REGEXP_MATCHES", "Returns a row with the groups of the first match, or with the flag 'g' of each.",
		variant(search+" -> ARRAY<STRING>", matching(2, matchRows)))
	s.add("REGEXP_SPLIT_TO_TABLE", "Returns a row for each part between the matches of a pattern.",
		variant(search+" -> STRING", matching(2, regexpSplit)))
}

var errNotFromOne = sqlstate.InvalidParameterValue.Errorf("positions and matches are counted from 1")

// eachMatch visits the matches in the first argument, from the position in the third.
func eachMatch(c *Call, find finder, args []any, visit func(match []int)) error {
	text, start := args[0].(string), clamped(optional(args, 2, int64(1)))
	switch {
	case start < 1:
		return errNotFromOne
	case start-1 > utf8.RuneCountInString(text):
		return nil
	case start > 1 && looksBack(args[1].(string)):
		return sqlstate.FeatureNotSupported.Errorf(
			"with a position, a pattern cannot look at the text before a match; search in a SUBSTRING")
	}

	skipped, count := cutAt(text, start-1), 0
	return find(text[skipped:], allMatches, func(match []int) error {
		match = slices.Clone(match)
		for i, offset := range match {
			if offset >= 0 {
				match[i] += skipped
			}
		}

		visit(match)
		count++
		return c.holdResult(partBytes * count)
	})
}

// looksBack reports whether a pattern may depend on the text before a match.
func looksBack(pattern string) bool {
	pattern = strings.ReplaceAll(pattern, "[^", "[")
	has := func(part string) bool { return strings.Contains(pattern, part) }

	return slices.ContainsFunc([]string{"^", `\A`, `\y`, `\Y`, `\m`, `\M`, "(?<"}, has)
}

// nthMatch returns the match whose number is the fourth argument, or nil.
func nthMatch(c *Call, find finder, args []any) (found []int, err error) {
	n := optional(args, 3, int64(1))
	if n < 1 {
		return nil, errNotFromOne
	}

	err = eachMatch(c, find, args, func(match []int) {
		n--
		if n == 0 {
			found = match
		}
	})
	return found, err
}

func matchedText(c *Call, find finder, args []any) (any, error) {
	match, err := nthMatch(c, find, args)
	group := clamped(optional(args, 5, int64(0)))

	switch {
	case group < 0:
		return nil, errNotFromOne
	case match == nil:
		return nil, err
	case group == 0:
		return args[0].(string)[match[0]:match[1]], err
	}
	return optional[any](groupsOf(args[0].(string), match), group-1, nil), err
}

func matchPosition(c *Call, find finder, args []any) (any, error) {
	match, err := nthMatch(c, find, args)
	if match == nil {
		return int32(0), err
	}

	return int32(utf8.RuneCountInString(args[0].(string)[:match[0]]) + 1), err
}

func matchRows(c *Call, find finder, args []any) (any, error) {
	text, matches := args[0].(string), firstMatch
	if strings.Contains(optional(args, 2, ""), "g") {
		matches = allMatches
	}

	rows := []any{}
	err := find(text, matches, func(match []int) error {
		rows = append(rows, groupsOf(text, match))
		return c.holdResult(partBytes * len(match) * len(rows))
	})
	return rows, err
}

func similarPattern(args []any) (any, error) {
	pattern, escape := args[0].(string), optional(args, 1, `\`)
	switch {
	case len(pattern) > maxPatternBytes:
		return nil, errPatternTooLarge
	case utf8.RuneCountInString(escape) > 1:
		return nil, sqlstate.InvalidParameterValue.Errorf("ESCAPE takes one character")
	}

	var out strings.Builder
	var isEscaped, inClass bool
	for _, r := range pattern {
		text := string(r)
		if text == escape && !isEscaped {
			isEscaped = true
			continue
		}

		switch {
		case isEscaped || r == '\\' || !inClass && strings.ContainsRune(".^$", r):
			text = `\` + text
		case inClass || r == '[':
			inClass = r != ']' || strings.HasSuffix(out.String(), ":")
		case r == '%':
			text = ".*"
		case r == '_':
			text = "."
		}

		out.WriteString(text)
		isEscaped = false
	}

	return "^(?:" + out.String() + ")$", nil
}
