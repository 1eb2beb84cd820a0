package optimize

import (
	"cmp"
	"maps"
	"slices"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/eval"
	"github.com/klamm/klamm/internal/sql/plan"
)

// correlated is a dependent join, with the filters and computed columns at the top of its right input taken off.
type correlated struct {
	*optimizer
	kind       plan.JoinKind
	left, base *node
	// defines is the column of a MarkJoin.
	defines []int

	// These are in terms of the columns of left and base.
	computed   definitions
	conditions []*check.Expr
	test       *check.Expr
}

// decorrelate returns a node with the rows of a join whose right input runs only once. If it finds none, it returns
// the join.
func (o *optimizer) decorrelate(n *node) *node {
	if !n.isDependent() {
		return n
	}

	op := n.op.(*plan.Join)
	c := &correlated{optimizer: o, kind: op.Kind, left: n.inputs[0], base: n.inputs[1], defines: n.defines}
	c.computed, c.conditions, c.test = definitions{}, conjuncts(op.Condition), op.Test
	for c.peel() {
	}

	switch base := c.base.op.(type) {
	case *plan.Aggregate:
		if len(base.GroupBy) == 0 && base.Sets == nil && base.Window == nil {
			return cmp.Or(c.joinTotal(base), n)
		}
	case *plan.Explode:
		if c.kind == plan.InnerJoin && isOneEmptyRow(c.base.inputs[0]) {
			return c.finishInner(o.with(c.base, c.left))
		}
	case *plan.Values:
		if isOneEmptyRow(c.base) {
			return c.finishOneRow(c.left)
		}
	}

	return cmp.Or(c.joinRows(), n)
}

func isOneEmptyRow(n *node) bool {
	values, ok := n.op.(*plan.Values)
	return ok && len(values.Rows) == 1 && len(n.defines) == 0
}

// peel takes the top off the base if that is a filter or computes columns, and reports whether it did.
func (c *correlated) peel() bool {
	switch op := c.base.op.(type) {
	case *plan.Filter:
		if op.Condition.IsVolatile() {
			return false
		}
		c.conditions = append(conjuncts(op.Condition), c.conditions...)
	case *plan.Project:
		d := definitionsOf(c.base.defines, op.Exprs)
		if !c.inline(d) {
			return false
		}
		maps.Copy(c.computed, d)
	default:
		return false
	}

	c.base = c.base.inputs[0]
	return true
}

// inline replaces columns in everything that was taken off, if that is possible.
func (c *correlated) inline(d definitions) bool {
	all := slices.Concat(c.conditions, slices.Collect(maps.Values(c.computed)), []*check.Expr{c.test})
	if slices.ContainsFunc(all, func(e *check.Expr) bool { return !d.canInline(e) }) {
		return false
	}

	c.conditions = mapped(c.conditions, d.inline)
	c.test = d.inline(c.test)
	for column, e := range c.computed {
		c.computed[column] = d.inline(e)
		c.Meter.Hold(c.computed[column].TreeSize())
	}

	return true
}

// restore adds the computed columns to a node. They are NULL unless a condition, which may be nil, is true.
func (c *correlated) restore(n *node, condition *check.Expr) *node {
	columns := slices.Sorted(maps.Keys(c.computed))

	return c.compute(n, columns, mapped(columns, func(column int) *check.Expr {
		e := c.computed[column]
		return check.If(condition, e, check.Literal(nil, e.Type))
	}))
}

// finishInner applies what was taken off to the pairs of an inner join.
func (c *correlated) finishInner(pairs *node) *node {
	return c.restore(c.filter(pairs, c.conditions...), nil)
}

// finishOneRow does the rest for a base that has exactly one row for each left row. pairs has the columns of both.
func (c *correlated) finishOneRow(pairs *node) *node {
	condition := check.And(c.conditions...)

	switch c.kind {
	case plan.InnerJoin:
		return c.finishInner(pairs)
	case plan.MarkJoin:
		mark := check.If(condition, cmp.Or(c.test, check.Bool(true)), check.Bool(false))
		return c.compute(pairs, c.defines, []*check.Expr{mark})
	}

	return c.restore(pairs, condition)
}

// joinRows makes the conditions that connect the base with the left input part of the join. It may return nil.
func (c *correlated) joinRows() *node {
	right, hoisted, ok := c.hoist(c.base, c.left.outputs)
	if !ok {
		return nil
	}

	var matched *check.Expr
	if len(c.computed) > 0 && (c.kind == plan.LeftJoin || c.kind == plan.SingleJoin) {
		right, matched = c.computeOne(right, check.Bool(true))
	}

	op := &plan.Join{Kind: c.kind, Condition: check.And(slices.Concat(hoisted, c.conditions)...), Test: c.test}
	join := c.build(node{op: op, inputs: []*node{c.left, right}, defines: c.defines})
	if c.kind == plan.MarkJoin {
		return join
	}

	return c.restore(join, matched)
}

// joinTotal joins an aggregation without GROUP BY as one that has a group for each value that the left rows can ask
// for. A row without a group gets the results for no rows, which for COUNT are not NULL. It may return nil.
func (c *correlated) joinTotal(total *plan.Aggregate) *node {
	groups, hoisted, ok := c.hoistAboveGroups(c.base, c.left.outputs)
	if !ok {
		return nil
	}

	// The old columns are NULL where a condition fails, so the results need new ones.
	keys := len(groups.op.(*plan.Aggregate).GroupBy)
	renamed := *groups
	renamed.defines = slices.Clone(groups.defines)

	results := definitions{}
	matched := c.newColumn(check.Bool(true).Type)
	for i, call := range total.Calls {
		result := c.newColumn(call.Expr.Type)
		renamed.defines[keys+i] = result.Index

		empty, known := c.resultForNoRows(call.Expr)
		if !known {
			return nil
		}
		if empty != nil {
			result = check.If(matched, result, check.Literal(empty, result.Type))
		}
		results[c.base.defines[i]] = result
	}

	if !c.inline(results) {
		return nil
	}
	maps.Copy(c.computed, results)

	right := c.compute(c.build(renamed), []int{matched.Index}, []*check.Expr{check.Bool(true)})
	return c.finishOneRow(c.join(plan.LeftJoin, c.left, right, hoisted))
}

func (o *optimizer) resultForNoRows(e *check.Expr) (_ any, known bool) {
	call := (&eval.Compiler{Functions: o.Functions}).Resolve(e)
	if call == nil {
		return nil, false
	}

	aggregator, err := call.Aggregator()
	if err != nil {
		return nil, false
	}

	return aggregator.Result(nil), true
}
