package incremental

import (
	"cmp"
	"slices"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// This file finds the conditions that let an operator read or keep fewer rows.

// mirrored has the comparisons with their operands swapped.
var mirrored = map[syntax.Operator]syntax.Operator{
	syntax.Less:           syntax.Greater,
	syntax.LessOrEqual:    syntax.GreaterOrEqual,
	syntax.Greater:        syntax.Less,
	syntax.GreaterOrEqual: syntax.LessOrEqual,
	syntax.Equal:          syntax.Equal,
	syntax.NotEqual:       syntax.NotEqual,
}

// usesOnly reports whether all columns of an expression are from first to before end.
func usesOnly(e *check.Expr, first, end int) bool {
	usesOthers := func(arg *check.Expr) bool { return !usesOnly(arg, first, end) }
	return (e.Op != check.OpColumn || e.Index >= first && e.Index < end) && !slices.ContainsFunc(e.Args, usesOthers)
}

// rangeOf returns the plan.State.Range of a join with its comparison, or nil.
func rangeOf(s *plan.Step, op *plan.Join) (*plan.JoinKey, syntax.Operator) {
	e := cmp.Or(op.Condition, op.Test)
	isAlone := (op.Condition == nil) != (op.Test == nil) && !slices.ContainsFunc(op.Keys, isUnknown)
	if givesPairs(op.Kind) || !isAlone || mirrored[e.Op] == "" {
		return nil, ""
	}

	width := s.Inputs[0].Width
	left, right := e.Args[0], e.Args[1]
	comparison := e.Op
	if !usesOnly(left, 0, width) {
		left, right = right, left
		comparison = mirrored[comparison]
	}

	isDivided := usesOnly(left, 0, width) && usesOnly(right, width, width+s.Inputs[1].Width)
	left, right, ok := check.Widen(left, right)
	if !ok || !isDivided || left.Type.IsNested() || left.Type.Kind == types.KindJSON {
		return nil, ""
	}

	return &plan.JoinKey{Left: left, Right: plan.Shift(right, width)}, comparison
}

// timeOf returns the columns of a step in terms of the Clock's column, or nil unless it only computes them from that.
func timeOf(s *plan.Step) (columns []*check.Expr) {
	switch op := s.Op.(type) {
	case *plan.Clock:
		return []*check.Expr{check.ColumnAt(0, types.Instant())}
	case *plan.Project:
		below := timeOf(s.Inputs[0])
		for i := 0; below != nil && i < len(op.Exprs); i++ {
			columns = append(columns, inline(op.Exprs[i], below))
		}
	}

	return columns
}

func inline(e *check.Expr, columns []*check.Expr) *check.Expr {
	return e.Rewrite(func(e *check.Expr) *check.Expr {
		if e.Op == check.OpColumn {
			return columns[e.Index]
		}
		return nil
	})
}

// topOf returns a function of an Over that only ranks, and the highest value of it that a condition, which may be nil, allows.
func topOf(s *plan.Step, op *plan.Over, condition *check.Expr) (plan.WindowFunction, int64) {
	needsAll := func(c plan.WindowCall) bool {
		return c.Function != plan.RowNumber && c.Function != plan.Rank && c.Function != plan.DenseRank
	}
	if condition == nil || slices.ContainsFunc(op.Calls, needsAll) {
		return "", 0
	}

	for _, e := range condition.Conjuncts() {
		if column, top := upperBound(e); column >= s.Inputs[0].Width {
			return op.Calls[column-s.Inputs[0].Width].Function, top
		}
	}

	return "", 0
}

// upperBound returns a column with the highest whole number for which a condition can be true, or -1.
func upperBound(e *check.Expr) (column int, top int64) {
	if e.Op != syntax.Between && mirrored[e.Op] == "" {
		return -1, 0
	}

	op := e.Op
	value, bound := e.Args[0], e.Args[len(e.Args)-1]
	if value.Op == check.OpConstant {
		value, bound = bound, value
		op = mirrored[op]
	}

	top, isWhole := types.Int(bound.Value.V)
	switch {
	case value.Op != check.OpColumn || !isWhole:
	case op == syntax.Less:
		return value.Index, max(top, 1) - 1
	case op == syntax.LessOrEqual, op == syntax.Equal, op == syntax.Between:
		return value.Index, top
	}

	return -1, 0
}
