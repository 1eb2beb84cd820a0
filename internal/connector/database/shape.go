package database

import (
	"context"
	"database/sql"
	"errors"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// Shape is what decides how a table stores a row, and which rows it takes for the same.
type Shape struct {
	// Columns is empty if the table does not exist.
	Columns []Column
	// Traits has an entry for the name of each column.
	Traits map[string]Traits
	// Keys are the primary key and the unique indexes.
	Keys []UniqueKey
	// ResolvesConflicts is set if a constraint may replace or ignore a row instead of refusing it, as SQLite's can.
	ResolvesConflicts bool
	// Bulk says how to write many rows with one statement.
	Bulk BulkShape
	// Version is the result of [DB.Version] from before the other fields were read.
	Version string
}

// Traits are the attributes of a column, apart from its type.
type Traits struct {
	// Generated is set if the database computes the column, so that no statement may write it.
	Generated bool
	// Identity is set for GENERATED ALWAYS AS IDENTITY, which can be inserted but not updated.
	Identity bool
	// AutoIncrement is MySQL's attribute.
	AutoIncrement bool
	// Loose is set if different texts may be equal in the column, for example in another letter case.
	Loose bool
	// Related is set if a foreign key or an exclusion constraint ties the column to other rows.
	Related bool
	// Bulk says how to write many values with one statement.
	Bulk BulkTraits
}

// UniqueKey is a primary key or a unique index.
type UniqueKey struct {
	// Columns has "" for an expression.
	Columns []string
	// Prefix is set if only the beginning of a column counts.
	Prefix bool
	// Partial is set if only some rows count.
	Partial bool
	// Deferrable is set if the key may be checked at the end of a statement or a transaction.
	Deferrable bool
	// Collations has SQLite's NOCASE or RTRIM for the columns that the key compares in that way, by their names. A column
	// itself may have another collation.
	Collations map[string]string
}

// String describes the key for an error.
func (k UniqueKey) String() string {
	parts := slices.Clone(k.Columns)
	for i, name := range parts {
		if name == "" {
			parts[i] = "an expression"
		}
	}

	text := "(" + strings.Join(parts, ", ") + ")"
	switch {
	case k.Prefix:
		return "a prefix of " + text
	case k.Partial:
		return text + " in some rows"
	}
	return text
}

// Querier is a database or one of its transactions.
type Querier interface {
	// QueryContext is that of [sql.DB].
	QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error)
}

var (
	nextNumber     = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(` AUTO_INCREMENT=\d+`) })
	conflictClause = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?i)\bON\s+CONFLICT\b`) })
)

// Describe reads the shape of a table.
func (db *DB) Describe(ctx context.Context, q Querier, t Table) (s *Shape, err error) {
	s = &Shape{}

	// The version comes first, so that a change during the other queries outdates it.
	if s.Version, err = db.Version(ctx, q, t); err != nil {
		return nil, err
	}
	s.ResolvesConflicts = db.keys.abort != "" && conflictClause().MatchString(s.Version)

	if s.Columns, err = db.columnsIn(ctx, q, t); err != nil {
		return nil, err
	}
	if s.Traits, err = db.traitsOf(ctx, q, t); err == nil {
		s.Keys, err = db.keysOf(ctx, q, t)
	}
	if err == nil && db.writesInBulk {
		err = db.describeBulk(ctx, q, t, s)
	}
	return s, db.Wrap("read the keys of table "+t.String(), err)
}

// Version returns a text that changes with the shape of a table. It costs much less than Describe.
func (db *DB) Version(ctx context.Context, q Querier, t Table) (string, error) {
	action := "describe table " + t.String()
	if db.keys.versionQuery != "" {
		text, err := resultText(ctx, q, db.keys.versionQuery, t.Schema, t.Name)
		return text, db.Wrap(action, err)
	}

	text, err := resultText(ctx, q, "SHOW CREATE TABLE "+db.QuoteTable(t))
	if err == nil || db.classify(err) == outage {
		return nextNumber().ReplaceAllString(text, ""), db.Wrap(action, err)
	}

	// The table is missing, or the user's rights are for a view or for single columns.
	columns, columnsErr := resultText(ctx, q, db.columnsQuery, t.Schema, t.Name)
	keys, keysErr := resultText(ctx, q, db.keys.keysQuery, t.Schema, t.Name)
	return columns + keys, db.Wrap(action, errors.Join(columnsErr, keysErr))
}

func (db *DB) traitsOf(ctx context.Context, q Querier, t Table) (map[string]Traits, error) {
	args := []any{t.Schema, t.Name}
	if db.keys.namesTableTwice {
		args = append(args, args...)
	}

	traits := map[string]Traits{}
	return traits, eachRow(ctx, q, db.keys.traitsQuery, args, func(rows *sql.Rows) error {
		var name string
		var c Traits
		err := rows.Scan(&name, &c.Generated, &c.Identity, &c.AutoIncrement, &c.Loose, &c.Related)
		traits[name] = c
		return err
	})
}

func (db *DB) keysOf(ctx context.Context, q Querier, t Table) (keys []UniqueKey, err error) {
	var previous string
	err = eachRow(ctx, q, db.keys.keysQuery, []any{t.Schema, t.Name}, func(rows *sql.Rows) error {
		var index, column, collation string
		part := UniqueKey{Collations: map[string]string{}}
		err := rows.Scan(&index, &column, &part.Prefix, &part.Partial, &part.Deferrable, &collation)

		if len(keys) == 0 || index != previous {
			keys = append(keys, part)
			previous = index
		}

		key := &keys[len(keys)-1]
		key.Columns = append(key.Columns, column)
		key.Prefix = key.Prefix || part.Prefix
		if collation != "" {
			key.Collations[column] = collation
		}
		return err
	})
	return keys, err
}

// resultText returns all values in the result of a query, one a line.
func resultText(ctx context.Context, q Querier, query string, args ...any) (string, error) {
	var lines []string
	err := eachRow(ctx, q, query, args, func(rows *sql.Rows) error {
		names, err := rows.Columns()
		if err != nil {
			return err
		}

		values := make([]any, len(names))
		for i := range values {
			values[i] = new(sql.NullString)
		}
		err = rows.Scan(values...)

		for _, v := range values {
			lines = append(lines, v.(*sql.NullString).String)
		}
		return err
	})
	return strings.Join(lines, "\n"), err
}
