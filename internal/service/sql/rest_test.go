package sql_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
)

func TestStatements(t *testing.T) {
	s := newCluster(t).start()
	s.run(orders, `"@type":"currentStatus"`, "\"commandId\":\"stream/`ORDERS`/create\"", `"status":"SUCCESS"`)
	s.want(s.do("/status/stream/ORDERS/create", nil), `200 `, `"Stream created"`)
	for statement, part := range map[string]string{
		"SHOW STREAMS":   `"name":"ORDERS","topic":"orders"`,
		"SHOW TOPICS":    `"topics":[{"name":"orders","replicaInfo":[1]}]`,
		"SHOW FUNCTIONS": `"name":"ABS","type":"SCALAR"`,
		"SET 'commit.interval.ms'='7'; SHOW PROPERTIES": `"overwrittenProperties":["ksql.streams.commit.interval.ms"]`,
		"DEFINE v = 'x'; SHOW VARIABLES":                `"variables":[{"name":"v","value":"x"}]`,
		"CREATE TYPE t AS ARRAY<INT>; SHOW TYPES":       `"type":"INTEGER"},"type":"ARRAY"`,
		"DESCRIBE orders EXTENDED":                      `"partitions":1`,
		"DESCRIBE STREAMS":                              `"type":"STRING"},"type":"KEY"`,
		"DESCRIBE FUNCTION len":                         `"returnType":"INT`,
		"DROP STREAM IF EXISTS nothing":                 `"@type":"warning_entity"`,
		"ASSERT TOPIC orders WITH (partitions=1)":       `"exists":true`,
		"ASSERT NOT EXISTS TOPIC other":                 `"exists":false`,
	} {
		s.run(statement, part)
	}
	s.run("EXPLAIN SELECT id, SUM(amount) FROM orders WHERE amount = 1 GROUP BY id",
		`AGGREGATE SUM(AMOUNT) by ID\n      FILTER (AMOUNT = 1)\n        READ stream ORDERS`)
	for statement, part := range map[string]string{
		"SHOW TYPES; DROP STREAM ordres": `"entities":[{"@type":"type_list"`,
		"SELECT * FROM orders":           `"error_code":40002`,
		"SHOW STREAM":                    `"error_code":40001`,
		"ASSERT NOT EXISTS TOPIC orders TIMEOUT 1 MILLISECOND": `417 `,
		"SHOW CONNECTORS": "set ksql.connect.url",
		"-- nothing":      `"error_code":40000`,
	} {
		s.want(s.do("/ksql", script(statement)), part)
	}
	s.want(s.do("/query", script("DROP STREAM orders;")), "400 ", "send other statements to /ksql")
	s.want(s.do("/ksql", script("DROP STREAM orders;"), "Sec-Fetch-Site", "cross-site"), "403 ")
	s.want(s.do("/ksql", strings.NewReader(strings.Repeat(" ", 9<<20))), "413 ")
	s.run("SHOW STREAMS", "ORDERS")
}

func TestInsertsReachAPushQueryUntilItIsClosed(t *testing.T) {
	s := newCluster(t).start()
	s.run(orders)
	next := lines(s.open("/query-stream", script("SELECT * FROM orders EMIT CHANGES;")))
	var header struct{ QueryID string }
	if err := json.Unmarshal([]byte(next()), &header); err != nil {
		t.Fatal(err)
	}
	framed := lines(s.open("/query", script("SELECT amount FROM orders EMIT CHANGES LIMIT 2;")))
	s.want(framed(), "\"schema\":\"`AMOUNT` INTEGER\"}},")

	rest, more := io.Pipe()
	ack := lines(s.open("/inserts-stream", io.MultiReader(strings.NewReader("{\"target\": \"orders\"}\n{\"id\": \"a\", \"amount\": 1}\n"), rest)))
	s.want(ack(), `{"status":"ok","seq":0}`)
	s.want(next(), `["a",1]`)
	s.want(framed(), `{"row":{"columns":[1]}},`)
	fmt.Fprint(more, "{\"AMOUNT\": 2}\n{\"amount\": 1.5}\n{\"amount\": 4}\n")
	s.want(ack(), `{"status":"ok","seq":1}`)
	s.want(ack(), `"seq":2,"status":"error"`, "AMOUNT")
	_ = more.Close()
	s.want(next(), `[null,2]`)
	s.want(framed()+framed(), `[2]}},{"finalMessage":"Limit Reached"}]`)

	closing := fmt.Sprintf(`{"queryId": %q}`, header.QueryID)
	s.want(s.do("/close-query", strings.NewReader(closing)), "200 ")
	if got := next(); got != "" {
		t.Errorf("got %s after the query was closed", got)
	}
	s.want(s.do("/query-stream", script("SELECT amount FROM orders"), "Accept", "application/json"), "},\n[1],\n[2]]")
	s.want(s.do("/inserts-stream", strings.NewReader("{\"target\": \"orders\"}\n{\"amout\": 1}")), "has no column amout")
}

