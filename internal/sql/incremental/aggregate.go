package incremental

import (
	"slices"
	"time"

	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/types"
	"github.com/klamm/klamm/streams"
)

// aggregation runs an Aggregate. A group is identified by the values of GROUP BY, followed by the bounds of its window or the
// index of its grouping set, if it has one. An input has those and the columns of each call. A stored group has those, the
// number of its rows, and the state of each call.
type aggregation struct {
	*Circuit
	op      *plan.Aggregate
	groupBy *columns
	windows streams.Windows
	calls   []*call
	// keys is the number of values that identify a group.
	keys      int
	input     *changes
	groups    part
	spellings spellings
	out       flow

	row, result    types.Row
	buffer         []byte
	inputs, states decoder

	// These are about the current group.
	group  types.Row
	count  int64
	stored []byte
}

func (c *Circuit) aggregate(s *plan.Step, op *plan.Aggregate, in *flow) *flow {
	a := &aggregation{
		Circuit:   c,
		op:        op,
		groupBy:   c.columns(op.GroupBy...),
		keys:      len(op.GroupBy),
		input:     c.inputOf(s),
		groups:    c.newPart(s.State.ID, 1),
		spellings: spellings{index: c.newIndex(s.State.ID, 2+len(op.Calls))},
	}
	if op.Sets != nil {
		a.keys++
	}
	if op.Window != nil {
		a.keys += 2
		a.windows = c.env.Windows(op.Window)
	}

	width := a.keys
	for i, described := range op.Calls {
		a.calls = append(a.calls, c.newCall(s.State, i, described, width))
		width = a.calls[i].end
	}
	a.row = make(types.Row, width)

	in.to(a.collect)
	c.steps = append(c.steps, a.step)
	return &a.out
}

func (a *aggregation) collect(row types.Row, weight int64) {
	compute := func() {
		copy(a.row, a.groupBy.of(row))
		for _, call := range a.calls {
			call.compute(a.row, row)
		}
	}
	if !a.try(row, weight, compute) {
		return
	}

	add := func() {
		a.buffer = types.AppendOrderedRow(a.buffer[:0], a.row[:a.keys])
		a.input.add(a.buffer, nil, a.row, weight)
	}

	switch {
	case a.op.Sets != nil:
		for i, set := range a.op.Sets {
			clear(a.row[:a.keys])
			for _, key := range set {
				a.row[key] = a.groupBy.values[key]
			}
			a.row[a.keys-1] = int32(i)
			add()
		}
	case a.op.Window == nil:
		add()
	case row[plan.RowTime] != nil:
		for start, end := range a.windows.Containing(time.UnixMilli(row[plan.RowTime].(int64))) {
			a.row[a.keys-2], a.row[a.keys-1] = start.UnixMilli(), end.UnixMilli()
			add()
		}
	}
}

func (a *aggregation) step() {
	if a.isFirstStep() {
		a.emitEmptyTotals()
	}

	a.input.drainGroups(a.begin, a.add, a.end)
}

func (a *aggregation) emitEmptyTotals() {
	for i := range max(len(a.op.Sets), 1) {
		a.startGroup(nil)
		if a.op.Sets != nil {
			a.group[a.keys-1] = int32(i)
		}
		a.emit(1)
	}
}

func (a *aggregation) startGroup(keys types.Row) {
	width := a.keys + 1 + len(a.calls)
	a.group = slices.Grow(a.group[:0], width)[:width]
	clear(a.group)
	copy(a.group, keys)
	a.count = 0
}

func (a *aggregation) begin(first change) {
	a.stored = a.groups.get(first.key())
	if a.stored == nil {
		a.startGroup(a.inputs.decode(first.row())[:a.keys])
	} else {
		a.group = a.states.decode(a.stored)
		a.count = a.group[a.keys].(int64)
	}

	a.emit(-1)
}

func (a *aggregation) stateOf(call int) *any { return &a.group[a.keys+1+call] }

func (a *aggregation) add(c change) {
	a.count = sum(a.count, c.weight)
	verify(a.count >= 0)

	input := a.inputs.decode(c.row())
	a.spellings.count(c, input[:a.keys])
	for i, call := range a.calls {
		call.add(c.key(), a.stateOf(i), input, c.weight)
	}
}

func (a *aggregation) end(key []byte) {
	for i, call := range a.calls {
		call.finish(key, a.stateOf(i))
	}

	if row := a.spellings.first(key, a.group[:a.keys]); row != nil {
		copy(a.group, decode(row))
	}

	if a.count == 0 {
		clear(a.group[a.keys:])
		a.groups.set(key, a.stored, nil)
	} else {
		a.group[a.keys] = a.count
		a.buffer = types.AppendRow(a.buffer[:0], a.group)
		a.groups.set(key, a.stored, a.buffer)
	}

	a.emit(1)
}

// isTotal reports whether the current group has a row even when it is empty.
func (a *aggregation) isTotal() bool {
	return a.keys == 0 || a.op.Sets != nil && len(a.op.Sets[a.group[a.keys-1].(int32)]) == 0
}

// emit gives the row of the current group.
func (a *aggregation) emit(weight int64) {
	if a.count == 0 && !a.isTotal() {
		return
	}

	named := len(a.op.GroupBy)
	a.result = append(a.result[:0], a.group[:named]...)
	for i, call := range a.calls {
		value, ok := call.result(*a.stateOf(i), weight)
		if !ok {
			return
		}
		a.result = append(a.result, value)
	}

	if a.op.Window == nil {
		a.result = append(a.result, int64(0), int64(0))
	}
	a.result = append(a.result, a.group[named:a.keys]...)
	a.out.emit(a.result, weight)
}
