package incremental

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/eval"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// manyWinners is the size from which a top is too expensive to read in each step.
const manyWinners = 1000

// preparer chooses the state of each step.
type preparer struct {
	deducer
	compiler *eval.Compiler
	states   int
	// shared has the facts for further readers of each Shared.
	shared   map[int]*facts
	warnings []string
	err      error
}

// Prepare turns a pull query's plan into a view's, in place. The plan has passed Check, and was then optimized for a view.
// The compiler has the functions that the view runs with.
func Prepare(p *plan.Plan, compiler *eval.Compiler) (warnings []string, err error) {
	x := &preparer{compiler: compiler, shared: map[int]*facts{}}
	key, isUnique := x.prepare(p.Root, nil).key(len(p.Columns))

	p.View = &plan.ViewLayout{Version: 1, Key: key, Numbered: !isUnique || len(key) == 0}
	slices.Sort(x.warnings)
	return slices.Compact(x.warnings), x.err
}

// prepare returns the facts of a step. Its reader only needs the rows for which wanted is true, unless that is nil.
func (x *preparer) prepare(s *plan.Step, wanted *check.Expr) *facts {
	x.compiler.Meter.Check()
	if shared, ok := s.Op.(*plan.Shared); ok && x.shared[shared.ID] != nil {
		s.Inputs = nil
		return x.summary(x.shared[shared.ID])
	}

	var condition *check.Expr
	if filter, ok := s.Op.(*plan.Filter); ok {
		condition = filter.Condition
	}

	var inputs []*facts
	for _, in := range s.Inputs {
		inputs = append(inputs, x.prepare(in, condition))
	}

	x.err = cmp.Or(x.err, checkOptimized(s, x.compiler))
	return x.operator(s, inputs, wanted)
}

func (x *preparer) operator(s *plan.Step, inputs []*facts, wanted *check.Expr) *facts {
	switch op := s.Op.(type) {
	case *plan.Read:
		if op.Source.Kind == syntax.Table {
			x.keep(s, "the used columns of each key")
		}
		return x.read(s, op.Source)
	case *plan.Clock:
		f := x.groups(x.unrelated(s.Width), nil)
		f.addsOnly = false
		return f
	case *plan.Values:
		if len(op.Rows) == 1 {
			return x.groups(x.unrelated(s.Width), nil)
		}
	case *plan.Shared:
		x.shared[op.ID] = x.summary(inputs[0])
		return inputs[0]
	case *plan.Filter:
		return inputs[0]
	case *plan.Project:
		inputs[0].columns = x.computed(inputs[0], op.Exprs)
		return inputs[0]
	case *plan.Explode:
		return x.explode(s, op, inputs[0])
	case *plan.Join:
		return x.prepareJoin(s, op, [2]*facts(inputs))
	case *plan.Aggregate:
		x.prepareAggregate(s, op, inputs[0])
		return x.aggregate(s, op, inputs[0])
	case *plan.Over:
		return x.prepareOver(s, op, inputs[0], wanted)
	case *plan.Distinct:
		return x.prepareDistinct(s, op, inputs[0])
	case *plan.Intersect:
		return x.prepareSetOperator(s, op.All, inputs)
	case *plan.Except:
		inputs[1].addsOnly = false
		return x.prepareSetOperator(s, op.All, inputs)
	}

	return x.unrelated(s.Width, inputs...)
}

// keep gives a step state, which has all rows of some inputs.
func (x *preparer) keep(s *plan.Step, note string, inputs ...*facts) *plan.State {
	if slices.ContainsFunc(inputs, func(in *facts) bool { return in.grows }) {
		note += ", growing with the stream"
	}

	x.states++
	s.State = &plan.State{ID: x.states, Note: note}
	return s.State
}

func (x *preparer) explode(s *plan.Step, op *plan.Explode, f *facts) *facts {
	source := f.row
	f.row = x.newVariable()
	f.derive([]variable{f.row}, source)

	x.widen(f, s.Width)
	if op.Ordinality {
		f.derive([]variable{source, f.columns[s.Width-1]}, f.row)
	}

	return f
}

