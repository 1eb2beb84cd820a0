package optimize

import (
	"slices"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// withClock turns each condition on now() into a MarkJoin with the Clock. The time is then a row that changes like any
// other. Any other use of now() stays.
func (o *optimizer) withClock(n *node) *node {
	inputs := mapped(n.inputs, o.withClock)

	var attach func(*check.Expr) *check.Expr
	attach = func(e *check.Expr) *check.Expr {
		if !usesNow(e) {
			return e
		}
		if e.Op == syntax.Between {
			return attach(check.And(compared(e, syntax.GreaterOrEqual, e.Args[1]), compared(e, syntax.LessOrEqual, e.Args[2])))
		}

		e = withArgs(e, mapped(e.Args, attach)...)
		if !usesNow(e) || e.Type.Kind != types.KindBoolean || e.Find(check.OpVariable) != nil {
			return e
		}

		for i, in := range inputs {
			if columnsOf(e).without(in.outputs).isEmpty() {
				inputs[i] = o.joinClock(in, withoutAge(e))
				return o.column(inputs[i].defines[0])
			}
		}
		return e
	}

	op := n.op
	if filter, ok := op.(*plan.Filter); ok && usesNow(filter.Condition) {
		op = &plan.Filter{Condition: withExpiry(filter.Condition, inputs[0])}
	}

	op = rewritten(op, attach)
	if join, ok := op.(*plan.Join); ok && join.Kind == plan.InnerJoin {
		if ofPairs, rest := split(conjuncts(join.Condition), usesNow); ofPairs != nil {
			return o.withClock(o.filter(o.join(plan.InnerJoin, inputs[0], inputs[1], rest), ofPairs...))
		}
	}

	return o.withOperator(n, op, inputs...)
}

func usesNow(e *check.Expr) bool { return e.IsNow() || slices.ContainsFunc(e.Args, usesNow) }

// compared returns a comparison of a predicate's first operand with a bound.
func compared(e *check.Expr, op syntax.Operator, bound *check.Expr) *check.Expr {
	e = withArgs(e, e.Args[0], bound)
	e.Op = op

	return e
}

// withoutAge turns now() - time < interval into now() - interval < time, which has the row on one side only.
func withoutAge(e *check.Expr) *check.Expr {
	if !isComparison(e) {
		return e
	}

	age, limit := e.Args[0], e.Args[1]
	span, isInterval := limit.Value.V.(types.Interval)
	const longestDays = 1 << 20
	days := int64(span.Days)
	if !isInterval || span.Months != 0 || max(days, -days) > longestDays || age.Op != syntax.Subtract {
		return e
	}

	now, then := age.Args[0], age.Args[1]
	if now.Type.Kind != types.KindTimestamp || columnsOf(now) != nil || usesNow(then) {
		return e
	}

	// The days of a difference have 24 hours, in any zone.
	start := withArgs(age, now, check.Literal(types.Interval{Micros: days*types.DayMicros + span.Micros}, limit.Type))
	start.Type = now.Type
	return withArgs(e, start, then)
}

// joinClock adds a column with a condition. What depends on the time alone is computed before the join, so that the join
// rests while that stays the same.
func (o *optimizer) joinClock(input *node, condition *check.Expr) *node {
	now := o.newColumn(types.Instant())
	replaceNow := func(e *check.Expr) *check.Expr {
		if e.IsNow() {
			return now
		}
		return nil
	}

	clock := o.build(node{op: &plan.Clock{}, defines: []int{now.Index}})
	test := condition.Rewrite(func(e *check.Expr) (column *check.Expr) {
		if usesNow(e) && columnsOf(e) == nil {
			clock, column = o.computeOne(clock, e.Rewrite(replaceNow))
		}
		return column
	})

	return o.build(node{
		op:      &plan.Join{Kind: plan.MarkJoin, Test: test},
		inputs:  []*node{input, clock},
		defines: []int{o.newColumn(condition.Type).Index},
	})
}
