package postgres

import (
	"cmp"
	"context"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/klamm/klamm/internal/connector/debezium"
)

// relation is a table in the catalog.
type relation struct {
	OID           uint32
	Schema, Table string
	// Partitioned is set for a table that has partitions, and Partition for one of those.
	Partitioned, Partition bool
	// Identified is set if the log can say which row an update or a delete has changed. For a partitioned table, all parts count.
	Identified bool
	// StoredIdentity and VirtualIdentity are set if the replica identity has a generated column of that kind.
	StoredIdentity, VirtualIdentity bool
	HasPrimaryKey                   bool
	// Readable and Owned describe the user's rights.
	Readable, Owned bool
	// Rewritten is set if the table has got a new file since the transaction's snapshot.
	Rewritten bool
	// Rows is an estimate.
	Rows int64
}

func (r relation) name() debezium.TableName {
	return debezium.TableName{Schema: r.Schema, Table: r.Table}
}

func (r relation) quoted() string {
	if r.Partitioned {
		return quote(r.Schema, r.Table)
	}
	return "ONLY " + quote(r.Schema, r.Table)
}

// readRelations returns the tables that a publication can have, by OID.
func readRelations(ctx context.Context, conn *pgx.Conn) ([]relation, error) {
	const parts = `pg_class p WHERE p.oid = ANY (c.oid || ARRAY(SELECT relid::oid FROM pg_partition_tree(c.oid))) AND p.relkind = 'r'`
	generated := func(kind string) string {
		return `EXISTS (SELECT FROM ` + parts + ` AND EXISTS (SELECT FROM pg_attribute a
			WHERE a.attrelid = p.oid AND NOT a.attisdropped AND a.attgenerated = '` + kind + `' AND ` + logsOldValue("p", "a") + `))`
	}

	return query[relation](ctx, conn, "the list of tables", `
		SELECT c.oid, n.nspname, c.relname, c.relkind = 'p', c.relispartition,
			NOT EXISTS (SELECT FROM `+parts+` AND p.relreplident <> 'f'
				AND NOT EXISTS (SELECT FROM pg_index i WHERE i.indrelid = p.oid AND `+isIdentity("p", "i")+`)),
			`+generated("s")+`, `+generated("v")+`,
			EXISTS (SELECT FROM pg_index i WHERE i.indrelid = c.oid AND i.indisprimary AND i.indimmediate),
			coalesce(has_schema_privilege(n.oid, 'USAGE') AND has_table_privilege(c.oid, 'SELECT'), false),
			pg_has_role(c.relowner, 'USAGE'), c.relkind = 'r' AND c.relfilenode IS DISTINCT FROM pg_relation_filenode(c.oid),
			greatest(c.reltuples, 0)::bigint
		FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
		WHERE c.relkind IN ('r', 'p') AND c.relpersistence = 'p' AND n.nspname !~ '^pg_' AND n.nspname <> 'information_schema'
		ORDER BY c.oid`)
}

// namedInLog returns the tables by which the log names changes: with viaRoot, partitioned tables and not their parts.
func namedInLog(all []relation, viaRoot bool) []relation {
	return slices.DeleteFunc(slices.Clone(all), func(r relation) bool { return viaRoot && r.Partition || !viaRoot && r.Partitioned })
}

// logsOldValue returns the condition that a column is in the replica identity of its table.
func logsOldValue(table, column string) string {
	return `(` + table + `.relreplident = 'f' OR EXISTS (SELECT FROM pg_index i WHERE i.indrelid = ` + table + `.oid AND ` +
		isIdentity(table, "i") + ` AND ` + column + `.attnum = ANY ((i.indkey::int2[])[0:i.indnkeyatts - 1])))`
}

// partitioning describes the old rows of a table that is published through its root. The log announces the root's replica
// identity, but has the old values that each partition's own asks for.
type partitioning struct {
	Partitioned bool
	// Unlogged names the columns whose old values some partition leaves out.
	Unlogged []string
}

func readPartitioning(ctx context.Context, conn *pgx.Conn, table uint32) (partitioning, error) {
	found, err := query[partitioning](ctx, conn, "the partitions of a table", `
		WITH RECURSIVE tree (oid) AS (SELECT $1::oid UNION SELECT inhrelid FROM pg_inherits JOIN tree ON inhparent = tree.oid)
		SELECT true, ARRAY(SELECT DISTINCT a.attname FROM tree JOIN pg_class p USING (oid) JOIN pg_attribute a ON a.attrelid = p.oid
			WHERE p.relkind = 'r' AND a.attnum > 0 AND NOT a.attisdropped AND NOT `+logsOldValue("p", "a")+`)
		FROM pg_class WHERE oid = $1 AND relkind = 'p'`, table)
	return append(found, partitioning{})[0], err
}

