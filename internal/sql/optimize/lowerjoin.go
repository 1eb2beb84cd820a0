package optimize

import (
	"slices"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/syntax"
)

func (l *lowerer) lowerJoin(n *node, op *plan.Join, wanted []int) lowered {
	isDependent := n.isDependent()
	left := l.joinInput(n.inputs[0], neededFrom(n.inputs[0], wanted, n.uses.union(n.inputs[1].free)), op.BuildLeft)

	var bindings []plan.Binding
	for _, column := range n.inputs[1].free.common(n.inputs[0].outputs) {
		bindings = append(bindings, plan.Binding{Slot: l.nextSlot, Expr: l.placed(left.columns)(l.column(column))})
		l.slots[column] = l.nextSlot
		l.nextSlot++
	}

	right := l.joinInput(n.inputs[1], neededFrom(n.inputs[1], wanted, n.uses), !op.BuildLeft && !isDependent)

	pair := slices.Concat(left.columns, right.columns)
	columns := pair
	if !n.passesOn(1) {
		columns = slices.Concat(left.columns, n.defines)
	}

	inPair := l.placed(pair)
	if isDependent {
		join := &plan.DependentJoin{Kind: op.Kind, Bindings: bindings, Condition: inPair(op.Condition), Test: inPair(op.Test)}
		return newStep(join, columns, left.Step, right.Step)
	}

	join := withKeys(*op, n.inputs[0].outputs, n.inputs[1].outputs)
	join.Condition, join.Test = inPair(join.Condition), inPair(join.Test)

	inLeft, inRight := l.placed(left.columns), l.placed(right.columns)
	for i, key := range join.Keys {
		join.Keys[i].Left, join.Keys[i].Right = inLeft(key.Left), inRight(key.Right)
	}

	return newStep(join, columns, left.Step, right.Step)
}

// joinInput returns an input of a join. Rows that only pass through may have a few columns to spare, because dropping
// them takes a copy.
func (l *lowerer) joinInput(n *node, needed []int, isKept bool) lowered {
	in := l.lower(n, needed)
	if in.Width == len(needed) || !isKept && !l.View && in.Width <= 2*len(needed) {
		return in
	}

	return l.arranged(in, needed)
}

// withKeys moves the equalities between the sides of a join to its Keys.
func withKeys(join plan.Join, left, right set) *plan.Join {
	var conditions, tests []*check.Expr

	for _, e := range conjuncts(join.Condition) {
		a, b, isKey := equated(e, left, right)
		nulls := plan.NullsDiffer
		if e.Op == syntax.Not && e.Args[0].Op == syntax.IsDistinct {
			a, b, isKey = opposite(e.Args[0], left, right)
			nulls = plan.NullsMatch
		}

		if isKey {
			join.Keys = append(join.Keys, plan.JoinKey{Left: a, Right: b, Nulls: nulls})
		} else {
			conditions = append(conditions, e)
		}
	}

	for _, e := range conjuncts(join.Test) {
		switch a, b, isKey := equated(e, left, right); {
		case !isKey:
			tests = append(tests, e)
		case isNeverNull(e):
			join.Keys = append(join.Keys, plan.JoinKey{Left: a, Right: b})
		default:
			join.Keys = append(join.Keys, plan.JoinKey{Left: a, Right: b, Nulls: plan.NullsUnknown})
		}
	}

	join.Condition, join.Test = check.And(conditions...), check.And(tests...)
	return &join
}
