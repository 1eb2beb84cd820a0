package jdbc

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/database"
	"github.com/klamm/klamm/internal/data/unavailable"
)

const (
	// maxParameters keeps a statement within the limit of every database. Larger ones are no faster.
	maxParameters = 2000
	// maxDeletes keeps a DELETE within SQLite's limit on the depth of an expression.
	maxDeletes = 200
	// statementBytes ends a statement early, so that it fits MySQL's max_allowed_packet.
	statementBytes = 1 << 20
)

// row is what a record writes.
type row struct {
	*layout
	record  *connect.Record
	args    []any // for the layout's fields
	refusal error // why the record has no layout
	// whole is the layout with all fields, if some of them are unavailable.
	whole *layout
	// replacedLater is set if the batch goes on to delete the row or to write all of it, and writtenLater if it writes any of it.
	replacedLater, writtenLater bool
}

// writer writes the rows of a task, each batch in one transaction.
type writer struct {
	db      *database.DB
	maxRows int
	reject  func(connect.Record, error) error
	moves   unavailable.Moves[storedRow]
}

// write writes rows in their order, many with each statement. If the database refuses one, it starts over and writes them one by
// one to find it.
func (w *writer) write(ctx context.Context, rows []row) error {
	noteLaterChanges(rows)
	err := w.transact(ctx, rows, w.inBatches)
	if err == errBadRow {
		err = w.transact(ctx, rows, w.oneByOne)
	}
	return err
}

var errBadRow = errors.New("a row is bad")

func (w *writer) transact(ctx context.Context, rows []row, write func(context.Context, *sql.Tx, []row) error) error {
	tx, err := w.db.BeginTx(ctx, nil)
	if err != nil {
		return w.db.Wrap("begin a transaction", err)
	}

	before := w.moves.Clone()
	if err = write(ctx, tx, rows); err == nil {
		err = w.db.Wrap("commit", tx.Commit())
	}
	if err != nil {
		_ = tx.Rollback() // a lost connection rolls back too
		w.moves = before
	}
	return err
}

func (w *writer) inBatches(ctx context.Context, tx *sql.Tx, rows []row) error {
	for len(rows) > 0 {
		if rows[0].refusal != nil {
			return errBadRow
		}
		n := w.batchLength(rows)
		if err := w.apply(ctx, tx, rows[:n]); w.isBadRow(err) {
			return errBadRow
		} else if err != nil {
			return w.db.Wrap("write to table "+rows[0].table.String(), err)
		}
		rows = rows[n:]
	}
	return nil
}

func (w *writer) oneByOne(ctx context.Context, tx *sql.Tx, rows []row) error {
	for i, r := range rows {
		if r.refusal == nil {
			var err error
			if r.refusal, err = w.try(ctx, tx, rows[i:i+1]); err != nil {
				return w.db.Wrap("write to table "+r.table.String(), err)
			}
		}
		if r.refusal != nil {
			if err := w.reject(*r.record, r.refusal); err != nil {
				return err
			}
		}
	}
	return nil
}

// try writes rows inside a savepoint, so that the transaction outlives a refusal.
func (w *writer) try(ctx context.Context, tx *sql.Tx, rows []row) (reason, err error) {
	if _, err := tx.ExecContext(ctx, "SAVEPOINT one_row"); err != nil {
		return nil, err
	}
	if err = w.apply(ctx, tx, rows); w.isBadRow(err) {
		reason = fmt.Errorf("table %s refuses it: %w", rows[0].table, err)
		_, err = tx.ExecContext(ctx, "ROLLBACK TO SAVEPOINT one_row")
	}
	if err == nil {
		_, err = tx.ExecContext(ctx, "RELEASE SAVEPOINT one_row")
	}
	return reason, err
}

// apply writes rows that batchLength has put together.
func (w *writer) apply(ctx context.Context, tx *sql.Tx, rows []row) error {
	if rows[0].whole != nil {
		return w.writeAroundGaps(ctx, tx, rows[0])
	}
	if rows[0].leavesKey() {
		if err := w.keepMovedRow(ctx, tx, rows[0]); err != nil {
			return err
		}
	}

	_, err := execute(ctx, tx, rows)
	return err
}

