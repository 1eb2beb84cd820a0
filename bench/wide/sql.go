package main

import "strings"

const (
	groupQuery = "SELECT region, count(*) AS orders, sum(amount) AS total FROM $topic GROUP BY region"

	windowQuery = "SELECT region, count(*) AS orders, sum(amount) AS total FROM (" +
		"SELECT region, amount, row_number() OVER (PARTITION BY customer ORDER BY amount DESC, id) AS place FROM $topic" +
		") AS ranked WHERE place <= 3 GROUP BY region"

	joinQuery = "SELECT segment, count(*) AS orders, sum(amount) AS total " +
		"FROM $topic AS o JOIN $customers AS c ON o.customer = c.name GROUP BY segment"

	medianQuery = "SELECT region, percentile_cont(0.5) WITHIN GROUP (ORDER BY amount) AS middle FROM $topic GROUP BY region"

	distinctQuery = "SELECT region, count(DISTINCT customer) AS buyers FROM $topic GROUP BY region"
)

var sqlRows = []row{
	queryRow("sql/window", 1, windowQuery),
	queryRow("sql/join", 1, joinQuery),
	queryRow("sql/median", 1, medianQuery),
	queryRow("sql/distinct", 1, distinctQuery),
	queryRow("sql/group", 0, groupQuery),
	{
		name: "sql/avro", target: 0.8,
		ours: query(strings.ReplaceAll(groupQuery, "$topic", "$avro")),
		peer: peer{"the same over JSON", query(groupQuery)},
	},
}

// queryRow compares a query with DuckDB's on the topics' files.
func queryRow(name string, target float64, text string) row {
	return row{name: name, target: target, ours: query(text), peer: duckDBQuery(text)}
}

func query(text string) func(*trial) {
	return command("klamm sql -o jsonl", prints(asJSON, nil), text)
}

func duckDBQuery(text string) peer {
	files := strings.NewReplacer("$topic", "read_ndjson('$lines')", "$customers", "read_ndjson('$customerLines')")
	return peer{"DuckDB on the file", duckDB(files.Replace(text), "FORMAT json", asJSON, nil)}
}
