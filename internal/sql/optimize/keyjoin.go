package optimize

import (
	"slices"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// IntoKeyJoin pushes a filter of a query that keeps running into the join of a stream with a table below it, if there
// is one. It returns a filter with the same rows, whose stream is also filtered before the join and its repartition
// topic. Only rows of the table that meet ofTable can be of use, unless that is nil.
//
// Neither changes a changelog, so the result is not part of the stored plan.
func IntoKeyJoin(filter *plan.Step) (pushed *plan.Step, ofTable *check.Expr) {
	join := filter.Inputs[0]
	op, isJoin := join.Op.(*plan.KeyJoin)
	if !isJoin || join.Table || op.Within != nil || join.HasWatermarks() {
		return filter, nil
	}

	width := join.Inputs[0].Width
	end := width + join.Inputs[1].Width
	conditions, _ := split(filter.Op.(*plan.Filter).Condition.Conjuncts(), isRepeatable)

	toStream, rest := moveTo(nil, conditions, between(width, join.Width))
	pushed = withFirstInput(filter, withFirstInput(join, filterStream(join.Inputs[0], toStream)))

	// The text of this condition identifies the table's local state, so it is neither simplified nor rearranged.
	others := between(0, width).union(between(end, join.Width))
	for _, e := range rest {
		switch {
		case op.Kind != syntax.InnerJoin || mentions(e, others):
		case ofTable == nil:
			ofTable = plan.Shift(e, width)
		default:
			ofTable = &check.Expr{Op: syntax.And, Type: e.Type, Args: []*check.Expr{ofTable, plan.Shift(e, width)}}
		}
	}

	return pushed, ofTable
}

// between returns the columns from first to before end.
func between(first, end int) (columns set) {
	for column := first; column < end; column++ {
		columns.add(column)
	}

	return columns
}

// filterStream applies conditions before a stream gets its new key.
func filterStream(s *plan.Step, conditions []*check.Expr) *plan.Step {
	switch {
	case len(conditions) == 0:
		return s
	case plan.Is[*plan.Rekey](s):
		return withFirstInput(s, filterStream(s.Inputs[0], conditions))
	}

	for _, e := range conditions {
		s = &plan.Step{Op: &plan.Filter{Condition: e}, Inputs: []*plan.Step{s}, Width: s.Width}
	}
	return s
}

func withFirstInput(s, input *plan.Step) *plan.Step {
	out := *s
	out.Inputs = slices.Concat([]*plan.Step{input}, s.Inputs[1:])
	return &out
}

// isRepeatable reports whether a condition gives the same result twice, and can fail only by taking too long.
func isRepeatable(e *check.Expr) bool {
	switch e.Op {
	case check.OpColumn, check.OpConstant, check.OpField, syntax.And, syntax.Or, syntax.Not, syntax.IsNull,
		syntax.IsDistinct, syntax.Between, syntax.In, syntax.Like, syntax.Equal, syntax.NotEqual, syntax.Less,
		syntax.LessOrEqual, syntax.Greater, syntax.GreaterOrEqual:
		return !slices.ContainsFunc(e.Args, func(arg *check.Expr) bool { return !isRepeatable(arg) })
	}

	return false
}