func (w *writer) isBadRow(err error) bool {
	_, refused := errors.AsType[refusal](err)
	return refused || w.db.IsBadRow(err)
}

// batchLength returns how many of the first rows one statement can write. PostgreSQL refuses an upsert that has a key twice.
func (w *writer) batchLength(rows []row) int {
	l := rows[0].layout
	limit := min(len(rows), w.maxRows, max(maxParameters/max(len(l.fields), 1), 1))
	switch l.operation {
	case opUpdate, opTruncate:
		return 1
	case opDelete:
		limit = min(limit, maxDeletes)
	}
	seen, size := map[string]bool{}, 0
	for n, r := range rows[:limit] {
		if r.layout != l || size > statementBytes || n > 0 && r.leavesKey() {
			return n
		}
		if l.operation == opUpsert {
			key := fmt.Sprintln(r.args[:l.keys]...)
			if seen[key] {
				return n
			}
			seen[key] = true
		}
		for _, arg := range r.args {
			text, _ := arg.(string)
			data, _ := arg.([]byte)
			size += len(text) + len(data)
		}
	}
	return limit
}

// execute writes rows that have one layout with one statement.
func execute(ctx context.Context, tx *sql.Tx, rows []row) (sql.Result, error) {
	l := rows[0].layout
	s := newStatement(l)
	switch table := l.db.QuoteTable(l.table); l.operation {
	case opTruncate: // MySQL's TRUNCATE would commit
		s.WriteString("DELETE FROM " + table)
	case opDelete:
		s.WriteString("DELETE FROM " + table + " WHERE ")
		s.each(rows, " OR ", func(r row) { s.assign(r, 0, l.keys, " AND ") })
	case opUpdate:
		s.WriteString("UPDATE " + table + " SET ")
		s.assign(rows[0], l.keys, len(l.fields), ", ")
		if len(l.fields) == l.keys { // all other values are unavailable, and only the row's existence is in question
			s.WriteString(s.columns[0] + " = " + s.columns[0])
		}
		s.WriteString(" WHERE ")
		s.assign(rows[0], 0, l.keys, " AND ")
	default:
		s.WriteString("INSERT INTO " + table + " (" + strings.Join(s.columns, ", ") + ") VALUES ")
		s.each(rows, ", ", s.values)
		if l.operation == opUpsert {
			s.WriteString(l.db.OnConflict(s.columns[:l.keys], s.columns[l.keys:]))
		}
	}
	return tx.ExecContext(ctx, s.String(), s.args...)
}

// statement collects the text and the parameters of a statement.
type statement struct {
	strings.Builder
	*layout
	columns []string // quoted
	args    []any
}

func newStatement(l *layout) *statement {
	s := &statement{layout: l}
	for _, f := range l.fields {
		s.columns = append(s.columns, l.db.Quote(f.column.Name))
	}
	return s
}

// each calls write for each row, within parentheses.
func (s *statement) each(rows []row, separator string, write func(row)) {
	for i, r := range rows {
		if i > 0 {
			s.WriteString(separator)
		}
		s.WriteByte('(')
		write(r)
		s.WriteByte(')')
	}
}

func (s *statement) values(r row) {
	for i, arg := range r.args {
		if i > 0 {
			s.WriteByte(',')
		}
		s.bind(arg)
	}
}

// assign writes column = value for the fields from first up to end.
func (s *statement) assign(r row, first, end int, separator string) {
	for i := first; i < end; i++ {
		if i > first {
			s.WriteString(separator)
		}
		s.WriteString(s.columns[i] + " = ")
		s.bind(r.args[i])
	}
}

func (s *statement) bind(arg any) {
	s.args = append(s.args, arg)
	s.WriteString(s.db.Placeholder(len(s.args)))
}
