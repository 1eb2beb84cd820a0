package debezium

import (
	"errors"
	"fmt"
	"hash/crc32"
	"regexp"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
)

// TableName names a table. In MySQL, the schema is the database.
type TableName struct{ Schema, Table string }

// String returns the name that patterns match.
func (n TableName) String() string { return n.Schema + "." + n.Table }

// Filters choose the tables and columns to capture, and their keys.
type Filters struct {
	// Checksum changes with the keys that choose the tables. It is never 0.
	Checksum uint32

	schemas, tables, columns filter
	masks                    []mask
	snapshot                 patterns
	keys                     []customKey
	signals                  []TableName
	conditions               map[TableName]string
}

// patterns match whole names in any case.
type patterns []*regexp.Regexp

type filter struct{ include, exclude patterns }

type customKey struct{ table, columns patterns }

func parseFilters(config connect.Config, namespace string) (f Filters, err error) {
	compile := func(key string, texts []string) (compiled patterns) {
		for _, text := range texts {
			pattern, problem := compilePattern(text)
			if problem != nil {
				reason := fmt.Sprintf("%q is not a valid pattern; lookarounds and backreferences are not available", text)
				err = errors.Join(err, &connect.KeyError{Key: key, Reason: reason})
			}
			compiled = append(compiled, pattern)
		}
		return compiled
	}
	pair := func(kind string) filter {
		include, exclude := kind+".include.list", kind+".exclude.list"
		if config.String(include) != "" && config.String(exclude) != "" {
			err = errors.Join(err, &connect.KeyError{Key: exclude, Reason: include + " is set too; keep only one of them"})
		}
		return filter{compile(include, config.List(include)), compile(exclude, config.List(exclude))}
	}
	f.schemas, f.tables, f.columns = pair(namespace), pair("table"), pair("column")
	for _, kind := range []string{namespace, "table"} {
		lists := config.String(kind+".include.list") + "\x00" + config.String(kind+".exclude.list") + "\x00"
		f.Checksum = max(1, crc32.Update(f.Checksum, crc32.IEEETable, []byte(lists)))
	}
	f.signals = SignalTables(config)
	f.snapshot = compile(KeySnapshotTables, config.List(KeySnapshotTables))
	for entry := range strings.SplitSeq(config.String(keyKeyColumns), ";") {
		if table, columns, ok := strings.Cut(entry, ":"); ok {
			f.keys = append(f.keys, customKey{compile(keyKeyColumns, []string{table}), compile(keyKeyColumns, strings.Split(columns, ","))})
		} else if strings.TrimSpace(entry) != "" {
			err = errors.Join(err, &connect.KeyError{Key: keyKeyColumns, Reason: fmt.Sprintf("%q is not TABLE:COLUMN,COLUMN", entry)})
		}
	}

	var overrideErr, maskErr error
	f.conditions, overrideErr = parseOverrides(config)
	f.masks, maskErr = parseMasks(config)
	return f, errors.Join(err, overrideErr, maskErr)
}

func compilePattern(text string) (*regexp.Regexp, error) {
	return regexp.Compile(`(?i)^(?:` + strings.TrimSpace(text) + `)$`)
}

func (p patterns) match(name string) bool {
	return slices.ContainsFunc(p, func(pattern *regexp.Regexp) bool { return pattern.MatchString(name) })
}

func (f filter) allows(name string) bool {
	return (len(f.include) == 0 || f.include.match(name)) && !f.exclude.match(name)
}

// Captures reports whether a table's changes become events.
func (f *Filters) Captures(name TableName) bool {
	return f.passes(name) || slices.Contains(f.signals, name)
}

func (f *Filters) passes(name TableName) bool {
	return f.schemas.allows(name.Schema) && f.tables.allows(name.String())
}

// CapturesSchema reports whether the list of schemas or databases lets one pass.
func (f *Filters) CapturesSchema(name string) bool { return f.schemas.allows(name) }

// MayCaptureIn reports whether the filters could let some table of a schema or a database pass.
func (f *Filters) MayCaptureIn(schema string) bool {
	if slices.ContainsFunc(f.signals, func(name TableName) bool { return name.Schema == schema }) {
		return true
	}

	// A list that excludes both of these names is meant for all tables.
	excluded := f.tables.exclude.match(schema+".a") && f.tables.exclude.match(schema+".the_2nd_name")
	included := len(f.tables.include) == 0 ||
		slices.ContainsFunc(f.tables.include, func(pattern *regexp.Regexp) bool { return mayBeginWith(pattern, schema+".") })
	return f.schemas.allows(schema) && included && !excluded
}

// HasCustomKey reports whether message.key.columns names a table.
func (f *Filters) HasCustomKey(table TableName) bool {
	return slices.ContainsFunc(f.keys, func(custom customKey) bool { return custom.table.match(table.String()) })
}

// Snapshots reports whether the snapshot copies a table.
func (f *Filters) Snapshots(name TableName) bool {
	return f.passes(name) && filter{include: f.snapshot}.allows(name.String())
}

// CapturesColumn reports whether the values of events have a column. Keys have theirs in any case.
func (f *Filters) CapturesColumn(table TableName, column string) bool {
	return f.columns.allows(table.String()+"."+column) || slices.Contains(f.signals, table)
}

// KeyColumns returns the columns of a table that message.key.columns names, or else primary.
func (f *Filters) KeyColumns(table TableName, columns, primary []string) []string {
	var key []string
	for _, custom := range f.keys {
		if !custom.table.match(table.String()) {
			continue
		}
		for _, pattern := range custom.columns {
			for _, column := range columns {
				if pattern.MatchString(column) && !slices.Contains(key, column) {
					key = append(key, column)
				}
			}
		}
	}
	if key == nil {
		return primary
	}
	return key
}
