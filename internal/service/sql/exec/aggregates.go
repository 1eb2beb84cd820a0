package exec

import (
	"fmt"

	"github.com/klamm/klamm/internal/service/sql/check"
	"github.com/klamm/klamm/internal/service/sql/eval"
	"github.com/klamm/klamm/internal/service/sql/function"
	"github.com/klamm/klamm/internal/service/sql/settings"
	"github.com/klamm/klamm/internal/service/sql/types"
)

// aggregates computes the aggregate functions of a step. Its input is the arguments of all functions in one row, and its state has
// a value for each function.
type aggregates struct {
	functions []*function.Aggregator
	args      []eval.Func
	ends      []int // of each function's arguments
}

func (q *query) aggregatesOf(exprs []*check.Expr) *aggregates {
	a := &aggregates{}
	for _, e := range exprs {
		a.args = append(a.args, q.CompileAll(e.Args)...)
		if call := q.Resolve(e); call != nil {
			call.Limit = q.plan.Settings.Int(settings.CollectListLimit)
			if e.Name == "COLLECT_SET" {
				call.Limit = q.plan.Settings.Int(settings.CollectSetLimit)
			}
			f, _ := call.Aggregator() // Resolve has tried it
			a.functions, a.ends = append(a.functions, f), append(a.ends, len(a.args))
		}
	}
	return a
}

func (a *aggregates) argsOf(i int, input types.Row) []any {
	if i == 0 {
		return input[:a.ends[0]]
	}
	return input[a.ends[i-1]:a.ends[i]]
}

// update adds an input to a state, which may be nil, or takes it back.
func (a *aggregates) update(state, input types.Row, remove bool) (_ types.Row, err error) {
	if state == nil {
		state = make(types.Row, len(a.functions))
	}
	for i, f := range a.functions {
		step := f.Add
		if remove {
			step = f.Remove
		}
		if state[i], err = step(state[i], a.argsOf(i, input)); err != nil {
			return nil, aggregateError(err)
		}
	}
	return state, nil
}

// merge adds the state of a later session to that of an earlier one, which may be nil.
func (a *aggregates) merge(state, later types.Row) (_ types.Row, err error) {
	if state == nil {
		return later, nil
	}
	for i, f := range a.functions {
		if state[i] == nil {
			state[i] = later[i]
		} else if later[i] != nil {
			if state[i], err = f.Merge(state[i], later[i]); err != nil {
				return nil, aggregateError(err)
			}
		}
	}
	return state, nil
}

// result returns the row of an Aggregate step.
func (a *aggregates) result(k Key, state types.Row) types.Row {
	row := append(make(types.Row, 0, len(k.Values)+len(a.functions)+2), k.Values...)
	for i, f := range a.functions {
		row = append(row, f.Result(state[i]))
	}
	return append(row, k.Start, k.End)
}

func aggregateError(err error) error {
	return fmt.Errorf("an aggregate has failed: %w; cast its argument to a wider type", err)
}
