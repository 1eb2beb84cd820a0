package syntax

import (
	"slices"

	"github.com/klamm/klamm/internal/sql/types"
)

// This file has the operators and special calls of the standard dialect for JSON, arrays, text and periods.

// otherOperator reads an operator with the precedence of || and its right operand. It returns nil if none follows.
func (p *parser) otherOperator(first *token, left Expr) Expr {
	var function string
	switch {
	case !p.Standard:
		return nil
	case p.accept("<@"):
		return p.operator(first, "CONTAINS", p.sum(), left)
	case p.accept("@>"):
		function = "CONTAINS"
	case p.accept("&", "&"):
		function = "ARRAYS_OVERLAP"
	case p.accept("^@"):
		function = "STARTS_WITH"
	case p.accept("#", "-"):
		function = "JSONB_DELETE_PATH"
	case p.accept("?", "|"):
		function = "JSONB_EXISTS_ANY"
	case p.accept("?", "&"):
		function = "JSONB_EXISTS_ALL"
	case p.accept("?"):
		function = "JSONB_EXISTS"
	default:
		return nil
	}

	return p.operator(first, function, left, p.sum())
}

// subscript reads what follows [: an index, or the bounds of a slice.
func (p *parser) subscript(first *token, value Expr) Expr {
	from := p.literal(first, int32(1), types.KindInt)
	if p.peek().upper != ":" {
		from = p.expr()
	}
	if !p.Standard || !p.accept(":") {
		p.expect("]")
		return p.operation(first, Index, value, from)
	}

	args := []Expr{value, from}
	if p.peek().upper != "]" {
		args = append(args, p.expr())
	}

	p.expect("]")
	return p.spelled(first, "ARRAY_SLICE", LabelOf(value), args...)
}

// likeQuantified reads a test such as NOT ILIKE ALL (patterns). It returns nil if none follows.
func (p *parser) likeQuantified(first *token, text Expr) Expr {
	at := 0
	if p.peek().upper == "NOT" {
		at = 1
	}

	verb, quantifier := p.ahead(at).upper, p.ahead(at+1).upper
	if verb != "LIKE" && verb != "ILIKE" || quantifier != "ANY" && quantifier != "ALL" || p.ahead(at+2).upper != "(" {
		return nil
	}

	negated := p.accept("NOT")
	p.expect(verb, quantifier)
	patterns := p.textArray()

	variable := Name{Pos: first.pos, Value: "pattern of LIKE"}
	var pattern Expr = &Column{Node: p.node(first), Name: variable}
	if verb == "ILIKE" {
		text, pattern = p.operator(first, "LOWER", text), p.operator(first, "LOWER", pattern)
	}

	test := p.operation(first, Like, text, pattern)
	results := p.operator(first, "TRANSFORM", patterns,
		&Lambda{Node: p.node(first, test), Params: []Name{variable}, Body: test})

	// ALL holds if no pattern gives the other result.
	sought := p.literal(first, negated == (quantifier == "ALL"), types.KindBoolean)
	found := p.operation(first, Any, sought, results, p.literal(first, string(Equal), types.KindString))
	if quantifier == "ALL" {
		return p.operation(first, Not, found)
	}
	return found
}

// similar reads what follows SIMILAR TO.
func (p *parser) similar(first *token, text Expr) Expr {
	args := []Expr{p.concatenation()}
	if p.accept("ESCAPE") {
		args = append(args, p.primary())
	}

	return p.operator(first, "REGEXP_LIKE", text, p.operator(first, "SIMILAR_TO_ESCAPE", args...))
}

// overlaps reads what follows OVERLAPS.
func (p *parser) overlaps(first *token, left *Row) Expr {
	right, isRow := p.primary().(*Row)
	if !isRow || len(left.Values) != 2 || len(right.Values) != 2 {
		p.fail(first.pos, "OVERLAPS compares two periods; write (start, end) OVERLAPS (start, end)")
	}

	return p.spelled(first, "OVERLAPS", "overlaps", slices.Concat(left.Values, right.Values)...)
}

func (p *parser) overlayArguments() []Expr {
	args := []Expr{p.expr()}
	for _, keyword := range []string{"PLACING", "FROM"} {
		p.expect(keyword)
		args = append(args, p.expr())
	}

	if p.accept("FOR") {
		args = append(args, p.expr())
	}
	return args
}

// intervalArguments reads the arguments of MAKE_INTERVAL, which can have names. The missing ones are 0.
func (p *parser) intervalArguments() []Expr {
	names := []string{"YEARS", "MONTHS", "WEEKS", "DAYS", "HOURS", "MINS", "SECS"}
	zero := p.literal(p.peek(), int32(0), types.KindInt)
	args := slices.Repeat([]Expr{zero}, len(names))

	for next := 0; ; next++ {
		at, pos := next, p.peek().pos
		if arrow := p.ahead(1).upper; arrow == "=>" || arrow == ":=" {
			at = slices.Index(names, p.expectOne(names...))
			next = len(names)
			p.next()
		}
		if at >= len(args) || args[at] != zero {
			p.fail(pos, "MAKE_INTERVAL takes each part once, and those without a name first")
		}

		args[at] = p.expr()
		if !p.accept(",") {
			return args
		}
	}
}
