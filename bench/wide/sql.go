package main

import (
	"bytes"
	"fmt"
	"os"
	"strings"
)

const (
	groupQuery = "SELECT region, count(*) AS orders, sum(amount) AS total FROM $topic GROUP BY region"

	windowQuery = "SELECT region, count(*) AS orders, sum(amount) AS total FROM (" +
		"SELECT region, amount, row_number() OVER (PARTITION BY customer ORDER BY amount DESC, id) AS place FROM $topic" +
		") AS ranked WHERE place <= 3 GROUP BY region"

	joinQuery = "SELECT segment, count(*) AS orders, sum(amount) AS total " +
		"FROM $topic AS o JOIN $customers AS c ON o.customer = c.name GROUP BY segment"

	medianQuery = "SELECT region, percentile_cont(0.5) WITHIN GROUP (ORDER BY amount) AS middle FROM $topic GROUP BY region"

	distinctQuery = "SELECT region, count(DISTINCT customer) AS buyers FROM $topic GROUP BY region"

	filterQuery = "SELECT id, customer, amount FROM $topic WHERE quantity > 10"

	customersQuery = "SELECT customer, count(*) AS orders, sum(amount) AS total FROM $topic GROUP BY customer"

	// latestQuery is only DuckDB's. It returns the last record of each key.
	latestQuery = "FROM $topic WHERE id IN (SELECT max(id) FROM $topic GROUP BY customer)"
)

// maxInserts limits the rows of INSERT statements.
const maxInserts = 100_000

var sqlRows = []row{
	queryRow("sql/window", 1, windowQuery),
	queryRow("sql/join", 1, joinQuery),
	queryRow("sql/median", 1, medianQuery),
	queryRow("sql/distinct", 1, distinctQuery),
	queryRow("sql/group", 0, groupQuery),
	queryRow("sql/many-groups", 0, customersQuery),
	queryRow("sql/top", 0, "SELECT id, amount FROM $topic ORDER BY amount DESC, id LIMIT 10"),
	queryRow("sql/sort", 0, "SELECT id, row_number() OVER (ORDER BY amount, id) AS place FROM $topic"),
	queryRow("sql/filter", 0, filterQuery),
	{
		name: "sql/all-json",
		ours: selectAll("jsonl", asJSON),
		peer: duckDBToJSON,
	},
	{
		name: "sql/all-csv",
		ours: selectAll("csv", asCSV),
		peer: peer{"DuckDB, JSON to CSV", duckDBToCSV},
	},
	{
		name: "sql/avro", target: 0.8,
		ours: query(strings.ReplaceAll(groupQuery, "$topic", "$avro")),
		peer: peer{"the same over JSON", query(groupQuery)},
	},
	{
		name: "sql/view",
		ours: createView,
		peer: duckDBQuery(customersQuery),
	},
	{
		name: "sql/persistent",
		ours: persistentQuery,
		peer: duckDBToJSON,
	},
	{
		name: "sql/insert", maxRecords: maxInserts,
		ours: insertWith(func() string { return "klamm sql -f" }),
		peer: postgresInserts,
	},
	{
		name: "psql/insert", maxRecords: maxInserts,
		ours: insertWith(func() string { return psqlKlamm() + " -f" }),
		peer: postgresInserts,
	},
	psqlRow("psql/select", "--csv", "SELECT COLUMNS FROM SOURCE"),
	psqlRow("psql/copy", "", "COPY (SELECT COLUMNS FROM SOURCE) TO STDOUT (FORMAT csv, HEADER)"),
}

// queryRow compares a query with DuckDB's on the topics' files.
func queryRow(name string, target float64, text string) row {
	return row{name: name, target: target, ours: query(text), peer: duckDBQuery(text)}
}

func query(text string) func(*trial) {
	return command("klamm sql -o jsonl", prints(asJSON, nil), text)
}

func selectAll(output string, f format) func(*trial) {
	return func(t *trial) {
		command("klamm sql -o "+output, prints(f, sameFields), "SELECT "+joinColumns(t.columns, columnName)+" FROM $topic")(t)
	}
}

func duckDBQuery(text string) peer {
	files := strings.NewReplacer("$topic", "read_ndjson('$lines')", "$customers", "read_ndjson('$customerLines')")
	return peer{"DuckDB on the file", duckDB(files.Replace(text), "FORMAT json", asJSON, nil)}
}

// psqlRow compares a statement over a topic with the same over PostgreSQL's table. It must print CSV.
func psqlRow(name, flags, statement string) row {
	side := func(client func() string, source string) func(*trial) {
		return func(t *trial) {
			text := strings.NewReplacer("COLUMNS", joinColumns(t.scalars(), columnName), "SOURCE", source).Replace(statement)
			command(client()+" "+flags+" -c", prints(asCSV, nil), text)(t)
		}
	}

	return row{name: name, ours: side(psqlKlamm, "$topic"), peer: peer{"the same in PostgreSQL", side(psql, "$table")}}
}

func psqlKlamm() string {
	return "psql -X -q -v ON_ERROR_STOP=1 postgres://" + address(sqlPostgresPort)
}

var postgresInserts = peer{"the same in PostgreSQL", func(t *trial) {
	t.newTable("")
	t.measure(t.prepare(psql()+" -f", t.insertScript()))
	t.checkTable()
}}

// insertWith returns a side that gives the path of a script to a client.
func insertWith(client func() string) func(*trial) {
	return func(t *trial) {
		t.declareStream(t.name, "$new")
		command(client(), writes(asJSON, sameScalars), t.insertScript())(t)
	}
}

func (t *trial) insertScript() (path string) {
	path = t.expand("$dir/inserts.sql")
	t.must(os.WriteFile(path, bytes.ReplaceAll(t.readFile(t.fixture("inserts")), []byte("TARGET"), []byte(t.name)), 0o600))
	return path
}

// declareStream declares the scalar columns of a topic until the trial ends.
func (t *trial) declareStream(name, topic string) {
	// Without backticks, the fields of new records would be in upper case.
	columns := joinColumns(t.scalars(), func(c column) string {
		c.name = "`" + c.name + "`"
		return sqlColumn(c)
	})

	t.run("klamm sql", fmt.Sprintf("CREATE STREAM %s (%s) WITH (kafka_topic='%s', value_format='JSON')", name, columns, topic))
	t.cleanUp(func() { t.run("klamm sql", "DROP STREAM "+name) })
}

func createView(t *trial) {
	t.cleanUp(func() { t.run("klamm sql", "DROP MATERIALIZED VIEW IF EXISTS $name") })
	t.measure(t.prepare("klamm sql", "CREATE MATERIALIZED VIEW $name AS "+customersQuery+"; REFRESH MATERIALIZED VIEW $name"))

	t.run("klamm sql -o jsonl", "SELECT * FROM $name")
	prints(asJSON, nil)(t)
}

func persistentQuery(t *trial) {
	t.declareStream(t.name+"_source", "$topic")
	t.cleanUp(func() { t.run("klamm sql", "DROP STREAM IF EXISTS $name") })

	create := t.prepare("klamm sql", "CREATE STREAM $name WITH (kafka_topic='$new') AS SELECT * FROM ${name}_source")
	t.measureUntil(create, t.watchTopic())
	writes(asJSON, sameScalars)(t)
}
