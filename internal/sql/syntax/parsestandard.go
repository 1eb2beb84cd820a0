package syntax

import (
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/klamm/klamm/internal/sql/types"
)

// This file has the forms of expressions that come from Postgres. Most are another way to write a call.

// operator returns the call that an operator stands for.
func (p *parser) operator(first *token, function string, args ...Expr) *Call {
	return &Call{Node: p.node(first, args...), Name: Name{Pos: first.pos, Value: function}, Args: args}
}

// spelled is operator for a form that gives its name to a column.
func (p *parser) spelled(first *token, function, label string, args ...Expr) *Call {
	call := p.operator(first, function, args...)
	call.Name.Spelling = label

	return call
}

func (p *parser) literal(first *token, v any, kind types.Kind) Expr {
	return &Literal{Node: p.node(first), Value: v, Type: types.Of(kind)}
}

// concatenation reads operands with || or the operators of regular expressions between them.
func (p *parser) concatenation() Expr {
	first := p.peek()
	left := p.sum()

	for {
		if e := p.otherOperator(first, left); e != nil {
			left = e
			continue
		}

		switch {
		case p.Standard && p.accept("||"):
			left = p.operation(first, Concatenate, left, p.sum())
		case p.accept("||"):
			left = p.operator(first, "CONCAT", left, p.sum())
		case p.accept("~"):
			left = p.match(first, left)
		case p.accept("!", "~"):
			left = p.operation(first, Not, p.match(first, left))
		case p.Standard && p.accept("OPERATOR", "("):
			left = p.namedOperator(first, left)
		case p.Catalog && p.accept("&"):
			left = p.operator(first, "INT8AND", left, p.sum())
		default:
			return left
		}
	}
}

// match reads what follows ~.
func (p *parser) match(first *token, text Expr) Expr {
	if p.accept("~", "*") {
		return p.operation(first, Like, p.operator(first, "LOWER", text), p.operator(first, "LOWER", p.sum()))
	}
	if p.accept("~") {
		return p.operation(first, Like, text, p.sum())
	}
	if p.accept("*") {
		return p.operator(first, "REGEXP_LIKE", text, p.sum(), p.literal(first, "i", types.KindString))
	}

	return p.operator(first, "REGEXP_LIKE", text, p.sum())
}

func (p *parser) power() Expr {
	first := p.peek()
	left := p.zoned()
	for p.accept("^") {
		left = p.operator(first, "POW", left, p.zoned())
	}

	return left
}

func (p *parser) zoned() Expr {
	first := p.peek()
	e := p.signed()
	for p.accept("AT", "TIME", "ZONE") {
		e = p.spelled(first, "TIMEZONE", "timezone", p.signed(), e)
	}

	return e
}

// hasJSONStep reports whether an operator follows that selects a part of JSON. A name after -> is a field of a struct.
func (p *parser) hasJSONStep() bool {
	word, next := p.peek().upper, p.ahead(1)
	isField := next.kind == wordToken || next.kind == quotedToken || next.kind == endToken

	return word == "->" && !isField || word == "#" && next.upper == ">"
}

func (p *parser) jsonStep(first *token, e Expr) Expr {
	switch {
	case p.accept("->", ">"):
		return p.operation(first, MemberText, e, p.primary())
	case p.accept("->"):
		return p.operation(first, Member, e, p.primary())
	case p.accept("#", ">", ">"):
		return p.operator(first, "JSONB_EXTRACT_PATH_TEXT", e, p.textArray())
	}

	p.expect("#", ">")
	return p.operator(first, "JSONB_EXTRACT_PATH", e, p.textArray())
}

func (p *parser) textArray() Expr {
	first := p.peek()
	path := p.primary()

	return &Cast{Node: p.node(first, path), Value: path, Type: types.ArrayOf(types.Of(types.KindString))}
}

