package mysql

import (
	"context"
	"slices"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/binlog"
	"github.com/klamm/klamm/internal/connector/ddl"
	"github.com/klamm/klamm/internal/connector/debezium"
)

// unloggedError is a loss between two events, so the position before it is valid.
type unloggedError struct{ error }

// Unwrap returns the loss.
func (e unloggedError) Unwrap() error { return e.error }

// parseStatement also returns the statement in UTF-8.
func (s *server) parseStatement(ctx context.Context, logged binlog.Statement) (ddl.Statement, string, error) {
	decode, err := s.textDecoder(ctx, s.charsets[logged.Collation])
	if decode == nil {
		decode = decodeUTF8
	}

	sql := decode(logged.SQL)
	statement := ddl.Parse(sql, string(logged.Database))
	if s.settings["lower_case_table_names"] == "1" {
		statement.Lowercase()
	}
	return statement, sql, err
}

func (d *decoder) decodeStatement(ctx context.Context, e binlog.Event, logged binlog.Statement, b *debezium.Batch) error {
	s, sql, err := d.parseStatement(ctx, logged)
	if err != nil {
		return err
	}
	if s.Kind >= ddl.CreateTable || !d.group.Explicit {
		d.changes++
	}

	if s.Mentions("REFERENCES") || s.Mentions("FOREIGN") || s.Kind > ddl.CreateTable {
		d.cascades = nil
	}

	if err := d.guard(ctx, place{e.File, e.End}, s); err != nil {
		return err
	}
	if err := d.followStatement(ctx, e, s, b); err != nil {
		return err
	}

	if d.schemas == nil || s.Kind < ddl.CreateTable {
		return nil
	}
	return d.appendSchemaChanges(ctx, e, s, sql, b)
}

// affects reports whether a table's topic has or will have rows that only the log can keep current.
func (d *decoder) affects(name ddl.Name) bool {
	table := debezium.TableName(name)
	return name.Table != "" && d.captures(table) && !d.pending.precedes(table)
}

// followStatement handles a statement that changes the rows of a captured table. The statement may be confidential, so no message
// repeats it.
func (d *decoder) followStatement(ctx context.Context, e binlog.Event, s ddl.Statement, b *debezium.Batch) error {
	switch s.Kind {
	case ddl.Write:
		return d.followWrite(ctx, e, s)
	case ddl.Savepoint:
		d.savepoints[s.Label] = d.captured
	case ddl.Rollback:
		if d.captured > d.savepoints[s.Label] {
			return d.lose(e, debezium.TableName{},
				"a transaction that used a table without transactions has rolled back changes that are in the log")
		}
	case ddl.EndXA:
		d.xid = s.Label
	case ddl.Truncate:
		if len(s.Targets) > 0 {
			return d.truncate(ctx, e, debezium.TableName(s.Targets[0].Name), b)
		}
	case ddl.CreateTable, ddl.AlterTable, ddl.RenameTable, ddl.DropTable, ddl.DropDatabase:
		return d.followDefinition(ctx, e, s, b)
	}
	return nil
}

// followWrite stops at a statement that the log has in place of its rows, if that may have reached a captured table.
func (d *decoder) followWrite(ctx context.Context, e binlog.Event, s ddl.Statement) error {
	const cause = "a session with another binlog_format than ROW has logged a statement "
	const indirect = cause + "in place of its rows, and a trigger, a function or a view may lead to a captured table"

	isDirect := false
	for _, t := range s.Targets {
		name := debezium.TableName(t.Name)
		if !d.affects(t.Name) {
			continue
		}
		if err := d.lose(e, name, cause+"on "+name.String()+" in place of its rows"); err != nil {
			return err
		}

		d.position.history.fill(name)
		isDirect = true
	}

	// Hosted services write their heartbeats to the server's own tables as statements.
	targets := slices.DeleteFunc(slices.Clone(s.Targets), func(t ddl.Target) bool { return isBuiltIn(t.Schema) })
	if isDirect || len(targets) == 0 {
		return nil
	}

	for _, t := range targets {
		mayLead, err := d.mayLeadToCaptured(ctx, t.Name)
		if err != nil {
			return err
		}
		if mayLead {
			return d.lose(e, debezium.TableName{}, indirect)
		}
	}

	d.warn(e, debezium.TableName{}, indirect)
	return nil
}

// mayLeadToCaptured is false for a plain table of another application, whose sessions must not stop the task. The user may not
// be allowed to see triggers, so any table of a captured database counts.
func (d *decoder) mayLeadToCaptured(ctx context.Context, name ddl.Name) (bool, error) {
	if d.mayCaptureIn(name.Schema) {
		return true, nil
	}

	rows, err := query(ctx, d.db, "the triggers, views and functions of "+name.Schema, `
		SELECT 1 FROM information_schema.triggers WHERE event_object_schema = ? AND event_object_table = ?
		UNION SELECT 1 FROM information_schema.views WHERE table_schema = ? AND table_name = ?
		UNION SELECT 1 FROM information_schema.routines WHERE routine_schema = ? AND routine_type = 'FUNCTION'`,
		name.Schema, name.Table, name.Schema, name.Table, name.Schema)
	return len(rows) > 0, err
}

// lose stops at a change that the log lacks, unless that is accepted. The table is zero if it is unknown. A user who tolerates
// all such changes has many, and decides when to copy the tables.
func (d *decoder) lose(e binlog.Event, table debezium.TableName, cause string) error {
	loss := connect.Loss{Position: "at " + place{e.File, d.group.start}.String(), Cause: cause, Remedy: debezium.AfterLoss}
	if d.group.GTID.Source != "" {
		loss.Position = "in transaction " + d.group.GTID.String()
	}
	if table.Table == "" {
		loss.Remedy = "klamm connect snapshot copies the tables again; if this is routine, set " + debezium.KeyUnlogged + "=warn"
	}
	if err := d.events.Lose(loss); err != nil {
		return unloggedError{err}
	}

	d.warn(e, table, cause)
	if table.Table != "" && !d.events.ToleratesUnlogged() {
		d.copyAgain(e, table)
	}
	return nil
}

// warn takes the table whose snapshot ends the warning, or zero for any.
func (d *decoder) warn(e binlog.Event, table debezium.TableName, reason string) {
	d.events.Differences.Warn(table, reason, "event", "connect_log_inexact", "position", place{e.File, e.Start}.String())
}

func (d *decoder) truncate(ctx context.Context, e binlog.Event, name debezium.TableName, b *debezium.Batch) error {
	if !d.affects(ddl.Name(name)) {
		return nil
	}
	if d.events.Skips(debezium.Truncate) {
		d.warn(e, name, debezium.SkippedTruncate(name))
		return nil
	}

	t := d.tables[name]
	if t == nil {
		catalog, err := d.describe(ctx, name)
		if err != nil {
			return err
		}
		t = &loggedTable{}
		if t.table, err = d.newTable(ctx, name, catalog); err != nil {
			return err
		}
	}
	d.group.Micros -= d.group.Micros % 1000 // Debezium has only milliseconds for statements
	return t.append(b, debezium.Truncate, nil, nil, d.source(e, name.Schema, name.Table, 0))
}
