package sql_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/service/sql"
)

const orders = "CREATE STREAM orders (id STRING KEY, amount INT) WITH (kafka_topic='orders', partitions=1, value_format='JSON');"

func TestAnUnusedServerCreatesNoTopics(t *testing.T) {
	c := newCluster(t)
	s := c.start()
	s.run("SHOW TABLES; SHOW STREAMS; SHOW QUERIES; SHOW ALL TOPICS;", `"tables":[]`, `"queries":[]`, `"topics":[]`)
	s.want(s.do("/healthcheck", nil), `200 `, `"isHealthy":true`)
	s.want(s.do("/info", nil), `"ksqlServiceId":"default_"`)
	if got := s.rows("SELECT 1 + 1"); got != "[2]" || c.topics() != "" {
		t.Errorf("rows %s, topics %s", got, c.topics())
	}
}

func TestAQueryKeepsItsStateUntilItEnds(t *testing.T) {
	c := newCluster(t)
	s := c.start()
	s.run(orders + `INSERT INTO orders VALUES ('a', 1000);
		CREATE TABLE totals AS SELECT id, SUM(amount) AS total FROM orders GROUP BY id; INSERT INTO orders VALUES ('a', 1);`)
	expect := func(count int, want string) {
		t.Helper()
		if got := s.changes("SELECT total FROM totals", count); got != want {
			t.Fatalf("got %s, want %s", got, want)
		}
	}
	expect(1, "[1]") // without the row before the query
	s.run("PAUSE ALL; SHOW QUERIES; RESUME ALL;", `"PAUSED":1`)
	s.stop()

	dir := t.TempDir() // so the state has to come from the cluster
	s = c.start(sql.KeyStateDir + "=" + dir)
	s.run("INSERT INTO orders VALUES ('a', 2);")
	expect(2, "[1] [3]")
	s.run("CREATE OR REPLACE TABLE totals AS SELECT id, SUM(amount) AS total FROM orders WHERE amount < 100 GROUP BY id;")
	s.stop()

	s = c.start(sql.KeyStateDir + "=" + dir)
	s.run("INSERT INTO orders VALUES ('a', 100), ('a', 4);")
	expect(3, "[1] [3] [7]")

	const internal = "_klamm-sql-default_query_"
	s.want(c.topics(), internal)
	future := internal + "CTAS_LATER_99.100-x-changelog" // of a change that this server has not read
	if _, err := c.cl.Admin.CreateTopic(t.Context(), 1, 1, nil, future); err != nil {
		t.Fatal(err)
	}
	s.run("DROP TABLE totals;")
	c.eventually("the query's state was removed", func() bool {
		groups, _ := c.cl.Admin.ListGroups(t.Context())
		dirs, _ := filepath.Glob(filepath.Join(dir, "*"))
		return strings.Count(c.topics(), internal) <= 1 && len(groups) == 0 && len(dirs) == 0
	})
	s.want(c.topics(), future, "TOTALS")
	if _, err := os.Stat(dir); err != nil {
		t.Error(err)
	}
}

func TestBadRecordsReachTheCallerAndTheProcessingLog(t *testing.T) {
	c := newCluster(t)
	s := c.start()
	s.run(orders + "SET 'ksql.fail.on.deserialization.error'='true'; CREATE STREAM strict AS SELECT * FROM orders;")
	c.produce("orders", `{"amount": "confidential"}`)
	c.produce("orders", `{"amount": 7}`)

	const query = "SELECT amount FROM orders;"
	s.want(s.do("/query", script(query)), `"columns":[7]`, `"finalMessage":"Query Completed","warnings"`, "skipped 1 unreadable record")
	s.want(s.do("/query-stream", script(query)), "[7]", "!skipped")
	s.want(s.do("/query-stream", script(query), "Klamm-Events", "true"), `{"warning":"skipped 1 unreadable record`)

	c.eventually("the processing log exists", func() bool { return strings.Contains(c.topics(), "default_ksql_processing_log") })
	printed := s.do("/query", script("PRINT default_ksql_processing_log FROM BEGINNING LIMIT 1;"))
	s.want(printed, "Value format: JSON", `"deserializationError"`, `"offset":0`, "!confidential")

	const first = "SELECT level, message->deserializationError->topic, " +
		"message->deserializationError->offset FROM ksql_processing_log LIMIT 1;"
	s.want(s.do("/query", script(first)), `"columns":["ERROR","orders",0]`)

	c.eventually("the strict query fails", func() bool { return strings.Contains(s.do("/ksql", script("SHOW QUERIES;")), `"ERROR":1`) })
	s.run("EXPLAIN CSAS_STRICT_1;", "topic orders, partition 0, offset 0", "!confidential")
}