// standardPrimary reads a literal with its type, or a call that has keywords. It returns nil if none follows.
func (p *parser) standardPrimary() Expr {
	first, second := p.peek(), p.ahead(1)

	switch {
	case first.upper == "INTERVAL" && (second.kind == stringToken || second.kind == numberToken):
		return p.interval()
	case first.upper == "E" && second.kind == stringToken && second.start == first.end:
		return p.escapedText()
	case p.hasTypedLiteral():
		t := p.castType()
		text := p.primary()
		return &Cast{Node: p.node(first, text), Value: text, Type: t}
	case first.upper == "PG_CATALOG" && second.upper == "." && p.ahead(3).upper == "(":
		defer p.nested()()
		p.expect("PG_CATALOG", ".")
		return p.primary()
	case p.Catalog && first.upper == "INFORMATION_SCHEMA" && second.upper == "." && p.ahead(3).upper == "(":
		p.expect("INFORMATION_SCHEMA", ".")
		return p.call()
	case second.upper != "(":
		return nil
	}

	switch first.upper {
	case "LEFT", "RIGHT":
		return p.keywordCall(first.upper, func() []Expr { return list(p, p.expr) })
	case "DATE":
		value := p.keywordCall("", func() []Expr { return []Expr{p.expr()} }).Args[0]
		return &Cast{Node: p.node(first, value), Value: value, Type: types.Of(types.KindDate), isCall: true}
	case "EXTRACT":
		return p.keywordCall("EXTRACT", p.extractArguments)
	case "POSITION":
		return p.keywordCall("STRPOS", p.positionArguments)
	case "SUBSTRING":
		if p.hasInParentheses("FROM", "FOR") {
			return p.keywordCall("SUBSTR", p.substringArguments)
		}
	case "OVERLAY":
		if p.hasInParentheses("PLACING") {
			return p.keywordCall("OVERLAY", p.overlayArguments)
		}
	case "MAKE_INTERVAL":
		if p.hasInParentheses("=>", ":=") {
			return p.keywordCall("MAKE_INTERVAL", p.intervalArguments)
		}
	case "TRIM":
		if p.Standard || p.hasInParentheses("FROM") {
			return p.trim()
		}
	}

	return nil
}