func (x *preparer) prepareJoin(s *plan.Step, op *plan.Join, sides [2]*facts) *facts {
	op.BuildLeft = false
	bounds, comparison := rangeOf(s, op)
	time := timeOf(s.Inputs[1])

	isLowerBound := comparison == syntax.Greater || comparison == syntax.GreaterOrEqual
	if op.Kind == plan.SemiJoin && op.Keys == nil && isLowerBound && time != nil && plan.NeverFalls(inline(bounds.Right, time)) {
		x.keep(s, "the rows until the time passes them").Expires = true
	} else {
		x.keep(s, "both inputs", sides[:]...)
	}
	s.State.Range = bounds

	if time != nil && bounds == nil && op.Keys == nil && cmp.Or(op.Condition, op.Test) != nil {
		x.warnings = append(x.warnings, "a condition on now() is tested for all rows whenever the time in it changes; to "+
			"avoid that, compare a column with a time, as in: created > now() - interval '1 hour'")
	}

	isUpperBound := comparison == syntax.Less || comparison == syntax.LessOrEqual
	if time != nil && sides[0].grows && !s.State.Expires && !isUpperBound {
		x.warnings = append(x.warnings, "a condition on now() frees no state, so the view keeps every row of its stream; to "+
			"free old rows, add a lower bound to WHERE, as in: AND created > now() - interval '1 day'")
	}

	var keys [2][]variable
	for i, side := range sides {
		keys[i] = x.computed(side, operands(i, op.Keys...))
		s.State.Unique[i] = bounds == nil && !slices.ContainsFunc(op.Keys, isUnknown) && side.isKey(keys[i])
	}

	return x.join(s, op, sides, keys)
}

func (x *preparer) prepareAggregate(s *plan.Step, op *plan.Aggregate, in *facts) {
	var methods []plan.Method
	var kept []string
	for i, call := range op.Calls {
		methods = append(methods, x.methodOf(call))
		if keepsValues(call, methods[i], in.addsOnly) {
			kept = append(kept, call.Expr.Name)
		}
	}

	if kept == nil {
		x.keep(s, "each group")
	} else {
		x.keep(s, "each group, and the values of "+strings.Join(kept, ", "), in)
	}

	s.State.Methods = methods
	s.State.AddsOnly = in.addsOnly
	s.State.AtCuts = slices.Contains(methods, plan.Repeating)
}

func (x *preparer) methodOf(call plan.AggregateCall) plan.Method {
	e := call.Expr
	if len(e.Args) == 1 {
		switch e.Name {
		case "MIN", "ANY_VALUE", "EARLIEST_BY_OFFSET":
			return plan.Lowest
		case "MAX", "LATEST_BY_OFFSET":
			return plan.Highest
		}
	}

	// DISTINCT could add one spelling of a value, and take another back.
	isAmbiguous := e.Distinct && e.Name != "COUNT" && !e.Args[0].Type.HasOneSpelling()
	if resolved := x.compiler.Resolve(e); resolved != nil && !isAmbiguous {
		if f, err := resolved.Aggregator(); err == nil && f.Remove != nil && !f.Grows {
			return plan.Subtracting
		}
	}

	return plan.Repeating
}

func (x *preparer) prepareOver(s *plan.Step, op *plan.Over, f *facts, wanted *check.Expr) *facts {
	ranking, top := topOf(s, op, wanted)
	if ranking == "" {
		note := "all rows, and computes a changed partition again"
		if _, isBounded := reachOf(op); isBounded {
			note = "all rows in order, and computes those near a change again"
		}
		x.keep(s, note, f).AtCuts = true
	} else {
		x.keepTop(s, f, ranking, top)
	}

	partition := x.computed(f, op.PartitionBy)
	if ranking == plan.RowNumber && top <= 1 {
		f.derive(partition, f.row)
	}

	x.widen(f, s.Width)
	for i, call := range op.Calls {
		if call.Function == plan.RowNumber {
			f.derive(append(slices.Clip(partition), f.columns[s.Inputs[0].Width+i]), f.row)
		}
	}

	f.addsOnly = false
	return f
}

func (x *preparer) keepTop(s *plan.Step, in *facts, ranking plan.WindowFunction, top int64) {
	if in.addsOnly {
		x.keep(s, fmt.Sprintf("the first %d of each partition", top)).AddsOnly = true
	} else {
		x.keep(s, "all rows in order", in)
	}

	s.State.Ranking, s.State.Top = ranking, top
	s.State.AtCuts = top > manyWinners
	in.addsOnly, in.grows = false, false
}

func (x *preparer) prepareDistinct(s *plan.Step, op *plan.Distinct, f *facts) *facts {
	if op.On == nil {
		x.keep(s, "each different row")
		return x.widen(x.groups(f, f.columns), s.Width)
	}

	x.keepTop(s, f, plan.RowNumber, 1)
	f.derive(f.at(op.On), f.row)
	return f
}

func (x *preparer) prepareSetOperator(s *plan.Step, hasCopies bool, inputs []*facts) *facts {
	x.keep(s, "each different row")

	f := x.unrelated(s.Width, inputs...)
	if !hasCopies {
		f.derive(f.columns, f.row)
	}

	return f
}
