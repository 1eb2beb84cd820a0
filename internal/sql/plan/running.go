package plan

import (
	"slices"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// onlyInPull returns the error for a construct in a query that keeps running.
func onlyInPull(pos syntax.Pos, construct string) error {
	return pos.Failf(sqlstate.FeatureNotSupported,
		"%s is not supported in a query that keeps running; use a pull query, without EMIT, or create "+
			"a stream or a table for each step", construct)
}

// checkRunning refuses the clauses and relations that only a pull query can have.
func checkRunning(s *syntax.Select) error {
	switch {
	case s.Recursive:
		return onlyInPull(s.Pos, "WITH RECURSIVE")
	case s.DistinctOn != nil:
		return onlyInPull(s.Pos, "DISTINCT ON")
	case s.GroupingSets != nil:
		return onlyInPull(s.Pos, "GROUP BY with ROLLUP, CUBE or GROUPING SETS")
	}

	if err := checkRunningRelation(s.From); err != nil {
		return err
	}

	for i, j := range s.Joins {
		if j.On == nil {
			return onlyInPull(j.Pos, "a join without ON")
		}
		if err := checkRunningRelation(&s.Joins[i].Relation); err != nil {
			return err
		}
	}

	return nil
}

func checkRunningRelation(r *syntax.Relation) error {
	switch {
	case r.Values != nil:
		return onlyInPull(r.Pos, "VALUES")
	case r.Functions != nil:
		return onlyInPull(r.Pos, "a function in FROM")
	case r.First != nil:
		return onlyInPull(r.Pos, "a join in parentheses")
	}

	return nil
}

// checkRunningCalls refuses the calls that only a pull query can have.
func checkRunningCalls(l *selection) (err error) {
	if call := l.find(check.OpExplode); call != nil && l.find(check.OpWindow) != nil {
		return onlyInPull(call.Source.Pos, "a table function beside a window function")
	}
	if call := l.find(check.OpGrouping); call != nil {
		return onlyInPull(call.Source.Pos, "GROUPING")
	}

	l.rewrite(func(e *check.Expr) *check.Expr {
		switch {
		case e.Op != check.OpAggregate:
		case e.Find(check.OpSortKey) != nil:
			err = onlyInPull(e.Source.Pos, "an aggregate function with ORDER BY")
		case e.Find(check.OpFilter) == nil:
		case slices.Contains([]string{"COUNT", "SUM", "AVG", "MIN", "MAX"}, e.Name):
			return withoutFilter(e)
		default:
			err = e.Failf(sqlstate.FeatureNotSupported,
				"in a query that keeps running, FILTER is only supported for COUNT, SUM, AVG, MIN and MAX; "+
					"give %s the argument CASE WHEN condition THEN value END, or use WHERE", e.Name)
		}
		return nil
	})

	return err
}

// withoutFilter returns a call whose argument is NULL for the rows that its FILTER rejects. The function must skip NULL.
func withoutFilter(e *check.Expr) *check.Expr {
	call := aggregateCall(e)

	value := check.Bool(true) // for COUNT(*)
	if len(call.Expr.Args) > 0 {
		value = call.Expr.Args[0]
	}

	choices := []*check.Expr{call.Filter, value, check.Literal(nil, value.Type)}
	call.Expr.Args = []*check.Expr{{Op: check.OpCase, Type: value.Type, Args: choices, Source: value.Source}}
	return call.Expr
}

// HasWatermarks reports whether even the records that a filter drops move the time of a step.
func (s *Step) HasWatermarks() (has bool) {
	s.Walk(func(s *Step) {
		read, isRead := s.Op.(*Read)
		has = has || isRead && read.IdleAfter > 0
	})
	return has
}
