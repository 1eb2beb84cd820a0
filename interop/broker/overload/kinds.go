//go:build linux

package main

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// kind is a request at one of the limits.
type kind struct {
	name string
	send sender
	// mistake is a part of the error that is the right answer, if the request is wrong apart from its size.
	mistake string
	// small says that it must be answered, whatever the other requests take.
	small bool
}

func allKinds() []kind {
	return slices.Concat(
		smallKinds(), functionKinds(), rowKinds(), statementKinds(), postgresKinds(),
		consoleKinds(), registryKinds(), connectKinds(), otlpKinds(), restKinds(),
	)
}

func ksql(script string) sender { return post(sqlPort, "/ksql", map[string]string{"ksql": script}) }

func query(sql string) sender {
	properties := map[string]string{"auto.offset.reset": "earliest"}
	return post(sqlPort, "/query-stream", map[string]any{"sql": sql, "properties": properties})
}

// longest returns as many copies of an item as fit into a statement.
func longest(item string) string { return strings.Repeat(item, (1<<20-200)/len(item)) }

// oversized is a body beyond the limit of every service.
func oversized() []byte { return []byte(`{"schema":"` + strings.Repeat("x", 40<<20) + `"}`) }

func smallKinds() []kind {
	return []kind{
		{name: "small-query", send: query("SELECT id FROM one"), small: true},
		{name: "small-postgres-query", send: simpleQuery("SELECT id FROM one"), small: true},
		{name: "small-schema", send: post(registryPort, "/subjects/small/versions", []byte(`{"schema":"\"int\""}`)), small: true},
		{name: "small-health", send: get(connectPort, "/health"), small: true},
		{name: "small-page", send: get(consolePort, "/api/v1/records?topic=one"), small: true},
	}
}

func functionKinds() []kind {
	const text = "LPAD('', 16000000, 'a')"

	return []kind{
		{
			name: "sql-regexp-groups",
			send: query("SELECT LEN(REGEXP_REPLACE(LPAD('', 1000000, 'a'), 'a|' || LPAD('', 600, '(b)'), 'b'))"),
		},
		{name: "sql-regexp-matches", send: query("SELECT ARRAY_LENGTH(REGEXP_EXTRACT_ALL('a', " + text + "))")},
		{name: "sql-regexp-backtracking", send: query("SELECT LEN(REGEXP_EXTRACT('(?=a)(a|b)*c', " + text + "))")},
		{name: "sql-like", send: query("SELECT LPAD('', 2000000, 'a') LIKE '%' || LPAD('', 1000000, 'a') || 'b'")},
		{name: "sql-split", send: query("SELECT ARRAY_LENGTH(ARRAY_DISTINCT(SPLIT(LPAD('', 1900000, 'ab'), '')))")},
		{name: "sql-json", send: query("SELECT ARRAY_LENGTH(JSON_ITEMS('[' || LPAD('', 2000000, '1,') || '1]'))")},
		{name: "sql-escapes", send: query("SELECT TO_JSON_STRING(LPAD('', 10000000, CHR(1)))")},
		{
			name: "sql-lambdas",
			send: query("SELECT REDUCE(GENERATE_SERIES(1, 500000), 0, (sum, n) => sum + INSTR(s, 'y')) FROM big"),
		},
		{
			name: "sql-array-of-one-value",
			send: query("SELECT CAST(ARRAY[" + strings.Repeat("s,", 50_000) + "s] AS STRING) FROM big"),
		},
	}
}

