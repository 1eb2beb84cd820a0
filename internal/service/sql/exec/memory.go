package exec

import (
	"github.com/klamm/klamm/internal/service/sql/eval"
	"github.com/klamm/klamm/internal/service/sql/meter"
	"github.com/klamm/klamm/internal/service/sql/plan"
	"github.com/klamm/klamm/internal/service/sql/syntax"
	"github.com/klamm/klamm/internal/service/sql/types"
)

// stateLimit returns a function that charges for the state of a group, and ends the query if that is too large. A row changes the
// states of all its windows before any of them is on disk.
func (b *builder) stateLimit(s *plan.Step, a *aggregates) func(k Key, state types.Row) types.Row {
	// Each update writes the whole state, so several versions of it are in the store's caches, memtables and compactions at once.
	const storedCopies = 24
	// fewWindows is how many states of a fixed size are not worth measuring.
	const fewWindows = 16

	windows := windowsPerRow(s.Window)
	if a.stateBytes > 0 && windows <= fewWindows {
		return func(_ Key, state types.Row) types.Row { return state }
	}

	held := 0
	return func(k Key, state types.Row) types.Row {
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

// queued charges for the rows that enter a repartition topic. A push query keeps that in memory until it has processed
// the current record, which a join can turn into any number of rows.
func (b *builder) queued(in pipeline) pipeline {
	if b.plan.Mode != plan.Push {
		return in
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
