package jdbc

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/connector/database"
)

// maxCounted keeps a count within SQLite's limit on the depth of an expression.
const maxCounted = 500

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

// execute updates or deletes rows that have one layout with one statement, or empties their table. It returns how many
// rows of the table it has found.
func execute(ctx context.Context, tx *sql.Tx, rows []row) (int64, error) {
	l := rows[0].layout
	s := newStatement(l)

	switch table := l.db.QuoteTable(l.table); l.operation {
	case opTruncate: // MySQL's TRUNCATE would commit
		s.WriteString("DELETE FROM " + table)
	case opDelete:
		s.WriteString("DELETE FROM " + table + " WHERE ")
		s.each(rows, " OR ", (*statement).ownRow)
	case opUpdate:
		if !slices.ContainsFunc(l.fields[l.keys:], field.isUpdatable) { // only the row's existence is in question
			return countRows(ctx, tx, rows, (*statement).ownRow)
		}
		s.update(table, rows[0])
	}

	result, err := tx.ExecContext(ctx, s.String(), s.args...)
	if err != nil {
		return 0, err
	}
	return result.RowsAffected()
}

// countRows counts the table's rows that meet the condition for one of rows. The condition must include the key.
func countRows(ctx context.Context, tx *sql.Tx, rows []row, condition func(*statement, row)) (total int64, _ error) {
	for chunk := range slices.Chunk(rows, maxCounted) {
		// The list lets the database pass over most rows quickly, even without an index.
		s := newStatement(chunk[0].layout)
		s.WriteString("SELECT COUNT(*) FROM " + s.db.QuoteTable(s.table) + " WHERE " + s.columns[0] + s.collate(0) + " IN (")
		s.each(chunk, ", ", func(s *statement, r row) { s.bind(r.args[0]) })
		s.WriteString(") AND (")
		s.each(chunk, " OR ", condition)
		s.WriteByte(')')

		var n int64
		if err := tx.QueryRowContext(ctx, s.String(), s.args...).Scan(&n); err != nil {
			return 0, err
		}
		total += n
	}
	return total, nil
}

func (s *statement) verb(name string) {
	s.WriteString(name)
	if s.shape.ResolvesConflicts && s.options.checksKeys() && s.operation != opInsert {
		s.WriteString(s.db.Abort())
	}
}

func (s *statement) update(table string, r row) {
	s.verb("UPDATE")

	separator := " " + table + " SET "
	for i := s.keys; i < len(s.fields); i++ {
		if s.fields[i].isUpdatable() {
			s.WriteString(separator)
			s.equal(r, i)
			separator = ", "
		}
	}

	s.WriteString(" WHERE ")
	s.ownRow(r)
}

// insert writes an insert or an upsert, and calls writeRows for the source of its rows.
func (s *statement) insert(writeRows func()) {
	var inserted, updated []string
	overriding := ""
	for i, f := range s.fields {
		if !f.Generated {
			inserted = append(inserted, s.columns[i])
		}
		if f.isUpdatable() && i >= s.keys {
			updated = append(updated, s.columns[i])
		}
		if f.Identity {
			overriding = " OVERRIDING SYSTEM VALUE"
		}
	}

	s.verb("INSERT")
	s.WriteString(" INTO " + s.db.QuoteTable(s.table) + " (" + strings.Join(inserted, ", ") + ")" + overriding)
	writeRows()

	switch {
	case s.operation != opUpsert:
	case s.guardsUpsert() && len(inserted) > 0:
		s.WriteString(database.GuardedOnConflict(s.sameKey(), cmp.Or(s.plainColumn(), inserted[0]), updated))
	default:
		s.WriteString(s.db.OnConflict(s.columns[:s.keys], updated))
	}
}

// plainColumn returns an updated column whose values pass through an expression unchanged, or "". A guard prefers it to
// the key, which the user may have no right to update.
func (s *statement) plainColumn() string {
	for i := s.keys; i < len(s.fields); i++ {
		if s.fields[i].isUpdatable() && database.IsComparable(s.fields[i].column) {
			return s.columns[i]
		}
	}
	return ""
}

// sameKey returns the condition that the row which MySQL has found has the key of the new one.
func (s *statement) sameKey() string {
	var parts []string
	for i, stored := range s.columns[:s.keys] {
		given := "VALUES(" + stored + ")"
		if s.fields[i].Loose && !s.followsCollation() {
			stored = s.db.Exact(stored)
			given = s.db.Exact(given)
		}
		parts = append(parts, stored+" = "+given)
	}
	return strings.Join(parts, " AND ")
}

// each calls write for each row, within parentheses.
func (s *statement) each(rows []row, separator string, write func(*statement, row)) {
	for i, r := range rows {
		if i > 0 {
			s.WriteString(separator)
		}
		s.WriteByte('(')
		write(s, r)
		s.WriteByte(')')
	}
}

func (s *statement) values(r row) {
	separator := ""
	for i, arg := range r.args {
		if !s.fields[i].Generated {
			s.WriteString(separator)
			s.bind(arg)
			separator = ","
		}
	}
}

// similarRow writes the condition that a row has a key by the rules of the table.
func (s *statement) similarRow(r row) { s.allEqual(r, s.keys) }

// ownRow writes the condition that a row is the one to change.
func (s *statement) ownRow(r row) {
	s.similarRow(r) // for the index

	for i := range s.fields {
		f := &s.fields[i]
		text, isText := r.args[i].(string)

		switch {
		case i < s.keys && f.Loose && isText && s.options.checksKeys() && !s.anySpelling:
			s.args = append(s.args, s.db.Unpadded(text, f.column))
			fmt.Fprintf(s, " AND %s = %s", s.db.Exact(s.columns[i]), s.db.Exact(s.db.Placeholder(len(s.args))))
		case i >= s.keys && f.Identity:
			s.WriteString(" AND ")
			s.equal(r, i)
		}
	}
}

// allEqual writes the condition that a row has the values of the first n fields.
func (s *statement) allEqual(r row, n int) {
	for i := range n {
		if i > 0 {
			s.WriteString(" AND ")
		}

		s.equal(r, i)
		s.WriteString(s.collate(i))
	}
}

func (s *statement) equal(r row, i int) {
	s.WriteString(s.columns[i] + " = ")
	s.bind(r.args[i])
}

func (s *statement) bind(arg any) {
	s.args = append(s.args, s.db.Argument(arg))
	s.WriteString(s.db.Placeholder(len(s.args)))
}

// collate returns the clause, if any, that makes a comparison find the same row as an upsert does by the table's key.
func (s *statement) collate(i int) string {
	if collation := s.fit.collations[s.fields[i].column.Name]; collation != "" {
		return " COLLATE " + collation
	}
	return ""
}