// escapedText reads a literal such as E'a\tb'.
func (p *parser) escapedText() Expr {
	first := p.next()
	rest := p.next().text

	var text strings.Builder
	for {
		plain, escape, found := strings.Cut(rest, `\`)
		text.WriteString(plain)
		if !found {
			return p.literal(first, text.String(), types.KindString)
		}

		if escape != "" && !strings.Contains("bfnrtuUx01234567'", escape[:1]) { // it stands for itself
			text.WriteString(escape[:1])
			rest = escape[1:]
			continue
		}

		r, isWide, tail, err := strconv.UnquoteChar(rest[len(plain):], 0)
		if err != nil || r >= utf8.RuneSelf && !isWide {
			p.fail(first.pos, `the escape is not supported; write '' for a quote, and \uXXXX for a character`)
		}
		text.WriteRune(r)
		rest = tail
	}
}

func (p *parser) hasTypedLiteral() bool {
	if word := p.peek().upper; p.peek().kind != wordToken || kindOf(word) == "" && standardType(word).Kind == "" {
		return false
	}

	words := 1
	if p.ahead(1).upper == "PRECISION" {
		words = 2
	} else if p.ahead(2).upper == "TIME" && p.ahead(3).upper == "ZONE" && p.ahead(1).upper != "AT" {
		words = 4
	}
	return p.ahead(words).kind == stringToken
}

// hasInParentheses reports whether the call that follows has one of some keywords among its own arguments.
func (p *parser) hasInParentheses(words ...string) bool {
	for n := 2; n < p.closing(1); n++ {
		if word := p.ahead(n).upper; word == "(" {
			n = p.closing(n)
		} else if slices.Contains(words, word) {
			return true
		}
	}

	return false
}

// keywordCall reads a word, and arguments in parentheses, as a call of a function.
func (p *parser) keywordCall(function string, arguments func() []Expr) *Call {
	defer p.nested()()

	first := p.next()
	p.expect("(")
	args := arguments()
	p.expect(")")

	return p.spelled(first, function, first.text, args...)
}

func (p *parser) extractArguments() []Expr {
	first := p.peek()
	if first.kind != wordToken && first.kind != stringToken {
		p.unexpected("a field such as YEAR")
	}

	field := p.literal(first, strings.ToLower(p.next().text), types.KindString)
	p.expect("FROM")

	return []Expr{field, p.expr()}
}

func (p *parser) positionArguments() []Expr {
	part := p.concatenation()
	p.expect("IN")

	return []Expr{p.concatenation(), part}
}

func (p *parser) substringArguments() []Expr {
	first := p.peek()
	args := []Expr{p.expr(), p.literal(first, int32(1), types.KindInt)}
	if p.accept("FROM") {
		args[1] = p.expr()
	}
	if p.accept("FOR") {
		args = append(args, p.expr())
	}

	return args
}

func (p *parser) trim() Expr {
	side := ""
	call := p.keywordCall("BTRIM", func() []Expr {
		if next := p.ahead(1).upper; next != ")" && next != "," {
			side = p.acceptOne("BOTH", "LEADING", "TRAILING")
		}
		if p.accept("FROM") {
			return list(p, p.expr)
		}

		args := list(p, p.expr)
		if p.accept("FROM") {
			return append([]Expr{p.expr()}, args...)
		}
		return args
	})

	switch side {
	case "LEADING":
		call.Name.Value = "LTRIM"
	case "TRAILING":
		call.Name.Value = "RTRIM"
	}
	call.Name.Spelling = call.Name.Value

	return call
}

// interval reads a literal such as INTERVAL '90 days' or INTERVAL '1-6' YEAR TO MONTH. A field after the text is the
// unit of a bare number, and drops the parts that are smaller.
func (p *parser) interval() Expr {
	first := p.next()
	text := p.next().text

	field := p.intervalField()
	if field != "" && p.accept("(") { // a precision has no effect
		p.count("a precision", 0, 9)
		p.expect(")")
	}
	if field != "" && p.accept("TO") {
		isMinutesAndSeconds := field == "minute" && strings.Count(text, ":") == 1
		if isMinutesAndSeconds && !strings.Contains(text, ".") {
			text += ".0"
		}

		field = p.intervalField()
		if field == "" {
			p.unexpected("a field such as MONTH")
		}
	}

	if field == "" {
		field = "second"
	}
	i, err := types.ParseInterval(text, field)
	if err != nil {
		p.fail(first.pos, "INTERVAL '%s' is invalid: %v", Shorten(text), err)
	}
	if field != "second" {
		i = i.Truncate(types.UnitInterval(field))
	}

	return p.literal(first, i, types.KindInterval)
}

func (p *parser) intervalField() string {
	switch word := strings.TrimSuffix(p.peek().upper, "S"); word {
	case "YEAR", "MONTH", "DAY", "HOUR", "MINUTE", "SECOND":
		p.next()
		return strings.ToLower(word)
	}

	return ""
}

// castTo reads the type of a cast. In the standard dialect, a length cuts the text.
func (p *parser) castTo(first *token, value Expr, closing ...string) Expr {
	start := p.at
	t := p.castType()

	var digits *int
	for _, token := range p.tokens[start:p.at] {
		if n, err := strconv.Atoi(token.text); err == nil && t.Micro && n < 6 {
			digits = &n
		}
	}

	length := -1
	if last := p.tokens[p.at-1].upper; last == "CHAR" || last == "CHARACTER" {
		length = 1
	} else if n, err := strconv.Atoi(p.tokens[p.at-2].text); err == nil && last == ")" {
		length = n
	}

	p.expect(closing...)
	cast := &Cast{Node: p.node(first, value), Value: value, Type: t, Digits: digits}
	if !p.Standard || t.Kind != types.KindString || length < 0 {
		return cast
	}

	return p.spelled(first, "LEFT", LabelOf(cast), cast, p.literal(first, int64(length), types.KindBigInt))
}
