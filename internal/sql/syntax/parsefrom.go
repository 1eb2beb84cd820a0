package syntax

import (
	"slices"

	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/types"
)

// from reads the relations of FROM. A comma is a cross join that binds less tightly than JOIN.
func (p *parser) from() (*Relation, []Join) {
	first := p.relation()
	joins := p.joins()

	for pos := p.peek().pos; p.accept(","); pos = p.peek().pos {
		p.checkJoinCount(pos, joins)
		joins = append(joins, Join{Pos: pos, Kind: InnerJoin, Relation: p.joined(p.relation())})
	}

	return &first, joins
}

func (p *parser) checkJoinCount(pos Pos, joins []Join) {
	if len(joins) >= MaxJoins {
		p.refuse(pos, sqlstate.ProgramLimitExceeded, "a query can have at most %d joins; split it", MaxJoins)
	}
}

// joined returns a relation together with the joins that follow it.
func (p *parser) joined(first Relation) Relation {
	joins := p.joins()
	if joins == nil {
		return first
	}

	hasLateral := first.Lateral || slices.ContainsFunc(joins, func(j Join) bool { return j.Relation.Lateral })
	return Relation{Pos: first.Pos, First: &first, Joins: joins, Lateral: hasLateral}
}

func (p *parser) joins() (joins []Join) {
	for {
		j := Join{Pos: p.peek().pos, Kind: InnerJoin}
		isCross := p.acceptClause("CROSS", "JOIN")
		if !isCross && !p.joinKind(&j) {
			return joins
		}
		p.checkJoinCount(j.Pos, joins)

		j.Relation = p.relation()
		if p.accept("WITHIN") {
			j.Within = p.within()
		} else if p.acceptClause("GRACE", "PERIOD") {
			j.Grace = new(p.duration())
		}

		if !isCross && !j.Natural && p.peek().upper != "ON" && p.peek().upper != "USING" {
			j.Relation = p.innerJoins(j.Relation) // a JOIN b JOIN c ON … ON …
		}

		switch {
		case isCross || j.Natural:
		case p.peek().upper == "USING" && p.ahead(1).upper == "(":
			p.next()
			j.Using = p.columnNames()
		default:
			p.expect("ON")
			j.On = p.expr()
		}
		joins = append(joins, j)
	}
}

// joinKind reads the words up to JOIN, and reports whether there were any.
func (p *parser) joinKind(j *Join) bool {
	j.Natural = p.accept("NATURAL")

	kind := p.acceptOne("INNER", "LEFT", "RIGHT", "FULL")
	if kind == "" && !j.Natural {
		return p.accept("JOIN")
	}
	if kind != "" {
		j.Kind = JoinKind(kind)
		p.accept("OUTER")
	}

	p.expect("JOIN")
	return true
}

// hasNaturalJoinAt reports whether the word NATURAL, n tokens ahead, begins a join. If the join has ON, it is an alias.
func (p *parser) hasNaturalJoinAt(n int) bool {
	for n++; slices.Contains([]string{"INNER", "LEFT", "RIGHT", "FULL", "OUTER"}, p.ahead(n).upper); {
		n++
	}
	if p.ahead(n).upper != "JOIN" {
		return false
	}

	for n++; p.ahead(n).kind != endToken; n++ {
		switch p.ahead(n).upper {
		case "ON":
			return false
		case "JOIN", ")", "SELECT":
			return true
		case "(":
			n = p.closing(n)
		}
	}

	return true
}

func (p *parser) relation() Relation {
	first := p.peek()
	r := Relation{Pos: first.pos}
	if first.upper == "LATERAL" && (p.ahead(1).upper == "(" || p.hasFunctionAt(1)) {
		p.next()
		r.Lateral = true
	}

	switch {
	case first.kind == stringToken:
		p.fail(first.pos, "single quotes are for text, not for names; write %s", types.Quote(Shorten(first.text)))
	case p.hasQueryAt(0):
		r.Query = p.innerQuery()
	case p.accept("("):
		r = p.joinInParentheses()
	case p.hasFunctionAt(0):
		p.tableFunction(&r)
	default:
		p.sourceName(&r)
	}

	if alias := p.alias(); alias.Value != "" {
		r.Alias = alias
		r.Columns = p.columnNames()
	}

	return r
}

func (p *parser) joinInParentheses() Relation {
	defer p.nestedQuery()()

	r := p.joined(p.relation())
	p.expect(")")

	return r
}

// innerJoins is joined for the right side of a join whose condition comes later.
func (p *parser) innerJoins(first Relation) Relation {
	defer p.nestedQuery()()

	return p.joined(first)
}

// hasFunctionAt reports whether a call, perhaps with a schema, begins n tokens ahead.
func (p *parser) hasFunctionAt(n int) bool {
	if p.ahead(n).upper == "PG_CATALOG" && p.ahead(n+1).upper == "." {
		n += 2
	}

	return p.ahead(n).isName() && p.ahead(n+1).upper == "("
}

func (p *parser) tableFunction(r *Relation) {
	p.accept("PG_CATALOG", ".")

	call, isCall := p.call().(*Call)
	if !isCall {
		p.fail(r.Pos, "FROM needs a function that gives rows; put this expression in SELECT")
	}

	r.Functions = []*Call{call}
	if call.Name.Value == "UNNEST" && len(call.Args) > 1 {
		r.Functions = nil
		for _, arg := range call.Args {
			single := *call
			single.Args = []Expr{arg}
			r.Functions = append(r.Functions, &single)
		}
	}

	r.Lateral = true
	r.Ordinality = p.accept("WITH", "ORDINALITY")
}

// sourceName reads a name that may have a schema.
func (p *parser) sourceName(r *Relation) {
	const what = "a stream, a table or a topic"

	start := p.at
	schema, dot, local := p.peek(), p.ahead(1), p.ahead(2)
	hasSchema := schema.isName() && dot.upper == "." && (local.kind == wordToken || local.kind == quotedToken)
	if hasSchema && (schema.kind == quotedToken || local.kind == quotedToken) {
		r.Schema = p.name("a schema")
		p.next()
		r.Local = p.topicName(what)
		r.Name = r.Local
		p.noteReference(r, start)
		return
	}

	r.Name = p.topicName(what)
	if hasSchema && p.at == start+3 {
		r.Schema, r.Local = schema.name(), local.name()
	}
	p.noteReference(r, start)
}
