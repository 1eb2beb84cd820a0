package exec

import (
	"cmp"
	"fmt"
	"slices"
	"sort"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/meter"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/types"
	"github.com/klamm/klamm/streams"
)

// maxTopBytes limits the rows of one partition of a plan.Top, whose ties have no other limit.
const maxTopBytes = 4 << 20

// ranking runs a plan.Top. An entry is a row's sort keys followed by its kept columns. The state of a partition is a
// row of entries in order, or without an order a row with the number of rows that have passed.
type ranking struct {
	*builder
	*plan.Top
	width int // of the results
	// latestFirst puts a new row before those that it ties with.
	latestFirst bool
}

func (b *builder) top(s *plan.Step, op *plan.Top, in pipeline) pipeline {
	t := &ranking{builder: b, Top: op, width: s.Width, latestFirst: s.Inputs[0].LatestFirst(op.OrderBy)}
	if op.OfClosed {
		return t.ofClosed(s, in)
	}

	name, keys, rows := streams.As(s.Name), streams.Keys(keysOf(plan.Partitioning{})), streams.Values(rowsOf(0))
	entries := b.queued(t.entries(in)).stream().Repartition(name, keys, rows)

	if op.Window != nil {
		return t.whenClosed(entries.GroupByKey(keys), name, rows)
	}

	update := t.replace
	if op.OrderBy == nil {
		update = t.admit
	} else if b.plan.KeepsVersions() {
		entries = inTimeOrder(s, entries)
	}

	store := streams.NewStore[Key, types.Row](b.b, s.Name, keys, rows)
	return pipelineOf(streams.ProcessValues(entries, func(c *taskContext) streams.Processor[Key, types.Row] {
		states := store.In(c)
		latestBefore := c.TrackTime(s.Name)
		return func(r record) error {
			latest := latestBefore(r.Time)
			state, _ := states.Get(r.Key)
			if changed := update(c, r, state); changed != nil {
				states.Put(r.Key, changed)
			} else if r.Time.Before(latest) { // it may have had a place until a later row came
				c.MissedUpdate(latest)
			}
			return nil
		}
	}, streams.Stores(store)))
}

// entries turns rows into entries with the keys of their partitions.
func (t *ranking) entries(in pipeline) pipeline {
	var exprs []*check.Expr
	for _, key := range t.OrderBy {
		exprs = append(exprs, key.Expr)
	}

	keyOf, orderOf := projection(t.CompileAll(t.PartitionBy)), projection(t.CompileAll(exprs))
	var entry types.Row

	return t.droppingLarge(in, slices.Concat(t.PartitionBy, exprs)).apply(func(r *record) bool {
		if r.NullValue {
			return false
		}

		entry = append(entry[:0], orderOf(r.Value)...)
		for _, column := range t.Kept {
			entry = append(entry, r.Value[column])
		}
		entry = append(entry, nil) // an empty row could pass for a null value

		r.Key.Values, r.NullKey = keyOf(r.Value), false
		if !t.OfClosed { // a windowRanker has to see where a window ends
			r.Key.Start, r.Key.End = 0, 0
		}
		r.Value = entry

		// The windows of a key stay in one task, so that the rows of each close the one before.
		for i := range t.Bounds {
			r.Key.Values[i] = nil
		}

		return true
	})
}

// admit passes a row on unless its partition is full. It returns the new state, or nil.
func (t *ranking) admit(c *taskContext, r record, state types.Row) types.Row {
	number := int64(1)
	if state != nil {
		number += state[0].(int64)
	}
	if number > int64(t.Count) {
		return nil
	}

	r.Value = t.row(r.Value, number, number)
	r.NullKey = len(t.PartitionBy) == 0
	c.Forward(r)

	return types.Row{number}
}

// replace puts a row in its place, and passes on the places that change. It returns the new state, or nil.
func (t *ranking) replace(c *taskContext, r record, state types.Row) types.Row {
	changed, first := t.insert(r.Key, state, r.Value)
	if first < 0 {
		return nil
	}

	t.forward(c, r, changed, first)
	for i := len(changed); i < len(state); i++ { // rows that tied for the last rank have lost it
		c.Forward(record{Key: t.key(r.Key, i), NullValue: true, Time: r.Time})
	}

	return changed
}

