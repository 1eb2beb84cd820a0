package jdbc

import (
	"context"
	"database/sql"
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/connector/database"
)

// maxEntangled limits the rows among which the search tries combinations.
const maxEntangled = 32

// withoutViolations writes a batch whose commit has failed. It finds the rows that violate a deferred constraint in a trial
// that it rolls back, and then writes the others in their order.
func (w *writer) withoutViolations(ctx context.Context, tx *sql.Tx, rows []row) error {
	s, err := w.newSearch(ctx, tx, rows)
	if err != nil {
		return err
	}

	before := w.moves.Clone()
	if err := s.exec(ctx, "SAVEPOINT trial"); err != nil {
		return err
	}
	if err := s.run(ctx); err != nil {
		return err
	}
	if err := s.exec(ctx, "ROLLBACK TO SAVEPOINT trial"); err != nil {
		return err
	}

	w.moves = before
	w.differences = nil
	return w.oneByOne(ctx, tx, s.marked())
}

// strictlyInOrder treats deferred constraints as immediate ones. It is the last resort, for a batch in which the order of
// the trial has hidden a violation.
func (w *writer) strictlyInOrder(ctx context.Context, tx *sql.Tx, rows []row) error {
	s, err := w.newSearch(ctx, tx, rows)
	if err == nil {
		err = s.pass(ctx)
	}
	if err != nil {
		return err
	}

	for i, r := range rows {
		if isMisfit(s.reasons[i]) {
			return r.wrap(s.reasons[i])
		}
		w.refuse(r, r.refusal)
		w.refuse(r, r.refusedFor(s.reasons[i]))
	}
	return nil
}

// violationSearch writes as many rows of a batch as the deferred constraints allow. The database reports only the first
// violation, and not its row, so the search checks the constraints after each row.
type violationSearch struct {
	*writer
	tx    *sql.Tx
	check database.DeferredCheck
	rows  []row

	// waiting has the indexes of the rows that are not written, in order, and reasons says why each has failed on its own.
	waiting []int
	reasons map[int]error
	// deferred has the rows whose last reason came from the check.
	deferred map[int]bool
}

func (w *writer) newSearch(ctx context.Context, tx *sql.Tx, rows []row) (*violationSearch, error) {
	check, err := w.db.CheckDeferred(ctx, tx)
	s := &violationSearch{writer: w, tx: tx, check: check, rows: rows, reasons: map[int]error{}, deferred: map[int]bool{}}

	for i, r := range rows {
		if r.refusal == nil {
			s.waiting = append(s.waiting, i)
		}
	}
	return s, w.db.Wrap("check the deferred constraints", err)
}

// run repeats its passes while they help, because a row may come before its parent.
func (s *violationSearch) run(ctx context.Context) error {
	for len(s.waiting) > 0 {
		before := len(s.waiting)
		if err := s.pass(ctx); err != nil {
			return err
		}
		if len(s.waiting) < before {
			continue
		}

		if found, err := s.untangle(ctx); err != nil || !found {
			return err
		}
	}
	return nil
}

// pass tries each waiting row on its own.
func (s *violationSearch) pass(ctx context.Context) error {
	for _, i := range slices.Clone(s.waiting) {
		if _, err := s.tryTogether(ctx, i); err != nil {
			return err
		}
	}
	return nil
}

// untangle writes some rows that are valid only together, such as two that refer to each other or swap a unique value. It
// tries all rows except one, and then each pair.
func (s *violationSearch) untangle(ctx context.Context) (found bool, err error) {
	if len(s.waiting) < 2 || len(s.waiting) > maxEntangled {
		return false, nil
	}

	var groups [][]int
	for n := range s.waiting {
		groups = append(groups, slices.Concat(s.waiting[:n], s.waiting[n+1:]))
	}
	for n, first := range s.waiting {
		for _, second := range s.waiting[n+1:] {
			groups = append(groups, []int{first, second})
		}
	}

	for _, group := range groups {
		if found, err = s.tryTogether(ctx, group...); found || err != nil {
			break
		}
	}
	return found, err
}

// tryTogether writes some rows, and undoes that unless the constraints hold afterwards.
func (s *violationSearch) tryTogether(ctx context.Context, group ...int) (written bool, err error) {
	if err := s.exec(ctx, "SAVEPOINT some_rows"); err != nil {
		return false, err
	}

	differences := len(s.differences)
	var reason error
	for _, i := range group {
		if reason = s.apply(ctx, s.tx, s.rows[i:i+1]); reason != nil {
			break
		}
	}

	isDeferred := reason == nil
	if isDeferred {
		reason = s.check(ctx)
	}

	switch {
	case reason == nil:
		s.waiting = slices.DeleteFunc(s.waiting, func(i int) bool { return slices.Contains(group, i) })
		for _, i := range group {
			delete(s.reasons, i)
		}
		return true, s.exec(ctx, "RELEASE SAVEPOINT some_rows")
	case !s.isBadRow(reason):
		return false, s.rows[group[0]].wrap(reason)
	case len(group) == 1:
		s.reasons[group[0]] = reason
		s.deferred[group[0]] = isDeferred
	}

	s.differences = s.differences[:differences]
	return false, s.exec(ctx, "ROLLBACK TO SAVEPOINT some_rows", "RELEASE SAVEPOINT some_rows")
}

// marked returns the batch with a refusal in each row that violates a deferred constraint. Whether the other waiting rows
// are bad shows only when they are written in their order.
func (s *violationSearch) marked() []row {
	rows := slices.Clone(s.rows)
	for _, i := range s.waiting {
		if s.deferred[i] {
			rows[i].refusal = rows[i].refusedFor(s.reasons[i])
		}
	}
	return rows
}

func (s *violationSearch) exec(ctx context.Context, statements ...string) error {
	for _, statement := range statements {
		if _, err := s.tx.ExecContext(ctx, statement); err != nil {
			return s.db.Wrap("check the deferred constraints", err)
		}
	}
	return nil
}

// refusedFor names the table in the reason why a row is bad. It returns nil for nil.
func (r row) refusedFor(reason error) error {
	if reason == nil {
		return nil
	}
	return fmt.Errorf("table %s refuses it: %w", r.table, reason)
}
