package plan

import (
	"slices"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// LatestFirst reports whether an order of a step's rows has a time that descends. Of rows that tie, the last to arrive then
// comes first: times are too coarse to tell them apart, and that one is the latest.
func (s *Step) LatestFirst(order []SortKey) bool {
	return slices.ContainsFunc(order, func(key SortKey) bool { return key.Descending && s.isTime(key.Expr) })
}

// isTime reports whether an expression on a step's rows is a TIMESTAMP, or the time of their records.
func (s *Step) isTime(e *check.Expr) bool {
	return e.Type.Kind == types.KindTimestamp || e.Op == check.OpColumn && s.hasTimeAt(e.Index)
}

func (s *Step) hasTimeAt(column int) bool {
	switch op := s.Op.(type) {
	case *Read:
		return column == RowTime || op.Source.TimeColumn != "" && column == op.Source.Index(op.Source.TimeColumn)
	case *Project:
		return s.Inputs[0].isTime(op.Exprs[column])
	case *Union:
		return slices.ContainsFunc(s.Inputs, func(in *Step) bool { return in.hasTimeAt(column) })
	case *Filter, *Explode, *Rekey, *KeyJoin: // their rows begin with those of their inputs
		for _, in := range s.Inputs {
			if column < in.Width {
				return in.hasTimeAt(column)
			}
			column -= in.Width
		}
	}
	return false
}

// breakTies makes a pull query number the rows of a stream as a query that keeps running does.
func (o *Over) breakTies(input *Step) {
	for Is[*Filter](input) {
		input = input.Inputs[0]
	}

	read, isRead := input.Op.(*Read)
	seesPeers := slices.ContainsFunc(o.Calls, func(c WindowCall) bool { return c.Function != RowNumber })
	if isRead && read.Source.Kind == syntax.Stream && !seesPeers && input.LatestFirst(o.OrderBy) {
		o.OrderBy = append(o.OrderBy, SortKey{Expr: check.ColumnAt(RowOffset, types.Of(types.KindBigInt)), Descending: true})
	}
}
