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

const (
	// copyChunkBytes is how much of a COPY is encoded at a time. The server stores one chunk while the sink encodes the
	// next.
	copyChunkBytes = 16 << 10
	// minCopiedUpserts is how many rows make up for the round trips of copyIfNew.
	minCopiedUpserts = 1000
	// sampledKeys is how many keys copyIfNew looks for.
	sampledKeys = 20
)

// method is a way to insert or upsert several rows with one statement. All methods store the same values, because
// PostgreSQL parses the same text as the type of the column. A single row always has VALUES, so the reason for a bad
// record is the same too.
type method int

const (
	withValues method = iota // has a parameter for each value
	withArrays               // has a parameter for each column
	withCopy
	withCopyIfNew // is for upserts, and becomes withArrays at the first key that the table has
)

// errBulkRefused says that a transaction has to start over, because one of its layouts has gone back to withValues.
var errBulkRefused = errors.New("the server has refused a statement for many rows")

// methodFor returns the fastest method for a table with a shape.
func (l *layout) methodFor(s *database.Shape) method {
	written := l.writtenFields()
	lacksArray := func(i int) bool { return !l.fields[i].Bulk.HasArray() }

	switch {
	case l.operation != opInsert && l.operation != opUpsert, len(written) == 0:
		return withValues
	case l.operation == opInsert && l.mayCopy(s):
		return withCopy
	case slices.ContainsFunc(written, lacksArray):
		return withValues
	case l.operation == opUpsert && l.fit.same && l.mayCopy(s) && !s.Bulk.WatchesUpdates:
		return withCopyIfNew
	}
	return withArrays
}

// mayCopy reports whether COPY stores the layout's rows as INSERT does.
func (l *layout) mayCopy(s *database.Shape) bool {
	preventsCopy := func(c database.Column) bool {
		if slices.ContainsFunc(l.fields, func(f field) bool { return f.column.Name == c.Name && !f.Generated }) {
			return s.Traits[c.Name].Bulk.CopyDiffers
		}
		return s.Traits[c.Name].Bulk.Domain
	}

	return s.Bulk.AcceptsCopy && !slices.ContainsFunc(s.Columns, preventsCopy)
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

	m := l.method
	if len(rows) == 1 {
		m = withValues
	}

	// The first upsert shows that the user has the rights for one.
	var isCopied bool
	var err error
	if m == withCopyIfNew && l.hasWritten && len(rows) >= minCopiedUpserts {
		isCopied, err = copyIfNew(ctx, tx, rows)
	}
	if err == nil && !isCopied {
		err = insertWith(ctx, tx, m, rows)
	}

	if m != withValues && l.db.RefusesBulk(err) {
		l.method = withValues
		return errBulkRefused
	}

	l.hasWritten = l.hasWritten || err == nil
	return err
}

// copyIfNew writes upserts with COPY, which takes half the time, unless the table has one of their keys. That is for a
// table's first load. A sample of the keys ends it for most other topics, without an error in the server's log.
func copyIfNew(ctx context.Context, tx *sql.Tx, rows []row) (isCopied bool, err error) {
	l := rows[0].layout
	if _, err := tx.ExecContext(ctx, "SAVEPOINT new_keys"); err != nil {
		return false, err
	}

	sample := make([]row, sampledKeys)
	for i := range sample {
		sample[i] = rows[i*(len(rows)-1)/(sampledKeys-1)]
	}

	found, err := countRows(ctx, tx, sample, (*statement).similarRow)
	if err == nil && found == 0 {
		err = insertWith(ctx, tx, withCopy, rows)
		isCopied = err == nil
	}

	// If a row is bad, the upsert says why.
	if l.db.IsBadRow(err) {
		_, err = tx.ExecContext(ctx, "ROLLBACK TO SAVEPOINT new_keys")
	}
	if err == nil {
		_, err = tx.ExecContext(ctx, "RELEASE SAVEPOINT new_keys")
	}

	if !isCopied {
		l.method = withArrays
	}
	return isCopied, err
}

func insertWith(ctx context.Context, tx *sql.Tx, m method, rows []row) error {
	s := newStatement(rows[0].layout)

	switch m {
	case withValues:
		s.insert(func() {
			s.WriteString(" VALUES ")
			s.each(rows, ", ", (*statement).values)
		})
	case withArrays, withCopyIfNew:
		s.insert(func() { s.selectArrays(rows) })
	case withCopy:
		s.copy(rows)
	}

	_, err := tx.ExecContext(ctx, s.String(), s.args...)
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
