package jdbc

import (
	"context"
	"database/sql"
	"errors"
	"slices"

	"github.com/klamm/klamm/internal/connector/database"
)

// maxPasses limits how often the rows that conflict with others are tried.
const maxPasses = 16

// oneByOne finds the bad rows of a batch, and writes the others. A row that conflicts with another key's waits for the
// rest of the batch, because the change that makes room for it may be in another partition.
func (w *writer) oneByOne(ctx context.Context, tx *sql.Tx, rows []row) error {
	for pass := 0; pass < maxPasses && mayReorder(rows); pass++ {
		before := len(rows)

		var err error
		if rows, err = w.passOverConflicts(ctx, tx, rows); err != nil {
			return err
		}
		if len(rows) == before {
			break
		}
	}

	for len(rows) > 0 {
		n, err := w.tryRun(ctx, tx, rows)
		if err != nil {
			return err
		}
		if n > 0 {
			rows = rows[n:]
			continue
		}

		r := rows[0]
		rows = rows[1:]

		reason, err := w.try(ctx, tx, r)
		if err != nil {
			return err
		}

		if isMisfit(reason) {
			return r.wrap(errors.Unwrap(reason))
		}
		w.refuse(r, reason)
	}
	return nil
}

// mayReorder reports whether only the order within each key decides what the tables hold in the end.
func mayReorder(rows []row) bool {
	return !slices.ContainsFunc(rows, func(r row) bool {
		if r.refusal != nil {
			return false
		}
		return r.operation == opTruncate || r.options.insertMode == opInsert || !r.options.checksKeys()
	})
}

// passOverConflicts writes the rows that it can, and returns those that still wait, in their order.
func (w *writer) passOverConflicts(ctx context.Context, tx *sql.Tx, rows []row) ([]row, error) {
	waiting := map[string][]int{}
	for i := 0; i < len(rows); i++ {
		r := rows[i]
		if r.refusal != nil {
			w.refuse(r, r.refusal)
			continue
		}

		if len(waiting) == 0 {
			n, err := w.tryRun(ctx, tx, rows[i:])
			if err != nil {
				return nil, err
			}
			if n > 0 {
				i += n - 1
				continue
			}
		}

		// A change may overtake only those that it replaces. A row that leaves its key passes their values on.
		id := r.foldedIdentity()
		holdsUp := func(j int) bool {
			return r.leavesKey() || rows[j].identity() != r.identity() || !rows[j].isReplacedBy(r)
		}
		if slices.ContainsFunc(waiting[id], holdsUp) {
			waiting[id] = append(waiting[id], i)
			continue
		}

		switch reason, err := w.try(ctx, tx, r); {
		case err != nil:
			return nil, err
		case reason == nil:
			delete(waiting, id)
		case isConflict(reason), r.whole != nil && len(waiting) > 0: // its values may come from a row that waits
			waiting[id] = append(waiting[id], i)
		default:
			w.refuse(r, reason)
		}
	}

	var rest []row
	for i, r := range rows {
		if len(waiting) > 0 && r.refusal == nil && slices.Contains(waiting[r.foldedIdentity()], i) {
			rest = append(rest, r)
		}
	}
	return rest, nil
}

// tryRun inserts or upserts several of the first rows with one statement, and returns how many. If it returns 0, the
// first row has to be tried on its own. A run is as long as the streak, so runs double after a bad row, and halve
// towards the next one.
func (w *writer) tryRun(ctx context.Context, tx *sql.Tx, rows []row) (int, error) {
	first := rows[0]
	if first.refusal != nil || first.operation != opInsert && first.operation != opUpsert {
		return 0, nil
	}

	// A foreign key is checked at the end of a statement, so the length of a run would decide whether a row finds its
	// parent.
	if slices.ContainsFunc(first.fields, func(f field) bool { return f.Related }) {
		return 0, nil
	}

	for w.streak > 1 {
		n := w.batchLength(rows[:min(len(rows), w.streak)])
		if n == 1 {
			break
		}

		switch reason, err := w.applyOrUndo(ctx, tx, rows[:n]); {
		case err != nil:
			return 0, first.wrap(err)
		case reason == nil:
			return n, nil
		}
	}
	return 0, nil
}

// applyOrUndo writes rows inside a savepoint, so that the transaction outlives a refusal.
func (w *writer) applyOrUndo(ctx context.Context, tx *sql.Tx, rows []row) (reason, err error) {
	if _, err := tx.ExecContext(ctx, "SAVEPOINT attempt"); err != nil {
		return nil, err
	}

	differences := len(w.differences)
	w.streak += len(rows)
	if err = w.apply(ctx, tx, rows); w.isBadRow(err) {
		reason = rows[0].refusedFor(err)
		w.differences = w.differences[:differences]
		w.streak = len(rows) / 2
		_, err = tx.ExecContext(ctx, "ROLLBACK TO SAVEPOINT attempt")
	}

	if err == nil {
		_, err = tx.ExecContext(ctx, "RELEASE SAVEPOINT attempt")
	}
	return reason, err
}

// try writes one row, or returns the reason why it is bad.
func (w *writer) try(ctx context.Context, tx *sql.Tx, r row) (reason, err error) {
	if r.refusal != nil {
		return r.refusal, nil
	}

	reason, err = w.applyOrUndo(ctx, tx, []row{r})
	if err != nil || !database.IsPolicyRefusal(reason) || w.checkedPolicies[r.layout] {
		return reason, r.wrap(err)
	}

	// Policies that refuse every row are a missing right. They may have changed since the refusal, so only one after the check
	// counts: somebody who enables row-level security creates the first policy a moment later.
	if err := w.checkPolicies(ctx, tx, r); err != nil {
		return nil, err
	}
	return w.try(ctx, tx, r)
}

func (w *writer) checkPolicies(ctx context.Context, tx *sql.Tx, r row) error {
	mode := r.operation
	if r.whole != nil { // it may take any statement
		mode = opUpsert
	}

	if w.checkedPolicies == nil {
		w.checkedPolicies = map[*layout]bool{}
	}
	w.checkedPolicies[r.layout] = true
	return w.db.CheckPolicies(ctx, tx, r.table, mode)
}
