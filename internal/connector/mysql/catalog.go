package mysql

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/connector/binlog"
	"github.com/klamm/klamm/internal/connector/debezium"
)

// description describes a table. It has no columns if the table does not exist.
type description struct {
	columns []attribute
	// key is the primary key, or else the first unique one. partial is set if it has only a prefix of a column.
	key     []string
	partial bool
	// sequence is set for one of MariaDB's sequences, which the log shows as a table.
	sequence bool
}

// attribute describes a column. Its labels are in UTF-8.
type attribute struct {
	binlog.Column
	// charset is "binary" for bytes.
	charset string
	// The log lacks the other fields. declared is a type's name, and spelled the type with all its details.
	declared, spelled, collation string
	generated                    bool
	// initial is the default as the catalog spells a row's value, or nil.
	initial []byte
	// withheld is set for a column from the log that may be a hidden one under another name.
	withheld bool
}

func (d *description) equal(other *description) bool { return reflect.DeepEqual(d, other) }

func (d *description) find(name string) int {
	return slices.IndexFunc(d.columns, func(a attribute) bool { return a.Name == name })
}

func (d *description) names() (names []string) {
	for _, a := range d.columns {
		names = append(names, a.Name)
	}
	return names
}

func (s *server) readCharsets(ctx context.Context) error {
	s.charsets = map[int]string{}
	// MariaDB has the ids of its newer collations only in the second table.
	for _, table := range []string{"collations", "collation_character_set_applicability"} {
		rows, err := query(ctx, s.db, "the collations", "SELECT id, character_set_name FROM information_schema."+table)
		if err != nil && errorNumber(err) != errUnknownColumn {
			return err
		}
		for _, row := range rows {
			if id, err := strconv.Atoi(row[0]); err == nil {
				s.charsets[id] = row[1]
			}
		}
	}
	return nil
}

func builtInDatabases() []string {
	return []string{"mysql", "sys", "information_schema", "performance_schema"}
}

func isBuiltIn(database string) bool { return slices.Contains(builtInDatabases(), database) }

func (s *server) captures(name debezium.TableName) bool {
	return !isBuiltIn(name.Schema) && s.events.Captures(name)
}

func (s *server) capturesDatabase(name string) bool {
	return !isBuiltIn(name) && s.events.CapturesSchema(name)
}

// mayCaptureIn reports whether a database could have had a captured table.
func (s *server) mayCaptureIn(database string) bool {
	return !isBuiltIn(database) && s.events.MayCaptureIn(database)
}

// listTables returns the visible tables that pass a filter, in the order of compareNames.
func (s *server) listTables(ctx context.Context, keep func(debezium.TableName) bool) (tables []debezium.TableName, err error) {
	rows, err := query(ctx, s.db, "the tables",
		"SELECT table_schema, table_name FROM information_schema.tables WHERE table_type IN ('BASE TABLE', 'SYSTEM VERSIONED')")
	for _, row := range rows {
		if name := (debezium.TableName{Schema: row[0], Table: row[1]}); keep(name) {
			tables = append(tables, name)
		}
	}
	slices.SortStableFunc(tables, compareNames)
	return tables, err
}

// snapshotTables returns the tables that a snapshot copies, in its order.
func (s *server) snapshotTables(ctx context.Context) ([]debezium.TableName, error) {
	return s.listTables(ctx, s.snapshots)
}

// estimateRows returns 0 if the server has no estimate.
func (s *server) estimateRows(ctx context.Context, name debezium.TableName) (rows int64) {
	if estimate, _ := s.lookUp(ctx, name, "table_rows", "tables", ""); len(estimate) > 0 {
		rows, _ = strconv.ParseInt(estimate[0][0], 10, 64)
	}
	return rows
}

func (s *server) snapshots(name debezium.TableName) bool {
	return s.captures(name) && s.events.Snapshots(name)
}

// lookUp queries a table of the catalog for the rows about one table.
func (s *server) lookUp(ctx context.Context, name debezium.TableName, columns, table, rest string) ([][]string, error) {
	statement := "SELECT " + columns + " FROM information_schema." + table + " WHERE table_schema = ? AND table_name = ? " + rest
	return query(ctx, s.db, "the definition of "+name.String(), statement, name.Schema, name.Table)
}

// describe returns a table as it is now.
func (s *server) describe(ctx context.Context, name debezium.TableName) (*description, error) {
	kinds, err := s.lookUp(ctx, name, "table_type", "tables", "")
	if err != nil || len(kinds) == 0 {
		return &description{}, err
	} else if kinds[0][0] == "SYSTEM VERSIONED" {
		return nil, fmt.Errorf("table %s is system-versioned, which is not supported; add it to table.exclude.list", name)
	}
	d := &description{sequence: kinds[0][0] == "SEQUENCE"}
	columns, err := s.lookUp(ctx, name, `column_name, data_type, column_type, is_nullable, numeric_precision,
		COALESCE(numeric_scale, datetime_precision), character_set_name, collation_name, extra, column_default, column_default IS NULL`,
		"columns", "ORDER BY ordinal_position")
	if err != nil {
		return nil, err
	}
	for _, row := range columns {
		a := newAttribute(row[0], row[1], row[2])
		a.Nullable, a.collation = row[3] == "YES", row[7]
		a.Length, _ = strconv.Atoi(row[4])
		a.Scale, _ = strconv.Atoi(row[5])
		if row[6] != "" {
			a.charset = row[6]
		}
		if a.generated = strings.Contains(row[8], " GENERATED"); row[10] == "0" {
			a.initial = parseDefault(row[9], s.mariaDB, strings.Contains(row[8], "DEFAULT_GENERATED"))
		}
		d.columns = append(d.columns, a)
	}
	return d, s.readKey(ctx, name, d)
}

