package optimize

import (
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// rowOrder is the order in which a pull query has the rows of a node, as far as that is known.
type rowOrder struct {
	keys []plan.Order
	// isSorted says that the query has asked for the first keys. The others come from the sources.
	isSorted bool
}

// withoutOrder returns a node without Sort and Limit. Each operator that depends on the order of its input states it instead.
func (o *optimizer) withoutOrder(n *node) (*node, rowOrder) {
	var order rowOrder
	inputs := make([]*node, len(n.inputs))
	for i, in := range slices.Backward(n.inputs) {
		inputs[i], order = o.withoutOrder(in)
	}
	n = o.with(n, inputs...)

	switch op := n.op.(type) {
	case *plan.Read:
		return n, rowOrder{keys: o.orderOfSource(n, op.Source)}
	case *plan.Sort:
		return inputs[0], rowOrder{keys: slices.Concat(op.Order, order.keys), isSorted: true}
	case *plan.Limit:
		return o.numberEach(inputs[0], nil, order.keys, op), order
	case *plan.Distinct:
		if order.isSorted {
			return o.numberEach(inputs[0], mapped(op.On, o.column), order.keys, &plan.Limit{Count: 1}), order
		}
	case *plan.Explode:
		return o.explodeInOrder(n, op, order)
	case *plan.Aggregate:
		return o.aggregateInOrder(n, order), rowOrder{}
	case *plan.Over:
		over := *op
		if !slices.ContainsFunc(op.Calls, seesPeers) {
			over.OrderBy = slices.Concat(op.OrderBy, o.sortKeys(order.keys))
		}
		return o.above(inputs[0], &over, n.defines...), order
	case *plan.Filter, *plan.Project:
		return n, order
	case *plan.Join:
		if order.isSorted || !n.passesOn(1) || op.Kind == plan.SingleJoin {
			return n, order
		}
	}

	return n, rowOrder{}
}

func (o *optimizer) orderOfSource(n *node, source *plan.Source) (keys []plan.Order) {
	positions := []int{plan.RowPartition, plan.RowOffset}
	if source.Kind == syntax.Table {
		_, positions = source.Part(plan.KeyRole)
	}

	scope := source.Scope("")
	for _, position := range positions {
		o.types[n.defines[position]] = scope[position].Type
		keys = append(keys, plan.Order{Column: n.defines[position]})
	}

	return keys
}

func (o *optimizer) explodeInOrder(n *node, op *plan.Explode, order rowOrder) (*node, rowOrder) {
	if !op.Ordinality {
		numbered := &plan.Explode{Exprs: op.Exprs, Ordinality: true}
		n = o.above(n.inputs[0], numbered, slices.Concat(n.defines, o.newColumns(1))...)
	}

	ordinality := n.defines[len(n.defines)-1]
	o.types[ordinality] = types.Of(types.KindBigInt)
	order.keys = append(slices.Clip(order.keys), plan.Order{Column: ordinality})
	return n, order
}

func (o *optimizer) aggregateInOrder(n *node, order rowOrder) *node {
	op := clone(n.op).(*plan.Aggregate)
	for i, call := range op.Calls {
		name := call.Expr.Name
		collects := strings.HasSuffix(name, "_AGG") || strings.HasPrefix(name, "COLLECT_")
		if (collects || strings.HasSuffix(name, "_BY_OFFSET")) && !call.Expr.Distinct {
			op.Calls[i].OrderBy = slices.Concat(call.OrderBy, o.sortKeys(order.keys))
		}
	}

	return o.withOperator(n, op, n.inputs...)
}

// seesPeers reports whether a further sort key could change more of a call's results than the order of ties does.
func seesPeers(call plan.WindowCall) bool {
	switch call.Function {
	case plan.RowNumber, plan.Ntile, plan.Lag, plan.Lead:
		return false
	case plan.Rank, plan.DenseRank, plan.PercentRank, plan.CumeDist:
		return true
	}

	return call.Frame.Unit != plan.RowsFrame || call.Frame.Exclude > plan.ExcludeCurrentRow
}
