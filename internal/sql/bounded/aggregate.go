package bounded

import (
	"errors"
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/function"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// aggregation is a compiled Aggregate. It first turns each row into an input, which is all that a grouper sees: the
// keys, the index of the grouping set or the time if there is one, and the columns of each call.
type aggregation struct {
	*compiler
	op    *plan.Aggregate
	calls []aggregateCall
	// keys is the number of columns that identify a group, apart from its window.
	keys int
	// hasFixedSize says that no state grows.
	hasFixedSize bool
	// isPlain also says that no call has FILTER, DISTINCT or ORDER BY.
	isPlain bool
	out     types.Row

	// previews has a target for the keys, and then one for the keys and the arguments of each call.
	previews []previewTarget
}

// aggregateCall is a compiled call. Its columns in an input are its filter if it has one, its arguments, and the values
// of its ORDER BY.
type aggregateCall struct {
	*function.Aggregator
	name                   string
	filter                 int // a column, or -1
	first, lastArg, end    int // the arguments are the columns from first to before lastArg
	distinct, hasFixedSize bool
	// order is for rows that have the number of a group, followed by the columns from first to before end.
	order ordering
}

// inputColumns collects the expressions of a row that is computed for aggregate functions.
type inputColumns struct {
	offset int // the column of the first expression
	exprs  []*check.Expr
	// filters has, for some expressions, the index of the one that must be true for them to be computed.
	filters map[int]int
}

// add returns the column of the first expression.
func (x *inputColumns) add(exprs ...*check.Expr) int {
	x.exprs = append(x.exprs, exprs...)
	return x.end() - len(exprs)
}

func (x *inputColumns) end() int { return x.offset + len(x.exprs) }

func (c *compiler) addCall(x *inputColumns, call plan.AggregateCall) aggregateCall {
	a := aggregateCall{Aggregator: c.Aggregator(call.Expr), name: call.Expr.Name, filter: -1, distinct: call.Expr.Distinct}
	a.hasFixedSize = a.Aggregator != nil && !a.Grows && call.Expr.Type.HasFixedSize()
	if call.Filter != nil {
		a.filter = x.add(call.Filter)
	}

	var sortKeys []*check.Expr
	sortKeys, a.order = orderingOf(call.OrderBy, 1+len(call.Expr.Args))
	a.first = x.add(call.Expr.Args...)
	a.lastArg = x.add(sortKeys...)
	a.end = x.end()

	for column := a.first; call.Filter != nil && column < a.end; column++ {
		if x.filters == nil {
			x.filters = map[int]int{}
		}
		x.filters[column-x.offset] = a.filter - x.offset
	}
	return a
}

// compileColumns does not compute the arguments for a row that a filter rejects, because they might fail.
func (c *compiler) compileColumns(x *inputColumns) []column {
	columns := c.columns(x.exprs)

	passed := map[int]*bool{}
	for i, filter := range x.filters {
		if passed[filter] == nil {
			holds, last := columns[filter].value, new(bool)
			passed[filter] = last
			columns[filter] = column{index: -1, value: func(row types.Row) any {
				*last = isTrue(holds(row))
				return *last
			}}
		}

		value, last := columns[i].value, passed[filter]
		columns[i] = column{index: -1, value: func(row types.Row) any {
			if !*last {
				return nil
			}
			return value(row)
		}}
	}
	return columns
}

// takes reports whether an input passes the call's filter.
func (a *aggregateCall) takes(input types.Row) bool { return a.filter < 0 || isTrue(input[a.filter]) }

// add adds some arguments to a state.
func (c *compiler) add(a *aggregateCall, state *any, args types.Row) (err error) {
	if a.Grows { // it may search its state
		c.Compiler.Meter.Check()
	}

	if *state, err = a.Add(*state, args); err != nil {
		return aggregateError(err)
	}
	return nil
}

func aggregateError(err error) error { return fmt.Errorf("an aggregate has failed: %w", err) }

func (c *compiler) aggregate(op *plan.Aggregate, input *plan.Step) source {
	a := &aggregation{compiler: c, op: op, keys: len(op.GroupBy), hasFixedSize: true, isPlain: true}

	var columns inputColumns
	columns.add(op.GroupBy...)
	if op.Sets != nil {
		columns.add(&check.Expr{Op: check.OpConstant, Type: types.Of(types.KindInt)})
		a.keys++
	}
	if op.Window != nil {
		columns.add(check.ColumnAt(plan.RowTime, types.Of(types.KindBigInt)))
	}

	for _, call := range op.Calls {
		compiled := c.addCall(&columns, call)
		a.calls = append(a.calls, compiled)
		a.hasFixedSize = a.hasFixedSize && compiled.hasFixedSize
		hasClauses := compiled.filter >= 0 || compiled.distinct || compiled.order != nil
		a.isPlain = a.isPlain && compiled.hasFixedSize && !hasClauses

		if op.Window != nil && op.Window.Kind == syntax.Session && (compiled.distinct || compiled.order != nil) {
			c.err = errors.New("an aggregate with DISTINCT or ORDER BY does not work in sessions; remove that")
		}
	}

	in := c.compileFor(input, columnsOf(columns.exprs...), a.previewers()...)
	inputs := compute(0, c.compileColumns(&columns), in)
	if op.Sets != nil {
		inputs = forEachSet(op, inputs)
	}
	return func(next Consumer) error { return a.run(inputs, next) }
}

// previewers returns those for the keys, and for the calls with DISTINCT.
func (a *aggregation) previewers() []Previewer {
	a.previews = make([]previewTarget, 1+len(a.calls))
	if a.op.Sets != nil || a.op.Window != nil {
		return nil
	}

	previewers := a.previews[0].of(a.op.GroupBy)
	for i, call := range a.op.Calls {
		if call.Expr.Distinct {
			previewers = append(previewers, a.previews[1+i].of(slices.Concat(a.op.GroupBy, call.Expr.Args))...)
		}
	}
	return previewers
}

// forEachSet gives each input once for each grouping set.
func forEachSet(op *plan.Aggregate, in source) source {
	var out types.Row

	return func(next Consumer) error {
		return in(func(input types.Row) error {
			out = append(out[:0], input...)
			for i, set := range op.Sets {
				clear(out[:len(op.GroupBy)])
				for _, key := range set {
					out[key] = input[key]
				}
				out[len(op.GroupBy)] = int32(i)

				if err := next(out); err != nil {
					return err
				}
			}
			return nil
		})
	}
}

func (a *aggregation) run(in source, next Consumer) error {
	groups, err := a.pass(in, next)
	if err != nil || groups > 0 || a.op.Window != nil {
		return err
	}

	sets := a.op.Sets
	if sets == nil && len(a.op.GroupBy) == 0 {
		sets = [][]int{nil}
	}

	empty := &group{values: make(types.Row, a.keys+len(a.calls))}
	for i, set := range sets {
		if len(set) > 0 {
			continue
		}
		if a.op.Sets != nil {
			empty.values[a.keys-1] = int32(i)
		}
		if err := next(a.result(empty)); err != nil {
			return err
		}
	}
	return nil
}

// pass aggregates some inputs, and returns the number of groups that have fitted in memory.
func (a *aggregation) pass(in source, next Consumer) (int, error) {
	g := a.newGrouper()
	defer g.close()

	in = a.previews[0].during(in, g.previewGroups)
	for i, b := range g.backlogs {
		if b.distinct != nil {
			in = a.previews[1+i].during(in, func(p Preview) { g.previewDistinct(b.distinct, p) })
		}
	}

	if err := in(g.add); err != nil {
		return 0, err
	}

	groups := len(g.groups)
	if err := g.flush(next); err != nil {
		return 0, err
	}

	return groups, g.finish(func(in source) error {
		_, err := a.pass(in, next)
		return err
	})
}

// result returns the row of a group. It is valid until the next call.
func (a *aggregation) result(g *group) types.Row {
	keys := len(a.op.GroupBy)

	a.out = append(a.out[:0], g.values[:keys]...)
	for i := range a.calls {
		a.out = append(a.out, a.calls[i].Result(g.values[a.keys+i]))
	}

	a.out = append(a.out, g.start, g.end)
	a.out = append(a.out, g.values[keys:a.keys]...)
	return a.out
}
