package incremental

import (
	"errors"

	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/types"
)

// This file counts the rows with a time that seems to come from a number in another unit. The count has the weights of the rows,
// so the notice ends when those of a table are corrected.

// watchFarTimes makes the expressions set sawFarTime.
func (c *Circuit) watchFarTimes() {
	next := c.env.Compiler.OnWarning
	c.env.Compiler.OnWarning = func(err error) {
		c.sawFarTime = c.sawFarTime || errors.Is(err, types.ErrFarTime)
		if next != nil {
			next(err)
		}
	}
}

// catchCounting is catch that counts a row if an expression gives it a far time. Calls may be nested.
func (c *Circuit) catchCounting(weight int64, compute func()) error {
	outer := c.sawFarTime
	c.sawFarTime = false

	err := catch(compute)
	if c.sawFarTime {
		c.head.FarTimes += weight
	}

	c.sawFarTime = outer
	return err
}

// timeColumns returns the positions in Used that can have a far time.
func timeColumns(op *plan.Read) (positions []int) {
	for i, column := range op.Used {
		isTime := column >= plan.FirstColumn && op.Source.Columns[column-plan.FirstColumn].Type.Has(types.KindTimestamp)
		if !op.Source.Materialized && (isTime || column == plan.RowTime && op.Source.TimeColumn != "") {
			positions = append(positions, i)
		}
	}

	return positions
}

func (s *Source) countFarTime(used types.Row, weight int64) {
	for _, i := range s.times {
		if ms, isRowTime := used[i].(int64); isRowTime && types.IsFarTime(ms) || types.FarTimeIn(used[i]) != 0 {
			s.circuit.head.FarTimes += weight
			return
		}
	}
}
