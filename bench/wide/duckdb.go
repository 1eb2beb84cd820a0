package main

import (
	_ "embed"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

//go:embed duckdb_timer.py
var duckDBTimer string

// duckDB returns a side that writes the rows of a query into a file with the options of COPY. It times only that
// statement, and not the start of Python.
func duckDB(query, options string, f format, want expectation) func(*trial) {
	return func(t *trial) {
		t.require(*python)

		path := filepath.Join(t.dir, t.name)
		defer os.Remove(path)

		t.run("", *python, "-c", duckDBTimer, fmt.Sprintf("COPY (%s) TO '%s' (%s)", query, path, options))
		_, err := fmt.Sscan(string(t.readFile(t.output())), &t.cost.wall, &t.cost.cpu)
		t.must(err)

		t.expect(t.readFile(path), f, want)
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

// defaultPython returns the interpreter that the suite interop/sql/duckdb installs.
func defaultPython() string {
	cache, _ := os.UserCacheDir() // without one, the rows are skipped
	return filepath.Join(cache, "klamm-interop", "duckdb-venv", "bin", "python")
}
