package optimize

import (
	"slices"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// forView replaces what a materialized view cannot keep up to date: the order of rows, dependent joins and now().
func (o *optimizer) forView(root *node) *node {
	rewrite := func(n *node) *node {
		n, _ = o.withoutOrder(n)
		return o.withClock(o.withoutDependence(o.push(n, nil)))
	}

	// The bodies that a rewrite adds have to come before their reader.
	lifted := o.bodies
	o.bodies = nil
	for _, b := range lifted {
		b.root = rewrite(b.root)
		o.bodies = append(o.bodies, b)
	}

	return rewrite(root)
}

// asSemiJoin returns a SemiJoin for a node that only compares its rows with a total, or else the node. A new total then
// changes the rows that it passes, instead of all.
func (o *optimizer) asSemiJoin(n *node, needed set) *node {
	join, kind := n, plan.InnerJoin
	var conditions []*check.Expr
	if filter, ok := n.op.(*plan.Filter); ok {
		join, kind = n.inputs[0], plan.SingleJoin
		conditions = conjuncts(filter.Condition)
	}

	op, isJoin := join.op.(*plan.Join)
	if !isJoin || op.Kind != kind {
		return n
	}

	rows, total := join.inputs[0], join.inputs[1]
	if kind == plan.InnerJoin && !hasOneRow(total) {
		rows, total = total, rows
	}

	needsTotal := func(e *check.Expr) bool { return rejectsNulls(e, total.outputs) }
	keepsUnmatched := kind == plan.SingleJoin && !slices.ContainsFunc(conditions, needsTotal)
	if keepsUnmatched || !hasOneRow(total) || needed.overlaps(total.outputs) {
		return n
	}

	return o.join(plan.SemiJoin, rows, total, append(conditions, op.Condition))
}

// isLookup reports whether some conditions equate all columns of a node's key with values of another node. It is a guess at
// the cost, on which no result depends.
func (o *orderer) isLookup(n, other *node, conditions []*check.Expr) bool {
	key := setOf(o.keyOf(n)...)
	if key == nil {
		return false
	}

	for _, e := range conditions {
		if own, _, ok := equated(e, n.outputs, other.outputs); ok {
			key = key.without(columnsOf(own))
		}
	}

	return key.isEmpty()
}

// keyOf returns columns that identify the rows of a node, or nil.
func (o *orderer) keyOf(n *node) (key []int) {
	if key, known := o.keys[n]; known {
		return key
	}
	defer func() { o.keys[n] = key }()

	switch op := n.op.(type) {
	case *plan.Read:
		if _, positions := op.Source.Part(plan.KeyRole); op.Source.Kind == syntax.Table {
			return pick(n.defines, setOf(positions...))
		}
	case *plan.Aggregate:
		return n.defines[:len(op.GroupBy)]
	case *plan.Distinct:
		return op.On
	case *plan.Filter, *plan.Project, *plan.Over:
		return o.keyOf(n.inputs[0])
	case *plan.Join:
		left, right := n.inputs[0], n.inputs[1]
		if !n.passesOn(1) || o.isLookup(right, left, conjuncts(op.Condition)) {
			return o.keyOf(left)
		}
		if o.isLookup(left, right, conjuncts(op.Condition)) {
			return o.keyOf(right)
		}
	}

	return nil
}
