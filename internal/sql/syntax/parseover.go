package syntax

import "github.com/klamm/klamm/internal/sql/sqlstate"

// callArguments reads the arguments of a call with their ORDER BY, and the closing parenthesis.
func (p *parser) callArguments(e *Call) []Expr {
	if p.accept(")") {
		return nil
	}

	args := list(p, p.argument)
	if p.acceptClause("ORDER", "BY") {
		e.OrderBy = list(p, p.order)
	}
	if !p.accept(")") {
		p.unexpected("a comma or )")
	}

	return args
}

// callClauses reads what may follow the parentheses of a call. FILTER and OVER can be aliases too.
func (p *parser) callClauses(e *Call) {
	if pos := p.peek().pos; p.accept("WITHIN", "GROUP") {
		if e.OrderBy != nil {
			p.fail(pos, "a call cannot have both ORDER BY and WITHIN GROUP; remove one")
		}

		p.expect("(", "ORDER", "BY")
		e.OrderBy = list(p, p.order)
		e.WithinGroup = true
		p.expect(")")
	}

	if p.accept("FILTER", "(") {
		p.expect("WHERE")
		e.Filter = p.expr()
		p.expect(")")
	}

	switch next := p.ahead(1); {
	case p.peek().upper != "OVER":
	case next.upper == "(":
		p.next()
		e.Over = p.over()
	case p.hasAliasAt(1):
		p.next()
		e.Over = &Over{Pos: next.pos, Base: p.name("the name of a window")}
	}
}

// over reads the definition of a window, with its parentheses.
func (p *parser) over() *Over {
	o := &Over{Pos: p.peek().pos}
	p.expect("(")

	switch t := p.peek(); t.upper {
	case "PARTITION", "ROWS", "RANGE", "GROUPS":
	default:
		if t.isName() {
			o.Base = p.name("the name of a window")
		}
	}

	if p.acceptClause("PARTITION", "BY") {
		o.PartitionBy = list(p, p.expr)
	}
	if p.acceptClause("ORDER", "BY") {
		o.OrderBy = list(p, p.order)
	}
	if unit := p.acceptOne("ROWS", "RANGE", "GROUPS"); unit != "" {
		o.Frame = p.frame(unit)
	}

	p.expect(")")
	return o
}

func (p *parser) frame(unit string) *Frame {
	pos := p.peek().pos
	f := &Frame{Unit: unit, End: Bound{Kind: CurrentRow}}

	hasEnd := p.accept("BETWEEN")
	f.Start = p.bound()
	if hasEnd {
		p.expect("AND")
		f.End = p.bound()
	}
	if f.Start.Kind > f.End.Kind || f.Start.Kind == UnboundedFollowing || f.End.Kind == UnboundedPreceding {
		p.refuse(pos, sqlstate.WindowingError,
			"the frame starts after its end; write the earlier bound first, as in BETWEEN 1 PRECEDING AND CURRENT ROW")
	}

	switch {
	case !p.accept("EXCLUDE"), p.acceptClause("NO", "OTHERS"):
	case p.acceptClause("CURRENT", "ROW"):
		f.Exclude = "CURRENT ROW"
	default:
		f.Exclude = p.expectOne("GROUP", "TIES")
	}

	return f
}

func (p *parser) bound() Bound {
	switch {
	case p.accept("CURRENT", "ROW"):
		return Bound{Kind: CurrentRow}
	case p.accept("UNBOUNDED", "PRECEDING"):
		return Bound{Kind: UnboundedPreceding}
	case p.accept("UNBOUNDED", "FOLLOWING"):
		return Bound{Kind: UnboundedFollowing}
	}

	b := Bound{Kind: Preceding, Offset: p.concatenation()}
	if p.expectOne("PRECEDING", "FOLLOWING") == "FOLLOWING" {
		b.Kind = Following
	}

	return b
}

func (p *parser) namedWindow() NamedWindow {
	name := p.name("the name of a window")
	p.expect("AS")

	return NamedWindow{Name: name, Over: p.over()}
}
