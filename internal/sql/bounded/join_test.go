package bounded_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/klamm/klamm/internal/sql/bounded"
	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/types"
)

var joinKinds = []plan.JoinKind{
	plan.RightJoin, plan.FullJoin, plan.InnerJoin, plan.LeftJoin, plan.SemiJoin, plan.AntiJoin, plan.MarkJoin,
	plan.SingleJoin,
}

func joinWidth(kind plan.JoinKind) int {
	switch kind {
	case plan.SemiJoin, plan.AntiJoin:
		return 3
	case plan.MarkJoin:
		return 4
	}
	return 6
}

// The conditions of the joins in these tests.
func joinCondition() *check.Expr { return less(column(2), column(5)) }
func joinTest() *check.Expr      { return less(column(4), column(0)) }

// testOf returns true, false or nil for a pair of rows.
func testOf(op *plan.Join, left, right types.Row) any {
	var results []any
	for i, key := range op.Keys {
		switch hasNull := left[i] == nil || right[i] == nil; {
		case hasNull && key.Nulls == plan.NullsUnknown:
			results = append(results, nil)
		case hasNull && key.Nulls == plan.NullsDiffer:
			results = append(results, false)
		default:
			results = append(results, left[i] == right[i])
		}
	}

	if op.Condition != nil {
		results = append(results, isLess(left[2], right[2]) == true)
	}
	if op.Test != nil {
		results = append(results, isLess(right[1], left[0]))
	}
	return firstOf(results, false, nil, true)
}

// firstOf returns the first candidate that is among some values, or else the last.
func firstOf(values []any, candidates ...any) any {
	for _, candidate := range candidates {
		if slices.Contains(values, candidate) {
			return candidate
		}
	}
	return candidates[len(candidates)-1]
}

// naiveJoin reports false if the query must fail.
func naiveJoin(op *plan.Join, lefts, rights []types.Row) (out []types.Row, ok bool) {
	nulls := make(types.Row, 3)
	used := make([]bool, len(rights))

	for _, left := range lefts {
		var tests []any
		var pairs []types.Row
		for i, right := range rights {
			tests = append(tests, testOf(op, left, right))
			if tests[i] == true {
				pairs, used[i] = append(pairs, slices.Concat(left, right)), true
			}
		}

		switch {
		case op.Kind == plan.MarkJoin:
			out = append(out, slices.Concat(left, types.Row{firstOf(tests, true, nil, false)}))
		case op.Kind == plan.SemiJoin || op.Kind == plan.AntiJoin:
			if (pairs != nil) == (op.Kind == plan.SemiJoin) {
				out = append(out, left)
			}
		case op.Kind == plan.SingleJoin && len(pairs) > 1:
			return nil, false
		case pairs == nil && op.Kind != plan.InnerJoin && op.Kind != plan.RightJoin:
			out = append(out, slices.Concat(left, nulls))
		default:
			out = append(out, pairs...)
		}
	}

	for i, right := range rights {
		if !used[i] && (op.Kind == plan.RightJoin || op.Kind == plan.FullJoin) {
			out = append(out, slices.Concat(nulls, right))
		}
	}
	return out, true
}

func (t *trial) wantJoin(root *plan.Step, op *plan.Join, lefts, rights []types.Row) {
	want, ok := naiveJoin(op, lefts, rights)
	if ok {
		t.want(root, want)
		return
	}

	t.results(root, func(_ []types.Row, err error) {
		if !errors.Is(err, bounded.ErrSeveralRows) {
			t.Fatalf("seed %d: got %v for several rows", t.seed, err)
		}
	})
}

func TestJoinsEqualNestedLoops(t *testing.T) {
	kinds := append(slices.Clone(joinKinds), plan.MarkJoin, plan.MarkJoin)

	forSeeds(t, 500, func(t *trial) {
		op := &plan.Join{Kind: kinds[t.IntN(len(kinds))], BuildLeft: t.flip()}
		rules := []plan.NullRule{plan.NullsDiffer, plan.NullsMatch}
		if op.Kind == plan.MarkJoin {
			rules = append(rules, plan.NullsUnknown, plan.NullsUnknown)
		}

		for i := range t.IntN(4) {
			op.Keys = append(op.Keys, plan.JoinKey{Left: column(i), Right: column(i), Nulls: rules[t.IntN(len(rules))]})
		}
		if t.flip() {
			op.Condition = joinCondition()
		}
		if op.Kind == plan.MarkJoin && t.flip() {
			op.Test = joinTest()
		}

		lefts, rights := t.randomRows(25), t.randomRows(25)
		t.wantJoin(step(op, joinWidth(op.Kind), rowsStep(lefts), rowsStep(rights)), op, lefts, rights)
	})
}

func TestADependentJoinEqualsAJoinWithItsCondition(t *testing.T) {
	forSeeds(t, 60, func(t *trial) {
		op := &plan.DependentJoin{Kind: joinKinds[2+t.seed%6], Bindings: []plan.Binding{{Slot: 1, Expr: column(2)}}}
		if op.Kind == plan.MarkJoin {
			op.Test = joinTest()
		}

		lefts, rights := t.randomRows(20), t.randomRows(20)
		outer := &check.Expr{Op: check.OpOuter, Type: bigInt, Index: 1}
		right := step(&plan.Filter{Condition: less(outer, column(2))}, 3, rowsStep(rights))
		if t.flip() {
			right = step(&plan.Shared{}, 3, right)
		}

		same := &plan.Join{Kind: op.Kind, Condition: joinCondition(), Test: op.Test}
		t.wantJoin(step(op, joinWidth(op.Kind), rowsStep(lefts), right), same, lefts, rights)
	})
}
