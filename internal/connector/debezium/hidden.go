package debezium

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/klamm/klamm/connect"
)

// KeyOptional lists the patterns of other keys that may match nothing.
const KeyOptional = "klamm.optional.patterns"

// The kinds of names that patterns match, besides [Flavor.Namespace].
const (
	TableNames  = "table"
	ColumnNames = "column"
)

// unmatchedFormat takes a pattern, a kind of names and an example.
const unmatchedFormat = "%q matches no %s that the log could show, so it hides nothing; a pattern must match a whole name, " +
	"such as %s; if the %[2]s was renamed, add its new name; if the pattern may match nothing, also list it in " + KeyOptional

// NameLister returns all whole names of a kind that the database has.
type NameLister func(kind string) ([]string, error)

// HidesColumns reports whether the user has excluded or masked any column.
func (f *Filters) HidesColumns() bool { return len(f.columns.exclude)+len(f.masks) > 0 }

// HidesColumns is [Filters.HidesColumns] for a configuration that may be invalid.
func (f Flavor) HidesColumns(config connect.Config) bool {
	filters, _ := parseFilters(config, f.Namespace)
	return filters.HidesColumns()
}

// HidesAnything is like HidesColumns, and also counts excluded tables, schemas and databases.
func (f *Filters) HidesAnything() bool {
	return f.HidesColumns() || len(f.tables.exclude)+len(f.schemas.exclude) > 0
}

// Hides reports whether an exclusion or a mask names a column.
func (f *Filters) Hides(table TableName, column string) bool {
	return f.hides(table.String() + "." + column)
}

func (f *Filters) hides(name string) bool {
	return f.columns.exclude.match(name) || f.maskOf(name) != nil
}

// RefuseUnmatched returns an error for each exclusion and each mask that hides nothing, unless the user allows that.
func (e *Events) RefuseUnmatched(list NameLister) error {
	kinds := map[string][]string{
		e.namespace: {e.namespace + ".exclude.list"},
		TableNames:  {"table.exclude.list"},
		ColumnNames: {"column.exclude.list"},
	}
	for _, m := range e.masks {
		kinds[ColumnNames] = append(kinds[ColumnNames], m.key)
	}

	var problems []error
	for _, kind := range slices.Sorted(maps.Keys(kinds)) {
		for _, key := range kinds[kind] {
			unmatched, err := e.unmatched(key, kind, list)
			if err != nil {
				return err
			}

			for _, text := range unmatched {
				reason := fmt.Sprintf(unmatchedFormat, text, kind, exampleName(kind))
				problems = append(problems, &connect.KeyError{Key: key, Reason: reason})
			}
		}
	}

	if problems == nil {
		return nil
	}
	return stopError{errors.Join(problems...)}
}

// WarnOfUnmatched warns of each pattern that includes no table or no column, and so may be misspelt.
func (e *Events) WarnOfUnmatched(list NameLister) error {
	for _, kind := range []string{TableNames, ColumnNames} {
		key := kind + ".include.list"
		unmatched, err := e.unmatched(key, kind, list)
		if err != nil {
			return err
		}

		for _, text := range unmatched {
			e.env.Logger.Warn("a pattern matches nothing; it must match a whole name", "event", "connect_pattern_unmatched",
				"key", key, "pattern", text, "example", exampleName(kind))
		}
	}
	return nil
}

// ExpectsTables reports whether the user has listed tables that should exist already.
func (e *Events) ExpectsTables() bool {
	isRequired := func(text string) bool { return !e.isOptional(text) }
	return slices.ContainsFunc(e.config.List("table.include.list"), isRequired)
}

func (e *Events) isOptional(pattern string) bool {
	return slices.Contains(e.config.List(KeyOptional), pattern)
}

func (e *Events) unmatched(key, kind string, list NameLister) ([]string, error) {
	if e.config.String(key) == "" {
		return nil, nil
	}

	names, err := list(kind)
	return slices.DeleteFunc(Unmatched(e.config, key, names), e.isOptional), err
}

func exampleName(kind string) string {
	switch kind {
	case TableNames:
		return "shop.orders"
	case ColumnNames:
		return "shop.orders.note"
	}
	return "shop"
}

// RefuseExposure returns an error if a hidden column has another name too, under which its values would be published.
// relation says how the names belong together, as in "was renamed to".
func (e *Events) RefuseExposure(hidden, relation string, table TableName, column string) error {
	if !e.hides(hidden) || !e.Captures(table) || !e.CapturesColumn(table, column) || e.Hides(table, column) {
		return nil
	}

	return stopError{fmt.Errorf("the hidden column %s %s %s.%s, which nothing hides; add that name to column.exclude.list or to "+
		"the mask, and list the patterns that no longer match in %s", hidden, relation, table, column, KeyOptional)}
}

// FollowColumn takes the present name of a column whose id outlasts renames. It returns an error if the column has left a
// name that is hidden. The offset remembers those names, so that includes the time while no task was running.
func (e *Events) FollowColumn(id ColumnID, table TableName, column string) error {
	if e.Hides(table, column) {
		e.selection.remember(id, table.String()+"."+column)
		return nil
	}

	old := e.selection.Hidden[id.Table][id.Number]
	if old == "" {
		return nil
	}
	if !e.hides(old) { // the user no longer wants it hidden
		e.selection.forget(id)
	}

	return e.RefuseExposure(old, "was renamed to", table, column)
}

// TableVersion is a table's name and columns at one time.
type TableVersion struct {
	Name    TableName
	Columns []string
}

// Withheld returns the columns of an older version from the log that may be hidden ones under another name. Patterns are
// written for the catalog, so they need not know the names that the log has. id is 0 if the database has none for tables.
func (e *Events) Withheld(logged, present TableVersion, id uint32) (withheld []string) {
	lacksHidden := slices.ContainsFunc(present.Columns, func(column string) bool {
		return e.Hides(present.Name, column) && !slices.Contains(logged.Columns, column)
	})
	for _, name := range e.selection.Hidden[id] { // the column may have been dropped since
		isLogged := func(column string) bool { return name == present.Name.String()+"."+column }
		lacksHidden = lacksHidden || e.hides(name) && !slices.ContainsFunc(logged.Columns, isLogged)
	}

	for _, column := range logged.Columns {
		isSuspect := e.Hides(present.Name, column) || lacksHidden && !slices.Contains(present.Columns, column)
		if isSuspect && !e.Hides(logged.Name, column) {
			withheld = append(withheld, column)
		}
	}
	return withheld
}

// refuseHiddenKey returns an error if a key would publish a column that the values hide. Whoever names it in
// message.key.columns wants that.
func (e *Events) refuseHiddenKey(table TableName, column connect.Field) error {
	name := table.String() + "." + column.Name
	m := e.maskOf(name)
	isHidden := e.columns.exclude.match(name) || m != nil && m.appliesTo(column.Schema)
	if !isHidden || e.KeyColumns(table, []string{column.Name}, nil) != nil {
		return nil
	}

	return stopError{fmt.Errorf("the hidden column %q is in the table's key, so the keys of the events would publish it; "+
		"name other columns in %s, or this one to publish it there", column.Name, keyKeyColumns)}
}
