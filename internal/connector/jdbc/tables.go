package jdbc

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/database"
)

// tableKeys returns the keys that choose a source's tables.
func tableKeys() []connect.Key {
	return []connect.Key{
		{Name: "table.whitelist", Type: connect.KeyList, Importance: connect.High, Doc: "The tables to copy. The default is all."},
		{Name: "table.blacklist", Type: connect.KeyList, Doc: "The tables to leave out."},
		{Name: "table.include.list", Type: connect.KeyList, Validate: checkPatterns, Doc: "Patterns for the tables to copy, with their schemas."},
		{Name: "table.exclude.list", Type: connect.KeyList, Validate: checkPatterns, Doc: "Patterns for the tables to leave out."},
		{Name: "table.types", Type: connect.KeyList, Default: "TABLE", Doc: "TABLE, VIEW or both."},
		{Name: "schema.pattern", Doc: "The schemas to look in, with % and _ as in LIKE."},
		{Name: "catalog.pattern", Doc: "The same for MySQL's databases."},
	}
}

// missingTable says that a table does not exist. It matches fs.ErrNotExist, so a worker accepts a connector that waits for a
// migration or for a sink to create the table.
type missingTable struct{ error }

func (missingTable) Is(target error) bool { return target == fs.ErrNotExist }

// selectTables returns the tables that a source copies.
func selectTables(ctx context.Context, db *database.DB, c connect.Config) ([]database.Table, error) {
	tables, err := db.Tables(ctx, c.List("table.types"))
	if err != nil {
		return nil, err
	}
	schemas := c.String("schema.pattern")
	if db.Name == "MySQL" {
		schemas = c.String("catalog.pattern")
	}
	like := strings.NewReplacer("%", ".*", "_", ".").Replace(regexp.QuoteMeta(schemas))
	tables = slices.DeleteFunc(tables, func(t database.Table) bool { return schemas != "" && !matchesAny([]string{like}, t.Schema) })

	isNamed := func(t database.Table, name string) bool {
		named := db.TableNamed(db.Fold(strings.NewReplacer(`"`, "", "`", "").Replace(name)))
		return named.Name == t.Name && (named.Schema == "" || named.Schema == t.Schema)
	}
	for _, name := range c.List("table.whitelist") {
		if !slices.ContainsFunc(tables, func(t database.Table) bool { return isNamed(t, name) }) {
			return nil, missingTable{fmt.Errorf(
				"table.whitelist: the database has no table %q; check its spelling, table.types and the user's rights", name)}
		}
	}
	tables = slices.DeleteFunc(tables, func(t database.Table) bool {
		listed := func(names, patterns string) bool {
			return slices.ContainsFunc(c.List(names), func(name string) bool { return isNamed(t, name) }) || matchesAny(c.List(patterns), t.String())
		}
		all := c.String("table.whitelist")+c.String("table.include.list") == ""
		return !all && !listed("table.whitelist", "table.include.list") || listed("table.blacklist", "table.exclude.list")
	})
	return tables, checkTopics(tables)
}

func matchesAny(patterns []string, text string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		matches, _ := regexp.MatchString("^(?:"+pattern+")$", text)
		return matches
	})
}

// checkTopics returns an error unless there are tables, and each gets a topic of its own.
func checkTopics(tables []database.Table) error {
	if len(tables) == 0 {
		return missingTable{errors.New("the database has no table to copy; check the lists of tables and the user's rights")}
	}
	byName := map[string]database.Table{}
	for _, t := range tables {
		if other, taken := byName[t.Name]; taken {
			return fmt.Errorf("the tables %s and %s would share a topic; list one in table.whitelist, or set schema.pattern", other, t)
		}
		byName[t.Name] = t
	}
	return nil
}
