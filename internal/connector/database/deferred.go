package database

import (
	"context"
	"database/sql"
	"errors"
)

// errForeignKey is what SQLite's commit would say.
var errForeignKey = errors.New("FOREIGN KEY constraint failed")

// DeferredCheck tests the constraints that a database checks only at the commit. If the commit would fail, it returns an
// error for which [DB.IsBadRow] is true, and the caller must roll back to a savepoint.
type DeferredCheck func(context.Context) error

// CheckDeferred returns the check for a transaction that has not written anything yet.
func (d *Dialect) CheckDeferred(ctx context.Context, tx *sql.Tx) (DeferredCheck, error) {
	if d.checkDeferred == nil {
		return func(context.Context) error { return nil }, nil
	}
	return d.checkDeferred(ctx, tx)
}

func checkPostgresDeferred(_ context.Context, tx *sql.Tx) (DeferredCheck, error) {
	return func(ctx context.Context) error {
		if _, err := tx.ExecContext(ctx, "SET CONSTRAINTS ALL IMMEDIATE"); err != nil {
			return err
		}

		_, err := tx.ExecContext(ctx, "SET CONSTRAINTS ALL DEFERRED")
		return err
	}, nil
}

// checkSQLiteDeferred counts violations, because a commit ignores those that were in the file before.
func checkSQLiteDeferred(ctx context.Context, tx *sql.Tx) (DeferredCheck, error) {
	count := func(ctx context.Context) (n int64, err error) {
		err = tx.QueryRowContext(ctx, "SELECT count(*) FROM pragma_foreign_key_check").Scan(&n)
		return n, err
	}

	before, err := count(ctx)
	return func(ctx context.Context) error {
		n, err := count(ctx)
		if err == nil && n > before {
			return errForeignKey
		}
		return err
	}, err
}
