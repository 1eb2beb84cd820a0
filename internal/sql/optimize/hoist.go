package optimize

import (
	"slices"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// hoist returns a node that uses none of the outer columns, and conditions that leave exactly the rows of n of it.
func (o *optimizer) hoist(n *node, outer set) (_ *node, conditions []*check.Expr, ok bool) {
	if !n.free.overlaps(outer) {
		return n, nil, true
	}

	switch op := n.op.(type) {
	case *plan.Filter:
		input, conditions, ok := o.hoist(n.inputs[0], outer)
		if !ok || op.Condition.IsVolatile() {
			return nil, nil, false
		}

		own, rest := split(conjuncts(op.Condition), func(e *check.Expr) bool { return mentions(e, outer) })
		return o.filter(input, rest...), append(conditions, own...), true
	case *plan.Join:
		return o.hoistAboveJoin(n, outer)
	case *plan.Aggregate:
		if len(op.GroupBy) > 0 && op.Sets == nil && op.Window == nil {
			return o.hoistAboveGroups(n, outer)
		}
	case *plan.Over, *plan.Distinct, *plan.Limit:
		return o.hoistAbovePartitions(n, outer)
	case *plan.Project, *plan.Explode, *plan.Sort:
		if n.uses.overlaps(outer) {
			break
		}
		if input, conditions, ok := o.hoist(n.inputs[0], outer); ok {
			return o.with(n, input), conditions, true
		}
	}

	return nil, nil, false
}

func (o *optimizer) hoistAboveJoin(n *node, outer set) (_ *node, conditions []*check.Expr, ok bool) {
	op := n.op.(*plan.Join)
	right := n.inputs[1]

	left, conditions, ok := o.hoist(n.inputs[0], outer)
	if !ok || op.Kind == plan.RightJoin || op.Kind == plan.FullJoin {
		return nil, nil, false
	}

	if op.Kind != plan.InnerJoin {
		// More left rows could make a SingleJoin fail.
		if n.uses.overlaps(outer) || right.free.overlaps(outer) || op.Kind == plan.SingleJoin && !hasOneRow(right) {
			return nil, nil, false
		}
		return o.with(n, left, right), conditions, true
	}

	right, more, ok := o.hoist(right, outer)
	own, rest := split(conjuncts(op.Condition), func(e *check.Expr) bool { return mentions(e, outer) })
	if !ok || slices.ContainsFunc(own, (*check.Expr).IsVolatile) {
		return nil, nil, false
	}

	return o.join(plan.InnerJoin, left, right, rest), slices.Concat(conditions, more, own), true
}

// hasOneRow reports whether a node is certain to have at most one row.
func hasOneRow(n *node) bool {
	switch op := n.op.(type) {
	case *plan.Aggregate:
		return len(op.GroupBy) == 0 && op.Sets == nil && op.Window == nil
	case *plan.Limit:
		return op.Count == 0 || op.Count == 1
	case *plan.Project, *plan.Filter:
		return hasOneRow(n.inputs[0])
	}

	return false
}

// hoistKeys is hoist for the input of an operator that works on sets of rows. Each condition has to choose whole sets,
// so it must equate an outer value with one of the returned keys, which are columns, or use only outer values.
func (o *optimizer) hoistKeys(n *node, outer set) (_ *node, keys, conditions []*check.Expr, ok bool) {
	if n, conditions, ok = o.hoist(n, outer); !ok {
		return nil, nil, nil, false
	}

	for i, e := range conditions {
		if !mentions(e, n.outputs) {
			continue
		}

		key, value, isEquality := equated(e, n.outputs, outer)
		if !isEquality {
			return nil, nil, nil, false
		}

		n, key = o.computeOne(n, key)
		keys = append(keys, key)
		conditions[i] = withArgs(e, value, key)
	}

	return n, keys, conditions, true
}

// hoistAboveGroups puts the keys of the conditions before the keys of an Aggregate.
func (o *optimizer) hoistAboveGroups(n *node, outer set) (_ *node, conditions []*check.Expr, ok bool) {
	input, keys, conditions, ok := o.hoistKeys(n.inputs[0], outer)
	if !ok || n.uses.overlaps(outer) {
		return nil, nil, false
	}

	var columns []int
	grouped := definitions{}
	for _, key := range keys {
		grouped[key.Index] = o.newColumn(key.Type)
		columns = append(columns, grouped[key.Index].Index)
	}

	op := *n.op.(*plan.Aggregate)
	op.GroupBy = slices.Concat(keys, op.GroupBy)

	return o.above(input, &op, slices.Concat(columns, n.defines)...), mapped(conditions, grouped.inline), true
}

// hoistAbovePartitions makes an Over, a Distinct or a Limit work on each value of the conditions' keys by itself.
func (o *optimizer) hoistAbovePartitions(n *node, outer set) (_ *node, conditions []*check.Expr, ok bool) {
	input := n.inputs[0]

	var order []plan.Order
	if sort, hasSort := input.op.(*plan.Sort); hasSort && is[*plan.Limit](n) {
		order, input = sort.Order, input.inputs[0]
	}

	input, keys, conditions, ok := o.hoistKeys(input, outer)
	if !ok || n.uses.overlaps(outer) {
		return nil, nil, false
	}

	switch op := n.op.(type) {
	case *plan.Over:
		over := *op
		over.PartitionBy = slices.Concat(keys, op.PartitionBy)
		n = o.above(input, &over, n.defines...)
	case *plan.Distinct:
		columns := mapped(keys, func(key *check.Expr) int { return key.Index })
		n = o.above(input, &plan.Distinct{On: slices.Concat(columns, op.On)})
	case *plan.Limit:
		if order == nil && isSorted(input) {
			return nil, nil, false // numbering the rows would lose their order
		}
		n = o.limitEach(input, keys, order, op)
	}

	return n, conditions, true
}

// isSorted reports whether the order of a node's rows may be one that the query has asked for.
func isSorted(n *node) bool { return is[*plan.Sort](n) || slices.ContainsFunc(n.inputs, isSorted) }

// limitEach applies a Limit to the rows of each key, in an order that may be nil.
func (o *optimizer) limitEach(input *node, keys []*check.Expr, order []plan.Order, limit *plan.Limit) *node {
	n := o.numberEach(input, keys, order, limit)
	if order == nil || limit.Count == 1 {
		return n
	}

	return o.above(n, &plan.Sort{Order: order})
}

func (o *optimizer) sortKeys(order []plan.Order) []plan.SortKey {
	return mapped(order, func(key plan.Order) plan.SortKey {
		return plan.SortKey{Expr: o.column(key.Column), Descending: key.Descending, NullsFirst: key.NullsFirst}
	})
}

// numberEach is limitEach for a result in any order.
func (o *optimizer) numberEach(input *node, keys []*check.Expr, order []plan.Order, limit *plan.Limit) *node {
	over := &plan.Over{PartitionBy: keys, OrderBy: o.sortKeys(order), Calls: []plan.WindowCall{{Function: plan.RowNumber}}}

	number := o.newColumn(types.Of(types.KindBigInt))
	compare := func(op syntax.Operator, n int64) *check.Expr {
		return check.Predicate(op, number, check.Literal(n, number.Type))
	}

	var conditions []*check.Expr
	if limit.Offset > 0 {
		conditions = append(conditions, compare(syntax.Greater, limit.Offset))
	}
	if limit.Count >= 0 {
		conditions = append(conditions, compare(syntax.LessOrEqual, limit.Offset+limit.Count))
	}

	return o.filter(o.above(input, over, number.Index), conditions...)
}
