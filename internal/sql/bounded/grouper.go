package bounded

import (
	"github.com/klamm/klamm/internal/sql/spill"
	"github.com/klamm/klamm/internal/sql/types"
)

// groupBytes is the memory of a group without its values. It includes the pointer to the group in a slice that grows, and
// what the allocator rounds up.
const groupBytes = 144

// group is a key, in one window if there are any, with the states of its aggregates.
type group struct {
	// values has the key, and then the states.
	values     types.Row
	start, end int64
	number     int // in grouper.groups
	size       int // the bytes that are charged for it
	added      int // the bytes of its inputs since then
	// forecasts has an entry for each call once one of them needs it.
	forecasts []forecast
}

// grouper is one pass of an aggregation. As in standard SQL, NULL is a key like any other.
type grouper struct {
	*aggregation
	keyTable
	// groups has the same numbers as the keys, unless there are windows.
	groups  []*group
	windows *windower // nil without windows
	// backlogs has an entry for each call.
	backlogs []backlog
}

// backlog has the arguments that a function gets later, each after the number of its group.
type backlog struct {
	// distinct is nil unless the call has DISTINCT.
	distinct *deduplicator
	// sorter is nil unless the call has ORDER BY, or its states would have grown beyond the memory.
	sorter *spill.Sorter
	row    types.Row

	sorted *spill.SortedRows
	head   types.Row // the next row of sorted, or nil
}

func (a *aggregation) newGrouper() *grouper {
	g := &grouper{aggregation: a, keyTable: newKeyTable(a.compiler.space), backlogs: make([]backlog, len(a.calls))}
	if a.op.Window != nil {
		g.windows = newWindower(g)
	}

	for i := range a.calls {
		call := &a.calls[i]
		if call.order != nil {
			g.startSorting(i)
		}
		if call.distinct {
			keyOf := func(row types.Row) types.Row { return row[:1+call.lastArg-call.first] }
			queue := func(row types.Row) error { return g.queue(i, row) }
			g.backlogs[i].distinct = newDeduplicator(g.keyTable.space, keyOf, queue)
		}
	}
	return g
}

func (g *grouper) startSorting(call int) {
	order := append(ordering{{Column: 0}}, g.calls[call].order...)
	g.backlogs[call].sorter = g.keyTable.space.NewSorter(order.appendKey, 0)
}

// previewGroups brings the groups of some rows into the cache.
func (g *grouper) previewGroups(p Preview) {
	var found [PreviewRows]types.Row
	var touched byte

	numbers := g.previewColumns(p, g.keys)
	for i, number := range numbers {
		current := g.groups[number]
		found[i] = current.values[g.keys:]
		touched += byte(current.size)
	}

	for call := range g.calls {
		for _, states := range found[:len(numbers)] {
			touched += types.Touch(states[call])
		}
	}
	g.previewed.touched += touched
}

// previewDistinct brings the keys of a call with DISTINCT into the cache.
func (g *grouper) previewDistinct(d *deduplicator, p Preview) {
	d.preview(p, func(dst []byte, row int) []byte {
		var number uint32
		if found := g.lookUp(p.appendKey(dst, row, 0, g.keys)); found != nil {
			number = *found
		}
		return p.appendKey(appendInteger(dst, int64(number)), row, g.keys, len(p.Positions))
	})
}

func (g *grouper) add(input types.Row) (err error) {
	number := g.seek(input[:g.keys])
	isNew := number < 0
	if isNew {
		if g.isClosed() {
			return g.postpone(input)
		}
		if number, err = g.insert(0); err != nil {
			return err
		}
	}

	if g.windows != nil {
		return g.windows.add(number, input)
	}
	if isNew {
		g.newGroup(input)
	}
	return g.addTo(g.groups[number], input)
}

func (g *grouper) newGroup(input types.Row) *group {
	created := &group{values: make(types.Row, g.keys+len(g.calls)), number: len(g.groups)}
	copy(created.values, input[:g.keys])
	g.groups = append(g.groups, created)
	return created
}

func (g *grouper) addTo(to *group, input types.Row) (err error) {
	states := to.values[g.keys:]
	if g.isPlain && to.size > 0 {
		for i := range states {
			call := &g.calls[i]
			if states[i], err = call.Add(states[i], input[call.first:call.lastArg]); err != nil {
				return aggregateError(err)
			}
		}
		return nil
	}

	for i := range g.calls {
		call, b := &g.calls[i], &g.backlogs[i]
		switch {
		case !call.takes(input):
		case b.distinct != nil:
			err = b.distinct.add(b.rowOf(to, input[call.first:call.end]))
		default:
			err = g.take(i, to, input[call.first:call.end])
		}
		if err != nil {
			return err
		}
	}

	if g.hasFixedSize && to.size > 0 {
		return nil
	}
	return g.measure(to, input)
}

