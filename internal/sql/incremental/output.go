package incremental

import (
	"bytes"

	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/types"
)

// output turns the changes of the result into records.
type output struct {
	*Circuit
	decoder
	// copies counts the rows by their records, if the result has no unique key.
	copies *index
	// replaced and added are the rows of the current key, or nil.
	replaced, added []byte
}

func (c *Circuit) output(p *plan.Plan, in *flow) {
	o, input := &output{Circuit: c}, c.newChanges()
	keyColumns := p.View.Key

	if p.View.Numbered && keyColumns != nil {
		o.copies, keyColumns = c.newIndex(0, copiesPart), nil
		c.steps = append(c.steps, func() { input.drain(o.number) })
	} else {
		c.steps = append(c.steps, func() { input.drainGroups(func(change) {}, o.note, o.replace) })
	}

	var key []byte
	in.to(func(row types.Row, weight int64) {
		key = key[:0]
		for _, column := range keyColumns {
			key = types.AppendOrdered(key, row[column])
		}
		input.add(key, nil, row[:len(p.Columns)], weight)
	})
}

// encode returns nil for a row that has no record, and counts that as an error with a weight.
func (o *output) encode(row []byte, number, weight int64) (key, value []byte) {
	if row == nil {
		return nil, nil
	}

	key, value, err := o.env.Encode(o.decode(row), number)
	if err != nil {
		o.fail(err, o.decode(row), weight)
		return nil, nil
	}

	return key, value
}

func (o *output) note(c change) {
	row := &o.added
	if c.weight < 0 {
		row = &o.replaced
	}

	verify(*row == nil && (c.weight == 1 || c.weight == -1))
	*row = c.row()
}

func (o *output) replace([]byte) {
	if key, _ := o.encode(o.replaced, 1, -1); key != nil {
		o.env.State.SetResult(key, nil)
	}
	if key, value := o.encode(o.added, 1, 1); key != nil {
		o.env.State.SetResult(key, value)
	}

	o.replaced, o.added = nil, nil
}

// number adds copies of a row after its last one, or removes the last ones.
func (o *output) number(c change) {
	_, value := o.encode(c.row(), 1, c.weight)
	if value == nil {
		return
	}

	e := o.copies.find(change{data: bytes.Clone(value)})
	before, after := e.weight, sum(e.weight, c.weight)
	verify(after >= 0)
	e.weight = after
	o.copies.save(e)

	for n := min(before, after); n < max(before, after); n++ {
		key, value := o.encode(c.row(), n+1, 0)
		if c.weight < 0 {
			value = nil
		}
		o.env.State.SetResult(key, value)
	}
}