// readKey uses SHOW INDEX, because only it has the keys in the server's order, in which the best one comes first.
func (s *server) readKey(ctx context.Context, name debezium.TableName, d *description) error {
	const nonUnique, index, column, prefix = 1, 2, 4, 7
	rows, err := query(ctx, s.db, "the keys of "+name.String(), "SHOW INDEX FROM "+quoteTable(name))
	for _, row := range rows {
		if row[nonUnique] == "0" && row[index] == rows[0][index] {
			d.key, d.partial = append(d.key, row[column]), d.partial || row[prefix] != ""
		}
	}
	if slices.ContainsFunc(d.key, func(name string) bool { return d.find(name) < 0 }) { // it has an expression
		d.key = nil
	}
	return err
}

// logTypes has the type in the log for each name of a type. Geometries have many names.
func logTypes() map[string]binlog.Type {
	return map[string]binlog.Type{
		"tinyint": binlog.TinyInt, "smallint": binlog.SmallInt, "mediumint": binlog.MediumInt, "int": binlog.Int, "bigint": binlog.BigInt,
		"float": binlog.Float, "double": binlog.Double, "decimal": binlog.Decimal, "bit": binlog.Bit,
		"year": binlog.Year, "date": binlog.Date, "time": binlog.Time, "datetime": binlog.DateTime, "timestamp": binlog.Timestamp,
		"char": binlog.Char, "binary": binlog.Char, "uuid": binlog.Char, "inet4": binlog.Char, "inet6": binlog.Char,
		"varchar": binlog.VarChar, "varbinary": binlog.VarChar, "enum": binlog.Enum, "set": binlog.Set,
		"tinytext": binlog.Blob, "text": binlog.Blob, "mediumtext": binlog.Blob, "longtext": binlog.Blob,
		"tinyblob": binlog.Blob, "blob": binlog.Blob, "mediumblob": binlog.Blob, "longblob": binlog.Blob,
		"json": binlog.JSON, "vector": binlog.Vector,
		"geometry": binlog.Geometry, "point": binlog.Geometry, "linestring": binlog.Geometry, "polygon": binlog.Geometry,
		"multipoint": binlog.Geometry, "multilinestring": binlog.Geometry, "multipolygon": binlog.Geometry,
		"geomcollection": binlog.Geometry, "geometrycollection": binlog.Geometry,
	}
}

func newAttribute(name, declared, spelled string) attribute {
	a := attribute{declared: declared, spelled: spelled, charset: "binary"}
	a.Name, a.Type, a.Point = name, logTypes()[declared], declared == "point"
	if a.Type != binlog.Enum && a.Type != binlog.Set {
		a.Unsigned = strings.Contains(spelled, " unsigned")
		return a
	}
	for rest := strings.TrimPrefix(spelled, declared); len(rest) > 1 && rest[1] == '\''; {
		var label string
		label, rest = cutString(rest[1:])
		a.Labels = append(a.Labels, label)
	}
	return a
}

// cutString reads the quoted string at the start of text.
func cutString(text string) (value, rest string) {
	var out []byte
	for i := 1; i < len(text); i++ {
		c, hasNext := text[i], i+1 < len(text)
		switch {
		case c == '\'' && (!hasNext || text[i+1] != '\''):
			return string(out), text[i+1:]
		case c == '\'':
			i++
		case c == '\\' && hasNext:
			i++
			if c = text[i]; strings.IndexByte("0nrZ", c) >= 0 {
				c = "\x00\n\r\x1a"[strings.IndexByte("0nrZ", c)]
			}
		}
		out = append(out, c)
	}
	return string(out), ""
}

// parseDefault returns nil for NULL and for expressions. Debezium turns the current time into the epoch.
func parseDefault(text string, mariaDB, isExpression bool) []byte {
	_, notNumber := strconv.ParseFloat(text, 64)
	switch {
	case (mariaDB || isExpression) && strings.HasPrefix(strings.ToLower(text), "current_timestamp"):
		return []byte(epoch)
	case mariaDB && strings.HasPrefix(text, "'"):
		value, _ := cutString(text)
		return []byte(value)
	case isExpression, mariaDB && notNumber != nil && !strings.HasPrefix(text, "b'"):
		return nil
	}
	return []byte(text)
}

// describeLogged describes a table as it was in the log. The catalog may be newer, so it only adds details to columns that still
// have their name and type.
func (s *server) describeLogged(ctx context.Context, layout *binlog.Table, catalog *description) (*description, error) {
	d := &description{}
	for k, c := range layout.Columns {
		a := attribute{Column: c, charset: s.charsets[c.Collation]}
		if wide := wideEncoding(a.charset); wide != nil && c.Type == binlog.Set {
			layout.Columns[k].Comma, _ = wide.NewEncoder().String(",")
		}
		decode, err := s.textDecoder(ctx, a.charset)
		if err != nil {
			return nil, err
		}
		if decode != nil {
			a.Labels = nil
			for _, label := range c.Labels {
				a.Labels = append(a.Labels, decode([]byte(label)))
			}
		}
		if i := catalog.find(c.Name); i >= 0 {
			now := catalog.columns[i]
			if now.Type == binlog.Vector && c.Type == binlog.VarChar { // MariaDB logs vectors as bytes
				a.Type = binlog.Vector
			}
			if now.Type == a.Type {
				a.declared, a.spelled, a.initial = now.declared, now.spelled, now.initial
			}
		}
		d.columns = append(d.columns, a)
	}
	for _, i := range layout.Key {
		d.key = append(d.key, layout.Columns[i].Name)
	}
	if d.key == nil && !slices.ContainsFunc(catalog.key, func(name string) bool { return d.find(name) < 0 }) {
		d.key = catalog.key
	}
	return d, nil
}
