package syntax

import (
	"strings"

	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/types"
)

// predicate reads a comparison with any tests after it, such as IS NULL.
func (p *parser) predicate() Expr {
	first := p.peek()
	e := p.comparison()

	for p.accept("IS") {
		negated := p.accept("NOT")

		switch word := p.expectOne("NULL", "DISTINCT", "TRUE", "FALSE", "UNKNOWN"); word {
		case "NULL", "UNKNOWN":
			e = p.operation(first, IsNull, e)
		case "DISTINCT":
			p.expect("FROM")
			e = p.operation(first, IsDistinct, e, p.comparison())
		default:
			e = p.operation(first, IsDistinct, e, p.literal(first, word == "TRUE", types.KindBoolean))
			negated = !negated
		}

		if negated {
			e = p.operation(first, Not, e)
		}
	}

	return e
}

func (p *parser) comparison() Expr {
	first := p.peek()
	left := p.membership()
	if e := p.queryPredicate(first, left); e != nil {
		return e
	}

	op := Operator(strings.Replace(p.acceptOne("=", "<>", "!=", "<", "<=", ">", ">="), "!=", "<>", 1))
	switch {
	case op == "":
		return left
	case op == Equal && p.peek().upper == "=":
		p.fail(p.peek().pos, "== is not an operator; compare with a single =")
	case p.accept("ANY", "("), p.accept("SOME", "("):
		return p.anyElement(first, left, op)
	case p.accept("ALL", "("):
		return p.operation(first, Not, p.anyElement(first, left, op.opposite()))
	}

	return p.operation(first, op, left, p.membership())
}

// opposite returns the comparison that is true where this one is false.
func (op Operator) opposite() Operator {
	return map[Operator]Operator{
		Equal: NotEqual, Less: GreaterOrEqual, LessOrEqual: Greater,
		NotEqual: Equal, GreaterOrEqual: Less, Greater: LessOrEqual,
	}[op]
}

func (p *parser) anyElement(first *token, left Expr, op Operator) Expr {
	array := p.expr()
	p.expect(")")

	return p.operation(first, Any, left, array, p.literal(first, string(op), types.KindString))
}

// membership reads an operand, with BETWEEN, IN or LIKE if one follows.
func (p *parser) membership() Expr {
	first := p.peek()
	left := p.concatenation()
	if word := p.peek().upper; word == "IN" || word == "NOT" {
		if e := p.queryPredicate(first, left); e != nil {
			return e
		}
	}

	if e := p.likeQuantified(first, left); e != nil {
		return e
	}

	negated := p.accept("NOT")

	var e Expr
	switch {
	case p.accept("BETWEEN"):
		e = p.between(first, left)
	case p.acceptClause("IN", "("):
		args := append([]Expr{left}, list(p, p.expr)...)
		p.expect(")")
		e = p.operation(first, In, args...)
	case p.accept("LIKE"):
		e = p.like(first, left, p.concatenation())
	case p.peek().upper == "ILIKE" && beginsOperand(p.ahead(1)): // otherwise it is an alias
		p.next()
		pattern := p.concatenation()
		e = p.like(first, p.operator(first, "LOWER", left), p.operator(first, "LOWER", pattern))
	case p.accept("SIMILAR", "TO"):
		e = p.similar(first, left)
	case negated:
		p.unexpected("BETWEEN, IN or LIKE")
	default:
		return left
	}

	if negated {
		return p.operation(first, Not, e)
	}
	return e
}

func beginsOperand(t *token) bool {
	switch t.upper {
	case "(", "CASE", "CAST", "NULL", "LEFT", "RIGHT":
		return true
	}

	return t.kind == stringToken || t.kind == paramToken || t.isName() && !beginsClause(t.upper)
}

func (p *parser) between(first *token, value Expr) Expr {
	if t := p.peek(); p.Standard && t.upper == "SYMMETRIC" {
		p.refuse(t.pos, sqlstate.FeatureNotSupported,
			"BETWEEN SYMMETRIC is not supported; use LEAST and GREATEST for the bounds")
	}

	lowest := p.concatenation()
	p.expect("AND")

	return p.operation(first, Between, value, lowest, p.concatenation())
}

func (p *parser) like(first *token, text, pattern Expr) Expr {
	if p.accept("ESCAPE") {
		return p.operation(first, Like, text, pattern, p.primary())
	}

	return p.operation(first, Like, text, pattern)
}
