package bounded

import (
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/spill"
	"github.com/klamm/klamm/internal/sql/types"
)

// over is a compiled Over. It appends the keys and the arguments to each row, sorts the rows, and then computes the
// functions for one partition at a time.
type over struct {
	*compiler
	width                int // of the input
	partitionBy, orderBy ordering
	calls                []windowCall
	out                  types.Row
}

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

func (c *compiler) over(op *plan.Over, input *plan.Step) source {
	o := &over{compiler: c, width: input.Width, out: make(types.Row, input.Width+len(op.Calls))}

	columns := inputColumns{offset: input.Width}
	for _, e := range op.PartitionBy {
		o.partitionBy = append(o.partitionBy, plan.Order{Column: columns.add(e)})
	}

	var sortKeys []*check.Expr
	sortKeys, o.orderBy = orderingOf(op.OrderBy, columns.end())
	columns.add(sortKeys...)

	for _, call := range op.Calls {
		o.calls = append(o.calls, c.addWindowCall(&columns, call))
	}

	rows := compute(input.Width, c.compileColumns(&columns), c.compile(input))
	if order := slices.Concat(o.partitionBy, o.orderBy); len(order) > 0 {
		rows = c.sort(&plan.Sort{Order: order}, nil, rows)
	}

	if !slices.ContainsFunc(o.calls, windowCall.needsPartition) {
		return func(next Consumer) error { return o.rank(rows, next) }
	}
	return func(next Consumer) error { return o.run(rows, next) }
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

// rank runs functions that need only the row before, so that a partition can be larger than the memory.
func (o *over) rank(in source, next Consumer) error {
	var previous types.Row
	var at position

	return in(func(row types.Row) error {
		switch {
		case previous == nil || o.partitionBy.compare(previous, row) != 0:
			at = position{}
		case o.orderBy.compare(previous, row) != 0:
			at = position{row: at.row + 1, group: at.group + 1, firstPeer: at.row + 1}
		default:
			at.row++
		}
		previous = append(slices.Grow(previous[:0], 1), row...)

		copy(o.out, row[:o.width])
		for i, call := range o.calls {
			o.out[o.width+i] = at.rank(call.function)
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

func (o *over) run(in source, next Consumer) error {
	p := &partition{over: o, memory: o.space.NewHolder()}
	defer p.memory.Release()

	err := in(func(row types.Row) error {
		if len(p.rows) > 0 && o.partitionBy.compare(p.rows[0], row) != 0 {
			if err := p.flush(next); err != nil {
				return err
			}
		}
		return p.add(row)
	})
	if err != nil {
		return err
	}
	return p.flush(next)
}

// partition has the rows of one partition in order.
type partition struct {
	*over
	memory spill.Holder
	rows   []types.Row
	// groups has the first row of each group of peers, and in flush also the number of rows.
	groups []int
}

func (p *partition) add(row types.Row) error {
	if len(p.rows) == 0 || p.orderBy.compare(p.rows[len(p.rows)-1], row) != 0 {
		p.groups = append(p.groups, len(p.rows))
	}

	p.rows = append(p.rows, slices.Clone(row))
	if err := p.memory.Add(spill.RowBytes(row)); err != nil {
		return fmt.Errorf("each partition of a window function must fit in memory: %w", err)
	}
	return nil
}

// flush gives the results, and empties the partition.
func (p *partition) flush(next Consumer) (err error) {
	p.groups = append(p.groups, len(p.rows))

	folders := make([]folder, len(p.calls))
	for i := range folders {
		folders[i] = folder{partition: p, call: &p.calls[i].aggregate}
	}

	var at position
	for ; at.row < len(p.rows); at.row++ {
		if at.row == p.groups[at.group+1] {
			at.group++
			at.firstPeer = at.row
		}

		copy(p.out, p.rows[at.row][:p.width])
		for i := range p.calls {
			if p.out[p.width+i], err = p.value(&p.calls[i], &folders[i], at); err != nil {
				return err
			}
		}
		if err := p.emit(next, p.out); err != nil {
			return err
		}
	}

	clear(p.rows)
	p.rows, p.groups = p.rows[:0], p.groups[:0]
	p.memory.Release()
	return nil
}

func (p *partition) value(call *windowCall, f *folder, at position) (any, error) {
	args := p.rows[at.row][call.first:call.end]

	switch call.function {
	case "":
		return f.result(p.frame(call, at))
	case plan.RowNumber, plan.Rank, plan.DenseRank:
		return at.rank(call.function), nil
	case plan.PercentRank:
		return float64(at.firstPeer) / float64(max(len(p.rows)-1, 1)), nil
	case plan.CumeDist:
		return float64(p.groups[at.group+1]) / float64(len(p.rows)), nil
	case plan.Ntile:
		return ntile(args[0], at.row, len(p.rows))
	case plan.Lag, plan.Lead:
		return p.shifted(call, args, at.row), nil
	case plan.FirstValue:
		return p.nth(call, p.frame(call, at), 0), nil
	case plan.LastValue:
		frame := p.frame(call, at)
		return p.nth(call, frame, int64(frame.rows()-1)), nil
	case plan.NthValue:
		n, ok := types.Int(args[1])
		if ok && n < 1 {
			return nil, errNotPositive("nth_value")
		}
		return p.nth(call, p.frame(call, at), n-1), nil
	}
	return nil, fmt.Errorf("the window function %s is unknown", call.function)
}

func errNotPositive(function string) error {
	return fmt.Errorf("argument of %s must be greater than zero", function)
}

// ntile divides rows into buckets whose sizes differ by at most one. The larger ones come first.
func ntile(buckets any, row, rows int) (any, error) {
	n, ok := types.Int(buckets)
	if !ok {
		return nil, nil
	}
	if n < 1 {
		return nil, errNotPositive("ntile")
	}

	count := int(min(n, int64(rows)))
	size, larger := rows/count, rows%count
	if row < larger*(size+1) {
		return int32(row/(size+1) + 1), nil
	}
	return int32((row-larger)/size + 1), nil
}

// shifted returns the result of LAG or LEAD.
func (p *partition) shifted(call *windowCall, args types.Row, row int) any {
	distance := int64(1)
	if len(args) > 1 {
		var ok bool
		if distance, ok = types.Int(args[1]); !ok {
			return nil
		}
	}

	rows := int64(len(p.rows))
	distance = min(max(distance, -rows), rows)
	if call.function == plan.Lag {
		distance = -distance
	}

	if other := int64(row) + distance; other >= 0 && other < rows {
		return p.rows[other][call.first]
	}
	if len(args) > 2 {
		return args[2]
	}
	return nil
}

// nth returns the first argument for a row of a frame, counted from 0. It is NULL if there is no such row.
func (p *partition) nth(call *windowCall, f frame, n int64) any {
	for _, s := range f {
		if n >= 0 && n < int64(s.rows()) {
			return p.rows[s.start+int(n)][call.first]
		}
		n -= int64(s.rows())
	}
	return nil
}
