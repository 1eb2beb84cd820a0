package incremental

import (
	"encoding/binary"

	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/types"
)

// setOperator runs Distinct, Intersect and Except. It keeps each row with how often each input has it.
type setOperator struct {
	op   plan.Operator
	rows part
	out  flow
	decoder

	// These are about the current row.
	stored, row    []byte
	before, counts [2]int64
	buffer         []byte
}

func (c *Circuit) setOperator(s *plan.Step, inputs []*flow) *flow {
	o := &setOperator{op: s.Op, rows: c.newPart(s.State.ID, 1)}

	var key []byte
	input := c.newChanges()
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
}

func (o *setOperator) end(key []byte) {
	if weight := o.copies(o.counts) - o.copies(o.before); weight != 0 {
		o.out.emit(o.decode(o.row), weight)
	}

	if o.counts == [2]int64{} {
		o.rows.set(key, o.stored, nil)
		return
	}

	o.buffer = binary.AppendVarint(binary.AppendVarint(o.buffer[:0], o.counts[0]), o.counts[1])
	o.buffer = append(o.buffer, o.row...)
	o.rows.set(key, o.stored, o.buffer)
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
