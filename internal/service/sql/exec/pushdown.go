package exec

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/service/sql/check"
	"github.com/klamm/klamm/internal/service/sql/plan"
	"github.com/klamm/klamm/internal/service/sql/syntax"
	"github.com/klamm/klamm/internal/service/sql/types"
	"github.com/klamm/klamm/streams"
)

// pushDown returns the input of a filter. If that joins a stream with a table, the parts of the condition that only need the stream
// are also applied before the join and its repartition topic. In an inner join, those that only need the table become the join's
// Condition, which prunes the table's local state. Neither changes a changelog, so this is not part of the stored plan.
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
	var ofTable *check.Expr
	for _, e := range filter.Condition.Conjuncts() {
		switch {
		case isPushable(e, 0, left.Width):
			left = &plan.Step{Op: plan.Filter, Inputs: []*plan.Step{left}, Width: left.Width, Condition: e}
		case join.Kind != syntax.InnerJoin || !isPushable(e, left.Width, left.Width+join.Inputs[1].Width):
		case ofTable == nil:
			ofTable = e
		default:
			ofTable = &check.Expr{Op: syntax.And, Type: e.Type, Args: []*check.Expr{ofTable, e}}
		}
	}
	if rekey.Op == plan.Rekey {
		left = withFirstInput(rekey, left)
	}
	join = withFirstInput(join, left)
	join.Condition = ofTable
	return join
}

// pruning returns the options for the table of a join that pushDown has returned.
func (b *builder) pruning(join *plan.Step) []streams.Option {
	if join.Condition == nil {
		return nil
	}
	condition := plan.Shift(join.Condition, join.Inputs[0].Width)
	text, _ := json.Marshal(condition) // it is part of a plan
	holds := b.Compile(condition)      // a pushable one has no state, so any goroutine may call it
	return []streams.Option{streams.Prune(fmt.Sprintf("%x", sha256.Sum256(text)), func(row types.Row) bool { return holds(row) == true })}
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

// isPushable reports whether a condition uses only the columns from first to before end, cannot fail, and gives the same result twice.
func isPushable(condition *check.Expr, first, end int) bool {
	ok := true
	condition.Walk(func(e *check.Expr) {
		switch e.Op {
		case check.OpColumn:
			ok = ok && e.Index >= first && e.Index < end
		case check.OpConstant, check.OpField, syntax.And, syntax.Or, syntax.Not, syntax.IsNull, syntax.IsDistinct, syntax.Between, syntax.In,
			syntax.Like, syntax.Equal, syntax.NotEqual, syntax.Less, syntax.LessOrEqual, syntax.Greater, syntax.GreaterOrEqual:
		default:
			ok = false
		}
	})
	return ok
}
