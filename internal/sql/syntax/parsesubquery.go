package syntax

import "strings"

// closing returns how far ahead the parenthesis is that closes the one n tokens ahead. Without one, that is the end.
func (p *parser) closing(n int) int {
	if p.closers == nil {
		p.closers = make([]int32, len(p.tokens))

		var open []int
		for i := range p.tokens {
			switch word := p.tokens[i].upper; {
			case word == "(":
				open = append(open, i)
				p.closers[i] = int32(len(p.tokens) - 1)
			case word == ")" && len(open) > 0:
				p.closers[open[len(open)-1]] = int32(i)
				open = open[:len(open)-1]
			}
		}
	}

	return int(p.closers[p.at+n]) - p.at
}

// hasQueryAt reports whether the token n ahead opens parentheses around a query.
func (p *parser) hasQueryAt(n int) bool {
	for first := n; p.ahead(n).upper == "(" && n-first <= MaxDepth; n++ {
		switch p.ahead(n + 1).upper {
		case "SELECT", "WITH":
			return true
		case "VALUES":
			return p.ahead(n+2).upper == "("
		case "TABLE": // in ksqlDB's dialect, it can be a source with an alias
			return p.Standard && p.ahead(n+2).isName()
		case "(":
		default:
			return false
		}

		// What follows the inner parentheses tells ((SELECT 1) UNION …) from ((SELECT 1) + 2).
		switch p.ahead(p.closing(n+1) + 1).upper {
		case ")", "UNION", "INTERSECT", "EXCEPT", "ORDER", "LIMIT", "OFFSET", "FETCH":
		default:
			return false
		}
	}

	return false
}

// innerQuery reads a query in parentheses.
func (p *parser) innerQuery() *Select {
	p.expect("(")
	s := p.query()
	p.expect(")")

	return s
}

// subquery reads a query that is a value, or a row that begins with ROW. It returns nil if neither follows, after
// passing the schema in a name such as public.orders.id.
func (p *parser) subquery() Expr {
	first := p.peek()
	if p.Standard && p.accept("ROW", "(") {
		values := list(p, p.expr)
		p.expect(")")
		return &Row{Node: p.node(first, values...), Values: values}
	}
	if p.ahead(1).upper == "." && p.ahead(3).upper == "." && p.ahead(2).isName() && isSchema(first) {
		p.next()
		p.next()
		return nil
	}

	kind := ScalarQuery
	switch {
	case first.upper == "SELECT":
		p.fail(first.pos, "a query inside an expression needs parentheses; write (SELECT …)")
	case (first.upper == "EXISTS" || first.upper == "ARRAY") && p.hasQueryAt(1):
		kind = SubqueryKind(p.next().upper)
	case !p.hasQueryAt(0):
		return nil
	}

	query := p.innerQuery()
	return &Subquery{Node: p.node(first), Kind: kind, Query: query}
}

func isSchema(t *token) bool {
	name := strings.ToLower(t.text)
	return t.isName() && (name == "public" || name == "pg_catalog" || name == "information_schema")
}

// parenthesized reads what follows an opening parenthesis: an expression, or a row.
func (p *parser) parenthesized(first *token) Expr {
	values := list(p, p.expr)
	p.expect(")")

	if len(values) == 1 {
		return values[0]
	}
	return &Row{Node: p.node(first, values...), Values: values}
}

// comparisonAhead returns the operator of a comparison if one is the next token, or "".
func (p *parser) comparisonAhead() Operator {
	switch word := p.peek().upper; word {
	case "=", "<>", "!=", "<", "<=", ">", ">=":
		return Operator(strings.Replace(word, "!=", "<>", 1))
	}

	return ""
}

// queryPredicate reads the rest of a comparison with a query or between rows, or returns nil if none follows.
func (p *parser) queryPredicate(first *token, left Expr) Expr {
	operands := []Expr{left}
	row, isRow := left.(*Row)
	if isRow {
		operands = row.Values
	}
	compare := func(op Operator, kind SubqueryKind) Expr {
		query := p.innerQuery()
		return &Subquery{Node: p.node(first, left), Kind: kind, Query: query, Op: op, Operands: operands}
	}

	op := p.comparisonAhead()
	quantifier := strings.Replace(p.ahead(1).upper, "SOME", "ANY", 1)
	switch {
	case op != "" && (quantifier == "ANY" || quantifier == "ALL") && p.hasQueryAt(2):
		p.next()
		p.next()
		return compare(op, SubqueryKind(quantifier))
	case p.hasQueryAt(1) && p.accept("IN"):
		return compare(Equal, AnyQuery)
	case p.peek().upper == "NOT" && p.hasQueryAt(2) && p.accept("NOT", "IN"):
		return p.operation(first, Not, compare(Equal, AnyQuery))
	case !isRow:
		return nil
	case p.accept("OVERLAPS"):
		return p.overlaps(first, row)
	case op != "":
		p.next()
		return p.compareRows(first, op, row, p.primary())
	case p.accept("IN"):
		return p.rowIn(first, row)
	case p.accept("NOT", "IN"):
		return p.operation(first, Not, p.rowIn(first, row))
	}

	return nil
}

// rowIn reads the list that a row is compared with.
func (p *parser) rowIn(first *token, row *Row) Expr {
	p.expect("(")
	matches := list(p, func() Expr { return p.compareRows(first, Equal, row, p.expr()) })
	p.expect(")")

	return p.anyOf(first, matches)
}

// anyOf joins conditions with OR, as a balanced tree so that a long list is not too deep.
func (p *parser) anyOf(first *token, conditions []Expr) Expr {
	if len(conditions) == 1 {
		return conditions[0]
	}

	half := len(conditions) / 2
	return p.operation(first, Or, p.anyOf(first, conditions[:half]), p.anyOf(first, conditions[half:]))
}

// compareRows writes a comparison of two rows as comparisons of their values. The first pair that differs decides.
func (p *parser) compareRows(first *token, op Operator, left *Row, other Expr) Expr {
	right, isRow := other.(*Row)
	if !isRow || len(right.Values) != len(left.Values) {
		p.fail(other.Source().Pos, "a row of %d values can only be compared with another of %[1]d; "+
			"for a query, use IN", len(left.Values))
	}

	last := len(left.Values) - 1
	e := p.operation(first, op, left.Values[last], right.Values[last])
	for i := last - 1; i >= 0; i-- {
		pair := func(op Operator) Expr { return p.operation(first, op, left.Values[i], right.Values[i]) }

		switch op {
		case Equal:
			e = p.operation(first, And, pair(Equal), e)
		case NotEqual:
			e = p.operation(first, Or, pair(NotEqual), e)
		default:
			e = p.operation(first, Or, pair(op[:1]), p.operation(first, And, pair(Equal), e))
		}
	}

	return e
}
