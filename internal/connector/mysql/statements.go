package mysql

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/connector/binlog"
	"github.com/klamm/klamm/internal/connector/ddl"
	"github.com/klamm/klamm/internal/connector/debezium"
)

// unloggedError says how a captured table has changed without rows in the log.
type unloggedError struct{ reason string }

func (e unloggedError) Error() string {
	return fmt.Sprintf("%s, so the topics would differ from the tables; correct the copies of the data, and set %s=warn to continue; or, %s",
		e.reason, debezium.KeyUnlogged, startAgain)
}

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

	if err := d.checkStatement(e, s); err != nil {
		return err
	}
	if s.Kind == ddl.Truncate && len(s.Targets) > 0 {
		return d.truncate(ctx, e, debezium.TableName(s.Targets[0].Name), b)
	}
	if s.Kind == ddl.AlterTable && len(s.Targets) > 0 && d.affects(s.Targets[0].Name) {
		if err := d.reportKey(ctx, debezium.TableName(s.Targets[0].Name)); err != nil {
			return err
		}
	}
	if s.Mentions("REFERENCES") {
		if err := d.warnOfCascades(ctx); err != nil {
			return err
		}
	}

	if d.schemas == nil || s.Kind < ddl.CreateTable {
		return nil
	}
	return d.appendSchemaChanges(ctx, e, s, sql, b)
}

// reportKey tells the worker the key that a table has now. A statement need not name the key to change it: it may drop one of
// its columns, or the unique index that serves as its primary key.
func (d *decoder) reportKey(ctx context.Context, name debezium.TableName) error {
	catalog, err := d.describe(ctx, name)
	if err != nil || len(catalog.columns) == 0 {
		return err
	}

	d.events.Describe(name, d.eventKey(name, catalog), nil)
	return nil
}

// affects reports whether a table's topic has or will have rows that only the log can keep current.
func (d *decoder) affects(name ddl.Name) bool {
	table := debezium.TableName(name)
	return name.Table != "" && d.captures(table) && !d.pending.precedes(table)
}

// checkStatement stops at a statement that changes the rows of a captured table. The statement may be confidential, so no message
// repeats it.
func (d *decoder) checkStatement(e binlog.Event, s ddl.Statement) error {
	h := &d.position.history
	switch s.Kind {
	case ddl.Write:
		const remedy = "; it must use binlog_format=ROW"
		for _, t := range s.Targets {
			if d.affects(t.Name) {
				return d.unlogged(e, "a session has logged a statement on %s in place of its rows"+remedy, debezium.TableName(t.Name))
			}
		}
		d.warn(e, debezium.TableName{},
			"a session has logged a statement in place of its rows, and a trigger or a view may lead to a captured table"+remedy)
	case ddl.Savepoint:
		d.savepoints[s.Label] = d.captured
	case ddl.Rollback:
		if d.captured > d.savepoints[s.Label] {
			return d.unlogged(e, "a transaction that used a table without transactions has rolled back changes that are in the log")
		}
	case ddl.EndXA:
		d.xid = s.Label
	case ddl.CommitXA, ddl.RollbackXA:
		if s.Kind == ddl.RollbackXA && slices.Contains(h.Prepared, s.Label) {
			if err := d.unlogged(e, "an XA transaction has rolled back changes that are in the log"); err != nil {
				return err
			}
		}
		h.Prepared = slices.DeleteFunc(h.Prepared, func(id string) bool { return id == s.Label })
	case ddl.CreateTable, ddl.AlterTable, ddl.RenameTable, ddl.DropTable, ddl.DropDatabase:
		return d.checkDefinition(e, s)
	}
	return nil
}

func (d *decoder) checkDefinition(e binlog.Event, s ddl.Statement) error {
	// The position must stay as it is if the statement stops the task.
	h := d.position.history
	h.Vacated = slices.Clone(h.Vacated)
	h.Dropped = slices.Clone(h.Dropped)

	for i, t := range s.Targets {
		name, newName := debezium.TableName(t.Name), debezium.TableName(t.NewName)
		if s.Unlogged != "" && (d.affects(t.Name) || d.affects(s.Exchanged)) {
			reason := "%s has changed the rows of %s without logging them"
			if strings.Contains(s.Unlogged, "PARTITION") {
				reason = "%s has changed a partition of %s without logging its rows"
			}
			if err := d.unlogged(e, reason, s.Unlogged, name); err != nil {
				return err
			}
		}

		switch {
		case newName == name || !d.affects(t.NewName):
		case slices.Contains(h.Vacated, newName) && !isLeftover(newName):
			d.replace(e, newName)
		default:
			d.warn(e, newName,
				fmt.Sprintf("after a rename, the topic of %s lacks the rows of %s; klamm connect snapshot copies them", newName, name))
		}

		replacesColumn := d.affects(t.Name) && h.replacesColumn(name, s)
		if d.affects(t.Name) && s.Rekeys && !d.events.HasCustomKey(name) {
			d.warn(e, name, debezium.Rekeyed(name))
		}

		switch {
		case s.Kind == ddl.DropDatabase && d.mayCaptureIn(name.Schema):
			d.warn(e, debezium.TableName{},
				fmt.Sprintf("the database %s was dropped, and the topics of its captured tables keep their rows", name.Schema))
		case d.affects(t.Name) && (s.Kind == ddl.DropTable || newName.Table != "" && newName != name):
			if !slices.ContainsFunc(s.Targets[i:], func(later ddl.Target) bool { return later.NewName == t.Name }) {
				d.warn(e, name, fmt.Sprintf("the table %s was dropped or renamed, and its topic keeps its rows", name))
			}
			h.vacate(name)
		case d.affects(t.Name) && s.Reshapes, replacesColumn:
			d.warn(e, name, fmt.Sprintf("ALTER TABLE may have changed the existing rows of %s; "+
				"klamm connect snapshot copies them again, but does not delete old keys", name))
		case d.affects(t.Name) && s.Replaces:
			d.warn(e, name, fmt.Sprintf("the table %s may have been replaced, and its topic keeps the old rows", name))
		}
	}

	d.position.history = h
	return nil
}

// unlogged returns an error, unless the user has chosen a warning.
func (d *decoder) unlogged(e binlog.Event, format string, arguments ...any) error {
	reason := fmt.Sprintf(format, arguments...)
	if d.Config.String(debezium.KeyUnlogged) == "fail" {
		return unloggedError{reason}
	}

	d.warn(e, debezium.TableName{}, reason)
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
