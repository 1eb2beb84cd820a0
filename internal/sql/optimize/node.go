package optimize

import (
	"slices"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/plan"
)

// node is a step whose operator refers to columns by their numbers. It does not change once it is built. Some operators
// differ from the ones in a plan:
//
//   - A Project adds its columns to the ones of its input.
//   - A Join has no Keys. It depends on its left input if its right one uses a column of that.
//   - An Aggregate has no Having, a Distinct always has On, and a Shared has a body instead of an input.
type node struct {
	op     plan.Operator
	inputs []*node
	// defines has the columns that the operator creates, in the order of its step.
	defines []int
	// sources has, for each input of a set operator, the columns that become defines. For an Aggregate with a Window,
	// it has the column with the time.
	sources [][]int
	body    *body
	// step is where a Read came from.
	step *plan.Step

	// outputs are the columns of its rows, uses the ones that its operator needs, and free the ones of outer queries
	// that it or anything below it needs.
	outputs, uses, free set
}

// build returns a node with its sets of columns.
func (o *optimizer) build(n node) *node {
	const nodeBytes, setsPerNode = 256, 3

	o.Meter.Check()
	o.Meter.Hold(nodeBytes + setsPerNode*len(o.types)/8)

	n.uses = usesOf(&n)
	n.outputs = setOf(n.defines...)
	n.free = n.uses

	var available set
	for i, in := range n.inputs {
		available = available.union(in.outputs)
		n.free = n.free.union(in.free)
		if n.passesOn(i) {
			n.outputs = n.outputs.union(in.outputs)
		}
	}

	n.free = n.free.without(available)
	if n.body != nil {
		n.free = n.body.root.free
	}

	return &n
}

func usesOf(n *node) set {
	uses := columnsOf(exprsOf(n.op)...)
	uses.add(slices.Concat(n.sources...)...)

	switch op := n.op.(type) {
	case *plan.Distinct:
		uses.add(op.On...)
	case *plan.Sort:
		for _, key := range op.Order {
			uses.add(key.Column)
		}
	}

	return uses
}

// passesOn reports whether the rows of the node have the columns of an input.
func (n *node) passesOn(input int) bool {
	switch op := n.op.(type) {
	case *plan.Aggregate, *plan.Union, *plan.Intersect, *plan.Except, *plan.Recursive:
		return false
	case *plan.Join:
		return input == 0 || op.Kind != plan.SemiJoin && op.Kind != plan.AntiJoin && op.Kind != plan.MarkJoin
	}

	return true
}

// isDependent reports whether the node is a join that has to run its right input for each left row.
func (n *node) isDependent() bool {
	return is[*plan.Join](n) && n.inputs[1].free.overlaps(n.inputs[0].outputs)
}

func is[T plan.Operator](n *node) bool {
	_, ok := n.op.(T)
	return ok
}

// with returns a node like n with other inputs.
func (o *optimizer) with(n *node, inputs ...*node) *node { return o.withOperator(n, n.op, inputs...) }

// withOperator returns a node like n with another operator and other inputs.
func (o *optimizer) withOperator(n *node, op plan.Operator, inputs ...*node) *node {
	changed := *n
	changed.op, changed.inputs = op, inputs

	return o.build(changed)
}

// above returns a node with one input.
func (o *optimizer) above(input *node, op plan.Operator, defines ...int) *node {
	return o.build(node{op: op, inputs: []*node{input}, defines: defines})
}

// filter returns the rows of a node for which all conditions are true.
func (o *optimizer) filter(input *node, conditions ...*check.Expr) *node {
	condition := check.And(conditions...)
	if condition == nil {
		return input
	}

	return o.above(input, &plan.Filter{Condition: condition})
}

// compute adds columns to a node.
func (o *optimizer) compute(input *node, columns []int, exprs []*check.Expr) *node {
	if len(columns) == 0 {
		return input
	}

	return o.above(input, &plan.Project{Exprs: exprs}, columns...)
}

// computeOne adds a column to a node, unless the expression is one of its columns.
func (o *optimizer) computeOne(input *node, e *check.Expr) (_ *node, column *check.Expr) {
	if e.Op == check.OpColumn && input.outputs.has(e.Index) {
		return input, e
	}

	column = o.newColumn(e.Type)
	return o.compute(input, []int{column.Index}, []*check.Expr{e}), column
}

// join returns a join that defines no column.
func (o *optimizer) join(kind plan.JoinKind, left, right *node, conditions []*check.Expr) *node {
	return o.build(node{op: &plan.Join{Kind: kind, Condition: check.And(conditions...)}, inputs: []*node{left, right}})
}

func exprsOf(op plan.Operator) []*check.Expr { return (&plan.Step{Op: op}).Exprs() }

// rewritten returns a copy of an operator with other expressions.
func rewritten(op plan.Operator, replace func(*check.Expr) *check.Expr) plan.Operator {
	step := &plan.Step{Op: clone(op)}
	step.ReplaceExprs(replace)

	return step.Op
}

// clone returns an operator that shares no place for an expression with op.
func clone(op plan.Operator) plan.Operator {
	switch op := op.(type) {
	case *plan.Filter:
		return new(*op)
	case *plan.Join: // a node has no Keys
		return new(*op)
	case *plan.Project:
		return &plan.Project{Exprs: slices.Clone(op.Exprs)}
	case *plan.Explode:
		return &plan.Explode{Exprs: slices.Clone(op.Exprs), Ordinality: op.Ordinality}
	case *plan.Values:
		values := &plan.Values{}
		for _, row := range op.Rows {
			values.Rows = append(values.Rows, slices.Clone(row))
		}
		return values
	case *plan.Aggregate:
		aggregate := *op
		aggregate.GroupBy, aggregate.Calls = slices.Clone(op.GroupBy), slices.Clone(op.Calls)
		for i, call := range op.Calls {
			aggregate.Calls[i].OrderBy = slices.Clone(call.OrderBy)
		}
		return &aggregate
	case *plan.Over:
		over := &plan.Over{PartitionBy: slices.Clone(op.PartitionBy), OrderBy: slices.Clone(op.OrderBy)}
		for _, call := range op.Calls {
			call.Args = slices.Clone(call.Args)
			over.Calls = append(over.Calls, call)
		}
		return over
	}

	return op
}
