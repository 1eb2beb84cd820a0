package function

import (
	"errors"
	"strings"
)

// errEnough ends a search that needs no further matches.
var errEnough = errors.New("enough matches")

func defineRegexps(s section) {
	s.add("REGEXP_EXTRACT", "Returns the first match of a pattern, or one of its groups.",
		variant("pattern STRING, text STRING, group INTEGER? -> STRING", searching(0, regexpExtract)))
	s.add("REGEXP_EXTRACT_ALL", "Returns all matches of a pattern, or one group of each.",
		variant("pattern STRING, text STRING, group INTEGER? -> ARRAY<STRING>", searching(0, regexpExtractAll)))
	s.add("REGEXP_REPLACE", "Replaces all matches of a pattern. In the replacement, $1 is the first group, and a backslash escapes.",
		variant("text STRING, pattern STRING, replacement STRING -> STRING", searching(1, regexpReplace)))
	s.add("REGEXP_SPLIT_TO_ARRAY", "Splits a text at each match of a pattern.",
		variant("text STRING, pattern STRING -> ARRAY<STRING>", searching(1, regexpSplit)))
}

// searching returns code that compiles the pattern in one argument, and passes it to result.
func searching(pattern int, result func(c *Call, find finder, args []any) (any, error)) binder {
	return func(c *Call) Body {
		compile := remember(c, (&regexpCompiler{call: c}).compile)

		return func(args []any) (any, error) {
			find, err := compile(args[pattern].(string))
			if err != nil {
				return nil, err
			}

			return result(c, find, args)
		}
	}
}

// groupOf returns a group of a match, which is NULL if it is unused. ok is false if the pattern has no such group.
func groupOf(text string, match []int, group int) (_ any, ok bool) {
	if group < 0 || 2*group >= len(match) {
		return nil, false
	}
	if match[2*group] < 0 {
		return nil, true
	}

	return text[match[2*group]:match[2*group+1]], true
}

func regexpExtract(_ *Call, find finder, args []any) (found any, err error) {
	text := args[1].(string)
	group := int(optional(args, 2, int32(0)))

	err = find(text, firstMatch, func(match []int) error {
		found, _ = groupOf(text, match, group)
		return nil
	})

	return found, err
}

func regexpExtractAll(c *Call, find finder, args []any) (any, error) {
	text := args[1].(string)
	group := int(optional(args, 2, int32(0)))

	groups := []any{}
	err := find(text, allMatches, func(match []int) error {
		found, ok := groupOf(text, match, group)
		if !ok {
			return errEnough
		}

		groups = append(groups, found)
		return c.holdResult(partBytes * len(groups))
	})
	if errors.Is(err, errEnough) {
		return nil, nil
	}

	return groups, err
}

func regexpReplace(c *Call, find finder, args []any) (any, error) {
	text, replacement := args[0].(string), args[2].(string)

	return replaceWith(c, find, text, allMatches, func(match []int, write func(string) error) error {
		if err := c.meter.Work(len(replacement)); err != nil {
			return err
		}
		return expand(replacement, text, match, write)
	})
}

// replacer passes the replacement for a match to write.
type replacer func(match []int, write func(string) error) error

// replaceWith replaces the first or all matches.
func replaceWith(c *Call, find finder, text string, matches int, replace replacer) (any, error) {
	var out strings.Builder
	write := func(part string) error {
		if out.Len() > MaxResultBytes {
			return errTooLarge
		}
		if err := c.holdResult(out.Len() + len(part)); err != nil {
			return err
		}

		out.WriteString(part)
		return nil
	}

	done := 0
	err := find(text, matches, func(match []int) error {
		out.WriteString(text[done:match[0]]) // the charge for the arguments covers it
		done = match[1]

		return replace(match, write)
	})
	if err != nil {
		return nil, err
	}

	out.WriteString(text[done:])
	return out.String(), nil
}

// expand passes the parts of a replacement to write, with the groups of a match in place of their numbers.
func expand(replacement, text string, match []int, write func(string) error) error {
	for replacement != "" {
		var part string
		switch special := strings.IndexAny(replacement, `$\`); {
		case special < 0 || replacement == `\`:
			part, replacement = replacement, ""
		case special > 0:
			part, replacement = replacement[:special], replacement[special:]
		case replacement[0] == '\\':
			part, replacement = replacement[1:2], replacement[2:]
		default:
			group, digits := groupNumber(replacement[1:], len(match)/2)
			if digits == 0 {
				return errors.New(`a $ in the replacement names no group; for a dollar sign, write \$`)
			}
			found, _ := groupOf(text, match, group)
			part, _ = found.(string)
			replacement = replacement[1+digits:]
		}

		if err := write(part); err != nil {
			return err
		}
	}

	return nil
}

// groupNumber reads the number at the start of a text. As in Java, it takes as many digits as name a group.
func groupNumber(text string, groups int) (group, digits int) {
	for ; digits < len(text) && text[digits] >= '0' && text[digits] <= '9'; digits++ {
		longer := 10*group + int(text[digits]-'0')
		if longer >= groups {
			break
		}
		group = longer
	}

	return group, digits
}

func regexpSplit(c *Call, find finder, args []any) (any, error) {
	text := args[0].(string)

	var parts []any
	done := 0
	err := find(text, allMatches, func(match []int) error {
		start, end := match[0], match[1]
		if start < end || start > 0 && start < len(text) {
			parts = append(parts, text[done:start])
			done = end
		}

		return c.holdResult(partBytes * len(parts))
	})

	return append(parts, text[done:]), err
}
