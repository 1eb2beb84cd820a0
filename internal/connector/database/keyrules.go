package database

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	mysqldriver "github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/pgconn"
	sqlitedriver "modernc.org/sqlite"
	codes "modernc.org/sqlite/lib"
)

// keyRules are the part of a dialect that concerns keys. Each query takes a schema, or "" for the default one, and a
// table.
type keyRules struct {
	versionQuery    string // "" if SHOW CREATE TABLE gives the version
	traitsQuery     string // a column's name, and the fields of Traits
	namesTableTwice bool   // in the parameters of traitsQuery
	keysQuery       string // for each column of each key: the key's name, and the fields of UniqueKey

	exact        string // the format of an expression that equals only the same text
	paddedType   string // the type that does not keep trailing spaces
	abort        string // overrides how a table resolves conflicts
	upsertsByAny bool
}

// postgresTable is the oid of the table that the parameters of a query name.
const postgresTable = `to_regclass(concat_ws('.', quote_ident(nullif($1, '')), quote_ident($2)))`

// postgresVersionQuery returns a versionQuery with more columns, in which t is the table.
func postgresVersionQuery(more string) string {
	return `SELECT ARRAY(SELECT a::text FROM pg_attribute a WHERE attrelid = t AND attnum > 0)::text,
			ARRAY(SELECT indexrelid FROM pg_index WHERE indrelid = t)::text,
			ARRAY(SELECT oid FROM pg_constraint WHERE conrelid = t)::text` + more + `
		FROM ` + postgresTable + ` t`
}

func postgresKeys() keyRules {
	// to_jsonb reads the attributes that older servers lack.
	return keyRules{
		exact:        `%s::text COLLATE "C"`,
		paddedType:   "bpchar",
		versionQuery: postgresVersionQuery(""),
		traitsQuery: `SELECT attname, coalesce(to_jsonb(a) ->> 'attgenerated', '') <> '',
				coalesce(to_jsonb(a) ->> 'attidentity', '') = 'a', false,
				'citext' IN (SELECT typname FROM pg_type WHERE oid IN (t.oid, t.typbasetype))
					OR attcollation <> 0 AND 'false' IN (
						SELECT coalesce(to_jsonb(c) ->> 'collisdeterministic', '') FROM pg_collation c
						WHERE c.oid = ANY (attcollation || ARRAY(SELECT unnest(indcollation) FROM pg_index
							WHERE indrelid = attrelid AND attnum = ANY (indkey)))),
				EXISTS (SELECT FROM pg_constraint
					WHERE conrelid = attrelid AND contype IN ('f', 'x') AND conkey && ARRAY[attnum, 0::int2])
			FROM pg_attribute a JOIN pg_type t ON t.oid = atttypid
			WHERE attrelid = ` + postgresTable + ` AND attnum > 0 AND NOT attisdropped`,
		// Unlike indkey, indoption leaves out the columns of INCLUDE.
		keysQuery: `SELECT indexrelid::text, coalesce(attname, ''), false, indpred IS NOT NULL, NOT indimmediate, ''
			FROM pg_index CROSS JOIN generate_subscripts(indoption, 1) n
				LEFT JOIN pg_attribute ON attrelid = indrelid AND attnum = indkey[n]
			WHERE indrelid = ` + postgresTable + ` AND indisunique ORDER BY 1, n`,
	}
}

func mysqlKeys() keyRules {
	const table = `table_schema = COALESCE(NULLIF(?, ''), DATABASE()) AND table_name = ?`

	return keyRules{
		exact:           "CAST(CONVERT(%s USING utf8mb4) AS BINARY)",
		paddedType:      "char",
		upsertsByAny:    true,
		namesTableTwice: true,
		traitsQuery: `SELECT column_name, COALESCE(extra, '') REGEXP 'VIRTUAL|STORED|PERSISTENT|ROW (START|END)', FALSE,
				COALESCE(extra, '') LIKE '%auto_increment%',
				collation_name IS NOT NULL AND data_type NOT IN ('enum', 'set')
					AND collation_name NOT REGEXP '(nopad|0900)_bin$',
				COALESCE(column_name IN (SELECT column_name FROM information_schema.key_column_usage
					WHERE ` + table + ` AND referenced_table_name IS NOT NULL), FALSE)
			FROM information_schema.columns WHERE ` + table,
		keysQuery: `SELECT index_name, COALESCE(column_name, ''), sub_part IS NOT NULL, FALSE, FALSE, ''
			FROM information_schema.statistics WHERE ` + table + ` AND non_unique = 0 ORDER BY 1, seq_in_index`,
	}
}

