package optimize

import (
	"slices"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// lowerer turns nodes into steps.
type lowerer struct {
	*optimizer
	sizes *estimator // nil for a query without joins

	shared map[*body]*plan.Step
	// slots has the slot of each column that an enclosing dependent join binds.
	slots    map[int]int
	nextSlot int
}

// lowered is a step, with the column at each position of its rows.
type lowered struct {
	*plan.Step
	columns []int
}

func newLowerer(o *optimizer, sizes *estimator) *lowerer {
	return &lowerer{optimizer: o, sizes: sizes, shared: map[*body]*plan.Step{}, slots: map[int]int{}}
}

func newStep(op plan.Operator, columns []int, inputs ...*plan.Step) lowered {
	return lowered{&plan.Step{Op: op, Inputs: inputs, Width: len(columns)}, columns}
}

// root returns a step whose rows begin with some columns.
func (l *lowerer) root(n *node, columns []int) *plan.Step {
	out := l.lower(n, extended(nil, columns))

	if isOrdering(n) && slices.Equal(out.columns[:min(len(columns), out.Width)], columns) {
		return out.Step
	}

	return l.arranged(out, columns).Step
}

// isOrdering reports whether a node is one of the last steps of a query, which may leave its keys in the rows.
func isOrdering(n *node) bool {
	return is[*plan.Sort](n) || is[*plan.Limit](n) || is[*plan.Distinct](n)
}

// extended returns columns followed by the ones in more that they lack.
func extended(columns, more []int) []int {
	seen := setOf(columns...)
	columns = slices.Clip(columns)

	for _, column := range more {
		if !seen.has(column) {
			seen.add(column)
			columns = append(columns, column)
		}
	}

	return columns
}

// neededFrom returns the columns of an input that are wanted from its node, or that the node uses.
func neededFrom(input *node, wanted []int, uses set) []int {
	own := slices.DeleteFunc(slices.Clone(wanted), func(column int) bool { return !input.outputs.has(column) })
	return extended(own, uses.common(input.outputs))
}

// exactly returns a step with some columns and no others.
func (l *lowerer) exactly(n *node, columns []int) lowered {
	return l.arranged(l.lower(n, extended(nil, columns)), columns)
}

func (l *lowerer) arranged(in lowered, columns []int) lowered {
	if slices.Equal(in.columns, columns) {
		return in
	}

	return l.project(in, columns, nil)
}

func (l *lowerer) project(in lowered, columns []int, computed definitions) lowered {
	place := l.placed(in.columns)
	exprs := mapped(columns, func(column int) *check.Expr { return place(computed.inline(l.column(column))) })

	return newStep(&plan.Project{Exprs: exprs}, columns, in.Step)
}

// positions returns a function that finds a column in a row, or returns -1.
func positions(columns []int) func(column int) int {
	after := make(map[int]int, len(columns))
	for i, column := range columns {
		after[column] = i + 1
	}

	return func(column int) int { return after[column] - 1 }
}

// placed returns a function that rewrites an expression, which may be nil, for a row with some columns.
func (l *lowerer) placed(columns []int) func(*check.Expr) *check.Expr {
	position := positions(columns)

	return func(e *check.Expr) *check.Expr {
		if e == nil {
			return nil
		}

		return e.Rewrite(func(e *check.Expr) *check.Expr {
			if e.Op != check.OpColumn {
				return nil
			}

			placed := *e
			if placed.Index = position(e.Index); placed.Index >= 0 {
				return &placed
			}

			slot, isBound := l.slots[e.Index]
			if !isBound {
				panic("optimize: an expression uses a column that its input lacks")
			}
			placed.Op, placed.Index = check.OpOuter, slot
			return &placed
		})
	}
}

// lower returns a step whose rows have at least the wanted columns. Where it can choose, they come first.
func (l *lowerer) lower(n *node, wanted []int) lowered {
	l.Meter.Check()

	out := l.lowerOperator(n, wanted)
	if l.sizes != nil {
		out.Estimate = l.sizes.rows(n)
	}

	return out
}

func (l *lowerer) lowerOperator(n *node, wanted []int) lowered {
	switch op := n.op.(type) {
	case *plan.Read:
		return lowerRead(n, *op, setOf(wanted...))
	case *plan.Rows:
		return newStep(l.builtins[n], n.defines)
	case *plan.Values, *plan.Previous, *plan.Clock:
		return newStep(rewritten(op, l.placed(nil)), n.defines)
	case *plan.Shared:
		return l.lowerShared(n)
	case *plan.Join:
		return l.lowerJoin(n, op, wanted)
	case *plan.Union, *plan.Intersect, *plan.Except, *plan.Recursive:
		out := newStep(op, n.defines)
		for i, in := range n.inputs {
			out.Inputs = append(out.Inputs, l.exactly(in, n.sources[i]).Step)
		}
		return out
	}

	return l.lowerUnary(n, wanted)
}

func (l *lowerer) lowerUnary(n *node, wanted []int) lowered {
	input := n.inputs[0]
	needed := neededFrom(input, wanted, n.uses)

	switch op := n.op.(type) {
	case *plan.Project:
		return l.project(l.lower(input, needed), wanted, definitionsOf(n.defines, op.Exprs))
	case *plan.Filter:
		return l.lowerFilter(op, l.lower(input, needed))
	case *plan.Aggregate:
		needed = extended(slices.Concat(n.sources...), needed)
		in := l.lower(input, needed)
		if op.Window != nil && in.columns[plan.RowTime] != needed[0] {
			in = l.arranged(in, needed)
		}

		out := newStep(rewritten(op, l.placed(in.columns)), n.defines, in.Step)
		out.Table = op.Window == nil || op.Window.Kind != syntax.Counting
		return out
	}

	// The other operators keep or copy whole rows, so their input has nothing to spare.
	in := l.lower(input, needed)
	if !is[*plan.Limit](n) || !isOrdering(input) {
		in = l.arranged(in, needed)
	}
	needed = in.columns
	position := positions(needed)

	op := rewritten(n.op, l.placed(needed))
	switch numbered := op.(type) {
	case *plan.Sort:
		op = sortAt(numbered, position)
	case *plan.Distinct:
		on := extended(nil, numbered.On)
		op = &plan.Distinct{}
		if len(on) < len(needed) {
			op = &plan.Distinct{On: mapped(on, position)}
		}
	}

	return newStep(op, slices.Concat(needed, n.defines), in.Step)
}

func lowerRead(n *node, read plan.Read, wanted set) lowered {
	read.Used = nil
	for i, column := range n.defines {
		if wanted.has(column) {
			read.Used = append(read.Used, i)
		} else if i >= plan.FirstColumn {
			read.Star = false // the * was in an inner query, and does not reach the result
		}
	}

	step := *n.step
	step.Op = &read
	return lowered{&step, n.defines}
}

func (l *lowerer) lowerFilter(op *plan.Filter, in lowered) lowered {
	condition := l.placed(in.columns)(op.Condition)

	if aggregate, ok := in.Op.(*plan.Aggregate); ok && aggregate.Having == nil {
		aggregate.Having = condition
		return in
	}

	return newStep(&plan.Filter{Condition: condition}, in.columns, in.Step)
}

func (l *lowerer) lowerShared(n *node) lowered {
	b := n.body
	if l.shared[b] == nil {
		l.shared[b] = l.exactly(b.root, pick(b.columns, b.needed)).Step
	}

	id := slices.Index(l.bodies, b) + 1
	return newStep(&plan.Shared{ID: id}, pick(n.defines, b.needed), l.shared[b])
}
