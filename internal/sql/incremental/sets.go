package incremental

import (
	"bytes"
	"encoding/binary"

	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/types"
)

// setOperator runs Distinct, Intersect and Except. It keeps each row with how often each input has it.
type setOperator struct {
	op        plan.Operator
	rows      part
	spellings spellings
	out       flow
	decoder

	// These are about the current row.
	stored, row    []byte
	before, counts [2]int64
	buffer         []byte
}

func (c *Circuit) setOperator(s *plan.Step, inputs []*flow) *flow {
	o := &setOperator{op: s.Op, rows: c.newPart(s.State.ID, 1), spellings: spellings{index: c.newIndex(s.State.ID, 2)}}

	var key []byte
	input := c.inputOf(s)
	for i, in := range inputs {
		in.to(func(row types.Row, weight int64) {
			key = types.AppendOrderedRow(key[:0], row)
			input.add(key, []byte{byte(i)}, row, weight)
		})
	}

	c.steps = append(c.steps, func() { input.drainGroups(o.begin, o.add, o.end) })
	return &o.out
}

func (o *setOperator) begin(c change) {
	o.stored = o.rows.get(c.key())
	o.before, o.row = [2]int64{}, c.row()

	// Equal rows can be spelled differently, and the one that was given has to be taken back.
	if r := fields(o.stored); r != nil {
		o.before = [2]int64{r.int(), r.int()}
		o.row = r
	}

	o.counts = o.before
}

func (o *setOperator) add(c change) {
	count := &o.counts[c.order()[0]]
	*count = sum(*count, c.weight)
	verify(*count >= 0)

	o.spellings.count(c, o.decode(c.row()))
}

func (o *setOperator) end(key []byte) {
	given := o.copies(o.before)
	if row := o.spellings.first(key, o.decode(o.row)); row != nil && !bytes.Equal(row, o.row) {
		o.emit(-given)
		o.row, given = row, 0
	}
	o.emit(o.copies(o.counts) - given)

	if o.counts == [2]int64{} {
		o.rows.set(key, o.stored, nil)
		return
	}

	o.buffer = binary.AppendVarint(binary.AppendVarint(o.buffer[:0], o.counts[0]), o.counts[1])
	o.buffer = append(o.buffer, o.row...)
	o.rows.set(key, o.stored, o.buffer)
}

func (o *setOperator) emit(weight int64) {
	if weight != 0 {
		o.out.emit(o.decode(o.row), weight)
	}
}

// copies returns how often the result has a row.
func (o *setOperator) copies(counts [2]int64) int64 {
	left, right := counts[0], counts[1]

	switch op := o.op.(type) {
	case *plan.Intersect:
		if op.All {
			return min(left, right)
		}
		return min(left, right, 1)
	case *plan.Except:
		if !op.All {
			left = min(left, 1)
		}
		return max(left-right, 0)
	}

	return min(left, 1)
}
