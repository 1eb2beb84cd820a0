package bounded

import (
	"slices"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/spill"
	"github.com/klamm/klamm/internal/sql/types"
)

// Cutoff tells a scan which rows can no longer be among the first of a sort, so that it need not build them.
type Cutoff struct {
	// Order is the first key of the sort, as a column of the source.
	plan.Order

	column int // of that key in the sorter's rows
	sorter *spill.Sorter
}

// Limit returns the value beyond which no row is needed, if there is one yet. It only ever gets stricter. Only the
// query's own goroutine may call it.
func (c *Cutoff) Limit() (limit any, exists bool) {
	last := c.sorter.Cutoff()
	if last == nil {
		return nil, false
	}
	return last[c.column], true
}

// IsBeyond reports whether a row of the source comes after a limit. Any goroutine may call it.
func (c *Cutoff) IsBeyond(row types.Row, limit any) bool {
	return compareBy(c.Order, row[c.Column], limit) > 0
}

// cutoffOf returns nil unless a sort keeps only its first rows, and gets the columns of a source as they are. An
// expression in between could fail for a row, which the user has to learn.
func cutoffOf(op *plan.Sort, input *plan.Step) *Cutoff {
	if op.Top == 0 || len(op.Order) == 0 {
		return nil
	}

	c := &Cutoff{Order: op.Order[0], column: op.Order[0].Column}
	isComputed := func(e *check.Expr) bool { return e.Op != check.OpColumn }

	for plan.Is[*plan.Project](input) {
		exprs := input.Op.(*plan.Project).Exprs
		if slices.ContainsFunc(exprs, isComputed) {
			return nil
		}
		c.Column, input = exprs[c.Column].Index, input.Inputs[0]
	}

	if plan.Is[*plan.Filter](input) {
		input = input.Inputs[0]
	}
	if !plan.Is[*plan.Read](input) {
		return nil
	}
	return c
}