func TestInsertsUseTheLastOfTwoFieldsAndNameBadText(t *testing.T) {
	s := newCluster(t).start()
	s.run(orders)

	for row, want := range map[string]string{
		`{"amount": "many", "id": "a", "amount": 2}`: `{"status":"ok","seq":0}`,
		"{\"id\": \"Zo\xeb\"}":                       "the line is not valid UTF-8",
		`{"id": "b",}`:                               "the line is not a JSON object",
	} {
		s.want(s.do("/inserts-stream", strings.NewReader("{\"target\": \"orders\"}\n"+row)), want)
	}
	s.want(s.do("/query-stream", script("SELECT * FROM orders"), "Accept", "application/json"), "},\n[\"a\",2]]")
}

func TestConnectorsGoToConnectWithTheCallersLogin(t *testing.T) {
	worker := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch user, _, _ := r.BasicAuth(); {
		case user != "alice":
			http.Error(w, `{"message": "not for `+user+`"}`, http.StatusForbidden)
		case r.Method == http.MethodPost:
			_, _ = io.Copy(w, r.Body)
		case r.URL.Path == "/connectors":
			fmt.Fprint(w, `{"c": {"status": {"type": "sink", "connector": {"state": "RUNNING"}, "tasks": [{"state": "FAILED"}]}}}`)
		default:
			http.NotFound(w, r)
		}
	}))
	t.Cleanup(worker.Close)
	s := newSecureCluster(t).start("ksql.connect.url=" + worker.URL)
	alice := s.as("alice")
	alice.run("CREATE SINK CONNECTOR `c` WITH ('connector.class'='FileStreamSink', topics='t');",
		`"config":{"connector.class":"FileStreamSink","topics":"t"},"name":"c"`)
	alice.run("SHOW SINK CONNECTORS; SHOW SOURCE CONNECTORS; DROP CONNECTOR IF EXISTS d;", "(0/1 tasks RUNNING)", `"connectors":[]`, "does not exist")
	s.want(s.as("bob").do("/ksql", script("DROP CONNECTOR `c`;")), "403 ", "not for bob")
}

func TestTheStandardDialectFindsAConnectorInAnyCase(t *testing.T) {
	names := []string{"report", "my-sink", "OLD", "twin", "TWIN", "Pair", "paiR"}
	worker := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/connectors/"), "/")
		switch {
		case r.URL.Path == "/connectors":
			_ = json.NewEncoder(w).Encode(names)
		case slices.Contains(names, name):
			fmt.Fprintf(w, `{"name": %q}`, name)
		default:
			http.NotFound(w, r)
		}
	}))
	t.Cleanup(worker.Close)
	s := newCluster(t).start("ksql.connect.url=" + worker.URL)

	const standard = "SET 'klamm.dialect'='standard'; "
	for written, name := range map[string]string{
		`report`: "report", `"report"`: "report", `my-sink`: "my-sink", `old`: "OLD", `twin`: "twin", `"TWIN"`: "TWIN",
	} {
		s.run(standard+"DESCRIBE CONNECTOR "+written+";", `"name":"`+name+`"`)
		s.run(standard+"DROP CONNECTOR IF EXISTS "+written+";", `"connectorName":"`+name+`"`)
		s.run(standard+"CREATE SINK CONNECTOR IF NOT EXISTS "+written+" WITH (topics='t');", name+" exists already")
	}

	s.want(s.do("/ksql", script(standard+"DROP CONNECTOR pair;")), "Pair or paiR")
	s.run(standard+`DROP CONNECTOR IF EXISTS "Report";`, "does not exist")
	s.run("DROP CONNECTOR IF EXISTS report;", "REPORT does not exist")
}

func TestATableIsScannedInTheOrderOfItsKeys(t *testing.T) {
	s := newCluster(t).start("ksql.query.pull.table.scan.enabled=false")
	s.run(`CREATE TABLE t (id STRING PRIMARY KEY, n INT) WITH (kafka_topic='t', partitions=1, value_format='JSON');
		INSERT INTO t VALUES ('d', 1), ('c', 2), ('a', 3), ('b', 4);`)
	s.want(s.rows("SELECT id FROM t WHERE id > 'a' LIMIT 2"), `["b"] ["c"]`)
	for _, query := range []string{"SELECT id FROM t WHERE n > 1", "SET 'ksql.query.pull.range.scan.enabled'='false'; SELECT id FROM t WHERE id > 'a'"} {
		s.want(s.do("/query-stream", script(query)), "400 ", "would scan table T")
	}
}

func TestAQueryThatCanNeverFitIsNotToldToRetry(t *testing.T) {
	c := newCluster(t)
	s := c.start("klamm.query.memory.bytes=8388608", "klamm.spill.bytes=33554432", "klamm.spill.dir="+t.TempDir())

	for _, query := range []string{
		"SELECT cardinality(array_agg(repeat('x', 100000))) FROM generate_series(1, 1000);",
		"SELECT repeat('x', 100000) || n AS s FROM generate_series(1, 1000) AS n ORDER BY s;",
	} {
		body := fmt.Sprintf(`{"sql": %q, "properties": {"klamm.dialect": "standard"}}`, query)
		s.want(s.do("/query-stream", strings.NewReader(body)), `"error_code":413`)
	}
}
