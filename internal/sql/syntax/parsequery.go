package syntax

import (
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/types"
)

// BeginsQuery reports whether a statement with a first word, in upper case, is a query.
func BeginsQuery(word string) bool {
	return word == "SELECT" || word == "WITH" || word == "VALUES" || word == "TABLE" || word == "("
}

// query reads a whole query: WITH, the SELECTs with their set operators, and the clauses that apply to the result.
func (p *parser) query() *Select {
	defer p.nestedQuery()()

	var with []CommonTable
	var recursive bool
	if p.accept("WITH") {
		next := p.ahead(1).upper
		recursive = next != "AS" && next != "(" && p.accept("RECURSIVE")
		with = list(p, p.commonTable)
	}

	s := p.setOperations(func() *Select { return p.setOperations(p.operand, "INTERSECT") }, "UNION", "EXCEPT")
	s.With, s.Recursive = with, recursive
	p.resultClauses(s)

	return s
}

// nestedQuery counts a level of queries or of joins in parentheses. Call the result when the level ends.
func (p *parser) nestedQuery() (leave func()) {
	if p.queries++; p.queries > MaxQueryDepth {
		p.refuse(p.peek().pos, sqlstate.ProgramLimitExceeded,
			"the statement nests queries more than %d levels deep; name some with WITH", MaxQueryDepth)
	}

	return func() { p.queries-- }
}

func (p *parser) commonTable() CommonTable {
	t := CommonTable{Name: p.name("the name of a query"), Columns: p.columnNames()}
	p.expect("AS")

	// The optimizer decides that by itself.
	if !p.accept("NOT", "MATERIALIZED") {
		p.accept("MATERIALIZED")
	}

	t.Query = p.innerQuery()
	return t
}

// columnNames reads names in parentheses, if some follow.
func (p *parser) columnNames() []Name {
	if !p.accept("(") {
		return nil
	}

	names := list(p, func() Name { return p.name("the name of a column") })
	p.expect(")")
	return names
}

// selectAll returns the query SELECT * for a relation.
func selectAll(r Relation) *Select {
	return &Select{Pos: r.Pos, Items: []Item{{Expr: &Star{Node: Node{Pos: r.Pos, Text: "*"}}}}, From: &r}
}

// setOperations reads operands with set operators of one precedence between them.
func (p *parser) setOperations(operand func() *Select, operators ...string) *Select {
	s := operand()

	var last *SetOperation
	for count := 1; ; count++ {
		pos := p.peek().pos
		op := SetOperator(p.acceptOne(operators...))
		if op == "" {
			return s
		}
		if count == MaxRelations {
			p.refuse(pos, sqlstate.ProgramLimitExceeded,
				"a statement can combine at most %d queries; split it, or use VALUES", MaxRelations)
		}

		all := p.acceptOne("ALL", "DISTINCT") == "ALL"
		if last == nil || op != Union || last.Op != Union || last.All != all {
			last = &SetOperation{Op: op, All: all, Queries: []*Select{s}}
			s = selectAll(Relation{Pos: pos, Set: last})
		}
		last.Queries = append(last.Queries, operand())
	}
}

// operand reads a SELECT, VALUES, TABLE or a query in parentheses.
func (p *parser) operand() *Select {
	switch first := p.peek(); {
	case first.upper == "(":
		return selectAll(Relation{Pos: first.pos, Query: p.innerQuery()})
	case first.upper == "VALUES":
		p.next()
		return selectAll(Relation{Pos: first.pos, Values: list(p, p.valuesRow)})
	case first.upper == "TABLE":
		p.next()
		r := Relation{Pos: p.peek().pos}
		p.sourceName(&r)
		return selectAll(r)
	}

	return p.selectClauses()
}

func (p *parser) valuesRow() []Expr {
	p.expect("(")
	values := list(p, p.expr)
	p.expect(")")

	return values
}

// resultClauses reads ORDER BY, EMIT and the limits.
func (p *parser) resultClauses(s *Select) {
	if p.acceptClause("ORDER", "BY") {
		s.OrderBy = list(p, p.order)
	}

	if pos := p.peek().pos; p.accept("EMIT") {
		if p.queries > 1 && p.peek().upper != "FINAL" {
			p.fail(pos, "EMIT CHANGES applies to the whole statement; move it to the end")
		}

		s.Emit = Emit(p.expectOne("CHANGES", "FINAL"))
		if p.acceptClause("IDLE", "AFTER") {
			s.IdleAfter = p.positiveDuration()
		}
	}

	hasLimit := p.limit(s)
	if p.accept("OFFSET") {
		s.Offset = p.concatenation()
		p.acceptOne("ROWS", "ROW")
	}
	if !hasLimit {
		p.limit(s)
	}

	switch t := p.peek(); {
	case p.hasLockAt(0):
		p.refuse(t.pos, sqlstate.FeatureNotSupported,
			"FOR UPDATE and FOR SHARE are not supported, because records never change and have no locks; "+
				"remove the clause")
	case t.upper == "EMIT" && s.Emit == "":
		p.fail(t.pos, "EMIT is in the wrong place; put it before LIMIT")
	case t.upper == "UNION" || t.upper == "INTERSECT" || t.upper == "EXCEPT":
		p.fail(t.pos, "ORDER BY, EMIT and LIMIT cannot come before %s; move them to the end, or put their query in "+
			"parentheses", t.upper)
	}
}

// hasLockAt reports whether a clause such as FOR UPDATE begins n tokens ahead.
func (p *parser) hasLockAt(n int) bool {
	next := p.ahead(n + 1).upper
	return p.ahead(n).upper == "FOR" && (next == "UPDATE" || next == "SHARE" || next == "NO" || next == "KEY")
}

// limit reads LIMIT or FETCH, and reports whether there was one.
func (p *parser) limit(s *Select) bool {
	first := p.peek()
	switch {
	case p.accept("LIMIT", "ALL"):
		return true
	case p.accept("LIMIT"):
		s.Limit = p.concatenation()
		return true
	case !p.accept("FETCH"):
		return false
	}

	p.expectOne("FIRST", "NEXT")
	if p.acceptOne("ROWS", "ROW") != "" {
		s.Limit = &Literal{Node: p.node(first), Value: int32(1), Type: types.Of(types.KindInt)}
	} else {
		s.Limit = p.concatenation()
		p.expectOne("ROWS", "ROW")
	}

	if t := p.peek(); t.upper == "WITH" {
		p.refuse(t.pos, sqlstate.FeatureNotSupported,
			"FETCH … WITH TIES is not supported; filter by RANK() OVER (ORDER BY …) in a subquery")
	}
	p.expect("ONLY")

	return true
}
