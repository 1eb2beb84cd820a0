package bounded

import (
	"bytes"
	"slices"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/spill"
	"github.com/klamm/klamm/internal/sql/types"
)

// over is a compiled Over. It sorts the rows, and then computes the functions for one partition at a time.
//
// It computes from each row of the input the values of PARTITION BY and ORDER BY, the columns of the calls, and the columns
// that it has to pass on. The first two become the key of the sort, and all later steps see only the rest.
type over struct {
	*compiler
	width int // of the input
	// passed has the columns of the input that the consumer reads. Their values begin at the column firstPassed.
	passed      []int
	firstPassed int
	// partitionBy and orderBy apply to the computed row. Its first keyColumns columns are dropped afterwards.
	partitionBy, orderBy ordering
	keyColumns           int
	// rangeBy is the ORDER BY of a frame whose bounds are values.
	rangeBy plan.Order
	calls   []windowCall
	out     types.Row
	ranks   types.Slab[int64]
}

// boundary is how a sorted row differs from the one before it.
type boundary byte

const (
	samePeers boundary = iota
	newPeers
	newPartition
)

// sortedSource passes rows in the order of an over.
type sortedSource = func(next func(types.Row, boundary) error) error

// windowCall is a compiled call.
type windowCall struct {
	function  plan.WindowFunction
	aggregate aggregateCall // if function is empty
	// The arguments of a window function are the columns from first to before end.
	first, end int
	frame      plan.Frame
	// startValue and endValue are the columns with the bounds of a RangeFrame that have a Value.
	startValue, endValue int
}

func (c *compiler) over(op *plan.Over, input *plan.Step, wanted columnSet) source {
	o := &over{compiler: c, width: input.Width, out: make(types.Row, input.Width+len(op.Calls))}

	var columns inputColumns
	for _, e := range op.PartitionBy {
		o.partitionBy = append(o.partitionBy, plan.Order{Column: columns.add(e)})
	}

	var sortKeys []*check.Expr
	sortKeys, o.orderBy = orderingOf(op.OrderBy, columns.end())
	columns.add(sortKeys...)

	o.keyColumns = columns.end()
	if slices.ContainsFunc(op.Calls, hasValueBound) {
		o.keyColumns = len(op.PartitionBy)
		o.rangeBy = o.orderBy[0]
		o.rangeBy.Column = 0
	}

	columns.offset = -o.keyColumns
	for _, call := range op.Calls {
		o.calls = append(o.calls, c.addWindowCall(&columns, call))
	}

	o.passed, o.firstPassed = wanted.between(0, input.Width), columns.end()
	computed := append(c.compileColumns(&columns), copiesOf(o.passed)...)
	rows := o.sorted(compute(0, computed, c.compileFor(input, wanted.with(columns.exprs...))))

	if !slices.ContainsFunc(o.calls, windowCall.needsPartition) {
		return func(next Consumer) error { return o.rank(rows, next) }
	}
	return func(next Consumer) error { return o.run(rows, next) }
}

func hasValueBound(call plan.WindowCall) bool {
	return call.Frame.Start.Value != nil || call.Frame.End.Value != nil
}

func (c *compiler) addWindowCall(columns *inputColumns, call plan.WindowCall) windowCall {
	w := windowCall{function: call.Function, frame: call.Frame}
	if call.Function == "" {
		w.aggregate = c.addCall(columns, call.Aggregate)
	}

	w.first = columns.add(call.Args...)
	w.end = columns.end()
	if e := call.Frame.Start.Value; e != nil {
		w.startValue = columns.add(e)
	}
	if e := call.Frame.End.Value; e != nil {
		w.endValue = columns.add(e)
	}
	return w
}

func (w windowCall) needsPartition() bool {
	return w.function != plan.RowNumber && w.function != plan.Rank && w.function != plan.DenseRank
}

// sorted sorts the computed rows. It finds the boundaries by comparing the bytes of their keys.
func (o *over) sorted(in source) sortedSource {
	if len(o.partitionBy)+len(o.orderBy) == 0 {
		return unsorted(in)
	}

	return func(next func(types.Row, boundary) error) error {
		sorter := o.space.NewSorter(nil, 0)
		defer sorter.Close()

		// The last column of a sorted row says how many bytes of its key are the partition's.
		var key []byte
		var kept types.Row
		err := in(func(row types.Row) error {
			key = o.partitionBy.appendKey(key[:0], row)
			kept = append(append(kept[:0], row[o.keyColumns:]...), int64(len(key)))
			key = o.orderBy.appendKey(key, row)
			return sorter.AddKeyed(key, kept)
		})
		if err != nil {
			return err
		}

		rows, err := sorter.Sorted()
		if err != nil {
			return err
		}

		var previous []byte
		return spill.Drain(rows, func(row types.Row) error {
			key, last := rows.Key(), len(row)-1

			at := samePeers
			switch {
			case len(previous) == 0 || !bytes.HasPrefix(previous, key[:row[last].(int64)]):
				at = newPartition
			case !bytes.Equal(previous, key):
				at = newPeers
			}

			previous = append(previous[:0], key...)
			return next(row[:last], at)
		})
	}
}

// unsorted passes all rows as peers in one partition.
func unsorted(in source) sortedSource {
	return func(next func(types.Row, boundary) error) error {
		at := newPartition
		return in(func(row types.Row) error {
			err := next(row, at)
			at = samePeers
			return err
		})
	}
}

// pass begins the result for a row.
func (o *over) pass(row types.Row) {
	for i, column := range o.passed {
		o.out[column] = row[o.firstPassed+i]
	}
}

// rank runs functions that need only the row before, so that a partition can be larger than the memory.
func (o *over) rank(in sortedSource, next Consumer) error {
	var at position

	return in(func(row types.Row, b boundary) error {
		switch b {
		case newPartition:
			at = position{}
		case newPeers:
			at = position{row: at.row + 1, group: at.group + 1, firstPeer: at.row + 1}
		default:
			at.row++
		}

		o.pass(row)
		for i := range o.calls {
			o.out[o.width+i] = o.ranks.Box(at.rank(o.calls[i].function))
		}
		return next(o.out)
	})
}

// position is where a row is in its partition. All numbers count from 0.
type position struct{ row, group, firstPeer int }

func (p position) rank(f plan.WindowFunction) int64 {
	switch f {
	case plan.Rank:
		return int64(p.firstPeer + 1)
	case plan.DenseRank:
		return int64(p.group + 1)
	}
	return int64(p.row + 1)
}

func (o *over) run(in sortedSource, next Consumer) error {
	p := &partition{over: o, memory: o.space.NewHolder(), folders: make([]folder, len(o.calls))}
	defer p.memory.Release()

	err := in(func(row types.Row, b boundary) error {
		if b == newPartition {
			if err := p.flush(next); err != nil {
				return err
			}
		}
		return p.add(row, b)
	})
	if err != nil {
		return err
	}
	return p.flush(next)
}
