package plan

import (
	"slices"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// over adds the steps that compute the window functions of a selection: one for each partitioning and order.
func (p *Planner) over(r relation, l *selection) (_ relation, err error) {
	var calls check.List
	var groups [][]*check.Expr
	l.rewrite(func(e *check.Expr) *check.Expr {
		if e.Op != check.OpWindow || calls.Index(e) >= 0 {
			return nil
		}
		calls.Add(e)

		i := slices.IndexFunc(groups, func(group []*check.Expr) bool {
			return group[0].Args[1].Equal(e.Args[1]) && group[0].Args[2].Equal(e.Args[2])
		})
		if i < 0 {
			i = len(groups)
			groups = append(groups, nil)
		}
		groups[i] = append(groups[i], e)

		return e
	})
	if len(groups) > syntax.MaxJoins {
		return r, calls.Exprs[0].Failf(sqlstate.ProgramLimitExceeded,
			"a query can have at most %d different windows; split it", syntax.MaxJoins)
	}

	columns := make([]int, len(calls.Exprs))
	for _, group := range groups {
		op := &Over{PartitionBy: slices.Clone(group[0].Args[1].Args), OrderBy: sortKeys(group[0].Args[2].Args)}
		for _, e := range group {
			if inner := e.Find(check.OpExplode); inner != nil {
				return r, inner.Failf(sqlstate.FeatureNotSupported,
					"a window function cannot use the table function %s; put it in FROM", inner.Name)
			}
			op.Calls = append(op.Calls, windowCall(e))
		}
		op.breakTies(r.Step)

		if r, err = p.apply(r, op); err != nil {
			return r, err
		}
		for _, e := range group {
			columns[calls.Index(e)] = r.Width
			r.Width++
		}
	}

	l.rewrite(func(e *check.Expr) *check.Expr {
		if e.Op != check.OpWindow {
			return nil
		}
		return e.At(columns[calls.Index(e)])
	})

	return r, nil
}

func sortKeys(exprs []*check.Expr) (keys []SortKey) {
	for _, e := range exprs {
		keys = append(keys, SortKey{
			Expr:       e.Args[0],
			Descending: e.Index&check.Descending != 0,
			NullsFirst: e.Index&check.NullsFirst != 0,
		})
	}

	return keys
}

// aggregateCall takes the clauses out of an aggregate function's arguments.
func aggregateCall(e *check.Expr) AggregateCall {
	call := AggregateCall{Expr: new(*e)}
	call.Expr.Op = check.OpAggregate

	args := e.Args
	if last := len(args) - 1; last >= 0 && args[last].Op == check.OpFilter {
		call.Filter = args[last].Args[0]
		args = args[:last]
	}
	if first := slices.IndexFunc(args, func(arg *check.Expr) bool { return arg.Op == check.OpSortKey }); first >= 0 {
		call.OrderBy = sortKeys(args[first:])
		args = args[:first]
	}

	call.Expr.Args = args
	return call
}

func windowCall(e *check.Expr) WindowCall {
	call := WindowCall{Frame: frameOf(e.Args[3])}

	if function := e.Args[0]; function.Op == check.OpFramed {
		call.Aggregate = aggregateCall(function)
	} else {
		call.Function = WindowFunction(function.Name)
		call.Args = slices.Clone(function.Args)
	}

	return call
}

func frameOf(e *check.Expr) (f Frame) {
	switch e.Name {
	case "ROWS":
		f.Unit = RowsFrame
	case "GROUPS":
		f.Unit = GroupsFrame
	}

	switch e.Args[2].Name {
	case "CURRENT ROW":
		f.Exclude = ExcludeCurrentRow
	case "GROUP":
		f.Exclude = ExcludeGroup
	case "TIES":
		f.Exclude = ExcludeTies
	}

	f.Start = boundOf(e.Args[0], f.Unit)
	f.End = boundOf(e.Args[1], f.Unit)

	return f
}

func boundOf(e *check.Expr, unit FrameUnit) (b FrameBound) {
	switch syntax.BoundKind(e.Index) {
	case syntax.Preceding:
		b.Kind = Preceding
	case syntax.Following:
		b.Kind = Following
	case syntax.CurrentRow:
		return FrameBound{Kind: CurrentRow}
	default:
		return FrameBound{Kind: Unbounded}
	}

	if unit == RangeFrame {
		b.Value = e.Args[0]
	} else {
		offset, _ := types.Int(e.Args[0].Value.V)
		b.Offset = min(offset, maxCount)
	}

	return b
}
