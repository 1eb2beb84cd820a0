// Package optimize rewrites the plan of a pull query so that it gives the same rows with less work.
//
// The steps of a plan refer to columns by their positions, which change whenever a step moves. So the optimizer lifts
// them to nodes, in which each column has one number throughout the query, and lowers the result to steps again.
// Between the two, it
//
//   - turns correlated subqueries into joins,
//   - moves conditions towards the sources,
//   - drops the columns that nothing uses, and
//   - orders the joins by the sizes of the topics.
//
// A query that keeps running has its steps fixed by its state, so it only gets IntoKeyJoin.
package optimize

import (
	"slices"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/function"
	"github.com/klamm/klamm/internal/sql/meter"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/types"
)

// Options are what the optimizer needs besides a plan.
type Options struct {
	Functions *function.Library
	// Meter is charged for the optimizer's memory. The caller has to recover a *meter.Abort.
	Meter *meter.Meter
	// Records returns about how many records a topic has. It is only called for a query with joins.
	Records func(topic string) (int64, error)
	// View asks for the plan of a materialized view. The query must not be recursive.
	View bool
}

// optimizer holds what the passes know about one query.
type optimizer struct {
	Options

	// types has the type of each column that an expression uses.
	types []types.Type
	// bodies has each shared query after the ones that it reads.
	bodies   []*body
	hasJoins bool
	// builtins has the operator for each node of a built-in relation, with what the query needs of it.
	builtins map[*node]*plan.Rows
}

// body is a query that several nodes read.
type body struct {
	root    *node
	columns []int
	// needed has the positions in columns that any of its readers uses.
	needed set
}

// Plan replaces the steps of a pull query. It changes none of the old ones.
func Plan(p *plan.Plan, options Options) error {
	o := &optimizer{Options: options, builtins: map[*node]*plan.Rows{}}

	root, columns := newLifter(o, p.Root).lift(p.Root)
	columns = columns[:len(p.Columns)]
	if o.View {
		root = o.forView(root)
	}

	root = o.prune(o.push(root, nil), setOf(columns...))
	for _, b := range slices.Backward(o.bodies) {
		b.root = o.prune(o.push(b.root, nil), setOf(pick(b.columns, b.needed)...))
	}

	var sizes *estimator
	if o.hasJoins {
		sizes = newEstimator()
		if err := sizes.measure(p.Sources(), o.Records); err != nil {
			return err
		}

		orderer := &orderer{optimizer: o, sizes: sizes, keys: map[*node][]int{}}
		for _, b := range o.bodies {
			b.root = orderer.order(b.root)
		}
		root = orderer.order(root)
	}

	for _, b := range o.bodies {
		o.offerConditions(b.root)
	}
	o.offerConditions(root)

	// The REST API marks the key columns of a result only if it is a table.
	isTable := p.Root.Table
	p.Root = newLowerer(o, sizes).root(root, columns)
	p.Root.Table = p.Root.Table || isTable

	return nil
}

// newColumns returns the numbers of some new columns.
func (o *optimizer) newColumns(count int) []int {
	const columnBytes = 128

	o.Meter.Hold(count * columnBytes)

	columns := make([]int, count)
	for i := range columns {
		columns[i] = len(o.types)
		o.types = append(o.types, types.Type{})
	}

	return columns
}

// newColumn returns the expression for a new column.
func (o *optimizer) newColumn(t types.Type) *check.Expr {
	column := o.newColumns(1)[0]
	o.types[column] = t

	return o.column(column)
}

func (o *optimizer) column(column int) *check.Expr { return check.ColumnAt(column, o.types[column]) }

// pick returns the items at some positions.
func pick[T any](items []T, positions set) (picked []T) {
	for i, item := range items {
		if positions.has(i) {
			picked = append(picked, item)
		}
	}

	return picked
}
