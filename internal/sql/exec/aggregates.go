package exec

import (
	"fmt"
	"math"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/eval"
	"github.com/klamm/klamm/internal/sql/function"
	"github.com/klamm/klamm/internal/sql/meter"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/types"
)

// aggregates computes the aggregate functions of a step. Its input is the arguments of all functions in one row, and its state has
// a value for each function.
type aggregates struct {
	functions []*function.Aggregator
	args      []eval.Func
	ends      []int // of each function's arguments
	// shown is how many functions have a column. If countsRows, one more follows them, which tells when a group is empty.
	shown      int
	countsRows bool
	// stateBytes is about the memory of a state, or 0 if that depends on the values.
	stateBytes  int
	commutative bool
	meter       *meter.Meter

	// statesAtOnce is how many new states share an allocation, if it is more than one. spare has the unused ones.
	statesAtOnce int
	spare        types.Row
}

func (q *query) aggregatesOf(s *plan.Step) *aggregates {
	a, isFixed := &aggregates{commutative: true, meter: q.meter}, true
	var args []*check.Expr
	for _, e := range s.Op.(*plan.Aggregate).Functions() {
		args = append(args, e.Args...)
		if f := q.aggregatorOf(e); f != nil {
			if s.IsExact() && f.Exact != nil {
				f = f.Exact
			}

			a.functions, a.ends = append(a.functions, f), append(a.ends, len(args))
			isFixed, a.commutative = isFixed && !f.Grows && e.Type.HasFixedSize(), a.commutative && f.Commutative
			if a.stateBytes += 32; e.Type.Kind == types.KindDouble || e.Type.Kind == types.KindDecimal {
				a.stateBytes += 192 // AVG and its like keep six numbers
			}
		}
	}
	if !isFixed {
		a.stateBytes = 0
	}

	a.shown = len(a.functions)
	a.countsRows = s.IsExact() && q.plan.Settings.IsStandard()
	if a.countsRows {
		a.functions, a.ends = append(a.functions, function.RowCounter()), append(a.ends, len(args))
	}

	a.args = q.CompileAll(args)
	return a
}

// aggregatorOf returns the function of a call, or nil if the plan cannot be compiled. Its Result reports a
// failed Check.
func (q *query) aggregatorOf(e *check.Expr) *function.Aggregator {
	call := q.Resolve(e)
	if call == nil {
		return nil
	}

	q.limit(call)
	f, _ := call.Aggregator() // Resolve has tried it
	if f.InPlace != nil && q.plan.Mode == plan.Pull {
		f = f.InPlace
	}
	if f.Check == nil {
		return f
	}

	finish := f.Finish
	if finish == nil {
		finish = func(state any) (any, error) {
			if err := f.Check(state); err != nil {
				return nil, err
			}
			return f.Result(state), nil
		}
	}

	checked := *f
	checked.Result = func(state any) any {
		v, err := finish(state)
		if err == nil {
			return v
		}
		if !q.Strict {
			err = fmt.Errorf("%w; cast its argument to a wider type, in a new table if the query is persistent", err)
		}
		return q.Fail(e.Name, err)
	}
	return &checked
}

// limit tells an aggregate how many values it may collect. Unless the user has chosen that number, a strict query gets as many
// as the function can hold, and fails beyond that.
func (q *query) limit(call *function.Call) {
	call.OnWarning = q.warn

	setting, most := "", function.MaxKept
	switch call.Name {
	case "COLLECT_LIST":
		setting, most = settings.CollectListLimit, math.MaxInt
	case "COLLECT_SET":
		setting = settings.CollectSetLimit
	case "HISTOGRAM", "ATTR":
	default:
		return
	}

	if !q.plan.IsStrict() || q.plan.Settings.Has(setting) {
		call.Limit = q.plan.Settings.Int(setting)
		return
	}

	call.Limit = most
	call.OnWarning = func(error) {
		q.Fail(call.Name, sqlstate.ProgramLimitExceeded.Errorf(
			"a group has more than %d different values; add the value to GROUP BY instead", most))
	}
}

// partial returns an input that stands for all the rows of a state. It has the state in a column after the arguments. Repartition
// topics contain such inputs, so their layout never changes.
func (a *aggregates) partial(state types.Row) types.Row {
	return append(make(types.Row, len(a.args), len(a.args)+1), types.Struct(state))
}

// add adds an input or the result of partial to a state, which may be nil.
func (a *aggregates) add(state, input types.Row) (types.Row, error) {
	if len(input) > len(a.args) {
		return a.merge(state, input[len(a.args)].(types.Struct))
	}
	return a.update(state, input, false)
}

func (a *aggregates) argsOf(i int, input types.Row) []any {
	if i == 0 {
		return input[:a.ends[0]]
	}
	return input[a.ends[i-1]:a.ends[i]]
}

func (a *aggregates) newState(width int) types.Row {
	if a.statesAtOnce <= 1 || width == 0 {
		return make(types.Row, width)
	}
	if len(a.spare) < width {
		a.spare = make(types.Row, a.statesAtOnce*width)
	}

	state := a.spare[:width:width]
	a.spare = a.spare[width:]
	return state
}

// update adds an input to a state, which may be nil, or takes it back.
func (a *aggregates) update(state, input types.Row, remove bool) (_ types.Row, err error) {
	if state == nil {
		state = a.newState(len(a.functions))
	}
	for i, f := range a.functions {
		if f.Grows { // it may search its state
			a.meter.Check()
		}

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
		state = a.newState(len(later))
	}
	for i, f := range a.functions {
		if state[i] == nil {
			state[i] = function.CopyState(later[i]) // one partial state can go into several windows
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
	return append(a.appendResult(make(types.Row, 0, len(k.Values)+len(a.functions)+2), k.Values, state), k.Start, k.End)
}

// appendResult appends that row without the bounds of its window.
func (a *aggregates) appendResult(row, key, state types.Row) types.Row {
	row = append(row, key...)
	for i, f := range a.functions[:a.shown] {
		row = append(row, f.Result(state[i]))
	}
	return row
}

func aggregateError(err error) error {
	return fmt.Errorf("an aggregate has failed: %w", err)
}