func TestTheProcessingLogIsAStreamBeforeItsFirstEntry(t *testing.T) {
	c := newCluster(t)
	s := c.start()

	s.run("SHOW STREAMS;", `"name":"KSQL_PROCESSING_LOG"`, `"topic":"default_ksql_processing_log"`)
	s.run("DESCRIBE ksql_processing_log;", `"name":"DESERIALIZATIONERROR"`)
	s.run("DROP STREAM ksql_processing_log;", "the server declares")
	s.want(s.do("/ksql", script("INSERT INTO ksql_processing_log (level) VALUES ('x');")), "read-only")

	const count = "SELECT COUNT(*) FROM ksql_processing_log a JOIN ksql_processing_log b USING (level);"
	s.want(s.do("/query", script(count)), `"columns":[0]`)
	s.want(c.topics(), "!processing_log")

	s.run("CREATE STREAM errors AS SELECT logger FROM ksql_processing_log WHERE level = 'ERROR';")
	s.want(c.topics(), "default_ksql_processing_log")

	// Users of earlier releases had to declare it themselves.
	s.run("CREATE STREAM ksql_processing_log (own STRING) WITH (kafka_topic='ERRORS', value_format='JSON');")
	s.run("DESCRIBE ksql_processing_log;", `"name":"OWN"`, "!DESERIALIZATIONERROR")
}

func TestAServerWritesItsLastFaultsBeforeItStops(t *testing.T) {
	c := newCluster(t)
	s := c.start()
	s.run(orders)
	c.produce("orders", `{"amount": "none"}`)
	for range 2 { // the second fault arrives while the log writes the first, or pauses after it
		s.want(s.do("/query", script("SELECT amount FROM orders;")), "skipped 1 unreadable record")
	}
	s.stop()

	s = c.start()
	s.run("CREATE STREAM faults (level STRING) WITH (kafka_topic='default_ksql_processing_log', value_format='JSON');")
	s.want(s.do("/query", script("SELECT COUNT(*) FROM faults;")), `"columns":[2]`)
}

func TestParseOptions(t *testing.T) {
	o, err := sql.ParseOptions(map[string]string{
		"bootstrap.servers": "b:1", "ksql.service.id": "shop_", "ksql.streams.num.stream.threads": "2", "ksql.schema.registry.url": "http://r:1",
		"ksql.schema.registry.basic.auth.user.info": "a:b", "ksql.heartbeat.enable": "true", "authentication.method": "BASIC",
	}, "")
	if err != nil || o.Client["bootstrap.servers"] != "b:1" || o.Engine.Settings["num.stream.threads"] != "2" || len(o.Registry) != 2 ||
		o.ProcessingLog != "shop_ksql_processing_log" || len(o.Warnings) != 1 || !o.HTTP.RequireLogin {
		t.Errorf("got %+v, %v", o, err)
	}
	for key, value := range map[string]string{
		"listeners": "8088", "ksql.service.id": "a/b", "ksql.connect.url": "http://u:p@h", "klamm.query.memory.bytes": "1g",
		"ksql.streams.processing.guarantee": "never", "ksql.queries.file": "a.sql",
	} {
		if _, err := sql.ParseOptions(map[string]string{key: value}, "klamm.sql."); err == nil || !strings.Contains(err.Error(), "klamm.sql."+key) {
			t.Errorf("%s=%s: got %v", key, value, err)
		}
	}
}
