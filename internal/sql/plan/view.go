package plan

import (
	"slices"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// A query that keeps running merges an inner query into itself: it takes over its steps, and uses its expressions
// instead of its columns. So the plan is the one of a query that was written in one piece, with the same state, the
// same checks of keys, and the same rules for CREATE OR REPLACE.

// view is a query of WITH in a query that keeps running.
type view struct {
	definition *syntax.CommonTable
	// visible has the queries of WITH that it can read.
	visible []*commonTable
}

// innerQuery returns the query that FROM reads in a query that keeps running, or nil if it reads a source.
func (p *Planner) innerQuery(from *syntax.Relation) *view {
	if from.Query != nil {
		return &view{definition: &syntax.CommonTable{Query: from.Query}, visible: p.tables}
	}
	if table := p.commonTable(from); table != nil {
		return table.view
	}

	return nil
}

// mergeInner plans the inner query of s. The scope of the result has computed columns after the ones of its rows.
func (p *Planner) mergeInner(s *syntax.Select, v *view) (relation, error) {
	inner := *v.definition.Query
	switch {
	case len(s.Joins) > 0:
		return relation{}, errJoinOfQuery(s.From.Pos)
	case inner.Limit != nil:
		return relation{}, onlyInPull(inner.Pos, "LIMIT in an inner query")
	case p.depth >= syntax.MaxQueryDepth:
		return relation{}, inner.Pos.Failf(sqlstate.ProgramLimitExceeded,
			"the statement nests queries more than %d levels deep; use fewer",
			syntax.MaxQueryDepth)
	}

	inner.IdleAfter = max(inner.IdleAfter, s.IdleAfter)
	if s.Window == nil && inner.Emit == "" {
		inner.Emit = s.Emit
	}

	tables := p.tables
	p.tables = slices.Clip(v.visible)
	p.depth++
	p.groupsLater = p.groupsLater || s.GroupBy != nil

	r, list, err := p.rows(&inner)

	p.depth--
	p.tables = tables
	if err != nil {
		return r, err
	}

	columns := relation{}
	for _, it := range list.items {
		if err := checkMergeable(it.Expr); err != nil {
			return r, err
		}
		columns.scope = append(columns.scope, check.ComputedColumn(it.name, it.Expr))
	}

	columns, err = columns.renamed(v.definition.Name, v.definition.Columns)
	if err == nil {
		columns, err = columns.renamed(aliasOf(s.From), s.From.Columns)
	}

	r.scope = append(make(check.Scope, r.Width), columns.scope...)
	r.star = indexes(r.Width, len(columns.scope))
	r.keys = selectedKeys(r.keys, list.items)
	p.sources = []placed{{alias: aliasOf(s.From), offset: r.Width, width: len(columns.scope)}}

	return r, err
}

func errJoinOfQuery(pos syntax.Pos) error { return onlyInPull(pos, "a join with an inner query") }

func checkMergeable(e *check.Expr) error {
	const maxNodes = 2000 // a stored plan can only be so deep

	nodes := 0
	e.Walk(func(*check.Expr) { nodes++ })

	switch {
	case dependsOnMoment(e):
		return onlyInPull(e.Source.Pos, "a function such as RANDOM or UNIX_TIMESTAMP among the columns of an inner query")
	case nodes > maxNodes:
		return e.Errorf("with its inner queries written out, %s has more than %d parts; create a stream from one of them",
			e, maxNodes)
	}

	return nil
}

// selectedKeys returns the keys of an inner query as the outer one sees them. Its * has no keys of its own to add.
func selectedKeys(keys []key, items []item) []key {
	keys = slices.Clone(keys)
	for i, k := range keys {
		keys[i].generated = ""
		if selected := k.selectedBy(items); selected != nil {
			keys[i].selectable = slices.Concat([]*check.Expr{items[selected[0]].Expr}, k.selectable)
		}
	}

	return keys
}

// readsInner reports whether the current query has merged an inner one.
func (p *Planner) readsInner() bool { return p.sources[0].read == nil }

// filterRunning adds a condition to a query that keeps running. After an inner query, it joins that one's condition.
func (p *Planner) filterRunning(r relation, condition *check.Expr) (_ relation, err error) {
	if !p.readsInner() {
		return r.then(&Filter{Condition: condition}), nil
	}

	if p.unbounded != nil {
		if r, condition, err = p.boundTop(r, condition); condition == nil {
			return r, err
		}
	}

	switch op := r.Op.(type) {
	case *Aggregate:
		op.Having = check.And(op.Having, condition)
	case *Filter:
		op.Condition = check.And(op.Condition, condition)
	default:
		r = r.then(&Filter{Condition: condition})
	}

	return r, nil
}

// checkAfterInner refuses the clauses of an outer query that would need steps in an order that no single query has.
func (p *Planner) checkAfterInner(r relation, s *syntax.Select, l *selection) error {
	if !p.readsInner() {
		return nil
	}

	var groups, explodes bool
	r.Walk(func(step *Step) {
		groups = groups || Is[*Aggregate](step)
		explodes = explodes || Is[*Explode](step)
	})

	isGrouped := s.GroupBy != nil || l.find(check.OpAggregate) != nil
	addsStep := isGrouped || l.find(check.OpExplode) != nil || l.find(check.OpWindow) != nil
	switch {
	case p.unbounded != nil && addsStep:
		return p.errUnbounded()
	case groups && (isGrouped || s.PartitionBy != nil || l.find(check.OpExplode) != nil):
		return onlyInPull(s.Pos, "GROUP BY, PARTITION BY or a table function over an inner query with groups")
	case isGrouped && (explodes || p.isPartitioned):
		return onlyInPull(s.Pos, "GROUP BY over an inner query with PARTITION BY or a table function")
	}

	return nil
}
