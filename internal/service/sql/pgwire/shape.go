package pgwire

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/service/sql/check"
	"github.com/klamm/klamm/internal/service/sql/syntax"
)

// shape is a query in Postgres's SQL, cut into its parts without being understood.
type shape struct {
	items, conjuncts [][]syntax.Token
	from             []syntax.Token
	rest             []syntax.Token // from GROUP, ORDER, LIMIT or UNION on
}

// shapeOf cuts a query that begins with SELECT.
func shapeOf(tokens []syntax.Token) (s shape) {
	tokens, s.rest = cut(tokens[1:], "GROUP", "ORDER", "LIMIT", "OFFSET", "UNION")
	tokens, where := cut(tokens, "WHERE")
	tokens, from := cut(tokens, "FROM")
	s.items = split(tokens, ",")
	if len(from) > 0 {
		s.from = from[1:]
	}
	if len(where) > 0 {
		s.conjuncts = split(where[1:], "AND")
	}
	return s
}

// unwrapped returns the subquery of SELECT * FROM (SELECT …) name, with the conditions of both.
func (s shape) unwrapped() shape {
	if len(s.items) != 1 || wordsOf(s.items[0]) != "*" || len(s.from) < 4 || wordsOf(s.from[:2]) != "( SELECT" {
		return s
	}
	inner := shapeOf(s.from[1 : len(s.from)-2])
	inner.conjuncts = append(inner.conjuncts, s.conjuncts...)
	return inner
}

// cut divides tokens before the first of some words that is outside of parentheses.
func cut(tokens []syntax.Token, words ...string) (before, from []syntax.Token) {
	depth := 0
	for i, t := range tokens {
		switch {
		case t.Word == "(":
			depth++
		case t.Word == ")":
			depth--
		case depth == 0 && slices.Contains(words, t.Word):
			return tokens[:i], tokens[i:]
		}
	}
	return tokens, nil
}

// split returns the parts between a word, without empty ones.
func split(tokens []syntax.Token, word string) (parts [][]syntax.Token) {
	for len(tokens) > 0 {
		part, rest := cut(tokens, word)
		if len(part) > 0 {
			parts = append(parts, part)
		}
		tokens = rest[min(len(rest), 1):]
	}
	return parts
}

// unqualified drops the "c." of "c.relname".
func unqualified(tokens []syntax.Token) []syntax.Token {
	if len(tokens) > 2 && tokens[1].Word == "." {
		return tokens[2:]
	}
	return tokens
}

// aliased divides an item of SELECT into its expression and the name of its column.
func aliased(item []syntax.Token) (expression []syntax.Token, name string) {
	if expression, alias := cut(item, "AS"); len(expression) > 0 && len(alias) == 2 {
		return unqualified(expression), nameOf(alias[1])
	}
	expression = unqualified(item)
	return expression, cmp.Or(nameOf(expression[0]), "?column?")
}

// condition compares a column with constants.
type condition struct {
	column   string
	operator string // "=", "LIKE" or "~"
	negated  bool
	values   []syntax.Token
}

// conditionOperators lists how Postgres writes the operators of a condition, with a leading ! for the negated ones.
var conditionOperators = map[string]string{
	"=": "=", "IN": "=", "<>": "!=", "!=": "!=", "NOT IN": "!=", "LIKE": "LIKE", "NOT LIKE": "!LIKE",
	"~": "~", "! ~": "!~", "~ ~": "LIKE", "! ~ ~": "!LIKE",
}

// decoration matches what may surround an operator: OPERATOR(pg_catalog.…), the parenthesis of IN, and the E of E'…'.
var decoration = lazyRegexp(`^OPERATOR \( PG_CATALOG \. |( \))?( \()?( E)?$`)

func isConstant(t syntax.Token) bool {
	return t.Word == "" && strings.ContainsRune("'$0123456789", rune(t.Raw[0]))
}

// conditionOf reports whether a conjunct is a condition.
func conditionOf(tokens []syntax.Token) (c condition, ok bool) {
	tokens, _ = cut(unqualified(tokens), "COLLATE")
	first := slices.IndexFunc(tokens, isConstant)
	if first < 2 {
		return c, false
	}
	operator, ok := conditionOperators[decoration().ReplaceAllString(wordsOf(tokens[1:first]), "")]
	c.column = nameOf(tokens[0])
	c.operator, c.negated = strings.CutPrefix(operator, "!")
	for _, t := range tokens[first:] {
		if isConstant(t) {
			if tokens[first-1].Word == "E" {
				t.Text = strings.ReplaceAll(t.Text, `\\`, `\`)
			}
			c.values = append(c.values, t)
		} else if t.Word != "," && t.Word != ")" {
			return c, false
		}
	}
	return c, ok
}

// paramNumber returns the number of a parameter, or 0 for another token.
func paramNumber(t syntax.Token) int {
	if t.Raw[0] != '$' {
		return 0
	}
	n, _ := strconv.Atoi(t.Text) // too many digits give the largest int, which is refused
	return n
}

// matcher returns the test for the values of the condition's column.
func (c condition) matcher(account *budget.Account, params []check.Param) (func(string) bool, error) {
	const what = "the condition"

	var patterns []string
	for _, t := range c.values {
		value := t.Text
		if n := paramNumber(t); n > len(params) {
			return nil, errorf(syntaxError, "the parameter %s has no value", t.Raw)
		} else if n > 0 {
			value = fmt.Sprint(params[n-1].Value)
		}
		if err := account.Charge(what, messageCopies*int64(len(value))); err != nil {
			return nil, err
		}

		switch c.operator {
		case "=":
			value = "^" + regexp.QuoteMeta(value) + "$"
		case "LIKE":
			value = "^" + likeElement().ReplaceAllStringFunc(value, translateLike) + "$"
		}
		patterns = append(patterns, value)
	}

	text := "(?s)" + strings.Join(patterns, "|")
	if err := account.ChargeRegexp(what, text); err != nil {
		return nil, err
	}

	pattern, err := regexp.Compile(text)
	if err != nil {
		return nil, errorf(invalidParameterValue, "the pattern for %s is invalid: %v", c.column, err)
	}
	return func(value string) bool { return pattern.MatchString(value) != c.negated }, nil
}

var likeElement = lazyRegexp(`(?s)\\?.`)

func translateLike(element string) string {
	switch element {
	case "%":
		return ".*"
	case "_":
		return "."
	}
	return regexp.QuoteMeta(strings.TrimPrefix(element, `\`))
}
