package plan

import (
	"slices"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// union plans UNION ALL in a query that keeps running. The result has a key if each query selects its own in the same
// columns.
func (p *Planner) union(s *syntax.Select) (relation, error) {
	set := s.From.Set
	if set.Op != syntax.Union || !set.All {
		return relation{}, onlyInPull(s.From.Pos, string(set.Op)+suffix(set.Op == syntax.Union, " without ALL"))
	}

	var inputs []relation
	var keyColumns []int
	for i, query := range set.Queries {
		arm := *query
		arm.IdleAfter = s.IdleAfter

		in, positions, err := p.unionInput(&arm)
		if err != nil {
			return in, err
		}

		if i == 0 {
			keyColumns = positions
		} else if !slices.Equal(positions, keyColumns) {
			keyColumns = nil
		}
		inputs = append(inputs, in)
	}

	r, err := p.combine(set, inputs)
	if err != nil {
		return r, err
	}
	if err := checkTopicsDiffer(r.Step, s.From.Pos); err != nil {
		return r, err
	}

	var keys []*check.Expr
	for _, column := range keyColumns {
		keys = append(keys, r.scope.Expr(column))
	}

	r = r.rekey(keys)
	for _, e := range keys {
		r.keys = append(r.keys, keyOf(e))
	}

	r.placement = Placement{Scattered: true} // each topic has partitions of its own
	p.sources = []placed{{width: r.Width}}
	p.isPartitioned = false

	return r, nil
}

// unionInput returns a query of UNION ALL, and the columns that have its key, or nil unless it selects all of them.
func (p *Planner) unionInput(s *syntax.Select) (_ relation, keyColumns []int, err error) {
	if err := p.countRelations(s.Pos, 1); err != nil {
		return relation{}, nil, err
	}

	p.sources = nil
	p.depth++
	r, list, err := p.rows(s)
	p.depth--
	if err != nil {
		return r, nil, err
	}

	hasState := r.window != nil
	r.Walk(func(s *Step) { hasState = hasState || s.Table || Is[*KeyJoin](s) || Is[*Aggregate](s) || Is[*Top](s) })
	if hasState {
		return r, nil, onlyInPull(s.Pos, "UNION ALL of a table, a join, groups or windows")
	}

	for _, k := range r.keys {
		selected := k.selectedBy(list.items)
		if selected == nil {
			keyColumns = nil
			break
		}
		keyColumns = append(keyColumns, selected[0])
	}

	return derived(r.compute(list.exprs()).Step, list.fields()), keyColumns, nil
}

func checkTopicsDiffer(root *Step, pos syntax.Pos) error {
	seen := map[string]bool{}
	for _, source := range (&Plan{Root: root}).Sources() {
		if seen[source.Topic] {
			return onlyInPull(pos, "UNION ALL that reads topic "+source.Topic+" twice")
		}
		seen[source.Topic] = true
	}

	return nil
}
