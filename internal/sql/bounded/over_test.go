package bounded_test

import (
	"slices"
	"testing"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/types"
)

// window is a sorted partition. Its rows are ordered by the second column, and functions use the third.
type window struct {
	rows   []types.Row
	groups []int64 // of each row
	key    plan.SortKey
}

func newWindow(rows []types.Row, key plan.SortKey) window {
	w := window{rows: sortedBy(rows, key), key: key, groups: make([]int64, len(rows))}
	for i := 1; i < len(rows); i++ {
		w.groups[i] = w.groups[i-1]
		if w.rows[i][1] != w.rows[i-1][1] {
			w.groups[i]++
		}
	}
	return w
}

// signedOffset is the distance of a bound in the direction of the order.
func signedOffset(b plan.FrameBound) int64 {
	switch b.Kind {
	case plan.Preceding:
		return -b.Offset
	case plan.Following:
		return b.Offset
	}
	return 0
}

// side is negative if another row is before the current row's bound, and positive if it is after it.
func (w window) side(unit plan.FrameUnit, b plan.FrameBound, current, other int) int64 {
	offset := signedOffset(b)
	switch key, hasKey := w.rows[current][1].(int64); {
	case unit == plan.RowsFrame:
		return int64(other-current) - offset
	case unit == plan.GroupsFrame:
		return w.groups[other] - w.groups[current] - offset
	case !hasKey:
		return w.groups[other] - w.groups[current]
	case w.key.Descending:
		return int64(compareKeys(w.rows[other][1], key-offset, true, w.key.NullsFirst))
	default:
		return int64(compareKeys(w.rows[other][1], key+offset, false, w.key.NullsFirst))
	}
}

func (w window) frame(f plan.Frame, current int) (rows []types.Row) {
	for i, row := range w.rows {
		isPeer := w.groups[i] == w.groups[current]
		switch {
		case f.Start.Kind > plan.Unbounded && w.side(f.Unit, f.Start, current, i) < 0:
		case f.End.Kind != plan.Unbounded && w.side(f.Unit, f.End, current, i) > 0:
		case f.Exclude == plan.ExcludeCurrentRow && i == current:
		case f.Exclude == plan.ExcludeGroup && isPeer:
		case f.Exclude == plan.ExcludeTies && isPeer && i != current:
		default:
			rows = append(rows, row)
		}
	}
	return rows
}

// value uses 3 for the argument n.
func (w window) value(call plan.WindowCall, current int) any {
	at := func(rows []types.Row, i int, otherwise any) any {
		if i < 0 || i >= len(rows) {
			return otherwise
		}
		return rows[i][2]
	}
	before, _ := slices.BinarySearch(w.groups, w.groups[current])
	through, _ := slices.BinarySearch(w.groups, w.groups[current]+1)
	frame := w.frame(call.Frame, current)

	switch call.Function {
	case plan.RowNumber:
		return current + 1
	case plan.Rank:
		return before + 1
	case plan.DenseRank:
		return w.groups[current] + 1
	case plan.PercentRank:
		return float64(before) / float64(max(len(w.rows)-1, 1))
	case plan.CumeDist:
		return float64(through) / float64(len(w.rows))
	case plan.Ntile:
		var dealt []int
		for i := range w.rows {
			dealt = append(dealt, i%3+1)
		}
		return slices.Sorted(slices.Values(dealt))[current]
	case plan.Lag:
		return at(w.rows, current-3, w.rows[current][1])
	case plan.Lead:
		return at(w.rows, current+1, nil)
	case plan.FirstValue:
		return at(frame, 0, nil)
	case plan.LastValue:
		return at(frame, len(frame)-1, nil)
	case plan.NthValue:
		return at(frame, 2, nil)
	}
	return naiveAggregate(call.Aggregate, frame)
}

func (t *trial) randomBound(unit plan.FrameUnit, key plan.SortKey) plan.FrameBound {
	b := plan.FrameBound{Kind: plan.BoundKind(t.IntN(5)), Offset: t.Int64N(4) * (1 + 20*t.Int64N(2))}
	if unit != plan.RangeFrame || b.Kind != plan.Preceding && b.Kind != plan.Following {
		return b
	}

	b.Value = plus(column(1), constant(signedOffset(b)))
	if key.Descending {
		b.Value = plus(column(1), constant(-signedOffset(b)))
	}
	return b
}

func (t *trial) randomWindowCall(key plan.SortKey) plan.WindowCall {
	calls := []plan.WindowCall{
		{Function: plan.RowNumber}, {Function: plan.Rank}, {Function: plan.DenseRank},
		{Function: plan.PercentRank}, {Function: plan.CumeDist},
		{Function: plan.Ntile, Args: []*check.Expr{constant(3)}},
		{Function: plan.Lag, Args: []*check.Expr{column(2), constant(3), column(1)}},
		{Function: plan.Lead, Args: []*check.Expr{column(2)}},
		{Function: plan.FirstValue, Args: []*check.Expr{column(2)}},
		{Function: plan.LastValue, Args: []*check.Expr{column(2)}},
		{Function: plan.NthValue, Args: []*check.Expr{column(2), constant(3)}},
	}

	call := calls[t.IntN(len(calls))]
	if t.flip() {
		call = plan.WindowCall{Aggregate: t.randomCall()}
	}

	unit := plan.FrameUnit(t.IntN(3))
	call.Frame = plan.Frame{Unit: unit, Start: t.randomBound(unit, key), End: t.randomBound(unit, key)}
	if t.flip() {
		call.Frame.Exclude = plan.FrameExclusion(t.IntN(4))
	}
	return call
}

func TestWindowFunctionsEqualTheirDefinitions(t *testing.T) {
	forSeeds(t, 250, func(t *trial) {
		key := t.randomKey(1)
		op := &plan.Over{OrderBy: []plan.SortKey{key}}
		if t.flip() {
			op.PartitionBy = []*check.Expr{column(0)}
		}
		for range 1 + t.IntN(3) {
			op.Calls = append(op.Calls, t.randomWindowCall(key))
		}

		rows := t.randomRows(100)
		partitions := map[any][]types.Row{}
		for _, row := range rows {
			var id any
			if op.PartitionBy != nil {
				id = row[0]
			}
			partitions[id] = append(partitions[id], row)
		}

		var want []types.Row
		for _, partition := range partitions {
			w := newWindow(partition, key)
			for i, row := range w.rows {
				for _, call := range op.Calls {
					row = append(slices.Clip(row), w.value(call, i))
				}
				want = append(want, row)
			}
		}
		t.want(step(op, 3+len(op.Calls), rowsStep(rows)), want)
	})
}
