package optimize

import (
	"slices"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/plan"
)

// offerConditions tells the built-in relations below a node which of their rows the query can use, so that they need
// not build the others. It only reads what push has left above them.
func (o *optimizer) offerConditions(n *node) {
	for _, in := range n.inputs {
		o.offerConditions(in)
	}

	switch op := n.op.(type) {
	case *plan.Rows:
		o.builtins[n] = new(*op)
	case *plan.Filter:
		o.offerFilter(n.inputs[0], op.Condition)
	case *plan.Join:
		if len(o.builtins) > 0 {
			o.offerKeys(op, n.inputs[0], n.inputs[1])
		}
	}
}

func (o *optimizer) offerFilter(n *node, condition *check.Expr) {
	rows := o.builtins[n]
	if rows == nil {
		return
	}

	own := definitions{}
	for position, column := range n.defines {
		own[column] = check.ColumnAt(position, o.types[column])
	}

	outer := columnsOf(condition).without(n.outputs)
	for _, e := range conjuncts(condition) {
		if !e.IsVolatile() && !mentions(e, outer) {
			rows.Conditions = append(rows.Conditions, own.inline(e))
		}
	}
}

func (o *optimizer) offerKeys(join *plan.Join, left, right *node) {
	dropsLeft, dropsRight := dropsUnmatched(join.Kind)

	for _, key := range withKeys(*join, left.outputs, right.outputs).Keys {
		a, b := o.builtinColumn(left, key.Left), o.builtinColumn(right, key.Right)
		if key.Nulls != plan.NullsDiffer || a.Rows == nil || b.Rows == nil {
			continue
		}

		if dropsLeft {
			a.Rows.Matches = append(a.Rows.Matches, plan.Match{Column: a.Column, Other: b})
		}
		if dropsRight {
			b.Rows.Matches = append(b.Rows.Matches, plan.Match{Column: b.Column, Other: a})
		}
	}
}

// builtinColumn returns the column whose value, or else NULL, an expression has in each row of a node. It is zero if
// no built-in relation has one.
func (o *optimizer) builtinColumn(n *node, e *check.Expr) plan.RowsColumn {
	if e.Op != check.OpColumn {
		return plan.RowsColumn{}
	}
	if position := slices.Index(n.defines, e.Index); position >= 0 {
		return plan.RowsColumn{Rows: o.builtins[n], Column: position}
	}

	switch n.op.(type) {
	case *plan.Filter, *plan.Project, *plan.Join:
		for _, in := range n.inputs {
			if in.outputs.has(e.Index) {
				return o.builtinColumn(in, e)
			}
		}
	}

	return plan.RowsColumn{}
}
