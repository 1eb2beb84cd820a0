package jdbc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"

	"github.com/klamm/klamm/internal/connector/database"
)

func (o *sinkOptions) errNoTable(t database.Table) error {
	hint := ""
	if t.Schema != "" && !o.readsEvents {
		hint = " (a dot in " + o.names.table + " or in the topic separates the schema from the table)"
	}
	return missingTable{fmt.Errorf("table %s does not exist%s; create it, or set %s", t, hint, o.names.create)}
}

// prepareTable finds the column of each field. It creates the table and adds columns if that is allowed.
func (l *layout) prepareTable(ctx context.Context, log *slog.Logger) error {
	var failed error
	for previous := ""; ; {
		shape, err := l.db.Describe(ctx, l.db, l.table)
		if err == nil && len(shape.Columns) == 0 {
			err = l.db.ChooseKeyCollation(ctx)
		}
		if err != nil {
			return err
		}

		l.shape = shape
		statement, err := l.nextChange(shape.Columns)
		if statement == "" {
			l.fit = l.compareKeys()
			l.method = l.methodFor(shape)
			return err
		}
		// A change that failed may have lost a race with another task, so only the table tells whether it is still needed.
		if statement == previous && l.db.IsBadDefinition(failed) {
			return badRecordf("table %s cannot hold its fields: %w", l.table, failed)
		}
		if statement == previous {
			return l.db.Wrap("change table "+l.table.String(), cmp.Or(failed, errors.New("the change had no effect")))
		}
		previous = statement
		if _, failed = l.db.ExecContext(ctx, statement); failed == nil {
			log.Info("changed a table", "event", "connect_table_changed", "table", l.table.String(), "statement", statement)
		}
	}
}

// nextChange returns the statement that brings a table with these columns closer to the layout, or "" if it fits.
func (l *layout) nextChange(columns []database.Column) (string, error) {
	o := l.options
	if len(columns) == 0 {
		switch {
		case !o.create:
			return "", o.errNoTable(l.table)
		case l.operation == opDelete || l.operation == opTruncate:
			return "", ignored("") // it has come before the table's first row
		}
		return l.createStatement(), nil
	}
	for i, f := range l.fields {
		j := l.db.FindColumn(columns, f.column.Name)
		switch {
		case j >= 0:
			if err := l.db.CheckParameters(columns[j], f.schema); err != nil {
				return "", fmt.Errorf("table %s: %w", l.table, err)
			}

			l.fields[i].column = columns[j]
			l.fields[i].Traits = l.shape.Traits[columns[j].Name]
			l.fields[i].convert = l.db.Converter(f.schema, columns[j])
			l.fields[i].precision = l.db.PrecisionOf(f.schema, columns[j])
		case i < l.keys:
			return "", fmt.Errorf("table %s has no column %q for the primary key; check %s", l.table, f.name, o.names.keyFields)
		case !o.evolve:
			return "", fmt.Errorf("table %s has no column %q; add it, set %s, or set %s", l.table, f.name, o.names.evolve, o.names.fields)
		default:
			// The existing rows have no value, so the new column allows NULL.
			return "ALTER TABLE " + l.db.QuoteTable(l.table) + " ADD " + l.definition(f, l.db.NewColumnType(f.schema, false)), nil
		}
	}
	return "", nil
}

func (l *layout) createStatement() string {
	types := make([]string, len(l.fields))
	for i, f := range l.fields {
		types[i] = l.db.NewColumnType(f.schema, i < l.keys)
	}
	l.db.FitKey(types[:l.keys])

	var parts, keys []string
	for i, f := range l.fields {
		definition := l.definition(f, types[i])
		if i < l.keys {
			keys = append(keys, l.db.Quote(l.db.Fold(f.column.Name)))
		}
		if i < l.keys || !f.schema.Optional {
			definition += " NOT NULL"
		}
		parts = append(parts, definition)
	}
	if len(keys) > 0 {
		parts = append(parts, "PRIMARY KEY ("+strings.Join(keys, ", ")+")")
	}
	return "CREATE TABLE " + l.db.QuoteTable(l.table) + " (" + strings.Join(parts, ", ") + ")"
}

// definition returns a column's name and type, and its default if that is an integer or a boolean. Other defaults would put text
// from a record into the statement.
func (l *layout) definition(f field, columnType string) string {
	definition := l.db.Quote(l.db.Fold(f.column.Name)) + " " + columnType
	if columnType != l.db.ColumnType(f.schema, false) {
		return definition // the default of a date is a number only in the record
	}

	switch f.schema.Default.(type) {
	case int8, int16, int32, int64, bool:
		definition += fmt.Sprint(" DEFAULT ", f.schema.Default)
	}
	return definition
}
