package pgwire

import (
	"context"
	"errors"
	"hash/crc32"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/service/sql/engine"
	"github.com/klamm/klamm/internal/service/sql/syntax"
	"github.com/klamm/klamm/internal/service/sql/types"
)

// entry is a schema, a relation or a column. Its keys are the names under which Postgres's catalog and clients' queries have its
// properties.
type entry map[string]string

// filter reports whether an entry meets the conditions on the keys that it has.
type filter func(entry) bool

// with returns a copy that has a value under more keys, which spaces separate.
func (e entry) with(keys, value string) entry {
	e = maps.Clone(e)
	for key := range strings.FieldsSeq(keys) {
		e[key] = value
	}
	return e
}

// exactName is the key of a relation's name as a statement writes it. No query can name this key.
const exactName = "Exact name"

func (c *conn) schema() entry {
	return entry{"pg_encoding_to_char": "UTF8"}.
		with("nspname table_schema schema_name schemaname", schemaName).
		with("datname current_database table_catalog catalog_name", c.database).
		with("pg_get_userbyid tableowner", c.user)
}

func (c *conn) schemas(_ context.Context, keep filter) ([]entry, error) {
	if !keep(c.schema()) {
		return nil, nil
	}
	return []entry{c.schema()}, nil
}

// ask runs a statement of this package.
func (c *conn) ask(ctx context.Context, sql string) (engine.Result, error) {
	return c.session.Run(ctx, syntax.Text{SQL: sql})
}

// relations lists the topics, streams and tables that the user may see, by name. As in FROM, a source hides a topic of the same name.
func (c *conn) relations(ctx context.Context, keep filter) (entries []entry, err error) {
	base := c.schema()
	maps.Copy(base, entry{"relkind": "r", "type": "table", "table_type": "BASE TABLE", "relpersistence": "p", "relreplident": "d"})
	byName := map[string]entry{}
	for _, kind := range []string{"topic", "stream", "table"} {
		listed, err := c.ask(ctx, "SHOW "+kind+"s")
		if err != nil {
			return nil, err
		}
		_, rows := listed.(engine.Listing).Table()
		for _, row := range rows {
			exact := row[0].(string)
			name := shown(exact)
			if other := byName[name]; other != nil && kind == "topic" { // ORDERS and orders; the sorted list has ORDERS first
				byName[other["topic"]] = other.with("relname table_name tablename", other["topic"])
			}
			e := base.with("relname table_name tablename", name).with("description", kind).with(kind, exact)
			e[exactName] = types.Quote(exact)
			byName[name] = e
		}
	}
	taken := map[uint32]bool{}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		// A client finds the OID with one query and uses it in the next, so it must not depend on other relations.
		oid := crc32.ChecksumIEEE([]byte(name))>>2 | 1<<30
		for taken[oid] {
			oid++
		}
		taken[oid] = true
		if e := byName[name].with("oid attrelid", strconv.Itoa(int(oid))); keep(e) {
			entries = append(entries, e)
		}
	}
	return entries, nil
}

// attributes lists the columns of relations. Among several relations, one whose columns cannot be found has none.
func (c *conn) attributes(ctx context.Context, keep filter) (entries []entry, err error) {
	relations, err := c.relations(ctx, keep)
	if err != nil {
		return nil, err
	}
	for _, relation := range relations {
		prepared, err := c.ask(ctx, "SELECT * FROM "+relation[exactName])
		if err != nil && (len(relations) == 1 || ctx.Err() != nil) {
			return nil, err
		} else if err != nil {
			if !errors.Is(err, engine.ErrForbidden) {
				c.notice("WARNING", err.Error())
			}
			continue
		}
		for i, column := range prepared.(*engine.Query).Plan.Fields() {
			t := postgresType(column.Type)
			e := relation.with("attname column_name", shown(column.Name)).with("attnum ordinal_position", strconv.Itoa(i+1))
			maps.Copy(e, entry{
				"format_type": t.name, "data_type": t.name, "atttypid": strconv.Itoa(int(t.oid)), "atttypmod": strconv.Itoa(int(t.modifier)),
				"attlen": strconv.Itoa(int(t.size)), "attnotnull": "f", "is_nullable": "YES", "typtype": "b", "typtypmod": "-1", "description": "",
			})
			if e["attstorage"] = "p"; t.size < 0 { // plain or extended, for psql's \d+
				e["attstorage"] = "x"
			}
			if keep(e) {
				entries = append(entries, e)
			}
		}
	}
	return entries, nil
}
