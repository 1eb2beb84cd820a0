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

// followDefinition keeps the topics equal to the tables after DDL, whose changes to rows the log lacks. New values are copied,
// a new table in the place of another is a truncation, and whatever may have removed keys stops the task.
func (d *decoder) followDefinition(ctx context.Context, e binlog.Event, s ddl.Statement, b *debezium.Batch) error {
	// The position must stay as it is if the statement stops the task.
	h := d.position.history.clone()

	for i, t := range s.Targets {
		name := debezium.TableName(t.Name)
		err := d.followUnlogged(e, s, name)
		if err != nil {
			return err
		}

		if explainsKey(s, t) {
			d.events.ForgetKey(name)
		}

		switch s.Kind {
		case ddl.CreateTable:
			err = d.followCreate(ctx, e, s, &h, b)
		case ddl.AlterTable:
			err = d.followAlter(ctx, e, s, &h)
		case ddl.DropTable:
			d.leave(e, name, nil, &h)
		case ddl.DropDatabase:
			err = d.followDropDatabase(e, name.Schema)
		}
		if err == nil && t.NewName.Table != "" && t.NewName != t.Name {
			err = d.followRename(e, t, s.Targets[i+1:], &h)
		}
		if err != nil {
			return err
		}
	}

	d.position.history = h
	return nil
}

func (d *decoder) followUnlogged(e binlog.Event, s ddl.Statement, name debezium.TableName) error {
	cause := "%s has changed the rows of %s without logging them"
	if strings.Contains(s.Unlogged, "PARTITION") {
		cause = "%s has changed a partition of %s without logging its rows"
	}

	for _, table := range []debezium.TableName{name, debezium.TableName(s.Exchanged)} {
		if s.Unlogged != "" && d.affects(ddl.Name(table)) {
			if err := d.lose(e, table, fmt.Sprintf(cause, s.Unlogged, table)); err != nil {
				return err
			}
		}
	}
	return nil
}

func (d *decoder) followCreate(ctx context.Context, e binlog.Event, s ddl.Statement, h *history, b *debezium.Batch) error {
	name := debezium.TableName(s.Targets[0].Name)
	if d.isWritten() {
		return nil
	}

	if s.Conditional && !s.Replaces && !h.isVacant(name) { // the table may exist
		if !h.mayBeVacant(name) || !d.affects(ddl.Name(name)) {
			return nil
		}

		// A truncation would be false if the table did exist.
		h.fill(name)
		return d.lose(e, name, fmt.Sprintf("the table %s was once dropped or renamed, so CREATE TABLE IF NOT EXISTS may have "+
			"made a new one, while its topic keeps the old rows", name))
	}

	replaces := s.Replaces || h.mayBeVacant(name)
	h.fill(name)
	if d.captures(name) && s.Unlogged == "" {
		h.create(name)
	}
	if !replaces {
		return nil
	}
	return d.truncate(ctx, e, name, b)
}

// isWritten reports whether an earlier task has passed the current statement. CREATE TABLE with SELECT is the start of a
// transaction, which an offset may point into.
func (d *decoder) isWritten() bool {
	moved := d.position.history.Moved
	return d.group.index < d.position.events || moved.Rows > 0 && moved.GTID == d.group.GTID
}

func (d *decoder) followAlter(ctx context.Context, e binlog.Event, s ddl.Statement, h *history) error {
	name := debezium.TableName(s.Targets[0].Name)
	if s.Unlogged != "" {
		h.fill(name)
		h.fill(debezium.TableName(s.Exchanged))
	}
	if !d.affects(s.Targets[0].Name) {
		return nil
	}

	catalog, err := d.describe(ctx, name)
	if err != nil {
		return err
	}

	// Readers learn of another key before its first row.
	key := d.eventKey(name, catalog)
	if len(catalog.columns) > 0 {
		d.events.Describe(name, key, nil)
	}
	if h.isEmpty(name) {
		return nil
	}

	convertsKey := slices.ContainsFunc(s.Changed, func(c ddl.ColumnChange) bool {
		return c.Redefined && slices.ContainsFunc(key, func(column string) bool { return strings.EqualFold(column, c.NewName) })
	})
	replacesColumn := h.replacesColumn(name, s)

	switch {
	case s.Rekeys && !d.events.HasCustomKey(name):
		return d.lose(e, name, debezium.Rekeyed(name))
	case convertsKey:
		return d.lose(e, name,
			fmt.Sprintf("ALTER TABLE may have converted the key of %s, and the log has no deletes for the old keys", name))
	case s.Reshapes || replacesColumn:
		d.copyAgain(e, name)
	}
	return nil
}

