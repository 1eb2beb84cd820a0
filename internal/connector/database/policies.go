package database

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5/pgconn"
)

// policiesQuery returns a command among $2 that the row-level security of table $1 may refuse whatever the row is, or null.
//
// A command needs a permissive policy, and passes all restrictive ones. So it counts as open if it has a permissive policy that
// is fair, and no restrictive one that is not. A policy is fair if it accepts every row, or if it reads a column of the table
// and no setting that the session lacks.
const policiesQuery = `WITH policies AS (
		SELECT command, polpermissive AS permissive, coalesce(expression = 'true' OR expression <> 'false' AND EXISTS (
			SELECT FROM pg_depend WHERE classid = 'pg_policy'::regclass AND objid = p.oid
				AND refobjid = polrelid AND refobjsubid > 0
		) AND NOT EXISTS (
			SELECT FROM regexp_matches(expression, 'current_setting[(]''([^'']+)', 'g') setting
			WHERE coalesce(current_setting(setting[1], true), '') = ''
		), NOT polpermissive) AS fair
		FROM pg_policy p
		JOIN (VALUES ('INSERT', 'a'), ('UPDATE', 'w'), ('SELECT', 'r')) c (command, code) ON polcmd::text IN (code, '*')
		CROSS JOIN pg_get_expr(CASE code WHEN 'r' THEN polqual ELSE coalesce(polwithcheck, polqual) END, polrelid) expression
		WHERE polrelid = $1::text::regclass AND EXISTS (SELECT FROM unnest(polroles) r WHERE r = 0 OR pg_has_role(r, 'USAGE'))
	)
	SELECT min(needed) FROM unnest(string_to_array($2, ' ')) needed
	WHERE NOT EXISTS (SELECT FROM policies WHERE command = needed AND permissive AND fair)
		OR EXISTS (SELECT FROM policies WHERE command = needed AND NOT permissive AND NOT fair)`

// IsPolicyRefusal reports whether PostgreSQL's row-level security has refused a row of the statement itself, and not one that
// a trigger writes. Only [DB.CheckPolicies] tells whether the row is to blame.
func IsPolicyRefusal(err error) bool {
	refusal, ok := errors.AsType[*pgconn.PgError](err)

	// A missing privilege has the same code, and comes from other functions. Their names are not translated.
	return ok && refusal.Code == "42501" && refusal.Routine == "ExecWithCheckOptions" && refusal.Where == ""
}

// CheckPolicies returns an error if the row-level security of a table may refuse every row that the user writes in a mode
// (insert, update or upsert), as it does without any policy. The policies cannot change until tx ends.
func (db *DB) CheckPolicies(ctx context.Context, tx *sql.Tx, t Table, mode string) error {
	// A statement that looks for a row also checks the new one against the policies for SELECT.
	commands := "INSERT SELECT UPDATE"
	switch mode {
	case "insert":
		commands = "INSERT"
	case "update":
		commands = "SELECT UPDATE"
	}

	var closed sql.NullString
	_, err := tx.ExecContext(ctx, "LOCK TABLE ONLY "+db.QuoteTable(t)+" IN ROW EXCLUSIVE MODE")
	if err == nil {
		err = tx.QueryRowContext(ctx, policiesQuery, db.QuoteTable(t), commands).Scan(&closed)
	}
	if err != nil {
		return db.Wrap("read the row-level security policies of table "+t.String(), err)
	}

	if closed.Valid {
		return fmt.Errorf("the row-level security of table %s may refuse every row; give the user a policy for %s that "+
			"depends on the row's columns, and set each setting that it reads; or give the user BYPASSRLS", t, closed.String)
	}
	return nil
}
