package exec

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"sync"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/eval"
	"github.com/klamm/klamm/internal/sql/meter"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
	"github.com/klamm/klamm/streams"
)

// pushDown returns the input of a filter. If that joins a stream with a table, the parts of the condition that only need the stream
// are also applied before the join and its repartition topic. In an inner join, those that only need the table become the
// condition that prunes the table's local state. Neither changes a changelog, so this is not part of the stored plan.
func (b *builder) pushDown(filter *plan.Step) *plan.Step {
	join := filter.Inputs[0]
	op, isJoin := join.Op.(*plan.KeyJoin)
	if !isJoin || join.Table || op.Within != nil || hasWatermarks(join) {
		return join
	}
	left := join.Inputs[0]
	rekey := left
	if plan.Is[*plan.Rekey](left) {
		left = left.Inputs[0]
	}
	var ofTable *check.Expr
	for _, e := range filter.Op.(*plan.Filter).Condition.Conjuncts() {
		switch {
		case isPushable(e, 0, left.Width):
			left = &plan.Step{Op: &plan.Filter{Condition: e}, Inputs: []*plan.Step{left}, Width: left.Width}
		case op.Kind != syntax.InnerJoin || !isPushable(e, left.Width, left.Width+join.Inputs[1].Width):
		case ofTable == nil:
			ofTable = e
		default:
			ofTable = &check.Expr{Op: syntax.And, Type: e.Type, Args: []*check.Expr{ofTable, e}}
		}
	}
	if plan.Is[*plan.Rekey](rekey) {
		left = withFirstInput(rekey, left)
	}
	join = withFirstInput(join, left)
	b.pruned[join] = ofTable
	return join
}

// pruning returns the options for the table of a join that pushDown has returned.
func (b *builder) pruning(join *plan.Step) []streams.Option {
	if b.pruned[join] == nil {
		return nil
	}
	condition := plan.Shift(b.pruned[join], join.Inputs[0].Width)
	text, _ := json.Marshal(condition) // it is part of a plan

	// The goroutine that restores the table calls it too, so it shares nothing with the operators. A row for which it
	// fails stays, and the filter after the join reports that.
	var mu sync.Mutex // guards compiler and failed
	var failed bool
	compiler := &eval.Compiler{
		Functions: b.Env.Functions,
		OnError:   func(error) { failed = true },
		Meter:     meter.New(context.Background(), ""),
	}
	holds := compiler.Compile(condition)
	keep := func(row types.Row) bool {
		mu.Lock()
		defer mu.Unlock()

		failed = false
		return holds(row) == true || failed
	}

	return []streams.Option{streams.Prune(fmt.Sprintf("%x", sha256.Sum256(text)), keep)}
}

func withFirstInput(s, input *plan.Step) *plan.Step {
	out := *s
	out.Inputs = slices.Concat([]*plan.Step{input}, s.Inputs[1:])
	return &out
}

// hasWatermarks reports whether even the records that a filter drops move the time of a step.
func hasWatermarks(s *plan.Step) (has bool) {
	s.Walk(func(s *plan.Step) {
		read, isRead := s.Op.(*plan.Read)
		has = has || isRead && read.IdleAfter > 0
	})
	return has
}

// isPushable reports whether a condition uses only the columns from first to before end, gives the same result twice, and
// can fail only by taking too long.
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
