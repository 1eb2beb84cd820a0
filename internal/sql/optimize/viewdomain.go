package optimize

import (
	"slices"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// domain is the set of values that the right input of a dependent join takes from the left one. Computing that input for all
// of them at once makes it an ordinary one. A pull query is usually better off with a loop, but a view cannot have one.
type domain struct {
	*optimizer
	// outer has the columns of the left input, and values their different combinations.
	outer  []int
	values *body
}

// withoutDependence returns a node without dependent joins. The node uses no outer column, and has no Sort or Limit.
func (o *optimizer) withoutDependence(n *node) *node {
	if !n.isDependent() {
		return o.with(n, mapped(n.inputs, o.withoutDependence)...)
	}

	left := o.withClock(o.withoutDependence(n.inputs[0]))
	rows := o.share(left, left.outputs.common(left.outputs))
	reader := o.build(node{op: &plan.Shared{}, defines: rows.columns, body: rows})

	d := &domain{optimizer: o, outer: n.inputs[1].free.common(left.outputs)}
	d.values = o.share(o.above(reader, &plan.Distinct{On: d.outer}), d.outer)
	right, columns := d.forEach(n.inputs[1])

	op := *n.op.(*plan.Join)
	op.Condition = check.And(d.same(d.outer, columns), op.Condition)
	return o.withOperator(n, &op, reader, o.withoutDependence(o.push(right, nil)))
}

func (o *optimizer) share(root *node, columns []int) *body {
	b := &body{root: root, columns: columns}
	o.bodies = append(o.bodies, b)

	return b
}

// newColumns returns a new column for each outer one.
func (d *domain) newColumns() []int {
	return mapped(d.outer, func(column int) int { return d.newColumn(d.types[column]).Index })
}

func (d *domain) read() (*node, []int) {
	columns := d.newColumns()
	return d.build(node{op: &plan.Shared{}, defines: columns, body: d.values}), columns
}

// same returns the condition that two lists of columns have the same values, which may be NULL.
func (d *domain) same(a, b []int) *check.Expr {
	var conditions []*check.Expr
	for i := range a {
		conditions = append(conditions, check.Not(check.Predicate(syntax.IsDistinct, d.column(a[i]), d.column(b[i]))))
	}

	return check.And(conditions...)
}

// bound returns an operator that uses some columns in place of the outer ones.
func (d *domain) bound(op plan.Operator, columns []int) plan.Operator {
	return rewritten(op, definitionsOf(d.outer, mapped(columns, d.column)).inline)
}

// boundTree is bound for a node and all below it.
func (d *domain) boundTree(n *node, columns []int) *node {
	inputs := mapped(n.inputs, func(in *node) *node { return d.boundTree(in, columns) })
	return d.withOperator(n, d.bound(n.op, columns), inputs...)
}

func (d *domain) isUsedBy(n *node) bool { return n.free.overlaps(setOf(d.outer...)) }

// forEach returns the rows that a node has for each value, and the added columns with that value.
func (d *domain) forEach(n *node) (*node, []int) {
	if !d.isUsedBy(n) {
		values, columns := d.read()
		return d.join(plan.InnerJoin, values, n, nil), columns
	}

	switch op := n.op.(type) {
	case *plan.Join:
		return d.joinForEach(n, op.Kind)
	case *plan.Aggregate:
		return d.aggregateForEach(n)
	case *plan.Union, *plan.Intersect, *plan.Except:
		return d.setOperatorForEach(n)
	case *plan.Values:
		return d.setOperatorForEach(d.unionOfRows(n, op))
	}

	input, columns := d.forEach(n.inputs[0])
	switch op := d.bound(n.op, columns).(type) {
	case *plan.Distinct:
		return d.above(input, &plan.Distinct{On: slices.Concat(columns, op.On)}), columns
	case *plan.Over:
		op.PartitionBy = slices.Concat(mapped(columns, d.column), op.PartitionBy)
		return d.withOperator(n, op, input), columns
	default:
		return d.withOperator(n, op, input), columns
	}
}

func (d *domain) joinForEach(n *node, kind plan.JoinKind) (*node, []int) {
	left, columns := d.forEach(n.inputs[0])
	op := d.bound(n.op, columns).(*plan.Join)

	padsLeft := kind == plan.RightJoin || kind == plan.FullJoin
	if n.isDependent() || !padsLeft && !d.isUsedBy(n.inputs[1]) {
		return d.withOperator(n, op, left, d.boundTree(n.inputs[1], columns)), columns
	}

	right, others := d.forEach(n.inputs[1])
	op.Condition = check.And(d.same(columns, others), op.Condition)
	join := d.withOperator(n, op, left, right)
	if !padsLeft {
		return join, columns
	}

	var either []*check.Expr
	for i, column := range mapped(columns, d.column) {
		either = append(either, check.If(check.Predicate(syntax.IsNull, column), d.column(others[i]), column))
	}

	columns = d.newColumns()
	return d.compute(join, columns, either), columns
}

func (d *domain) aggregateForEach(n *node) (*node, []int) {
	original := n.op.(*plan.Aggregate)
	hasTotal := original.Window == nil &&
		(len(original.GroupBy) == 0 || slices.ContainsFunc(original.Sets, func(set []int) bool { return len(set) == 0 }))

	// A total has a row even without input. So each value gets at least one, which the calls ignore.
	input, columns := d.forEach(n.inputs[0])
	input, exists := d.computeOne(input, check.Bool(true))
	if hasTotal {
		values, all := d.read()
		input = d.join(plan.LeftJoin, values, input, []*check.Expr{d.same(all, columns)})
		columns = all
	}

	op := d.bound(n.op, columns).(*plan.Aggregate)
	for i := 0; hasTotal && i < len(op.Calls); i++ {
		op.Calls[i].Filter = check.And(exists, op.Calls[i].Filter)
	}

	grouped := *n
	keys := d.newColumns()
	op.GroupBy = slices.Concat(mapped(columns, d.column), op.GroupBy)
	grouped.defines = slices.Concat(keys, n.defines)
	if op.Sets == nil {
		return d.withOperator(&grouped, op, input), keys
	}

	isReal := d.extendSets(&grouped, op, exists)
	return d.filter(d.withOperator(&grouped, op, input), isReal), keys
}

// extendSets adds the values to each grouping set. It returns the condition that drops the groups of the rows that only
// stand in for an empty input.
func (d *domain) extendSets(n *node, op *plan.Aggregate, exists *check.Expr) *check.Expr {
	isReal := d.newColumn(exists.Type)
	op.GroupBy = slices.Concat([]*check.Expr{exists}, op.GroupBy)
	n.defines = slices.Concat([]int{isReal.Index}, n.defines)

	number := n.defines[len(n.defines)-1]
	d.types[number] = types.Of(types.KindInt)

	op.Sets = slices.Clone(op.Sets)
	for i, set := range op.Sets {
		op.Sets[i] = mapped(set, func(key int) int { return 1 + len(d.outer) + key })
		for key := range d.outer {
			op.Sets[i] = append(op.Sets[i], 1+key)
		}

		if len(set) > 0 {
			op.Sets[i] = append(op.Sets[i], 0)
		} else {
			isReal = check.Or(isReal, check.Predicate(syntax.Equal, d.column(number), check.Literal(int32(i), d.types[number])))
		}
	}

	return isReal
}

func (d *domain) setOperatorForEach(n *node) (*node, []int) {
	columns := d.newColumns()
	out := node{op: n.op, defines: slices.Concat(columns, n.defines)}

	for i, in := range n.inputs {
		input, own := d.forEach(in)
		out.inputs = append(out.inputs, input)
		out.sources = append(out.sources, slices.Concat(own, n.sources[i]))
	}

	return d.build(out), columns
}

func (o *optimizer) unionOfRows(n *node, values *plan.Values) *node {
	union := node{op: &plan.Union{}, defines: n.defines}
	empty := o.build(node{op: &plan.Values{Rows: [][]*check.Expr{{}}}})

	for _, row := range values.Rows {
		columns := mapped(row, func(e *check.Expr) int { return o.newColumn(e.Type).Index })
		union.inputs = append(union.inputs, o.compute(empty, columns, row))
		union.sources = append(union.sources, columns)
	}

	return o.build(union)
}
