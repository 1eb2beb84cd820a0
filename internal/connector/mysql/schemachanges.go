package mysql

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/binlog"
	"github.com/klamm/klamm/internal/connector/ddl"
	"github.com/klamm/klamm/internal/connector/debezium"
)

// definitions follows the definitions of tables for the topic of schema changes. Rows are decoded without it.
type definitions struct {
	*server
	topic *debezium.SchemaChanges
	// current has the tables as the catalog had them, no later than at loaded. followed has those that the log has changed since,
	// with nil for one whose definition is unknown.
	current, followed map[ddl.Name]*ddl.Table
	loaded            place
	// statements has the catalog's CREATE TABLE for each table, until a snapshot has written them.
	statements map[ddl.Name]string
}

// loadDefinitions returns nil unless the user wants the topic.
func (s *server) loadDefinitions(ctx context.Context) (*definitions, error) {
	if !s.Config.Bool(keySchemaChanges) {
		return nil, nil
	}

	tables, err := s.listTables(ctx, func(name debezium.TableName) bool { return !isBuiltIn(name.Schema) && s.announces(name) })
	if err != nil {
		return nil, err
	}
	f := &definitions{
		server:     s,
		topic:      s.events.NewSchemaChanges(),
		current:    map[ddl.Name]*ddl.Table{},
		followed:   map[ddl.Name]*ddl.Table{},
		statements: map[ddl.Name]string{},
	}
	for _, table := range tables {
		name := ddl.Name(table)
		if f.statements[name], f.current[name], err = s.showCreateTable(ctx, name); err != nil {
			return nil, err
		}
	}

	f.loaded, _, err = s.endOfLog(ctx, s.db)
	return f, err
}

// announces reports whether the topic has the changes to a table, or to a database if the name has no table.
func (s *server) announces(name debezium.TableName) bool {
	switch {
	case s.Config.Bool(keyOnlyCapturedTables) && name.Table != "":
		return s.captures(name)
	case s.Config.Bool(keyOnlyCapturedTables), s.Config.Bool(keyOnlyCapturedDatabases):
		return s.capturesDatabase(name.Schema)
	}
	return true
}

// showCreateTable returns nothing for a table that is gone or hidden.
func (s *server) showCreateTable(ctx context.Context, name ddl.Name) (string, *ddl.Table, error) {
	table := debezium.TableName(name)
	rows, err := query(ctx, s.db, "the definition of "+table.String(), "SHOW CREATE TABLE "+quoteTable(table))
	if connect.IsRetriable(err) {
		return "", nil, err
	}
	if len(rows) == 0 {
		return "", nil, nil
	}
	return rows[0][1], ddl.Parse(rows[0][1], name.Schema).Create(""), nil
}

// databaseLocale returns the default character set and collation of a database, or the server's if it is gone.
func (s *server) databaseLocale(ctx context.Context, database string) (charset, collation string, err error) {
	rows, err := query(ctx, s.db, "the database "+database, `SELECT default_character_set_name, default_collation_name, 0
		FROM information_schema.schemata WHERE schema_name = ?
		UNION ALL SELECT @@character_set_server, @@collation_server, 1 ORDER BY 3`, database)
	if err != nil {
		return "", "", err
	}
	return rows[0][0], rows[0][1], nil
}

// appendSnapshot adds the statements that would build all tables anew, as Debezium does before it copies rows.
func (f *definitions) appendSnapshot(ctx context.Context, b *debezium.Batch, at place, hasRows bool) error {
	changes, err := f.snapshotChanges(ctx)
	now := time.Now().Truncate(time.Millisecond)
	for i, c := range changes {
		marker := debezium.SnapshotRow{Last: !hasRows && i == len(changes)-1}.Marker()
		source := f.events.Source(now, marker, c.Database, nil, orNil(c.Table.Table), int64(0), nil, at.file, at.pos, int32(0), nil, nil)
		b.Records = append(b.Records, f.topic.Record(c, source))
	}
	return err
}

