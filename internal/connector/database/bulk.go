package database

import (
	"context"
	"database/sql"
	sqldriver "database/sql/driver"
	"errors"
	"io"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/klamm/klamm/connect"
)

const (
	// isRealPostgres tells PostgreSQL from other products that speak its protocol. Version 11 has added arrays of
	// domains.
	isRealPostgres = `SELECT version() LIKE 'PostgreSQL %' AND current_setting('server_version_num')::int >= 110000
		AND to_regproc('pg_catalog.pg_control_system') IS NOT NULL`

	// readArrayNulls overrides a server's setting with which the element NULL of an array would be stored as a text.
	readArrayNulls = "SET LOCAL array_nulls = on"

	// bulkTable returns the fields of BulkShape for table t. COPY ignores rules, and fails with row-level security and
	// for most views.
	bulkTable = `(SELECT relkind IN ('r', 'p') AND NOT relhasrules AND NOT relrowsecurity FROM pg_class WHERE oid = t),
		EXISTS (SELECT FROM pg_trigger WHERE tgrelid = t AND tgtype & 17 = 16)` // for an update, and not for each row

	// bulkQuery returns a column's name, the fields of its BulkTraits, and bulkTable.
	//
	// An array holds each type except another array, which passes through text. Its cast has no length, so that the
	// assignment to the column refuses a long value, which a cast would cut.
	bulkQuery = `SELECT attname,
			CASE WHEN y.typarray <> 0 THEN '::' || format_type(y.typarray, -1) || ')'
				WHEN y.typtype = 'b' AND y.typcategory = 'A' THEN '::text[])::' || format_type(y.oid, -1) ELSE '' END,
			CASE WHEN y.typarray <> 0 THEN y.typdelim::text ELSE ',' END,
			y.typtype = 'd',
			atttypmod <> -1 AND y.oid IN ('interval'::regtype, 'interval[]'::regtype),
			` + bulkTable + `
		FROM ` + postgresTable + ` t JOIN pg_attribute ON attrelid = t JOIN pg_type y ON y.oid = atttypid
		WHERE attnum > 0 AND NOT attisdropped`
)

// BulkShape says which of PostgreSQL's statements for many rows suit a table. It is zero without [DB.EnableBulk].
type BulkShape struct {
	// AcceptsCopy is set if COPY writes to the table as INSERT does.
	AcceptsCopy bool
	// WatchesUpdates is set if a trigger fires for each upsert, even for one that only adds rows.
	WatchesUpdates bool
}

// BulkTraits say how PostgreSQL's statements for many rows fill a column. They are zero without [DB.EnableBulk].
type BulkTraits struct {
	// cast ends the call of unnest that turns an array into the column's values. It is empty if there is no such array.
	cast      string
	delimiter string
	// Domain is set if the column's type may have constraints. Unlike INSERT, COPY skips them if it leaves the column
	// out.
	Domain bool
	// CopyDiffers is set if COPY may read another value from a text than INSERT does. In a column of the type INTERVAL
	// HOUR, "1" is an hour for COPY, and a second for INSERT.
	CopyDiffers bool
}

// HasArray reports whether [BulkTraits.Unnest] and [BulkTraits.AppendElement] can be used.
func (b *BulkTraits) HasArray() bool { return b.cast != "" }

// Unnest returns an expression that has a row for each element of an array. Several of them in a SELECT advance
// together.
func (b *BulkTraits) Unnest(placeholder string) string { return "unnest(" + placeholder + b.cast }

// EnableBulk makes [DB.Describe] fill [Shape.Bulk] and [Traits.Bulk], if the server is PostgreSQL itself.
func (db *DB) EnableBulk(ctx context.Context) error {
	if db.Name != "PostgreSQL" {
		return nil
	}

	var isReal bool
	err := db.QueryRowContext(ctx, isRealPostgres).Scan(&isReal)
	if err == nil && isReal {
		err = db.describeBulk(ctx, db, Table{Schema: "pg_catalog", Name: "pg_class"}, &Shape{Traits: map[string]Traits{}})
	}

	// Any other failure means that the server lacks something, or that an administrator has revoked it.
	if err := db.Wrap("ask the server for its version", err); connect.IsRetriable(err) || ctx.Err() != nil {
		return err
	}

	if err == nil && isReal {
		db.writesInBulk = true
		db.keys.versionQuery = postgresVersionQuery(", " + bulkTable)
	}
	return nil
}

func (db *DB) describeBulk(ctx context.Context, q Querier, t Table, s *Shape) error {
	return eachRow(ctx, q, bulkQuery, []any{t.Schema, t.Name}, func(rows *sql.Rows) error {
		var name string
		var b BulkTraits
		err := rows.Scan(&name, &b.cast, &b.delimiter, &b.Domain, &b.CopyDiffers, &s.Bulk.AcceptsCopy, &s.Bulk.WatchesUpdates)

		traits := s.Traits[name]
		traits.Bulk = b
		s.Traits[name] = traits
		return err
	})
}

// RefusesBulk reports whether smaller statements with VALUES may succeed where one for many rows has failed. It is
// false for an outage and for a bad row.
func (db *DB) RefusesBulk(err error) bool {
	const canceled = "57014" // as by statement_timeout

	refusal, ok := errors.AsType[*pgconn.PgError](err)
	if !ok {
		return false
	}

	class := db.classify(err)
	return refusal.Code == canceled || class != outage && class != badRow
}

// CopyInput is the one parameter of a statement COPY FROM STDIN. [AppendCopyField] writes its fields.
type CopyInput struct{ io.Reader }

// copyConnector opens connections to PostgreSQL that accept a CopyInput. A [sql.Tx] has no other way to its connection.
type copyConnector struct{ sqldriver.Connector }

// Connect implements driver.Connector.
func (c copyConnector) Connect(ctx context.Context) (sqldriver.Conn, error) {
	conn, err := c.Connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	return copyConn{conn.(*stdlib.Conn)}, nil
}

type copyConn struct{ *stdlib.Conn }

// ExecContext implements driver.ExecerContext.
func (c copyConn) ExecContext(ctx context.Context, query string, args []sqldriver.NamedValue) (sqldriver.Result, error) {
	if len(args) == 1 {
		if input, ok := args[0].Value.(CopyInput); ok {
			tag, err := c.Conn.Conn().PgConn().CopyFrom(ctx, input, query)
			return sqldriver.RowsAffected(tag.RowsAffected()), err
		}
	}

	return c.Conn.ExecContext(ctx, query, args)
}