// attribute is a column in the catalog.
type attribute struct {
	Name     string
	Type     uint32
	Modifier int32
	NotNull  bool
	// Default is an expression, or empty.
	Default string
	// LateDefault is set if the default is newer than the table, and so may be newer than a change.
	LateDefault bool
	// Generated is set for a stored or a Virtual column.
	Generated, Virtual bool
	// Primary and Identity are the column's places, from 1, in the primary key and in the index of the replica identity.
	Primary, Identity int
	// Cast follows a text to give it the column's type and collation.
	Cast string
	// withheld is set for a column from the log that may be a hidden one under another name.
	withheld bool
}

func readAttributes(ctx context.Context, conn *pgx.Conn, table uint32) ([]attribute, error) {
	return query[attribute](ctx, conn, "the columns of a table", `
		SELECT a.attname, a.atttypid, a.atttypmod, a.attnotnull,
			CASE WHEN a.attgenerated = '' THEN coalesce(pg_get_expr(d.adbin, d.adrelid), '') ELSE '' END,
			coalesce(NOT d.xmin = (SELECT xmin FROM pg_attribute WHERE attrelid = $1 AND attnum = -1), false), a.attgenerated <> '',
			a.attgenerated = 'v',
			coalesce(array_position((p.indkey::int2[])[0:p.indnkeyatts - 1], a.attnum), 0),
			coalesce(array_position((r.indkey::int2[])[0:r.indnkeyatts - 1], a.attnum), 0),
			'::' || format_type(a.atttypid, a.atttypmod) || coalesce((SELECT format(' COLLATE %s.%I', collnamespace::regnamespace, collname)
				FROM pg_collation WHERE oid = a.attcollation), '')
		FROM pg_attribute a
			LEFT JOIN pg_attrdef d ON d.adrelid = a.attrelid AND d.adnum = a.attnum
			LEFT JOIN pg_index p ON p.indrelid = a.attrelid AND p.indisprimary
			LEFT JOIN pg_index r ON r.indrelid = a.attrelid AND r.indisreplident
		WHERE a.attrelid = $1 AND a.attnum > 0 AND NOT a.attisdropped
		ORDER BY a.attnum`, table)
}

// eventKey returns the columns of an event's key, unless the user names others.
func eventKey(attributes []attribute) []string {
	if key := primaryKey(attributes); key != nil {
		return key
	}
	return identityIndex(attributes)
}

func primaryKey(attributes []attribute) []string {
	return indexColumns(attributes, func(a attribute) int { return a.Primary })
}

func identityIndex(attributes []attribute) []string {
	return indexColumns(attributes, func(a attribute) int { return a.Identity })
}

func indexColumns(attributes []attribute, place func(attribute) int) (names []string) {
	byPlace := func(a, b attribute) int { return cmp.Compare(place(a), place(b)) }
	for _, a := range slices.SortedStableFunc(slices.Values(attributes), byPlace) {
		if place(a) > 0 {
			names = append(names, a.Name)
		}
	}
	return names
}

func findAttribute(attributes []attribute, name string) int {
	return slices.IndexFunc(attributes, func(a attribute) bool { return a.Name == name })
}

// dataType is a type in the catalog.
type dataType struct {
	Name string
	// Base and Modifier are set for a domain, Element for an array whose text has commas, and Labels for an enum.
	Base     uint32
	Modifier int32
	Element  uint32
	Labels   *string
}

// readType describes a type. One that has been dropped since the change counts as text.
func readType(ctx context.Context, conn *pgx.Conn, oid uint32) (dataType, error) {
	found, err := query[dataType](ctx, conn, "a type", `
		SELECT typname, typbasetype, typtypmod,
			CASE WHEN typinput = 'array_in'::regproc AND typdelim = ',' THEN typelem ELSE 0 END,
			(SELECT string_agg(enumlabel, ',' ORDER BY enumsortorder) FROM pg_enum WHERE enumtypid = t.oid)
		FROM pg_type t WHERE oid = $1`, oid)
	return append(found, dataType{Name: "text"})[0], err
}
