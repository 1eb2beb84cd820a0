package jdbc

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/data/unavailable"
)

// storedRow holds the values of a row by the names of its columns, as parameters that store them again.
type storedRow map[string]any

// refusal says why a row is bad, if the database has not said so.
type refusal struct{ error }

// identity is the same for two changes of one row.
func (r row) identity() string { return fmt.Sprintf("%q %#v", r.table, r.args[:r.keys]) }

// noteLaterChanges tells the rows that need to know what the batch does to them afterwards.
func noteLaterChanges(rows []row) {
	if !slices.ContainsFunc(rows, func(r row) bool { return r.whole != nil || r.leavesKey() }) {
		return
	}

	replaced, written := map[string]bool{}, map[string]bool{}
	emptied := map[string]bool{}
	for i, r := range slices.Backward(rows) {
		if r.refusal != nil {
			continue
		}

		id := r.identity()
		rows[i].replacedLater = replaced[id] || emptied[r.table.String()]
		rows[i].writtenLater = written[id]

		replaced[id] = replaced[id] || r.whole == nil
		written[id] = written[id] || r.operation != opDelete
		emptied[r.table.String()] = emptied[r.table.String()] || r.operation == opTruncate
	}
}

func (r row) leavesKey() bool {
	return r.refusal == nil && r.operation == opDelete && unavailable.LeavesKey(r.record)
}

// keepMovedRow reads a row whose key has changed, before it is deleted under the old one.
func (w *writer) keepMovedRow(ctx context.Context, tx *sql.Tx, r row) error {
	if r.writtenLater || r.options.insertMode != opUpsert {
		return nil
	}

	if r.followsCollation() && r.fit.unique { // as the delete will find it
		r = inAnySpelling(r)[0]
	}

	s := newStatement(r.layout)
	s.WriteString("SELECT ")
	for i, c := range r.shape.Columns {
		if i > 0 {
			s.WriteString(", ")
		}
		s.WriteString(w.db.Verbatim(c))
	}
	s.WriteString(" FROM " + w.db.QuoteTable(r.table) + " WHERE ")
	s.ownRow(r)

	values := make([]any, len(r.shape.Columns))
	targets := make([]any, len(values))
	for i := range values {
		targets[i] = &values[i]
	}
	if err := tx.QueryRowContext(ctx, s.String(), s.args...).Scan(targets...); errors.Is(err, sql.ErrNoRows) {
		return nil
	} else if err != nil {
		return err
	}

	stored := storedRow{}
	for i, c := range r.shape.Columns {
		stored[c.Name] = values[i]
	}
	w.moves.Keep(r.record, stored)
	return nil
}

// writeAroundGaps writes a row that has unavailable values. They stay as the table has them, or come from the row's old key.
func (w *writer) writeAroundGaps(ctx context.Context, tx *sql.Tx, r row) error {
	if r.whole.operation == opUpdate {
		return w.store(ctx, tx, []row{r})
	}

	update := func(r row) (int64, error) { return execute(ctx, tx, []row{r}) }
	if found, err := w.changeRow(r, update); err != nil || found > 0 {
		return err
	}

	old, _ := w.moves.OldRow(r.record)
	complete := row{layout: r.whole}
	available := r.args
	for _, f := range r.whole.fields {
		value, kept := old[f.column.Name]
		switch {
		case hasField(r.fields, f.name):
			value = available[0]
			available = available[1:]
		case !kept && r.replacedLater:
			return nil // as when a batch is repeated after its last change has deleted the row
		case !kept:
			return refusal{unavailable.Error(f.name, "table "+r.table.String()+" has no row to take it from")}
		}
		complete.args = append(complete.args, value)
	}

	return w.store(ctx, tx, []row{complete})
}
