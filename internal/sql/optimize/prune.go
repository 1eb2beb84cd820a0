package optimize

import "github.com/klamm/klamm/internal/sql/plan"

// prune returns a node that computes no more than it takes to give some columns.
func (o *optimizer) prune(n *node, needed set) *node {
	if o.View {
		n = o.asSemiJoin(n, needed)
	}

	var positions set
	for i, column := range n.defines {
		if needed.has(column) {
			positions.add(i)
		}
	}

	pruned := *n
	switch op := n.op.(type) {
	case *plan.Shared:
		n.body.needed = n.body.needed.union(positions)
		return n
	case *plan.Project:
		if positions == nil {
			return o.prune(n.inputs[0], needed)
		}
		pruned.op, pruned.defines = &plan.Project{Exprs: pick(op.Exprs, positions)}, pick(n.defines, positions)
	case *plan.Over:
		if positions == nil {
			return o.prune(n.inputs[0], needed)
		}

		over := *op
		over.Calls = pick(op.Calls, positions)
		pruned.op, pruned.defines = &over, pick(n.defines, positions)
	case *plan.Aggregate:
		pruned.op, pruned.defines = pruneCalls(op, n.defines, needed)
	case *plan.Union:
		pruned.defines = pick(n.defines, positions)
		pruned.sources = mapped(n.sources, func(columns []int) []int { return pick(columns, positions) })
	case *plan.Join:
		if op.Kind == plan.MarkJoin && positions == nil {
			return o.prune(n.inputs[0], needed)
		}
	}

	// From right to left, because the right input of a join may need columns of the left one.
	needed = needed.union(usesOf(&pruned))
	pruned.inputs = make([]*node, len(n.inputs))
	for i := len(n.inputs) - 1; i >= 0; i-- {
		pruned.inputs[i] = o.prune(n.inputs[i], needed)
		needed = needed.union(pruned.inputs[i].free)
	}

	return o.build(pruned)
}

// pruneCalls returns an Aggregate without the calls whose results are not needed, and its columns.
func pruneCalls(op *plan.Aggregate, columns []int, needed set) (_ *plan.Aggregate, kept []int) {
	aggregate := *op
	aggregate.Calls = nil

	for i, column := range columns {
		call := i - len(op.GroupBy)
		switch {
		case call < 0 || call >= len(op.Calls):
		case needed.has(column):
			aggregate.Calls = append(aggregate.Calls, op.Calls[call])
		default:
			continue
		}
		kept = append(kept, column)
	}

	return &aggregate, kept
}