func sqliteKeys() keyRules {
	const definitions = `SELECT sql FROM sqlite_schema
		WHERE ?1 = '' AND tbl_name = ?2 COLLATE NOCASE AND type <> 'trigger'`

	return keyRules{
		exact:        "%s COLLATE BINARY",
		abort:        " OR ABORT",
		versionQuery: definitions,
		// No pragma shows the collation of a column.
		traitsQuery: `SELECT name, hidden > 1, 0, 0,
				type NOT LIKE '%INT%' AND EXISTS (` + definitions + ` AND sql LIKE '%COLLATE%'), 0
			FROM pragma_table_xinfo(?2)`,
		// An INTEGER PRIMARY KEY has no index.
		keysQuery: `SELECT '', name, 0, 0, 0, '' FROM pragma_table_info(?2)
			WHERE ?1 = '' AND pk > 0 AND NOT EXISTS (SELECT 1 FROM pragma_index_list(?2) WHERE origin = 'pk')
			UNION ALL SELECT i.name, coalesce(c.name, ''), 0, i.partial, 0, iif(upper(c.coll) IN ('NOCASE', 'RTRIM'), c.coll, '')
			FROM (SELECT * FROM pragma_index_list(?2) ORDER BY origin <> 'pk' LIMIT -1) i, pragma_index_xinfo(i.name) c
			WHERE i."unique" AND c."key"`,
	}
}

// Exact returns an expression that ignores the collation of a text, so that it equals only the same text.
func (d *Dialect) Exact(expression string) string { return fmt.Sprintf(d.keys.exact, expression) }

// Unpadded returns a text as Exact reads it from a column.
func (d *Dialect) Unpadded(text string, c Column) string {
	if c.Type != "" && c.Type == d.keys.paddedType {
		return strings.TrimRight(text, " ")
	}
	return text
}

// LosesSpaces reports whether a column ignores spaces at the end of a text, other than those that fill it.
func (d *Dialect) LosesSpaces(text string, c Column) bool {
	return d.Unpadded(text, c) != text && !slices.Contains(declaredSizes(c.Declared), utf8.RuneCountInString(text))
}

// Abort returns what follows INSERT or UPDATE to override [Shape.ResolvesConflicts].
func (d *Dialect) Abort() string { return d.keys.abort }

// UpsertsByAnyKey reports whether OnConflict ignores its keys, and updates the row that any unique key finds.
func (d *Dialect) UpsertsByAnyKey() bool { return d.keys.upsertsByAny }

// GuardedOnConflict is OnConflict for a dialect that UpsertsByAnyKey. It fails the statement unless the existing row
// meets a condition, which it tests while it assigns one column. MySQL has no function that raises an error, so a
// subquery with two rows stands in for one. It must stay a number: MySQL would run it at once to convert it to the
// column's character set. The column keeps its value unless it is among others.
func GuardedOnConflict(condition, column string, others []string) string {
	value := column
	if slices.Contains(others, column) {
		value = "VALUES(" + column + ")"
	}

	others = slices.DeleteFunc(slices.Clone(others), func(name string) bool { return name == column })
	guard := fmt.Sprintf("%[1]s = IF(IF(%[2]s, 1, (SELECT 1 UNION ALL SELECT 1)), %[3]s, %[1]s)", column, condition, value)
	return strings.TrimSuffix(" ON DUPLICATE KEY UPDATE "+guard+", "+joinEach(others, "%[1]s = VALUES(%[1]s)"), ", ")
}

// IsGuardError reports whether an error is the one that GuardedOnConflict raises.
func IsGuardError(err error) bool {
	const subqueryHasSeveralRows = 1242

	refusal, ok := errors.AsType[*mysqldriver.MySQLError](err)
	return ok && refusal.Number == subqueryHasSeveralRows
}

// IsConflict reports whether a row is bad only because of other rows, by a unique key, a foreign key or an exclusion.
func IsConflict(err error) bool {
	if refusal, ok := errors.AsType[*pgconn.PgError](err); ok {
		return slices.Contains([]string{"21000", "23001", "23503", "23505", "23P01"}, refusal.Code)
	}
	if refusal, ok := errors.AsType[*mysqldriver.MySQLError](err); ok {
		return slices.Contains([]uint16{1062, 1216, 1217, 1451, 1452, 1586}, refusal.Number)
	}

	refusal, ok := errors.AsType[*sqlitedriver.Error](err)
	return ok &&
		slices.Contains([]int{codes.SQLITE_CONSTRAINT_UNIQUE, codes.SQLITE_CONSTRAINT_PRIMARYKEY}, refusal.Code())
}

// HoldsText reports whether a column has one of the types for text.
func HoldsText(c Column) bool { return isText(baseType(c.Type)) }

// IsComparable reports whether a column equals the parameter that it was written with. JSON and geometries may have no
// equality, and floats are inexact.
func IsComparable(c Column) bool {
	switch name := baseType(c.Type); name {
	case "int2", "int4", "int8", "tinyint", "smallint", "mediumint", "int", "integer", "bigint", "numeric", "decimal",
		"bool", "boolean", "uuid", "inet", "enum", "date", "time", "datetime", "timestamp", "timestamptz":
		return true
	default:
		return isText(name) || isBinary(name)
	}
}

// ChooseKeyCollation makes the text keys of new tables tell "a" from "a ", if the server has a collation for that.
func (db *DB) ChooseKeyCollation(ctx context.Context) error {
	start, pads := strings.CutSuffix(db.keyTypes["string"], "utf8mb4_bin")
	if !pads {
		return nil
	}

	name, err := resultText(ctx, db, `SELECT MAX(collation_name) FROM information_schema.collations
		WHERE collation_name IN ('utf8mb4_0900_bin', 'utf8mb4_nopad_bin')`)
	if name != "" {
		db.keyTypes["string"] = start + name
	}
	return db.Wrap("list the collations", err)
}
