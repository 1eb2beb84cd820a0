package exec

import (
	"errors"
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/eval"
	"github.com/klamm/klamm/internal/sql/meter"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// limitedState returns a function that changes the state of a group, and charges for it. A row changes the states of all its
// windows before any of them is on disk. If a state gets too large, a push query ends, and a persistent one keeps the old state.
func (b *builder) limitedState(
	s *plan.Aggregate, a *aggregates, change func(state, input types.Row) (types.Row, error),
) func(k Key, input, state types.Row) types.Row {
	// Each update writes the whole state, so several versions of it are in the store's caches, memtables and compactions at once.
	const storedCopies = 24
	// fewWindows is how many states of a fixed size are not worth measuring.
	const fewWindows = 16

	windows := windowsPerRow(s.Window)
	if a.stateBytes > 0 && windows <= fewWindows {
		return func(_ Key, input, state types.Row) types.Row { return must(change(state, input)) }
	}
	if b.plan.Mode == plan.Persistent && b.Limits.StateBytes > 0 {
		change = b.storable(a, change)
	}

	held := 0
	return func(k Key, input, state types.Row) types.Row {
		state = must(change(state, input))
		size := types.RowSize(state)
		if size > eval.MaxRowBytes {
			panic(&meter.Abort{Err: eval.ErrRowTooLarge})
		}

		needed := storedCopies*size + windows*(size+types.RowSize(k.Values))
		b.meter.Hold(needed - held)
		held = needed

		b.meter.Check()
		return state
	}
}

// storable makes a function take back a change after which the changelog would refuse the state.
func (b *builder) storable(
	a *aggregates, change func(state, input types.Row) (types.Row, error),
) func(state, input types.Row) (types.Row, error) {
	// keyBytes is left for the key, whose size is not worth measuring for each row.
	const keyBytes = 4096
	limit := min(b.Limits.StateBytes, eval.MaxRowBytes/2) - recordOverhead - keyBytes

	return func(state, input types.Row) (types.Row, error) {
		// A value takes more bytes in memory than encoded, and a function adds little more than its input.
		if types.RowSize(state)+types.RowSize(input) < limit/2 {
			return change(state, input)
		}

		before := types.AppendRow(nil, state)
		state, err := change(state, input)
		if err != nil || len(types.AppendRow(nil, state)) <= limit {
			return state, err
		}

		err = b.drop(fmt.Errorf("a row is not aggregated, because the state of its group would have more than %d bytes; "+
			"keep fewer values, or raise max.message.bytes of the query's topics, then PAUSE and RESUME it", limit))
		if err != nil {
			return nil, err
		}
		return types.DecodeRow(before, len(a.functions))
	}
}

// droppingLarge makes a persistent query drop a row for which some expressions exceed the limit of a row.
func (b *builder) droppingLarge(in pipeline, exprs []*check.Expr) pipeline {
	if b.plan.Mode != plan.Persistent || !eval.MayBeTooLarge(exprs) {
		return in
	}

	return in.then(func(_ *taskContext, next handler) handler {
		return func(r *record) (err error) {
			returned := false
			defer func() {
				if !returned {
					err = b.dropAborted(recover())
				}
			}()

			err = next(r)
			returned = true
			return err
		}
	})
}

// dropAborted handles the panic for a row that is too large, and continues any other.
func (b *builder) dropAborted(recovered any) error {
	abort, ok := recovered.(*meter.Abort)
	if !ok || !errors.Is(abort, eval.ErrRowTooLarge) {
		panic(recovered)
	}
	return b.drop(abort.Err)
}

// windowsPerRow returns how many windows a row belongs to. w may be nil.
func windowsPerRow(w *syntax.Window) int {
	switch {
	case w != nil && w.Kind == syntax.Hopping:
		return int((w.Size + w.Advance - 1) / w.Advance)
	case w != nil && w.Kind == syntax.Counting:
		return (w.Rows + w.AdvanceRows - 1) / w.AdvanceRows
	}

	return 1
}

// fitting drops the rows that an internal topic would refuse.
func (b *builder) fitting(in pipeline) pipeline {
	if b.Limits.StateBytes == 0 {
		return in
	}

	return in.then(func(_ *taskContext, next handler) handler {
		return func(r *record) error {
			if !b.fits(r) {
				return b.dropLarge()
			}
			return next(r)
		}
	})
}

// fits reports whether an internal topic takes a row.
func (q *query) fits(r *record) bool {
	room := q.Limits.StateBytes - recordOverhead - headersSize(r.Headers)

	return types.RowSize(r.Key.Values)+types.RowSize(r.Value) <= room ||
		len(types.AppendRow(types.AppendRow(nil, r.Key.Values), r.Value)) <= room
}

func (q *query) dropLarge() error {
	return q.drop(fmt.Errorf("a row is dropped, because the query's internal topics take at most %d bytes; "+
		"raise their max.message.bytes, then PAUSE and RESUME the query", q.Limits.StateBytes))
}

// trimmed makes the largest values of a row NULL until a changelog takes it. That is for an operator that cannot drop rows.
func (b *builder) trimmed(k Key, row types.Row) types.Row {
	for range row {
		if b.fits(&record{Key: k, Value: row}) {
			break
		}

		largest := 0
		for i, v := range row {
			if types.Size(v) > types.Size(row[largest]) {
				largest = i
			}
		}
		row[largest] = b.Fail("a column of the join", fmt.Errorf("the joined row has more than %d bytes; "+
			"raise max.message.bytes of the query's internal topics, then PAUSE and RESUME it", b.Limits.StateBytes))
	}
	return row
}

// fitsChange returns a function that reports whether a row of a table can reach its aggregate with some expressions. A change has
// them twice, for the old and for the new row.
func (b *builder) fitsChange(exprs []*check.Expr) func(types.Row) bool {
	limit := (b.Limits.StateBytes - recordOverhead) / 2
	large := slices.DeleteFunc(slices.Clone(exprs), func(e *check.Expr) bool { return e.Type.HasFixedSize() })
	if limit <= 0 || len(large) == 0 {
		return func(types.Row) bool { return true }
	}

	valuesOf := projection(b.CompileAll(large))
	return func(row types.Row) bool {
		values := valuesOf(row)
		if types.RowSize(values) <= limit || len(types.AppendRow(nil, values)) <= limit {
			return true
		}

		err := b.drop(fmt.Errorf("a row is not aggregated, because its values have more than %d bytes; use smaller ones", limit))
		if err != nil {
			panic(&meter.Abort{Err: err})
		}
		return false
	}
}

// queued charges for the rows that enter a repartition topic. A push query keeps that in memory until it has processed
// the current record, which a join can turn into any number of rows.
func (b *builder) queued(in pipeline) pipeline {
	if b.plan.Mode != plan.Push {
		return b.fitting(in)
	}

	return in.apply(func(r *record) bool {
		size := 2*entrySize + types.RowSize(r.Key.Values) + types.RowSize(r.Value)
		b.meter.Hold(size)
		b.queuedBytes += size
		return true
	})
}

// releaseQueued gives back what queued has charged for the last record.
func (q *query) releaseQueued() {
	if q.queuedBytes > 0 {
		q.meter.Release(q.queuedBytes)
		q.queuedBytes = 0
	}
}
