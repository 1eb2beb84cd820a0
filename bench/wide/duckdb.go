package main

import (
	_ "embed"
	"fmt"
	"strings"
)

//go:embed duckdb_timer.py
var duckDBTimer string

var (
	duckDBToJSON    = peer{"DuckDB, JSON to JSON", duckDB("FROM read_ndjson('$lines')", "FORMAT json", asJSON, sameFields)}
	duckDBToParquet = toParquet("DuckDB, JSON to Parquet", "FROM read_ndjson('$lines')", sameFields)
)

// duckDB returns a side that writes the rows of a query into a file, with the options of COPY.
func duckDB(query, options string, f format, want expectation) func(*trial) {
	return func(t *trial) {
		t.cost = t.runDuckDB(*python, fmt.Sprintf("COPY (%s) TO '$dir/rows' (%s)", query, options))
		t.expect(t.readFile(t.expand("$dir/rows")), f, want)
	}
}

// duckDBToCSV converts the input's JSON. Nested values stay JSON, as they do in Klamm.
func duckDBToCSV(t *trial) {
	columns := joinColumns(t.columns, func(c column) string {
		if c.fields != nil {
			return strings.ReplaceAll("to_json(NAME) AS NAME", "NAME", c.name)
		}
		return c.name
	})

	duckDB("SELECT "+columns+" FROM read_ndjson('$lines')", "FORMAT csv", asCSV, sameFields)(t)
}

// toParquet returns a peer that writes the rows of a query into a Parquet file.
func toParquet(name, query string, want expectation) peer {
	return peer{name, func(t *trial) {
		t.cost = t.runDuckDB(*python, "COPY ("+query+") TO '$dir/rows.parquet'")
		t.checkRows(*python, "'$dir/rows.parquet'", want)
	}}
}

// checkRows checks the input's columns in something that DuckDB can read.
func (t *trial) checkRows(python, source string, want expectation, extensions ...string) {
	query := "SELECT " + joinColumns(t.columns, columnName) + " FROM " + source
	t.runDuckDB(python, "COPY ("+query+") TO '$dir/rows' (FORMAT json)", extensions...)
	t.expect(t.readFile(t.expand("$dir/rows")), asJSON, want)
}

// runDuckDB returns the cost of only the statement, without the start of Python.
func (t *trial) runDuckDB(python, statement string, extensions ...string) (c cost) {
	t.run("", append([]string{python, "-c", duckDBTimer, statement}, extensions...)...)

	_, err := fmt.Sscan(string(t.readFile(t.output())), &c.wall, &c.cpu)
	t.must(err)
	return c
}