func (f *definitions) snapshotChanges(ctx context.Context) ([]debezium.SchemaChange, error) {
	charset, collation, err := f.databaseLocale(ctx, "")
	if err != nil {
		return nil, err
	}
	changes := []debezium.SchemaChange{{DDL: fmt.Sprintf("SET character_set_server=%s, collation_server=%s", charset, collation)}}

	var tables []debezium.TableName
	for name := range maps.Keys(f.current) {
		if f.current[name] != nil {
			tables = append(tables, debezium.TableName(name))
		}
	}
	slices.SortFunc(tables, compareNames)
	for _, name := range tables {
		drop := "DROP TABLE IF EXISTS " + quoteTable(name)
		changes = append(changes, debezium.SchemaChange{Database: name.Schema, DDL: drop, Type: "DROP", Table: name})
	}

	for i, name := range tables {
		if i == 0 || name.Schema != tables[i-1].Schema {
			charset, collation, err := f.databaseLocale(ctx, name.Schema)
			if err != nil {
				return nil, err
			}
			database := quote(name.Schema)
			create := fmt.Sprintf("CREATE DATABASE %s CHARSET %s COLLATE %s", database, charset, collation)
			for _, statement := range []string{"DROP DATABASE IF EXISTS " + database, create, "USE " + database} {
				changes = append(changes, debezium.SchemaChange{Database: name.Schema, DDL: statement})
			}
		}

		c := debezium.SchemaChange{Database: name.Schema, DDL: f.statements[ddl.Name(name)], Type: "CREATE", Table: name}
		c.Definition = f.present(f.current[ddl.Name(name)])
		changes = append(changes, c)
	}
	return changes, nil
}

func orNil(text string) any {
	if text == "" {
		return nil
	}
	return text
}

// appendSchemaChanges adds an event for each table or database that a statement changes.
func (d *decoder) appendSchemaChanges(ctx context.Context, e binlog.Event, s ddl.Statement, sql string, b *debezium.Batch) error {
	var changes []debezium.SchemaChange
	tables := map[string][]string{}
	for _, t := range s.Targets {
		c, err := d.followTarget(ctx, place{e.File, e.End}, s, t, strings.TrimSpace(sql))
		if err != nil {
			return err
		}
		if d.announces(c.Table) && s.Kind != ddl.View {
			changes = append(changes, c)
			tables[c.Database] = append(tables[c.Database], c.Table.Table)
		}
	}

	if d.isWritten() {
		return nil
	}
	for _, c := range changes {
		at := d.group.time(e).Truncate(time.Millisecond)
		table := orNil(strings.Join(tables[c.Database], ","))
		if s.Index { // Debezium reports only the statement
			table = ""
			c.Type = ""
		}
		source := d.sourceAt(at, e, c.Database, table, 0)
		b.Records = append(b.Records, d.schemas.topic.Record(c, source))
	}
	return nil
}

// followTarget applies a statement that ends at here to one table.
func (d *decoder) followTarget(ctx context.Context, here place, s ddl.Statement, t ddl.Target, sql string) (debezium.SchemaChange, error) {
	f := d.schemas
	name := cmp.Or(t.NewName, t.Name)
	c := debezium.SchemaChange{Database: name.Schema, DDL: sql, Type: "ALTER", Table: debezium.TableName(name)}

	table := f.at(here, t.Name)
	switch {
	case s.Kind == ddl.DropDatabase:
		for _, known := range []map[ddl.Name]*ddl.Table{f.current, f.followed} {
			maps.DeleteFunc(known, func(other ddl.Name, _ *ddl.Table) bool { return other.Schema == name.Schema })
		}
		fallthrough
	case s.Kind > ddl.DropTable:
		c.Type = ""
		return c, nil
	case s.Kind == ddl.DropTable:
		c.Type = "DROP"
		c.DDL = "DROP TABLE " + quoteTable(c.Table)
		if s.Conditional {
			c.DDL = "DROP TABLE IF EXISTS " + quoteTable(c.Table)
		}
		f.followed[name] = nil
		return c, nil
	case s.Kind == ddl.RenameTable:
		c.DDL = "RENAME TABLE " + t.Clause
	case s.Kind == ddl.AlterTable && table != nil:
		table = s.Alter(table)
	case s.Kind == ddl.CreateTable:
		c.Type = "CREATE"
		if s.Conditional && table != nil {
			break
		}
		charset, _, err := d.databaseLocale(ctx, name.Schema)
		if err != nil {
			return c, err
		}
		if table = s.Create(charset); s.Like.Table != "" {
			table = f.at(here, s.Like)
		}
	}

	var err error
	if table == nil && d.announces(c.Table) {
		table, err = d.definitionAfter(ctx, here, c.Table)
	}
	if name != t.Name {
		f.followed[t.Name] = nil
	}
	f.followed[name] = table
	c.Definition = f.present(table)
	return c, err
}

