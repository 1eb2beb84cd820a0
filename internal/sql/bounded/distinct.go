package bounded

import (
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/spill"
	"github.com/klamm/klamm/internal/sql/types"
)

func (c *compiler) distinct(op *plan.Distinct, input *plan.Step) source {
	keyOf := func(row types.Row) types.Row { return row }
	if op.On != nil {
		key := make(types.Row, len(op.On))
		keyOf = func(row types.Row) types.Row {
			for i, column := range op.On {
				key[i] = row[column]
			}
			return key
		}
	}

	previewer := Previewer{Columns: op.On, target: new(previewTarget)}
	if op.On == nil {
		previewer.Columns = columnSet(nil).between(0, input.Width)
	}
	in := c.compileFor(input, nil, previewer)

	return func(next Consumer) error {
		d := newDeduplicator(c.space, keyOf, next)
		defer d.close()

		show := func(p Preview) { d.previewColumns(p, len(p.Positions)) }
		if err := previewer.target.during(in, show)(d.add); err != nil {
			return err
		}
		return d.flush()
	}
}

// deduplicator passes on the first row of each key, in order. It does so at once until its memory is full.
type deduplicator struct {
	keyTable
	keyOf func(types.Row) types.Row
	next  Consumer
	// A postponed row has its number in an extra column, which restores the order.
	postponed int64
	numbered  types.Row
}

func newDeduplicator(space *spill.Space, keyOf func(types.Row) types.Row, next Consumer) *deduplicator {
	return &deduplicator{keyTable: newKeyTable(space), keyOf: keyOf, next: next}
}

func (d *deduplicator) add(row types.Row) error {
	if d.seek(d.keyOf(row)) >= 0 {
		return nil
	}

	if d.isClosed() {
		d.postponed++
		d.numbered = append(append(d.numbered[:0], row...), d.postponed)
		return d.postpone(d.numbered)
	}

	if _, err := d.insert(0); err != nil {
		return err
	}
	return d.next(row)
}

// flush passes on the rows that add has postponed.
func (d *deduplicator) flush() error {
	sorter := d.space.NewSorter(ordering{{Column: len(d.numbered) - 1}}.appendKey, 0)
	defer sorter.Close()

	if err := d.finish(func(in source) error { return d.pass(in, sorter) }); err != nil {
		return err
	}
	return sorter.Each(func(row types.Row) error { return d.next(row[:len(row)-1]) })
}

// pass adds the first numbered row of each key to a sorter.
func (d *deduplicator) pass(in source, sorter *spill.Sorter) error {
	t := newKeyTable(d.space)
	defer t.close()

	err := in(func(row types.Row) error {
		if t.seek(d.keyOf(row[:len(row)-1])) >= 0 {
			return nil
		}
		if t.isClosed() {
			return t.postpone(row)
		}

		if _, err := t.insert(0); err != nil {
			return err
		}
		return sorter.Add(row)
	})
	if err != nil {
		return err
	}
	return t.finish(func(in source) error { return d.pass(in, sorter) })
}
