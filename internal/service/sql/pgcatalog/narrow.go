package pgcatalog

import (
	"slices"
	"sync"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/eval"
	"github.com/klamm/klamm/internal/sql/function"
	"github.com/klamm/klamm/internal/sql/meter"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/types"
)

// Finding the columns of a topic takes a sample of it. This file spares a query the samples of the relations whose
// columns its plan would drop anyway. It changes no result.

// rowTest reports false only for a row that the query drops.
type rowTest func(types.Row) bool

func passes(row types.Row, tests []rowTest) bool {
	return !slices.ContainsFunc(tests, func(test rowTest) bool { return !test(row) })
}

// scan is a table with the filters and projections directly above it. Its expressions refer to the table's columns.
type scan struct {
	rows       *plan.Step
	table      *table
	columns    []*check.Expr
	conditions []*check.Expr
}

// scanOf returns nil if a step is anything else.
func scanOf(step *plan.Step) *scan {
	switch op := step.Op.(type) {
	case *plan.Rows:
		s := &scan{rows: step, table: tables()[op.Name]}
		for i, column := range s.table.columns {
			s.columns = append(s.columns, check.ColumnAt(i, column.Type))
		}
		return s
	case *plan.Filter:
		s := scanOf(step.Inputs[0])
		if s != nil {
			s.conditions = append(s.conditions, s.translate(op.Condition.Conjuncts())...)
		}
		return s
	case *plan.Project:
		s := scanOf(step.Inputs[0])
		if s == nil || slices.ContainsFunc(op.Exprs, func(e *check.Expr) bool { return e.Op != check.OpColumn }) {
			return nil
		}
		s.columns = s.translate(op.Exprs)
		return s
	}

	return nil
}

func (s *scan) translate(exprs []*check.Expr) (translated []*check.Expr) {
	for _, e := range exprs {
		translated = append(translated, e.Rewrite(func(e *check.Expr) *check.Expr {
			if e.Op == check.OpColumn {
				return s.columns[e.Index]
			}
			return nil
		}))
	}

	return translated
}

// origin returns the scan and the column of its table whose value, or else NULL, an expression has for each row of a
// step. The scan is nil if there is none.
func origin(step *plan.Step, e *check.Expr) (*scan, int) {
	if e.Op != check.OpColumn {
		return nil, 0
	}
	if s := scanOf(step); s != nil {
		return s, s.columns[e.Index].Index
	}

	switch op := step.Op.(type) {
	case *plan.Filter:
		return origin(step.Inputs[0], e)
	case *plan.Project:
		return origin(step.Inputs[0], op.Exprs[e.Index])
	case *plan.Join, *plan.DependentJoin:
		left := step.Inputs[0]
		if e.Index < left.Width {
			return origin(left, e)
		}
		if join, ok := op.(*plan.Join); ok && (join.Kind == plan.InnerJoin || join.Kind == plan.LeftJoin) {
			return origin(step.Inputs[1], plan.Shift(e, left.Width))
		}
	}

	return nil, 0
}

// narrower collects the tests for each step that lists columns.
type narrower struct {
	*snapshot
	functions *function.Library
	tests     map[*plan.Step][]rowTest
}

// narrow lets the steps that list columns skip the relations that a filter or a join would drop.
func (s *snapshot) narrow(root *plan.Step, functions *function.Library) {
	n := &narrower{snapshot: s, functions: functions, tests: map[*plan.Step][]rowTest{}}

	root.Walk(func(step *plan.Step) {
		switch op := step.Op.(type) {
		case *plan.Filter:
			n.addFilter(scanOf(step))
		case *plan.Join:
			n.addJoin(op, step.Inputs[0], step.Inputs[1])
		}
	})

	for step, tests := range n.tests {
		name := step.Op.(*plan.Rows).Name
		step.Op = &plan.Rows{Name: name, Load: s.loader(tables()[name], tests)}
	}
}

// isCommon reports whether a scan lists columns, and an expression is the same for all columns of a relation.
func (n *narrower) isCommon(s *scan, e *check.Expr) bool {
	if s == nil || s.table.ofAttribute == nil {
		return false
	}

	common := s.table.ofRelation(n.snapshot, &relation{})
	isCommon := true
	e.Walk(func(e *check.Expr) {
		isCommon = isCommon && (e.Op != check.OpColumn || common[s.table.columns[e.Index].Name] != nil)
	})

	return isCommon
}

func (n *narrower) addFilter(s *scan) {
	if s == nil {
		return
	}

	for _, condition := range s.conditions {
		if n.isCommon(s, condition) {
			n.tests[s.rows] = append(n.tests[s.rows], n.test(condition))
		}
	}
}

func (n *narrower) addJoin(join *plan.Join, left, right *plan.Step) {
	for _, key := range join.Keys {
		if key.Nulls != plan.NullsDiffer {
			continue
		}

		if join.Kind != plan.RightJoin && join.Kind != plan.FullJoin {
			n.addKey(right, key.Right, left, key.Left)
		}
		if join.Kind == plan.InnerJoin || join.Kind == plan.RightJoin || join.Kind == plan.SemiJoin {
			n.addKey(left, key.Left, right, key.Right)
		}
	}
}

// addKey keeps, on one side of a join, only the relations whose key the other side can have.
func (n *narrower) addKey(side *plan.Step, key *check.Expr, otherSide *plan.Step, otherKey *check.Expr) {
	s, column := origin(side, key)
	other, otherColumn := origin(otherSide, otherKey)
	if !n.isCommon(s, check.ColumnAt(column, key.Type)) || other == nil || other.table.ofAttribute != nil {
		return
	}

	var tests []rowTest
	for _, condition := range other.conditions {
		tests = append(tests, n.test(condition))
	}

	keys := sync.OnceValues(func() (map[any]bool, error) {
		found := map[any]bool{}
		return found, n.eachRow(other.table, tests, func(row types.Row) error {
			found[row[otherColumn]] = true
			return nil
		})
	})

	n.tests[s.rows] = append(n.tests[s.rows], func(row types.Row) bool {
		found, err := keys()
		return err != nil || found[row[column]]
	})
}

// test compiles a condition when the query runs. It leaves what it cannot decide to the plan.
func (n *narrower) test(condition *check.Expr) rowTest {
	if condition.IsVolatile() || condition.Find(check.OpOuter) != nil {
		return func(types.Row) bool { return true }
	}

	hasFailed := false
	var holds eval.Func

	return func(row types.Row) bool {
		if holds == nil {
			compiler := eval.Compiler{
				Functions: n.functions,
				Meter:     meter.New(n.ctx, "a condition on the catalog"),
				OnError:   func(error) { hasFailed = true },
			}
			holds = compiler.Compile(condition)
		}

		return holds(row) == true || hasFailed
	}
}