// at returns a table as it was before the statement that ends at here, or nil if that is unknown.
func (f *definitions) at(here place, name ddl.Name) *ddl.Table {
	if table, ok := f.followed[name]; ok || !f.loaded.before(here) {
		return table
	}
	return f.current[name]
}

// definitionAfter returns the catalog's definition, unless a later statement has changed it.
func (d *decoder) definitionAfter(ctx context.Context, here place, name debezium.TableName) (*ddl.Table, error) {
	_, table, err := d.showCreateTable(ctx, ddl.Name(name))
	if err != nil {
		return nil, err
	}

	changed, err := d.lookahead.changes(ctx, here, name, "")
	if err != nil || table != nil && !changed[0] {
		return table, err
	}
	d.Logger.Warn("a schema change has its statement, but not the table's columns, because the table has changed again since",
		"event", "connect_schema_unknown", "table", name.String(), "position", here.String())
	return nil, nil
}

// present describes a table in the terms of JDBC. It returns nil for nil.
func (f *definitions) present(t *ddl.Table) *debezium.TableDefinition {
	if t == nil {
		return nil
	}

	definition := &debezium.TableDefinition{Charset: orNil(t.Charset), Key: t.Key}
	for _, c := range t.Columns {
		column := debezium.ColumnDefinition{
			Name:          c.Name,
			Type:          c.Type,
			JDBCType:      jdbcType(c),
			Charset:       orNil(c.Charset),
			Size:          columnSize(c),
			Optional:      c.Nullable,
			AutoIncrement: c.AutoIncrement,
			Default:       c.Default,
			Labels:        c.Labels,
		}
		definition.Columns = append(definition.Columns, column)
	}
	return definition
}

// columnSize returns the length and the scale that Debezium reports.
func columnSize(c ddl.Column) []int {
	switch c.BaseType() {
	case "ENUM":
		return []int{1}
	case "SET":
		return []int{2*len(c.Labels) - 1}
	case "DECIMAL", "DEC", "FIXED", "NUMERIC":
		return append(slices.Clone(c.Size), []int{10, 0}[min(2, len(c.Size)):]...)
	}
	return c.Size
}

// jdbcType returns the constant of java.sql.Types for a column.
func jdbcType(c ddl.Column) int32 {
	const other, varchar, blob = 1111, 12, 2004
	switch {
	case c.Type == "LONG VARBINARY":
		return blob
	case strings.HasPrefix(c.Type, "N") && strings.Contains(c.Type, "VAR"):
		return -9
	case strings.HasPrefix(c.Type, "N") && c.IsText():
		return -15
	case strings.Contains(c.Type, "VARYING"), strings.HasSuffix(c.BaseType(), "TEXT"):
		return varchar
	case strings.HasSuffix(c.Type, "BLOB"):
		return blob
	}

	return cmp.Or(map[string]int32{
		"CHAR": 1, "CHARACTER": 1, "ENUM": 1, "SET": 1, "VARCHAR": varchar, "LONG": varchar, "BINARY": -2, "VARBINARY": -3,
		"BIT": -7, "BOOL": 16, "BOOLEAN": 16, "TINYINT": -6, "INT1": -6, "SMALLINT": 5, "INT2": 5, "BIGINT": -5, "INT8": -5,
		"MEDIUMINT": 4, "MIDDLEINT": 4, "INT3": 4, "INT": 4, "INTEGER": 4, "INT4": 4, "YEAR": 4,
		"REAL": 7, "DOUBLE": 8, "FLOAT8": 8, "FLOAT": 6, "FLOAT4": 6, "DECIMAL": 3, "DEC": 3, "FIXED": 3, "NUMERIC": 2,
		"DATE": 91, "TIME": 92, "DATETIME": 93, "TIMESTAMP": 2014,
	}[c.BaseType()], other)
}