// whenClosed passes on the rows of each partition when its window closes.
func (t *ranking) whenClosed(groups streams.Grouped[Key, types.Row], options ...streams.Option) pipeline {
	add := func(k Key, entry, state types.Row) types.Row {
		state, _ = t.insert(k, state, entry)
		return state
	}

	windows := hoppingWindows(t.Window).Grace(*t.Window.Grace).Final()
	closed := streams.AggregateWindows(streams.Window(groups, windows), add, options...).ToStream()
	states := streams.Map(closed, func(k streams.Windowed[Key], state types.Row) (Key, types.Row) {
		key := slices.Clone(k.Key.Values)
		for i, bound := range t.Bounds {
			key[i] = k.Start.UnixMilli()
			if bound == plan.WindowEndKey {
				key[i] = k.End.UnixMilli()
			}
		}

		return Key{Values: key}, state
	})

	return pipelineOf(streams.ProcessValues(states, func(c *taskContext) streams.Processor[Key, types.Row] {
		return func(r record) error {
			t.forward(c, r, r.Value, 0)
			return nil
		}
	}))
}

// insert returns a state with another entry, and its index. If the entry is not among the first, it returns the old
// state and -1.
func (t *ranking) insert(k Key, state, entry types.Row) (_ types.Row, index int) {
	index = sort.Search(len(state), func(i int) bool {
		order := t.compare(state[i].(types.Row), entry)
		return order > 0 || order == 0 && t.latestFirst
	})
	if index >= t.Count && (!t.Ties || t.compare(state[index-1].(types.Row), entry) != 0) {
		return state, -1
	}

	changed := slices.Insert(slices.Clone(state), index, any(slices.Clone(entry)))

	end := min(t.Count, len(changed))
	for t.Ties && end < len(changed) && t.compare(changed[end].(types.Row), changed[end-1].(types.Row)) == 0 {
		end++
	}

	changed = changed[:end]
	if index >= end || !t.hasRoom(k, changed) {
		return state, -1
	}

	return changed, index
}

// hasRoom reports whether a state can be stored. Otherwise a persistent query drops the row, and a push query ends.
func (t *ranking) hasRoom(k Key, state types.Row) bool {
	if types.RowSize(state) <= maxTopBytes && (t.Limits.StateBytes == 0 || t.fits(&record{Key: k, Value: state})) {
		return true
	}

	err := fmt.Errorf("a row is not ranked, because the rows of its partition would have more than %d bytes; "+
		"keep fewer rows or columns", min(cmp.Or(t.Limits.StateBytes, maxTopBytes), maxTopBytes))
	if t.plan.Mode == plan.Persistent {
		err = t.drop(err)
	}
	if err != nil {
		panic(&meter.Abort{Err: err})
	}

	return false
}

// compare orders two entries.
func (t *ranking) compare(a, b types.Row) int {
	for i, key := range t.OrderBy {
		x, y := a[i], b[i]

		order := types.Compare(x, y)
		if hasNull := x == nil || y == nil; hasNull && key.NullsFirst || !hasNull && key.Descending {
			order = -order
		}
		if order != 0 {
			return order
		}
	}

	return 0
}

// forward passes on the entries of a state from an index on, with the time of the record that has caused that.
func (t *ranking) forward(c *taskContext, cause record, state types.Row, first int) {
	rank := int64(1)
	for i, entry := range state {
		if i > 0 && t.compare(state[i-1].(types.Row), entry.(types.Row)) != 0 {
			rank = int64(i + 1)
		}
		if i >= first {
			c.Forward(record{Key: t.key(cause.Key, i), Value: t.row(entry.(types.Row), int64(i+1), rank), Time: cause.Time})
		}
	}
}

// key returns the key of the result at an index in a partition.
func (t *ranking) key(partition Key, index int) Key {
	if !t.HasNumberInKey() {
		return partition
	}

	return Key{Values: append(slices.Clip(partition.Values), int64(index+1))}
}

func (t *ranking) row(entry types.Row, number, rank int64) types.Row {
	row := make(types.Row, t.width)
	for i, column := range t.Kept {
		row[column] = entry[len(t.OrderBy)+i]
	}
	row[t.width-2], row[t.width-1] = number, rank

	return row
}