// explainsKey reports whether a statement shows that a table's key may change. The task then stops at the statement if it has
// to, and must not stop again at the next row.
func explainsKey(s ddl.Statement, t ddl.Target) bool {
	switch s.Kind {
	case ddl.CreateTable:
		return !s.Conditional
	case ddl.AlterTable:
		renamesColumn := slices.ContainsFunc(s.Changed, func(c ddl.ColumnChange) bool { return c.Name != c.NewName })
		return s.Rekeys || renamesColumn || t.NewName.Table != ""
	}
	return true
}

// followKey stops at the first row with a key that no statement has named: one may drop a column of the key, or the unique index
// that serves as it.
func (d *decoder) followKey(e binlog.Event, t *table) error {
	key := d.eventKey(t.name, t.description)
	if d.events.HasOtherKey(t.name, key) {
		if err := d.lose(e, t.name, debezium.Rekeyed(t.name)); err != nil {
			return err
		}
	}

	d.events.RememberKey(t.name, key)
	return nil
}

func (d *decoder) followRename(e binlog.Event, t ddl.Target, later []ddl.Target, h *history) error {
	from, to := debezium.TableName(t.Name), debezium.TableName(t.NewName)
	wasEmpty, isSwap := h.isEmpty(from), h.mayBeVacant(to)
	d.leave(e, from, later, h)
	h.fill(to)

	switch {
	case !d.affects(t.NewName), isLeftover(to):
	case isSwap:
		// An online migration keeps the rows, but may have changed their values.
		if isMigrationOf(from, to) {
			d.warn(e, to, fmt.Sprintf("the table %s was replaced in an online migration, so the task copies it again", to))
		} else if err := d.lose(e, to, debezium.Swapped(to)); err != nil {
			return err
		}
		d.copyAgain(e, to)
	case wasEmpty:
		h.create(to)
	default:
		d.copyAgain(e, to)
	}
	return nil
}

// leave is for a name that loses its table. Later targets of the statement may give it another.
func (d *decoder) leave(e binlog.Event, name debezium.TableName, later []ddl.Target, h *history) {
	if !d.affects(ddl.Name(name)) || isLeftover(name) {
		h.fill(name)
		return
	}

	if !slices.ContainsFunc(later, func(t ddl.Target) bool { return t.NewName == ddl.Name(name) }) {
		d.warn(e, name, fmt.Sprintf("the table %s was dropped or renamed, and its topic keeps its rows", name))
	}
	h.vacate(name)
}

// followDropDatabase cannot tell which tables there were, so it could not notice new ones in their places. Scripts also drop
// databases that do not exist, which the task knows if it has been running.
func (d *decoder) followDropDatabase(e binlog.Event, database string) error {
	if !d.mayCaptureIn(database) || !d.events.HasDeclaredIn(database) && e.Seconds > d.opened.Unix() {
		return nil
	}

	return d.lose(e, debezium.TableName{},
		fmt.Sprintf("the database %s was dropped, and the log has no deletes for its rows", database))
}

// isMigrationOf reports whether gh-ost or pt-online-schema-change gives a name to its new version of a table.
func isMigrationOf(version, table debezium.TableName) bool {
	name, base := strings.TrimLeft(version.Table, "_"), strings.TrimLeft(table.Table, "_")
	return strings.HasPrefix(version.Table, "_") && (name == base+"_gho" || name == base+"_new")
}

// isLeftover reports whether a table has the name that those tools give to the one they have replaced. Nobody wants a copy
// of that.
func isLeftover(name debezium.TableName) bool {
	return strings.HasPrefix(name.Table, "_") &&
		(strings.HasSuffix(name.Table, "_del") || strings.HasSuffix(name.Table, "_old"))
}

// copyAgain only warns if the user wants no old rows.
func (d *decoder) copyAgain(e binlog.Event, name debezium.TableName) {
	switch {
	case slices.Contains(d.incomplete, name):
	case d.wantsRows(name):
		d.incomplete = append(d.incomplete, name)
	default:
		d.warn(e, name, fmt.Sprintf("DDL has given the rows of %s values that the log lacks; klamm connect snapshot copies them",
			name))
	}
}
