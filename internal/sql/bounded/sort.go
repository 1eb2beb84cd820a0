package bounded

import (
	"math"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/types"
)

func (c *compiler) sortStep(op *plan.Sort, input *plan.Step) source {
	var cutoff *Cutoff
	if !c.repeats { // otherwise the rows of the source are kept for the next time
		cutoff = cutoffOf(op, input)
	}

	c.cutoff = cutoff
	in := c.compile(input)
	c.cutoff = nil

	return c.sort(op, cutoff, in)
}

// sort keeps a cutoff up to date, unless that is nil.
func (c *compiler) sort(op *plan.Sort, cutoff *Cutoff, in source) source {
	return func(next Consumer) error {
		sorter := c.space.NewSorter(ordering(op.Order).appendKey, int(min(op.Top, math.MaxInt)))
		defer sorter.Close()
		if cutoff != nil {
			cutoff.sorter = sorter
		}

		if err := in(sorter.Add); err != nil {
			return err
		}
		return sorter.Each(next)
	}
}

// ordering sorts rows by some of their columns.
type ordering []plan.Order

// orderingOf returns the expressions of some keys, and the ordering of rows that have their values from a column on.
func orderingOf(keys []plan.SortKey, first int) (exprs []*check.Expr, o ordering) {
	for i, key := range keys {
		exprs = append(exprs, key.Expr)
		o = append(o, plan.Order{Column: first + i, Descending: key.Descending, NullsFirst: key.NullsFirst})
	}
	return exprs, o
}

// appendKey is a spill.KeyFunc.
func (o ordering) appendKey(dst []byte, row types.Row) []byte {
	for _, by := range o {
		switch v := row[by.Column]; {
		case v == nil && by.NullsFirst, v != nil && by.Descending:
			dst = types.AppendReversed(dst, v)
		default:
			dst = types.AppendOrdered(dst, v)
		}
	}
	return dst
}

func compareBy(by plan.Order, x, y any) int {
	reversed := by.Descending
	if x == nil || y == nil {
		reversed = by.NullsFirst
	}

	if reversed {
		return types.Compare(y, x)
	}
	return types.Compare(x, y)
}