// take adds the columns of a call without DISTINCT to a group's state, or to the backlog.
func (g *grouper) take(i int, to *group, columns types.Row) error {
	call, b := &g.calls[i], &g.backlogs[i]
	args := columns[:call.lastArg-call.first]
	if needed, err := g.foresee(i, to, args); err != nil || !needed {
		return err
	}

	if b.sorter != nil {
		return b.sorter.Add(b.rowOf(to, columns))
	}
	return g.compiler.add(call, &to.values[g.keys+i], args)
}

func (b *backlog) rowOf(to *group, columns types.Row) types.Row {
	b.row = append(append(b.row[:0], int64(to.number)), columns...)
	return b.row
}

// measure charges for a group that has got an input.
func (g *grouper) measure(changed *group, input types.Row) error {
	// Measuring takes time in proportion to the size, so it waits until the inputs could have added an eighth.
	changed.added += types.RowSize(input)
	if changed.added < changed.size/8 {
		return nil
	}

	before := changed.size
	changed.size = groupBytes + types.RowSize(changed.values) + forecastBytes*len(changed.forecasts)
	changed.added = 0
	if err := g.memory.Add(changed.size - before); err != nil {
		return err
	}

	if !g.hasFixedSize && g.windows == nil && g.memory.IsFull() {
		g.stopGrowing()
	}
	return nil
}

// stopGrowing holds back the arguments for states that grow, so that flush can complete one group at a time.
func (g *grouper) stopGrowing() {
	for i := range g.calls {
		call := &g.calls[i]

		// The only group would get all the rows back. If its state has a limit, they are best dropped or refused at once.
		isFutile := len(g.groups) == 1 && call.Keeps == nil
		if !call.hasFixedSize && g.backlogs[i].sorter == nil && !isFutile {
			g.startSorting(i)
		}
	}
}

// queue takes a row of a backlog that has passed DISTINCT.
func (g *grouper) queue(i int, row types.Row) error {
	call := &g.calls[i]
	if needed, err := g.foresee(i, g.groups[row[0].(int64)], row[1:1+call.lastArg-call.first]); err != nil || !needed {
		return err
	}

	if sorter := g.backlogs[i].sorter; sorter != nil {
		return sorter.Add(row)
	}
	return g.apply(i, row)
}

// apply adds a row of a backlog to its state.
func (g *grouper) apply(i int, row types.Row) error {
	call, to := &g.calls[i], g.groups[row[0].(int64)]
	args := row[1 : 1+call.lastArg-call.first]

	if err := g.compiler.add(call, &to.values[g.keys+i], args); err != nil || call.hasFixedSize {
		return err
	}
	return g.measure(to, args)
}

// flush gives the results, and frees the groups.
func (g *grouper) flush(next Consumer) error {
	if err := g.openBacklogs(); err != nil {
		return err
	}

	for _, current := range g.groups {
		if err := g.catchUp(current); err != nil {
			return err
		}
		if g.windows != nil {
			continue
		}

		if err := g.emit(next, g.result(current)); err != nil {
			return err
		}
		g.memory.Remove(current.size)
		current.values, current.forecasts = nil, nil
	}

	if g.windows != nil {
		if err := g.windows.flush(next); err != nil {
			return err
		}
	}

	g.groups, g.windows = nil, nil
	g.closeBacklogs()
	return nil
}

func (g *grouper) openBacklogs() (err error) {
	for _, b := range g.backlogs {
		if b.distinct == nil {
			continue
		}
		if err := b.distinct.flush(); err != nil {
			return err
		}
	}

	for i := range g.backlogs {
		b := &g.backlogs[i]
		if b.sorter == nil {
			continue
		}
		if b.sorted, err = b.sorter.Sorted(); err != nil {
			return err
		}
		if b.head, _, err = b.sorted.Next(); err != nil {
			return err
		}
	}
	return nil
}

// catchUp adds the sorted rows of a group to its states.
func (g *grouper) catchUp(current *group) (err error) {
	for i := range g.backlogs {
		b := &g.backlogs[i]
		for b.head != nil && b.head[0] == int64(current.number) {
			if err := g.apply(i, b.head); err != nil {
				return err
			}
			if b.head, _, err = b.sorted.Next(); err != nil {
				return err
			}
		}
	}
	return nil
}

func (g *grouper) closeBacklogs() {
	for _, b := range g.backlogs {
		if b.distinct != nil {
			b.distinct.close()
		}
		if b.sorted != nil {
			b.sorted.Close()
		}
		if b.sorter != nil {
			b.sorter.Close()
		}
	}
	g.backlogs = nil
}

func (g *grouper) close() {
	g.closeBacklogs()
	g.keyTable.close()
}
