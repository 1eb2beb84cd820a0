package database

import (
	"context"
	"database/sql"
	"slices"
	"strings"
)

// Table names a table or a view.
type Table struct {
	// Schema is PostgreSQL's schema or MySQL's database. It is empty in SQLite, and for the connection's default.
	Schema string
	// Name is the name within the schema.
	Name string
}

// String returns the name with its schema, without quotes.
func (t Table) String() string { return strings.TrimPrefix(t.Schema+"."+t.Name, ".") }

// Column describes a column of a table.
type Column struct {
	// Name is the name as the database stores it.
	Name string
	// Type is the database's name of the type.
	Type string
	// Declared is the type with its size, such as numeric(10,2).
	Declared string
	// Nullable is set if the column allows NULL.
	Nullable bool
	// IsKey is set if the column is part of the primary key.
	IsKey bool
}

// Tables lists the user's tables of some types, in the order of their names. TABLE and VIEW include their special
// kinds, such as PARTITIONED TABLE.
func (db *DB) Tables(ctx context.Context, types []string) (tables []Table, err error) {
	err = db.each(ctx, db.tablesQuery, nil, func(rows *sql.Rows) error {
		var t Table
		var kind string
		err := rows.Scan(&t.Schema, &t.Name, &kind)

		includes := func(want string) bool {
			return strings.HasSuffix(" "+strings.ToUpper(kind), " "+strings.ToUpper(want))
		}
		if slices.ContainsFunc(types, includes) {
			tables = append(tables, t)
		}
		return err
	})
	return tables, db.Wrap("list the tables", err)
}

// Columns returns the columns of a table in their order, or none if it does not exist.
func (db *DB) Columns(ctx context.Context, t Table) ([]Column, error) {
	return db.columnsIn(ctx, db, t)
}

func (db *DB) columnsIn(ctx context.Context, q Querier, t Table) (columns []Column, err error) {
	err = eachRow(ctx, q, db.columnsQuery, []any{t.Schema, t.Name}, func(rows *sql.Rows) error {
		var c Column
		err := rows.Scan(&c.Name, &c.Type, &c.Declared, &c.Nullable, &c.IsKey)
		columns = append(columns, c)
		return err
	})
	return columns, db.Wrap("describe table "+t.String(), err)
}

// FindColumn returns the index of a column by the database's rules for names, or -1.
func (db *DB) FindColumn(columns []Column, name string) int {
	return slices.IndexFunc(columns, func(c Column) bool {
		return c.Name == db.Fold(name) || db.ignoresCase && strings.EqualFold(c.Name, name)
	})
}

// CheckWrite returns an error unless the user may write to a table in a mode (insert, update or upsert), and may delete from it if
// that is asked for. The database checks the rights while it explains statements, and runs none of them.
func (db *DB) CheckWrite(ctx context.Context, t Table, column, mode string, deletes bool) error {
	table, column := db.QuoteTable(t), db.Quote(column)
	for statement, needed := range map[string]bool{
		"INSERT INTO " + table + " (" + column + ") VALUES (DEFAULT)": mode != "update",
		"UPDATE " + table + " SET " + column + " = DEFAULT":           mode != "insert",
		"DELETE FROM " + table: deletes,
	} {
		if needed && db.hasRights {
			if err := db.each(ctx, "EXPLAIN "+statement, nil, func(*sql.Rows) error { return nil }); err != nil && !db.IsBadRow(err) {
				return db.Wrap("check the right to write to table "+t.String(), err)
			}
		}
	}
	return nil
}

func (db *DB) each(ctx context.Context, query string, args []any, scan func(*sql.Rows) error) error {
	return eachRow(ctx, db, query, args, scan)
}

func eachRow(ctx context.Context, q Querier, query string, args []any, scan func(*sql.Rows) error) error {
	rows, err := q.QueryContext(ctx, query, args...)
	if err != nil {
		return err
	}
	defer rows.Close()
	for rows.Next() {
		if err := scan(rows); err != nil {
			return err
		}
	}
	return rows.Err()
}
