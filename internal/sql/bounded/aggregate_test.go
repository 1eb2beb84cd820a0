package bounded_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/types"
)

// randomCall returns a call on the last column.
func (t *trial) randomCall() plan.AggregateCall {
	name := []string{"COUNT", "SUM", "MIN", "MAX", "COLLECT_LIST"}[t.IntN(5)]
	e := &check.Expr{Op: check.OpAggregate, Name: name, Type: bigInt, Args: []*check.Expr{column(2)},
		Distinct: t.IntN(4) == 0}
	if name == "COLLECT_LIST" {
		e.Type = types.ArrayOf(bigInt)
	}

	call := plan.AggregateCall{Expr: e}
	if t.IntN(3) == 0 {
		call.Filter = less(column(1), constant(4))
	}
	return call
}

func naiveAggregate(call plan.AggregateCall, rows []types.Row) any {
	var taken []types.Row
	for _, row := range rows {
		isRepeated := slices.ContainsFunc(taken, func(other types.Row) bool { return other[2] == row[2] })
		if (call.Filter == nil || isLess(row[1], int64(4)) == true) && !(call.Expr.Distinct && isRepeated) {
			taken = append(taken, row)
		}
	}
	if call.OrderBy != nil {
		taken = sortedBy(taken, call.OrderBy[0])
	}

	var all []any
	var numbers []int64
	var sum int64
	for _, row := range taken {
		all = append(all, row[2])
		if n, ok := row[2].(int64); ok {
			numbers, sum = append(numbers, n), sum+n
		}
	}

	switch name := call.Expr.Name; {
	case name == "COLLECT_LIST":
		return all
	case name == "COUNT":
		return len(numbers)
	case name == "SUM":
		return sum
	case numbers == nil:
		return nil
	case name == "MIN":
		return slices.Min(numbers)
	}
	return slices.Max(numbers)
}

func naiveGroups(op *plan.Aggregate, set []int, rows []types.Row) (out []types.Row) {
	groups := map[string][]types.Row{}
	keyOf := func(row types.Row) types.Row {
		key := make(types.Row, len(op.GroupBy))
		for _, i := range set {
			key[i] = row[i]
		}
		return key
	}

	for _, row := range rows {
		id := fmt.Sprint(keyOf(row))
		groups[id] = append(groups[id], row)
	}
	if len(set) == 0 && len(rows) == 0 {
		groups[""] = nil
	}

	for _, group := range groups {
		result := keyOf(slices.Concat(group...))
		for _, call := range op.Calls {
			result = append(result, naiveAggregate(call, group))
		}
		out = append(out, append(result, 0, 0))
	}
	return out
}

func TestGroupsEqualANaiveAggregation(t *testing.T) {
	forSeeds(t, 200, func(t *trial) {
		op, keys := &plan.Aggregate{}, []int{0, 1}[:t.IntN(3)]
		for _, i := range keys {
			op.GroupBy = append(op.GroupBy, column(i))
		}

		for range t.IntN(4) {
			call := t.randomCall()
			if t.flip() && call.Expr.Distinct {
				call.OrderBy = []plan.SortKey{t.randomKey(2)}
			} else if t.flip() && !call.Expr.Distinct {
				call.OrderBy = []plan.SortKey{t.randomKey(1)}
			}
			op.Calls = append(op.Calls, call)
		}

		rows, width := t.randomRows(50), len(keys)+len(op.Calls)+2
		if t.flip() {
			t.want(step(op, width, rowsStep(rows)), naiveGroups(op, keys, rows))
			return
		}

		var want []types.Row
		for i := range 1 + t.IntN(3) {
			op.Sets = append(op.Sets, slices.DeleteFunc(slices.Clone(keys), func(int) bool { return t.flip() }))
			for _, row := range naiveGroups(op, op.Sets[i], rows) {
				want = append(want, append(row, i))
			}
		}
		t.want(step(op, width+1, rowsStep(rows)), want)
	})
}
