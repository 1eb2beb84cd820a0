package mysql

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/debezium"
)

// check reads the start of the log and of each table.
func (s *server) check(ctx context.Context) error {
	end, _, err := s.endOfLog(ctx, s.db)
	if err != nil {
		return err
	}
	_, logErr := s.identify(ctx, end.file)
	tables, err := s.snapshotTables(ctx)
	if err == nil {
		err = s.refuseHiddenTables(ctx, tables)
	}
	if err == nil && len(tables) == 0 && s.copiesRows() && s.events.ExpectsTables() {
		err = errors.New("no table passes the filters; table.include.list takes patterns for DATABASE.TABLE, such as shop.orders")
	}
	if err == nil {
		err = s.events.WarnOfUnmatched(func(kind string) ([]string, error) { return s.wholeNames(ctx, kind) })
	}
	return errors.Join(logErr, err, s.checkCoverage(ctx), s.warnOfCascades(ctx), s.refuseLeaks(ctx), s.refuseHiddenKeys(ctx),
		touch(ctx, s.db, tables))
}

// wholeNames returns the names of all databases, tables or columns that the user can see, as patterns match them.
func (s *server) wholeNames(ctx context.Context, kind string) (names []string, err error) {
	var statement string
	switch kind {
	case debezium.TableNames:
		statement = "SELECT table_schema, table_name FROM information_schema.tables WHERE table_type <> 'VIEW'"
	case debezium.ColumnNames:
		statement = `SELECT table_schema, table_name, column_name FROM information_schema.columns
			WHERE (table_schema, table_name) NOT IN (SELECT table_schema, table_name FROM information_schema.views)`
	default:
		statement = "SELECT schema_name FROM information_schema.schemata"
		names = builtInDatabases()
	}

	rows, err := query(ctx, s.db, "the "+kind+"s", statement)
	for _, row := range rows {
		names = append(names, strings.Join(row, "."))
	}
	return names, err
}

// refuseHiddenTables keeps a snapshot from silently leaving out tables. The catalog lists only the visible ones, on which the user has
// a right. If a pattern matches none of them, a query tells whether its table is hidden or has not been created yet.
func (s *server) refuseHiddenTables(ctx context.Context, visible []debezium.TableName) error {
	const databasesKey = "database.include.list"
	keys := []string{debezium.KeySnapshotTables, "table.include.list", databasesKey}
	narrowest := slices.IndexFunc(keys, func(key string) bool { return s.Config.String(key) != "" })
	if narrowest < 0 {
		if len(visible) == 0 && s.isDenied(ctx, "") {
			return errors.New("the user can see no table, so the snapshot would be empty; grant SELECT on the tables to capture")
		}
		return nil
	}
	key := keys[narrowest]
	var names []string
	for _, name := range visible {
		if key == databasesKey {
			names = append(names, name.Schema)
		} else {
			names = append(names, name.String())
		}
	}
	var problems []error
	for _, pattern := range debezium.Unmatched(s.Config, key, names) {
		if s.isDenied(ctx, pattern) {
			reason := fmt.Sprintf("the user can see no table that %s matches, so the snapshot would lack its rows; "+
				"correct the pattern, or grant SELECT on its tables", pattern)
			problems = append(problems, &connect.KeyError{Key: key, Reason: reason})
		}
	}
	return errors.Join(problems...)
}

// isDenied reports whether the user may not read what a pattern names. The server checks rights before it looks for a table, so any
// name serves in place of a wildcard.
func (s *server) isDenied(ctx context.Context, pattern string) bool {
	literal := func(text string) string {
		if isName, _ := regexp.MatchString(`^[\pL\pN_-]+$`, text); isName {
			return text
		}
		return "klamm-any"
	}
	schema, table, _ := strings.Cut(strings.NewReplacer(`\.`, ".", "[.]", ".").Replace(pattern), ".")
	name := debezium.TableName{Schema: literal(schema), Table: literal(table)}
	_, err := query(ctx, s.db, name.String(), "SELECT 1 FROM "+quoteTable(name)+" LIMIT 0")
	return errorNumber(err) == errTableDenied || errorNumber(err) == errDatabaseDenied
}
