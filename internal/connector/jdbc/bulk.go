package jdbc

import (
	"context"
	"database/sql"
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/connector/database"
)

// copyChunkBytes is how much of a COPY is encoded at a time. The server stores one chunk while the sink encodes the next.
const copyChunkBytes = 16 << 10

// method is a way to insert or upsert several rows with one statement. All methods store the same values, because PostgreSQL
// parses the same text as the type of the column. A single row always has VALUES, so the reason for a bad record is the same too.
type method int

const (
	withValues method = iota // has a parameter for each value
	withArrays               // has a parameter for each column
	withCopy
)

// errBulkRefused says that a transaction has to start over, because one of its layouts has gone back to withValues.
var errBulkRefused = errors.New("the server has refused a statement for many rows")

// methodFor returns the fastest method for a table with a shape.
func (l *layout) methodFor(s *database.Shape) method {
	written := l.writtenFields()
	if l.operation != opInsert && l.operation != opUpsert || len(written) == 0 {
		return withValues
	}

	isWritten := func(c database.Column) bool {
		return slices.ContainsFunc(written, func(i int) bool { return l.fields[i].column.Name == c.Name })
	}
	preventsCopy := func(c database.Column) bool {
		if isWritten(c) {
			return s.Traits[c.Name].Bulk.CopyDiffers
		}
		return s.Traits[c.Name].Bulk.Domain
	}

	switch {
	case l.operation == opInsert && s.AcceptsCopy && !slices.ContainsFunc(s.Columns, preventsCopy):
		return withCopy
	case slices.ContainsFunc(written, func(i int) bool { return !l.fields[i].Bulk.HasArray() }):
		return withValues
	}
	return withArrays
}

// writtenFields returns the indexes of the fields that an insert writes.
func (l *layout) writtenFields() (indexes []int) {
	for i := range l.fields {
		if !l.fields[i].Generated {
			indexes = append(indexes, i)
		}
	}
	return indexes
}

// insertRows inserts or upserts rows that have one layout, with one statement.
func insertRows(ctx context.Context, tx *sql.Tx, rows []row) error {
	l := rows[0].layout
	s := newStatement(l)

	m := l.method
	if len(rows) == 1 {
		m = withValues
	}

	switch m {
	case withValues:
		s.insert(func() {
			s.WriteString(" VALUES ")
			s.each(rows, ", ", (*statement).values)
		})
	case withArrays:
		s.insert(func() { s.selectArrays(rows) })
	case withCopy:
		s.copy(rows)
	}

	_, err := tx.ExecContext(ctx, s.String(), s.args...)
	if m != withValues && l.db.RefusesBulk(err) {
		l.method = withValues
		return errBulkRefused
	}
	return err
}

// selectArrays writes a query that returns rows in their order.
func (s *statement) selectArrays(rows []row) {
	var array []byte

	separator := " SELECT "
	for _, i := range s.writtenFields() {
		traits := &s.fields[i].Bulk

		array = array[:0]
		for j := range rows {
			array = traits.AppendElement(array, rows[j].args[i])
		}
		array = append(array, '}')

		s.args = append(s.args, string(array))
		s.WriteString(separator + traits.Unnest(s.db.Placeholder(len(s.args))))
		separator = ", "
	}
}

// copy writes a COPY. It fills identity columns as OVERRIDING SYSTEM VALUE does.
func (s *statement) copy(rows []row) {
	input := &copyReader{rows: rows, fields: s.writtenFields()}

	var columns []string
	for _, i := range input.fields {
		columns = append(columns, s.columns[i])
	}

	s.WriteString("COPY " + s.db.QuoteTable(s.table) + " (" + strings.Join(columns, ", ") + ") FROM STDIN")
	s.args = []any{database.CopyInput{Reader: input}}
}

// copyReader reads some fields of rows in the text format of COPY.
type copyReader struct {
	rows   []row // that are not encoded yet
	fields []int
	buffer []byte
	unread []byte // the end of buffer
}

// Read implements io.Reader.
func (c *copyReader) Read(p []byte) (int, error) {
	if len(c.unread) == 0 {
		c.encodeChunk()
	}
	if len(c.unread) == 0 {
		return 0, io.EOF
	}

	n := copy(p, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}

func (c *copyReader) encodeChunk() {
	chunk := c.buffer[:0]
	for len(c.rows) > 0 && len(chunk) < copyChunkBytes {
		for _, i := range c.fields {
			chunk = append(database.AppendCopyField(chunk, c.rows[0].args[i]), '\t')
		}

		chunk[len(chunk)-1] = '\n'
		c.rows = c.rows[1:]
	}

	c.buffer = chunk
	c.unread = chunk
}
