package database

import (
	"context"
	"database/sql"
	sqldriver "database/sql/driver"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	driver "modernc.org/sqlite"
	codes "modernc.org/sqlite/lib"

	"github.com/klamm/klamm/connect"
)

func sqlite() *Dialect {
	return &Dialect{
		Name: "SQLite", open: openSQLite, classify: classifySQLite, typeOf: sqliteType, onConflict: standardOnConflict,
		checkSecurity: checkSQLiteSecurity,
		checkDeferred: checkSQLiteDeferred,

		// SQLite takes an unknown name in double quotes for a string.
		quote: "`", checkName: namesUpTo(1000), ignoresCase: true,
		types: map[string]string{
			"int8": "INTEGER", "int16": "INTEGER", "int32": "INTEGER", "int64": "INTEGER", "float32": "REAL", "float64": "REAL",
			"boolean": "BOOLEAN", "string": "TEXT", "bytes": "BLOB",
			connect.DecimalName: "TEXT", // a numeric column would keep only 15 digits
			connect.DateName:    "DATE", connect.TimeName: "TIME", connect.TimestampName: "TIMESTAMP",
		},
		logicalTypes: map[string]string{
			string(kindDate): "DATE", string(kindTime): "TIME", string(kindZonedTime): "TIME",
			string(kindTimestamp): "TIMESTAMP", string(kindZonedTimestamp): "TIMESTAMP",
			jsonName: "TEXT", anyScaleName: "TEXT", pointName: "BLOB", geometryName: "BLOB", geographyName: "BLOB",
		},
		keys:     sqliteKeys(),
		verbatim: "+%s", // the driver parses the text of a column that is declared as a date, but not of an expression
		millis:   sqliteMillis,
		nowQuery: `SELECT CAST(unixepoch('subsec') * 1000 AS INTEGER)`,
		tablesQuery: `SELECT '', name, upper(type) FROM sqlite_schema
			WHERE type IN ('table', 'view') AND name NOT GLOB 'sqlite_*' ORDER BY 2`,
		columnsQuery: `SELECT name, type, type, NOT "notnull" AND pk = 0, pk > 0 FROM pragma_table_xinfo(?2)
			WHERE ?1 = '' AND hidden <> 1 ORDER BY cid`,
	}
}

// maxUnixSeconds divides the integers that SQLite's users store as timestamps: smaller ones count seconds, and others milliseconds.
const maxUnixSeconds int64 = 100_000_000_000

// sqliteUnit returns the unit of the integers that are timestamps, or zero if their size decides.
func sqliteUnit(all parameters) time.Duration {
	units := map[string]time.Duration{"seconds": time.Second, "milliseconds": time.Millisecond}
	return units[fold(all.get("date_precision"))]
}

func sqliteMillis(expression string, unit time.Duration) string {
	factor := fmt.Sprint(unit.Milliseconds())
	if unit == 0 {
		factor = fmt.Sprintf("iif(abs(%s) < %d, 1000, 1)", expression, maxUnixSeconds)
	}
	return fmt.Sprintf("iif(typeof(%[1]s) = 'integer', %[1]s * %[2]s, CAST(round(unixepoch(%[1]s, 'subsec') * 1000) AS INTEGER))",
		expression, factor)
}

// checkSQLiteSecurity refuses the parameters with which some of Java's drivers encrypt the file.
func checkSQLiteSecurity(t target) error {
	const remedy = "the file is not encrypted, so remove it"
	for _, name := range slices.Sorted(maps.Keys(t.url.Query())) {
		if slices.Contains([]string{"key", "hexkey", "password"}, fold(name)) {
			t.security.refuse(parameter{key: keyURL, inURL: name}, "is not supported; "+remedy)
		}
	}
	return t.security.finish(remedy)
}

func openSQLite(t target) (*sql.DB, error) {
	path, err := filepath.Abs(t.url.Path)
	if err = errors.Join(err, t.env.CheckPath(path)); err != nil {
		return nil, err
	}
	settings := url.Values{"_pragma": {"busy_timeout(10000)"}, "_txlock": {"immediate"}}
	for name := range strings.FieldsSeq(sqlitePragmas) {
		if value := t.parameters.get(name); value != "" {
			settings.Add("_pragma", fmt.Sprintf("%s(%t)", name, slices.Contains(strings.Split(isOn, "|"), fold(value))))
		}
	}

	if mode := fold(t.parameters.get("mode")); mode == "ro" || mode == "rw" {
		settings.Set("mode", mode)
	}
	if t.options.ReadOnly {
		if _, err := os.Stat(path); err != nil {
			return nil, err
		}
		settings.Set("mode", "ro")
	}
	u := url.URL{Scheme: "file", Path: "/" + strings.TrimPrefix(filepath.ToSlash(path), "/"), RawQuery: settings.Encode()}
	connector, err := driver.NewConnector(u.String())
	if err != nil {
		return nil, err
	}
	return sql.OpenDB(confinedSQLite{connector}), nil
}

// confinedSQLite opens connections whose statements can access only the database file.
type confinedSQLite struct{ sqldriver.Connector }

// Connect implements driver.Connector.
func (c confinedSQLite) Connect(ctx context.Context) (sqldriver.Conn, error) {
	conn, err := c.Connector.Connect(ctx)
	if err != nil {
		return nil, err
	}

	if err := conn.(driver.AuthorizerRegisterer).RegisterAuthorizer(denyOtherFiles); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}

// denyOtherFiles denies ATTACH, VACUUM INTO, which attaches its target, and the pragmas that name a directory.
func denyOtherFiles(action driver.AuthorizerActionCode, name, _, _, _ string) driver.AuthorizerReturnCode {
	if action == driver.AuthAttach || action == driver.AuthPragma && strings.HasSuffix(strings.ToLower(name), "_directory") {
		return driver.AuthorizerDeny
	}
	return driver.AuthorizerOK
}

// explainDenial adds the reason to an error that denyOtherFiles has caused.
func explainDenial(err error) error {
	if refusal, ok := errors.AsType[*driver.Error](err); ok && refusal.Code()&0xff == codes.SQLITE_AUTH {
		return fmt.Errorf("%w; a query may use only the file in %s, so remove ATTACH, VACUUM or PRAGMA", err, keyURL)
	}
	return err
}

// sqliteType follows SQLite's rules for the affinity of a declared type.
func sqliteType(name string) connect.Type {
	has := func(part string) bool { return strings.Contains(name, part) }
	switch {
	case has("BOOL"):
		return connect.TypeBoolean
	case has("INT"):
		return connect.TypeInt64
	case has("BLOB"):
		return connect.TypeBytes
	case has("REAL") || has("FLOA") || has("DOUB"):
		return connect.TypeFloat64
	}
	return connect.TypeString
}

func classifySQLite(err error) errorClass {
	if errors.Is(err, errForeignKey) {
		return badRow
	}

	if refusal, ok := errors.AsType[*driver.Error](err); ok {
		switch refusal.Code() & 0xff {
		case codes.SQLITE_CONSTRAINT, codes.SQLITE_MISMATCH, codes.SQLITE_TOOBIG:
			return badRow
		case codes.SQLITE_BUSY, codes.SQLITE_LOCKED, codes.SQLITE_FULL, codes.SQLITE_IOERR:
			return outage
		}

		// These have no code of their own.
		if text := refusal.Error(); strings.Contains(text, "too many columns") || strings.Contains(text, "duplicate column name") {
			return badDefinition
		}
	}
	return failure
}
