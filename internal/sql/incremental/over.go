package incremental

import (
	"bytes"

	"github.com/klamm/klamm/internal/sql/bounded"
	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/types"
)

// partitions keeps the rows of an Over by partition, and computes the functions for a whole one.
type partitions struct {
	*Circuit
	decoder
	rows *index
	out  flow
	// key identifies the current partition.
	key []byte
	run func(types.Row, int64) bool
}

// over takes back all results of a partition that changes, and gives the new ones, unless it knows a cheaper way. Those that are
// the same cancel out in the next operator.
func (c *Circuit) over(s *plan.Step, op *plan.Over, in *flow) *flow {
	if s.State.Ranking != "" {
		return c.top(s, op, in)
	}

	p := &partitions{Circuit: c, rows: c.newIndex(s.State.ID, 1)}
	p.run = c.pullOperator(s, &p.out, p.read)
	input := c.partitioned(s, op.PartitionBy, nil, in)

	if o := c.newSliding(s, op, p); o != nil {
		c.steps = append(c.steps, func() { o.step(input) })
	} else {
		c.steps = append(c.steps, func() { p.step(input) })
	}

	return &p.out
}

func (p *partitions) step(input *changes) {
	begin := func(first change) {
		p.key = first.key()
		p.emitAll(-1)
	}

	input.drainGroups(begin, func(c change) { p.rows.add(c) }, func([]byte) { p.emitAll(1) })
}

// emitAll gives the results of the current partition, and reports false if it has an error.
func (p *partitions) emitAll(weight int64) bool { return p.run(nil, weight) }

func (p *partitions) read(next bounded.Consumer) (err error) {
	p.rows.scan(p.key, func(e *entry) bool {
		row := p.decode(e.row)
		for n := int64(0); n < e.weight && err == nil; n++ {
			err = next(row)
		}
		return err == nil
	})

	return err
}

// partitioned collects the input of a step by some keys, and in an order.
func (c *Circuit) partitioned(s *plan.Step, keys []*check.Expr, order []plan.SortKey, in *flow) *changes {
	var key, place []byte
	input := c.inputOf(s)
	keyColumns, orderColumns := c.columns(keys...), c.columns(exprsOf(order)...)

	in.to(func(row types.Row, weight int64) {
		compute := func() {
			key = types.AppendOrderedRow(key[:0], keyColumns.of(row))
			place = appendOrder(place[:0], order, orderColumns.of(row))
		}
		if c.try(row, weight, compute) {
			input.add(key, place, row, weight)
		}
	})

	return input
}

func (c *Circuit) distinctOn(s *plan.Step, op *plan.Distinct, in *flow) *flow {
	over := &plan.Over{}
	for _, column := range op.On {
		over.PartitionBy = append(over.PartitionBy, check.ColumnAt(column, types.Type{}))
	}

	return c.top(s, over, in)
}

// top is an Over that only ranks, and whose first rows alone are needed. It keeps each partition in order, and reads those.
type top struct {
	*plan.State
	calls []plan.WindowCall
	rows  *index
	out   flow

	ranks ranker
	decoder
	result types.Row
}

func (c *Circuit) top(s *plan.Step, op *plan.Over, in *flow) *flow {
	t := &top{State: s.State, calls: op.Calls, rows: c.newIndex(s.State.ID, 1)}

	begin := func(first change) { t.emit(first.key(), -1) }
	end := func(key []byte) { t.emit(key, 1) }

	input := c.partitioned(s, op.PartitionBy, op.OrderBy, in)
	c.steps = append(c.steps, func() { input.drainGroups(begin, t.add, end) })
	return &t.out
}

func (t *top) add(c change) {
	if !t.AddsOnly {
		t.rows.add(c)
		return
	}

	// A row that loses even among the new ones need not be stored.
	verify(c.weight > 0)
	t.ranks.next(c.order())
	if t.ranks.of(t.Ranking) <= t.Top {
		t.rows.add(c)
	}
}

// emit gives the first rows of a partition.
func (t *top) emit(key []byte, weight int64) {
	t.ranks.reset()
	defer t.ranks.reset()

	t.rows.scan(key, func(e *entry) bool {
		for n := range e.weight {
			t.ranks.next(t.rows.orderOf(e, key))
			if t.ranks.of(t.Ranking) > t.Top {
				return t.dropLosers(e, n)
			}

			t.result = append(t.result[:0], t.decode(e.row)...)
			for _, call := range t.calls {
				t.result = append(t.result, t.ranks.of(call.Function))
			}
			t.out.emit(t.result, weight)
		}
		return true
	})
}

// dropLosers keeps only some copies of a row if the others can never win, and reports whether it does.
func (t *top) dropLosers(e *entry, winners int64) bool {
	if t.AddsOnly {
		e.weight = winners
		t.rows.save(e)
	}

	return t.AddsOnly
}

// ranker numbers the rows of a partition.
type ranker struct {
	row, rank, denseRank int64
	order                []byte // of the last row
}

func (r *ranker) reset() { *r = ranker{order: r.order} }

func (r *ranker) next(order []byte) {
	r.row++
	if r.row == 1 || !bytes.Equal(order, r.order) {
		r.rank = r.row
		r.denseRank++
		r.order = append(r.order[:0], order...)
	}
}

func (r *ranker) of(f plan.WindowFunction) int64 {
	switch f {
	case plan.Rank:
		return r.rank
	case plan.DenseRank:
		return r.denseRank
	}

	return r.row
}
