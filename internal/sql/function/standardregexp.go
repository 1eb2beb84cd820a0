package function

import (
	"strings"

	"github.com/klamm/klamm/internal/sql/sqlstate"
)

func defineStandardRegexps(s section) {
	s.add("REGEXP_LIKE", "Reports whether a pattern matches a part of a text, as ~ does. The flag 'i' ignores case.",
		variant("text STRING, pattern STRING, flags STRING? -> BOOLEAN",
			matching(2, func(_ *Call, find finder, args []any) (any, error) {
				match, err := firstMatchOf(find, args[0].(string))
				return match != nil, err
			})))
	s.add("REGEXP_MATCH", "Returns the groups of the first match, or the match if the pattern has no groups.",
		variant("text STRING, pattern STRING, flags STRING? -> ARRAY<STRING>", matching(2, groupsOfMatch)))
	s.add("REGEXP_REPLACE", `Replaces the first match, or with the flag 'g' all. In the replacement, \1 is the first `+
		`group, and \& the match.`,
		variant("text STRING, pattern STRING, replacement STRING, flags STRING? -> STRING",
			matching(3, replaceMatches)))
}

// matching is searching for Postgres's patterns, which are the second argument. flagsAt is the index of the flags, or
// -1.
func matching(flagsAt int, result func(c *Call, find finder, args []any) (any, error)) binder {
	return func(c *Call) Body {
		// In Postgres, \y is the edge of a word and \b a backspace, and a dot matches a line feed too.
		escapes := strings.NewReplacer(`\\`, `\\`, `\y`, `\b`, `\Y`, `\B`, `\b`, `\x08`, `\Z`, `\z`,
			`\m`, `\b(?=\w)`, `\M`, `\b(?<=\w)`)
		compiler := &regexpCompiler{call: c, longest: true}
		compile := remember(c, func(pattern string) (finder, error) {
			return compiler.compile(escapes.Replace(pattern))
		})

		return func(args []any) (any, error) {
			mode := "(?s)"
			if flagsAt >= 0 && flagsAt < len(args) {
				flags := args[flagsAt].(string)
				if strings.Trim(flags, "gi") != "" {
					return nil, sqlstate.InvalidParameterValue.Errorf("the flags can only be g and i")
				}
				if strings.Contains(flags, "i") {
					mode = "(?si)"
				}
			}

			if len(args[1].(string)) > maxPatternBytes {
				return nil, errPatternTooLarge
			}
			find, err := compile(mode + args[1].(string))
			if err != nil {
				return nil, err
			}

			return result(c, find, args)
		}
	}
}

func firstMatchOf(find finder, text string) (first []int, err error) {
	err = find(text, firstMatch, func(match []int) error {
		first = match
		return nil
	})

	return first, err
}

func groupsOfMatch(_ *Call, find finder, args []any) (any, error) {
	text := args[0].(string)
	match, err := firstMatchOf(find, text)
	if match == nil {
		return nil, err
	}

	return groupsOf(text, match), err
}

// groupsOf returns the groups of a match, or the match if the pattern has none.
func groupsOf(text string, match []int) []any {
	groups := make([]any, len(match)/2)
	for i := range groups {
		groups[i], _ = groupOf(text, match, i)
	}

	return groups[min(1, len(groups)-1):]
}

func firstGroup(c *Call, find finder, args []any) (any, error) {
	c.hold(backtrackByteCost * len(args[0].(string)))

	groups, err := groupsOfMatch(c, find, args)
	return optional[any](asList(groups), 0, nil), err
}

func replaceMatches(c *Call, find finder, args []any) (any, error) {
	replacement := args[2].(string)
	if len(replacement) > maxPatternBytes {
		return nil, errPatternTooLarge
	}

	matches := firstMatch
	if strings.Contains(optional(args, 3, ""), "g") {
		matches = allMatches
	}

	return replaceWith(c, find, args[0].(string), matches, func(match []int, write func(string) error) error {
		if err := c.meter.Work(len(replacement)); err != nil {
			return err
		}
		return expandBackslashes(replacement, args[0].(string), match, write)
	})
}

// expandBackslashes is expand for Postgres's references to groups.
func expandBackslashes(replacement, text string, match []int, write func(string) error) error {
	for replacement != "" {
		var part string
		switch backslash := strings.IndexByte(replacement, '\\'); {
		case backslash < 0 || replacement == `\`:
			part, replacement = replacement, ""
		case backslash > 0:
			part, replacement = replacement[:backslash], replacement[backslash:]
		case replacement[1] == '\\':
			part, replacement = `\`, replacement[2:]
		case strings.IndexByte(groupReferences, replacement[1]) >= 0:
			found, _ := groupOf(text, match, strings.IndexByte(groupReferences, replacement[1]))
			part, _ = found.(string)
			replacement = replacement[2:]
		default:
			part, replacement = `\`, replacement[1:]
		}

		if err := write(part); err != nil {
			return err
		}
	}

	return nil
}

// groupReferences has the character that names each group after a backslash.
const groupReferences = "&123456789"
