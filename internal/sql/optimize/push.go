package optimize

import (
	"slices"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// push returns the rows of a node for which some conditions are true. It tests them, and the node's own conditions, as
// early as it can. None of the conditions is volatile.
func (o *optimizer) push(n *node, conditions []*check.Expr) *node {
	switch op := n.op.(type) {
	case *plan.Filter:
		volatile, own := split(factored(op.Condition), (*check.Expr).IsVolatile)
		return o.filter(o.push(n.inputs[0], append(own, conditions...)), volatile...)
	case *plan.Join:
		return o.pushIntoJoin(n, conditions)
	case *plan.Project:
		return o.pushPast(n, conditions, definitionsOf(n.defines, op.Exprs), nil)
	case *plan.Union, *plan.Intersect, *plan.Except:
		return o.pushIntoSetOperator(n, conditions)
	case *plan.Explode:
		return o.pushPast(n, conditions, nil, setOf(n.defines...))
	case *plan.Distinct:
		return o.pushPast(n, conditions, nil, n.outputs.without(n.uses))
	case *plan.Over:
		keys, _ := split(op.PartitionBy, func(e *check.Expr) bool { return e.Op == check.OpColumn })
		return o.pushPast(n, conditions, nil, n.outputs.without(columnsOf(keys...)))
	case *plan.Sort:
		if op.Top == 0 {
			return o.pushPast(n, conditions, nil, nil)
		}
	case *plan.Aggregate:
		if keys := len(op.GroupBy); keys > 0 && op.Sets == nil && op.Window == nil {
			return o.pushPast(n, conditions, definitionsOf(n.defines, op.GroupBy), setOf(n.defines[keys:]...))
		}
	}

	inputs := mapped(n.inputs, func(in *node) *node { return o.push(in, nil) })
	return o.filter(o.with(n, inputs...), conditions...)
}

// pushPast moves the conditions that use no blocked column to the only input of a node.
func (o *optimizer) pushPast(n *node, conditions []*check.Expr, d definitions, blocked set) *node {
	below, above := split(conditions, func(e *check.Expr) bool { return !mentions(e, blocked) && d.canInline(e) })

	var inlined []*check.Expr
	for _, e := range below {
		if mentions(e, setOf(n.defines...)) {
			e = d.inline(e)
			o.Meter.Hold(e.TreeSize())
		}
		inlined = append(inlined, conjuncts(e)...)
	}

	return o.filter(o.with(n, o.push(n.inputs[0], inlined)), above...)
}

func (o *optimizer) pushIntoSetOperator(n *node, conditions []*check.Expr) *node {
	inputs := make([]*node, len(n.inputs))
	for i, in := range n.inputs {
		for _, e := range conditions {
			o.Meter.Hold(e.TreeSize())
		}

		d := definitionsOf(n.defines, mapped(n.sources[i], o.column))
		inputs[i] = o.push(in, mapped(conditions, d.inline))
	}

	return o.with(n, inputs...)
}

func (o *optimizer) pushIntoJoin(n *node, above []*check.Expr) *node {
	op := *n.op.(*plan.Join)
	left, right := n.inputs[0], n.inputs[1]

	if op.Kind == plan.MarkJoin {
		if filtered := o.pushIntoMark(n, above); filtered != nil {
			return filtered
		}
	}
	op.Kind = narrowed(op.Kind, above, left.outputs, right.outputs)

	volatile, own := split(factored(op.Condition), (*check.Expr).IsVolatile)
	if op.Kind == plan.InnerJoin {
		own, above = withConstants(append(own, above...)), nil
	}

	// A condition above the join can move to a side that the join does not pad with NULL. One of the join's own can
	// move to a side whose rows vanish without a match.
	var toLeft, toRight []*check.Expr
	if op.Kind != plan.RightJoin && op.Kind != plan.FullJoin {
		toLeft, above = moveTo(toLeft, above, right.outputs.union(setOf(n.defines...)))
	}
	if op.Kind == plan.RightJoin {
		toRight, above = moveTo(toRight, above, left.outputs)
	}

	dropsLeft, dropsRight := dropsUnmatched(op.Kind)
	if dropsLeft {
		toLeft, own = moveTo(toLeft, own, right.outputs)
	}
	if dropsRight {
		toRight, own = moveTo(toRight, own, left.outputs)
	}

	op.Condition = check.And(append(own, volatile...)...)
	inputs := []*node{o.push(left, toLeft), o.push(right, toRight)}

	return o.filter(o.build(node{op: &op, inputs: inputs, defines: n.defines}), above...)
}

// dropsUnmatched reports for each side of a join whether its rows vanish without a match.
func dropsUnmatched(kind plan.JoinKind) (left, right bool) {
	left = kind == plan.InnerJoin || kind == plan.SemiJoin || kind == plan.RightJoin
	right = kind != plan.RightJoin && kind != plan.FullJoin

	return left, right
}

// narrowed returns the kind of a join without the padded rows that conditions above it would drop.
func narrowed(kind plan.JoinKind, conditions []*check.Expr, left, right set) plan.JoinKind {
	needs := func(side set) bool {
		return slices.ContainsFunc(conditions, func(e *check.Expr) bool { return rejectsNulls(e, side) })
	}

	if kind == plan.FullJoin && needs(left) {
		kind = plan.LeftJoin
	}
	if kind == plan.FullJoin && needs(right) {
		kind = plan.RightJoin
	}
	if kind == plan.LeftJoin && needs(right) || kind == plan.RightJoin && needs(left) {
		kind = plan.InnerJoin
	}

	return kind
}

// pushIntoMark turns a MarkJoin into a SemiJoin or an AntiJoin if a condition fixes its mark. It may return nil.
func (o *optimizer) pushIntoMark(n *node, conditions []*check.Expr) *node {
	op := n.op.(*plan.Join)
	mark := o.column(n.defines[0])

	for i, e := range conditions {
		isTrue := true
		for ; e.Op == syntax.Not; e = e.Args[0] {
			isTrue = !isTrue
		}

		// NOT IN is not true if a comparison is NULL, and an AntiJoin would keep that row.
		if !e.Equal(mark) || !isTrue && op.Test != nil && !isNeverNull(op.Test) {
			continue
		}

		kind := plan.AntiJoin
		if isTrue {
			kind = plan.SemiJoin
		}

		join := o.join(kind, n.inputs[0], n.inputs[1], []*check.Expr{op.Condition, op.Test})
		marked := o.compute(join, n.defines, []*check.Expr{check.Bool(isTrue)})
		return o.push(marked, slices.Concat(conditions[:i], conditions[i+1:]))
	}

	return nil
}

// moveTo adds to a side of a join the conditions that use no column of the other, and what the rest implies for it.
func moveTo(side, conditions []*check.Expr, other set) (_, rest []*check.Expr) {
	for _, e := range conditions {
		if !mentions(e, other) {
			side = append(side, e)
			continue
		}

		rest = append(rest, e)
		if part := implied(e, other); part != nil {
			side = append(side, part)
		}
	}

	return distinct(side), rest
}
