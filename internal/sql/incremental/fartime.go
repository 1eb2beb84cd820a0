package incremental

import (
	"errors"
	"slices"

	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/types"
)

// This file counts the rows with a time that seems to come from a number in another unit. The count has the weights of the rows,
// so the notice ends when a table's rows are corrected.

// farKeysPart is the part of a table's state for Source.farKeys. The lower ones are the table's own.
const farKeysPart = 16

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

// catchWatching is catch that also reports whether an expression has given a far time. Calls may be nested.
func (c *Circuit) catchWatching(compute func()) (isFar bool, err error) {
	outer := c.sawFarTime
	c.sawFarTime = false

	err = catch(compute)
	isFar, c.sawFarTime = c.sawFarTime, outer
	return isFar, err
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

func (s *Source) hasFarTime(used types.Row) bool {
	return slices.ContainsFunc(s.times, func(i int) bool {
		ms, isRowTime := used[i].(int64)
		return isRowTime && types.IsFarTime(ms) || types.FarTimeIn(used[i]) != 0
	})
}

// noteFarKey remembers whether the table's own condition has met a far time in the row of a key. The table does not keep the rows
// that fail it, and does not test a row again to take it back.
func (s *Source) noteFarKey(key types.Row, isFar bool) {
	if !isFar && s.farKeys.limit == nil {
		return
	}

	encoded := types.AppendOrderedRow(nil, key)
	switch stored := s.farKeys.get(encoded); {
	case isFar && stored == nil:
		s.farKeys.set(encoded, nil, []byte{1})
		s.circuit.head.FarTimes++
	case !isFar && stored != nil:
		s.farKeys.set(encoded, stored, nil)
		s.circuit.head.FarTimes--
	}
}
