package mysql

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/connector/binlog"
	"github.com/klamm/klamm/internal/connector/ddl"
	"github.com/klamm/klamm/internal/connector/debezium"
)

// cascades has the foreign keys through which InnoDB changes rows by itself, by the tables that they refer to. The log lacks
// those rows, except on MySQL 9.6 and later.
type cascades map[debezium.TableName][]cascade

type cascade struct {
	ddl.Cascade
	child debezium.TableName
}

// parent is a table in the log that has cascades.
type parent struct {
	name     debezium.TableName
	layout   *binlog.Table
	cascades []cascade
}

// readCascades does not use the catalog's referential_constraints, which MariaDB hides from a user who may only read.
func (s *server) readCascades(ctx context.Context) (cascades, error) {
	all := cascades{}
	if s.settings["innodb_native_foreign_keys"] == "OFF" {
		return all, nil
	}

	rows, err := query(ctx, s.db, "the foreign keys",
		"SELECT DISTINCT table_schema, table_name FROM information_schema.key_column_usage WHERE "+
			"referenced_table_name IS NOT NULL")
	if err != nil {
		return nil, err
	}

	for _, row := range rows {
		child := debezium.TableName{Schema: row[0], Table: row[1]}
		statement, _, err := s.showCreateTable(ctx, ddl.Name(child))
		if err != nil {
			return nil, err
		}

		for _, c := range ddl.Parse(statement, child.Schema).Cascades() {
			name := debezium.TableName(c.Parent)
			all[name] = append(all[name], cascade{Cascade: c, child: child})
		}
	}
	return all, nil
}

// reach returns a table and all that its changes can cascade into.
func (all cascades) reach(table debezium.TableName) []debezium.TableName {
	tables := []debezium.TableName{table}
	for i := 0; i < len(tables); i++ {
		for _, c := range all[tables[i]] {
			if !slices.Contains(tables, c.child) {
				tables = append(tables, c.child)
			}
		}
	}
	return tables
}

// warnOfCascades tells the user of check where the task will stop.
func (s *server) warnOfCascades(ctx context.Context) error {
	all, err := s.readCascades(ctx)
	for _, name := range slices.SortedFunc(maps.Keys(all), compareNames) {
		reachesCaptured := func(c cascade) bool { return slices.ContainsFunc(all.reach(c.child), s.captures) }
		if slices.ContainsFunc(all[name], reachesCaptured) {
			const reason = "a foreign key with CASCADE or SET NULL refers to %s, and the log lacks the rows that it changes, " +
				"so the task stops when it applies"
			s.warnInexact(fmt.Sprintf(reason, name))
		}
	}
	return err
}

// mapParent notes a table of the current transaction if it has cascades.
func (d *decoder) mapParent(ctx context.Context, id uint64, name debezium.TableName, definition []byte) (err error) {
	if d.cascades == nil {
		if d.cascades, err = d.readCascades(ctx); err != nil {
			return err
		}
	}

	delete(d.parents, id)
	if keys := d.cascades[name]; keys != nil {
		layout, _ := binlog.ParseTable(definition, d.mariaDB) // without it, each update counts
		d.parents[id] = &parent{name: name, layout: layout, cascades: keys}
	}
	return nil
}

// checkCascades stops before rows whose change may have changed captured ones. The log does not say whether any row referred
// to them.
func (d *decoder) checkCascades(e binlog.Event, op debezium.Op) error {
	p := d.parents[e.TableID()]
	if p == nil || d.group.index < d.position.events {
		return nil
	}

	for _, c := range p.cascades {
		if !(op == debezium.Delete && c.OnDelete || op == debezium.Update && c.OnUpdate && p.changes(e, c.Columns)) {
			continue
		}

		for _, table := range d.cascades.reach(c.child) {
			if !d.affects(ddl.Name(table)) {
				continue
			}

			const cause = "a change to %s has applied a foreign key with CASCADE or SET NULL, and the log lacks " +
				"what that did to %s"
			if err := d.lose(e, table, fmt.Sprintf(cause, p.name, table)); err != nil {
				return err
			}
		}
	}
	return nil
}

// changes reports whether an event with updates may give one of some columns another value.
func (p *parent) changes(e binlog.Event, columns []string) bool {
	if p.layout == nil {
		return true
	}

	var before, after binlog.Row
	images, err := e.Rows(p.layout)
	for err == nil && len(images) > 0 {
		if images, err = p.layout.Decode(images, &before); err != nil {
			break
		}
		if images, err = p.layout.Decode(images, &after); err != nil {
			break
		}

		for i, column := range p.layout.Columns {
			isReferenced := slices.ContainsFunc(columns, func(name string) bool { return strings.EqualFold(name, column.Name) })
			if isReferenced && !isSameCell(before.Cells[i], after.Cells[i]) {
				return true
			}
		}
	}
	return err != nil
}

func isSameCell(a, b []byte) bool { return bytes.Equal(a, b) && (a == nil) == (b == nil) }