func rowKinds() []kind {
	return []kind{
		{name: "sql-wide-row", send: query("SELECT " + numbered("s AS c%d", 2000) + " FROM big")},
		{name: "sql-largest-row", send: query("SELECT " + numbered("s AS c%d", 35) + " FROM big")},
		{name: "sql-wide-key", send: query("SELECT COUNT(*) FROM big GROUP BY " + strings.Repeat("s,", 2000) + "s")},
		{name: "sql-sort", send: query("SELECT id, s FROM large ORDER BY s")},
		{
			name: "sql-parts-of-large-rows",
			send: query("SELECT SUBSTRING(LPAD(s, 2000000, 'y'), 1, 1) AS c FROM large ORDER BY c"),
		},
		{name: "sql-collect", send: query("SELECT ARRAY_LENGTH(COLLECT_LIST(LPAD(s, 8000000, 'y'))) FROM large")},
		{
			name: "sql-push-collect",
			send: query("SELECT id, ARRAY_LENGTH(COLLECT_LIST(s)) FROM large GROUP BY id EMIT CHANGES LIMIT 100"),
		},
		{name: "sql-compressed", send: query("SELECT COUNT(s) FROM compressed")},
		{name: "sql-tiny-records", send: query("SELECT COUNT(*) FROM tiny")},
		{name: "sql-empty-structs", send: query("SELECT a FROM structs")},
		{name: "sql-print", send: query("PRINT large FROM BEGINNING LIMIT 50")},
	}
}

func statementKinds() []kind {
	line := `{"a":[` + strings.Repeat("1,", 4_000_000) + "1]}\n"

	return []kind{
		{name: "sql-long-list", send: query("SELECT id FROM one WHERE id IN (" + longest("1,") + "1)")},
		{name: "sql-long-list-that-fits", send: query("SELECT id FROM one WHERE id IN (" + strings.Repeat("1,", 100_000) + "1)")},
		{name: "sql-many-aggregates", send: query("SELECT ARRAY[" + numbered("SUM(%d)", 20_000) + "] FROM one")},
		{name: "sql-wide-types", send: query("SELECT " + numbered("w AS c%d", 10_000) + " FROM records")},
		{name: "sql-wide-star", send: query("SELECT COALESCE(" + strings.Repeat("w,", 100) + "w)->* FROM records")},
		{
			name: "sql-wide-declaration",
			send: ksql("CREATE STREAM x (" + numbered("c%d wide", 10_000) + ") WITH (KAFKA_TOPIC='one')"),
		},
		{name: "sql-many-listings", send: ksql(strings.Repeat("SHOW FUNCTIONS;", 500_000))},
		{name: "sql-many-settings", send: ksql(strings.Repeat("SET 'ksql.x'='';", 500_000))},
		{
			name: "sql-many-properties",
			send: post(sqlPort, "/ksql", []byte(`{"ksql":"SHOW TYPES","properties":{`+numbered(`"ksql.%d":1`, 500_000)+`}}`)),
		},
		{name: "sql-many-rows", send: ksql("INSERT INTO inserted (n) VALUES " + longest("(1),") + "(1)")},
		{name: "sql-long-line", send: post(sqlPort, "/inserts-stream", []byte(`{"target":"inserted"}`+"\n"+line))},
		{name: "sql-oversized", send: post(sqlPort, "/ksql", oversized())},
	}
}

func postgresKinds() []kind {
	list := "SELECT id FROM one WHERE id IN (" + strings.Repeat("1,", 50_000) + "1)"
	prepareMany := postgres(func(ctx context.Context, conn *pgconn.PgConn) (err error) {
		for i := 0; i < 40 && err == nil; i++ {
			_, err = conn.Prepare(ctx, fmt.Sprint("p", i), list, nil)
		}
		return err
	})

	var cursors strings.Builder
	for i := range 64 {
		fmt.Fprintf(&cursors, "DECLARE c%d CURSOR FOR SELECT s, s AS t FROM large; FETCH 1 FROM c%[1]d;", i)
	}

	return []kind{
		{name: "postgres-prepared", send: prepareMany},
		{name: "postgres-cursors", send: simpleQuery("BEGIN;" + cursors.String())},
		{name: "postgres-large-rows", send: simpleQuery("SELECT " + numbered("s AS c%d", 20) + " FROM large LIMIT 8")},
		{
			name: "postgres-copy",
			send: simpleQuery("COPY (SELECT LPAD('', 16000000, CHR(10)) AS a, s FROM large LIMIT 3) TO STDOUT"),
		},
		{name: "postgres-long-script", send: simpleQuery(strings.Repeat("a;", 2_000_000)), mistake: "expected"},
		{name: "postgres-oversized", send: simpleQuery(strings.Repeat(" ", 40<<20))},
	}
}

