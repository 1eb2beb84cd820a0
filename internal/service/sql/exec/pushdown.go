package exec

import (
	"slices"

	"github.com/klamm/klamm/internal/service/sql/check"
	"github.com/klamm/klamm/internal/service/sql/plan"
	"github.com/klamm/klamm/internal/service/sql/syntax"
)

// pushDown returns the input of a filter. If that joins a stream with a table, the parts of the condition that only need the stream
// are also applied before the join and its repartition topic. That changes no state, so it is not part of the stored plan.
func pushDown(filter *plan.Step) *plan.Step {
	join := filter.Inputs[0]
	if join.Op != plan.Join || join.Table || join.Within != nil || hasWatermarks(join) {
		return join
	}
	left := join.Inputs[0]
	rekey := left
	if left.Op == plan.Rekey {
		left = left.Inputs[0]
	}
	for _, e := range filter.Condition.Conjuncts() {
		if isPushable(e, left.Width) {
			left = &plan.Step{Op: plan.Filter, Inputs: []*plan.Step{left}, Width: left.Width, Condition: e}
		}
	}
	if rekey.Op == plan.Rekey {
		left = withFirstInput(rekey, left)
	}
	return withFirstInput(join, left)
}

func withFirstInput(s, input *plan.Step) *plan.Step {
	out := *s
	out.Inputs = slices.Concat([]*plan.Step{input}, s.Inputs[1:])
	return &out
}

// hasWatermarks reports whether even the records that a filter drops move the time of a step.
func hasWatermarks(s *plan.Step) (has bool) {
	s.Walk(func(s *plan.Step) { has = has || s.IdleAfter > 0 })
	return has
}

// isPushable reports whether a condition uses only columns below a width, cannot fail, and gives the same result twice.
func isPushable(condition *check.Expr, width int) bool {
	ok := true
	condition.Walk(func(e *check.Expr) {
		switch e.Op {
		case check.OpColumn:
			ok = ok && e.Index < width
		case check.OpConstant, check.OpField, syntax.And, syntax.Or, syntax.Not, syntax.IsNull, syntax.IsDistinct, syntax.Between, syntax.In,
			syntax.Like, syntax.Equal, syntax.NotEqual, syntax.Less, syntax.LessOrEqual, syntax.Greater, syntax.GreaterOrEqual:
		default:
			ok = false
		}
	})
	return ok
}
