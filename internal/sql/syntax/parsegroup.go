package syntax

import (
	"slices"

	"github.com/klamm/klamm/internal/sql/sqlstate"
)

// groupBy reads the items of GROUP BY, and writes out the grouping sets that they stand for.
func (p *parser) groupBy(s *Select) {
	pos := p.peek().pos
	s.DistinctSets = p.accept("DISTINCT")
	if p.Standard && !s.DistinctSets && p.accept("ALL") && p.isAtEndOfGroupBy() {
		p.refuse(pos, sqlstate.FeatureNotSupported,
			"GROUP BY ALL without expressions is not supported; list them, or their positions")
	}

	var plain []int // in every set
	sets := [][]int{nil}
	for _, item := range list(p, func() [][]int { return p.groupingItem(s) }) {
		if len(item) == 1 {
			plain = append(plain, item[0]...)
		} else {
			sets = p.product(pos, sets, item)
		}
	}

	if len(sets) > 1 || len(s.GroupBy) == 0 {
		s.GroupingSets = p.product(pos, [][]int{plain}, sets)
	}
}

func (p *parser) isAtEndOfGroupBy() bool {
	t := p.peek()
	return t.kind == endToken || t.upper == ")" || t.upper == "HAVING" || t.upper == "ORDER" || beginsClause(t.upper)
}

// groupingItem returns the sets of one item, whose expressions it adds to s.GroupBy.
func (p *parser) groupingItem(s *Select) (sets [][]int) {
	defer p.nested()()

	pos := p.peek().pos
	set := func() []int { return p.groupingSet(s) }

	switch {
	case p.accept("ROLLUP", "("):
		parts := listUntil(p, ")", set)
		p.checkSets(pos, len(parts)+1, len(s.GroupBy))
		for n := len(parts); n >= 0; n-- {
			sets = append(sets, slices.Concat(parts[:n]...))
		}
	case p.accept("CUBE", "("):
		sets = [][]int{nil}
		for _, part := range listUntil(p, ")", set) {
			sets = p.product(pos, sets, [][]int{part, nil})
		}
	case p.accept("GROUPING", "SETS"):
		p.expect("(")
		for more := true; more; more = p.accept(",") {
			sets = append(sets, p.groupingItem(s)...)
			p.checkSets(pos, len(sets), len(s.GroupBy))
		}
		p.expect(")")
	default:
		sets = [][]int{set()}
	}

	return sets
}

// groupingSet reads an expression, or any number of them in parentheses.
func (p *parser) groupingSet(s *Select) (set []int) {
	if p.accept("(", ")") {
		return nil
	}

	exprs := []Expr{p.expr()}
	if row, isRow := exprs[0].(*Row); isRow {
		exprs = row.Values
	}

	for _, e := range exprs {
		set = append(set, len(s.GroupBy))
		s.GroupBy = append(s.GroupBy, e)
	}

	return set
}

// product combines each set of a with each set of b.
func (p *parser) product(pos Pos, a, b [][]int) (sets [][]int) {
	longest := func(sets [][]int) int {
		return len(slices.MaxFunc(sets, func(x, y []int) int { return len(x) - len(y) }))
	}
	p.checkSets(pos, len(a)*len(b), longest(a)+longest(b))

	for _, first := range a {
		for _, second := range b {
			sets = append(sets, slices.Concat(first, second))
		}
	}

	return sets
}

// checkSets refuses grouping sets that are too many, or too large together.
func (p *parser) checkSets(pos Pos, sets, exprs int) {
	const maxEntries = 1 << 18

	p.setEntries += sets
	if sets > MaxGroupingSets || sets*exprs > maxEntries || p.setEntries > maxEntries {
		p.refuse(pos, sqlstate.ProgramLimitExceeded,
			"GROUP BY can have at most %d grouping sets, and fewer if they are large; use fewer", MaxGroupingSets)
	}
}