func consoleKinds() []kind {
	run := func(script string) sender {
		return post(consolePort, "/api/v1/sql/run", map[string]string{"sql": script})
	}
	search := func(topic, mode, text string) sender {
		return get(consolePort, "/api/v1/records?"+url.Values{"topic": {topic}, "mode": {mode}, "text": {text}}.Encode())
	}
	line := `{"value":[` + strings.Repeat("1,", 3_900_000) + `1]}`

	return []kind{
		{name: "console-long-script", send: run(strings.Repeat("a;", 3_900_000)), mistake: "expected"},
		{name: "console-long-statement", send: run("SELECT 1 IN (" + longest("1,") + "1)")},
		{name: "console-large-rows", send: run("SELECT " + numbered("s AS c%d", 15) + " FROM large")},
		{name: "console-page", send: search("large", "", "")},
		{name: "console-search", send: search("tiny", "regex", strings.Repeat("(a|b){1000}", 300))},
		{name: "console-export", send: get(consolePort, "/api/v1/records/export?topic=compressed&text=y&format=jsonl")},
		{
			name: "console-produce",
			send: post(consolePort, "/api/v1/records/produce", map[string]string{"topic": "target", "line": line}),
		},
		{name: "console-oversized", send: post(consolePort, "/api/v1/sql/run", oversized())},
	}
}

func registryKinds() []kind {
	schemas := map[string]string{
		"AVRO":     `{"type":"record","name":"R","fields":[` + numbered(`{"name":"f%d","type":"int"}`, 33_000) + `]}`,
		"JSON":     `{"type":"object","properties":{` + numbered(`"%d":{}`, 90_000) + `}}`,
		"PROTOBUF": `syntax = "proto3";` + strings.ReplaceAll(numbered("message M%d{}", 60_000), ",", ""),
	}

	kinds := []kind{{name: "registry-oversized", send: post(registryPort, "/subjects/s/versions", oversized())}}
	for _, format := range slices.Sorted(maps.Keys(schemas)) {
		name := strings.ToLower(format)
		body := map[string]string{"schemaType": format, "schema": schemas[format]}
		kinds = append(kinds, kind{name: "registry-" + name, send: inTurn(
			post(registryPort, "/subjects/"+name+"/versions?normalize=true", body),
			post(registryPort, "/compatibility/subjects/"+name+"/versions?verbose=true", body),
			get(registryPort, "/schemas"),
			get(consolePort, "/api/v1/subject?name="+name),
		)})
	}

	return kinds
}

func connectKinds() []kind {
	sink := func(key, value string) map[string]string {
		return map[string]string{"connector.class": "FileStreamSink", "name": "c", "file": "out", "topics": "one", key: value,
			"value.converter": "org.apache.kafka.connect.storage.StringConverter"}
	}
	validate := func(key, value string) sender {
		return request(http.MethodPut, connectPort, "/connector-plugins/FileStreamSink/config/validate", sink(key, value))
	}
	configure := func(tasks string) sender {
		return request(http.MethodPut, connectPort, "/connectors/c/config", sink("tasks.max", tasks))
	}

	return []kind{
		{name: "connect-many-transforms", send: validate("transforms", numbered("t%d", 60_000))},
		{name: "connect-long-pattern", send: validate("topics.regex", strings.Repeat("(a|b){1000}", 40_000))},
		{name: "connect-too-many-tasks", send: configure("10000")},
		{name: "connect-many-tasks", send: inTurn(configure("50"), get(connectPort, "/connectors?expand=status&expand=info"))},
		{name: "connect-oversized", send: post(connectPort, "/connectors", oversized())},
	}
}

func restKinds() []kind {
	long := `[` + strings.Repeat("1,", 3_900_000) + `1]`

	return []kind{
		{name: "rest-large-events", send: get(restPort, "/topics/large/events?from=start&limit=20")},
		{name: "rest-compressed-events", send: get(restPort, "/topics/compressed/events?from=start&limit=40")},
		{name: "rest-tiny-events", send: get(restPort, "/topics/tiny/events?from=start&limit=50000")},
		{name: "rest-long-body", send: post(restPort, "/topics/target", []byte(long))},
		{name: "rest-oversized", send: post(restPort, "/topics/target", oversized())},
	}
}
