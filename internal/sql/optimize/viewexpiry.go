package optimize

import (
	"slices"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// withExpiry returns an equal condition that begins with its lower bounds in time. Each condition on now() becomes a join that
// keeps the rows which have passed those before it, and only one with a bound that never falls can forget a row.
//
// A bound that can fall, such as a month ago, gets another one in front that is a margin earlier and cannot. That is only worth
// its second copy of the rows if they come from a stream.
func withExpiry(condition *check.Expr, input *node) *check.Expr {
	var bounds, rest []*check.Expr
	for _, e := range clockConjuncts(condition) {
		column, op, bound := lowerBoundOf(e)

		switch {
		case bound == nil:
		case op != syntax.Equal && plan.NeverFalls(bound):
			bounds = append(bounds, e)
			continue
		case readsStream(input):
			if floor := plan.Floor(bound); floor != nil {
				atLeast := withArgs(e, column, floor)
				atLeast.Op = syntax.GreaterOrEqual
				bounds = append(bounds, atLeast)
			}
		}

		rest = append(rest, e)
	}

	return check.And(append(bounds, rest...)...)
}

// clockConjuncts returns the parts of a condition, and writes those with now() as plain comparisons where it can.
func clockConjuncts(condition *check.Expr) (parts []*check.Expr) {
	for _, e := range conjuncts(condition) {
		switch {
		case !usesNow(e):
			parts = append(parts, e)
		case e.Op == syntax.Between:
			parts = append(parts, withoutAge(compared(e, syntax.GreaterOrEqual, e.Args[1])))
			parts = append(parts, withoutAge(compared(e, syntax.LessOrEqual, e.Args[2])))
		default:
			parts = append(parts, withoutAge(e))
		}
	}

	return parts
}

// lowerBoundOf returns the operands of a condition that needs a value of the row to be at least some function of now() alone. The
// bound is nil for any other condition.
func lowerBoundOf(e *check.Expr) (column *check.Expr, op syntax.Operator, bound *check.Expr) {
	switch e.Op {
	case syntax.Greater, syntax.GreaterOrEqual, syntax.Equal:
		column, bound = e.Args[0], e.Args[1]
	case syntax.Less, syntax.LessOrEqual:
		column, bound = e.Args[1], e.Args[0]
	default:
		return nil, "", nil
	}

	if e.Op == syntax.Equal && usesNow(column) {
		column, bound = bound, column
	}
	if usesNow(column) || columnsOf(column) == nil || !usesNow(bound) || columnsOf(bound) != nil {
		return nil, "", nil
	}

	return column, e.Op, bound
}

// readsStream reports whether the rows of a node may come from a stream.
func readsStream(n *node) bool {
	switch op := n.op.(type) {
	case *plan.Read:
		return op.Source.Kind == syntax.Stream
	case *plan.Shared:
		return true
	}

	return slices.ContainsFunc(n.inputs, readsStream)
}
