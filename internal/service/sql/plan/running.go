package plan

import (
	"github.com/klamm/klamm/internal/service/sql/check"
	"github.com/klamm/klamm/internal/service/sql/syntax"
)

// onlyInPull returns the error for a construct in a query that keeps running.
func onlyInPull(pos syntax.Pos, construct string) error {
	return pos.Errorf("%s is not supported in a query that keeps running; use a pull query, without EMIT, or create "+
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
		if e.Op == check.OpAggregate && (e.Find(check.OpFilter) != nil || e.Find(check.OpSortKey) != nil) {
			err = onlyInPull(e.Source.Pos, "an aggregate function with FILTER or ORDER BY")
		}
		return nil
	})

	return err
}
