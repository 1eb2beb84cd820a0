package sql_test

import (
	"encoding/json"
	"testing"

	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/sqltest"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// storedPlan returns the plan of a statement that creates a persistent query, without the statement's text.
func storedPlan(t *testing.T, statement string) string {
	t.Helper()

	const sources = `
		CREATE STREAM s (k INT KEY, a INT, b INT) WITH (KAFKA_TOPIC='s', FORMAT='JSON', PARTITIONS=2);
		CREATE TABLE t (id INT PRIMARY KEY, c INT) WITH (KAFKA_TOPIC='t', FORMAT='JSON', PARTITIONS=2);`

	s := ksqlSession(engine.New(engine.Options{Store: catalog.InMemory()}), &sqltest.Cluster{})
	var id string
	for _, text := range syntax.Split(sources + statement) {
		result, err := s.Run(t.Context(), text)
		if err != nil {
			t.Fatalf("%s: %v", text.SQL, err)
		}
		id = result.(*engine.Status).QueryID
	}

	current, _ := s.Store.Current()
	p := current.Queries[id].Plan
	p.Sink.Statement = ""

	text, err := json.Marshal(p)
	if err != nil {
		t.Fatal(err)
	}

	return string(text)
}

func TestInnerQueriesGiveThePlanOfAQueryInOnePiece(t *testing.T) {
	for _, c := range []struct{ kind, nested, flat string }{
		{
			"STREAM",
			"WITH x (id, sum) AS (SELECT k, a + b FROM s WHERE a > 0), y AS (SELECT * FROM x WHERE sum < 9) SELECT * FROM y",
			"SELECT k AS id, a + b AS sum FROM s WHERE a > 0 AND a + b < 9",
		},
		{
			"STREAM",
			"SELECT * FROM (SELECT a + b AS sum, k FROM s) PARTITION BY sum",
			"SELECT a + b AS sum, k FROM s PARTITION BY a + b",
		},
		{
			"STREAM",
			"SELECT * FROM (SELECT a, b FROM s PARTITION BY NULL)",
			"SELECT a, b FROM s PARTITION BY NULL",
		},
		{
			"STREAM",
			"SELECT * FROM (SELECT id, b, c FROM s JOIN t ON a = id) WHERE b > c",
			"SELECT id, b, c FROM s JOIN t ON a = id WHERE b > c",
		},
		{
			"TABLE",
			"SELECT * FROM (SELECT id, c FROM t WHERE c > 0) WHERE c < 9",
			"SELECT id, c FROM t WHERE c > 0 AND c < 9",
		},
		{
			"TABLE",
			"SELECT c, COUNT(*) AS n FROM (SELECT c FROM t WHERE c > 0) GROUP BY c",
			"SELECT c, COUNT(*) AS n FROM t WHERE c > 0 GROUP BY c",
		},
		{
			"TABLE",
			"SELECT k, WINDOWEND AS until, SUM(v) AS v FROM (SELECT k, a * 2 AS v FROM s) WINDOW SESSION (1 HOUR) GROUP BY k",
			"SELECT k, WINDOWEND AS until, SUM(a * 2) AS v FROM s WINDOW SESSION (1 HOUR) GROUP BY k",
		},
		{
			"TABLE",
			"SELECT * FROM (SELECT a, COUNT(*) AS n FROM s WINDOW TUMBLING (SIZE 2 DAYS) GROUP BY a) WHERE n > 1 EMIT FINAL",
			"SELECT a, COUNT(*) AS n FROM s WINDOW TUMBLING (SIZE 2 DAYS) GROUP BY a HAVING COUNT(*) > 1 EMIT FINAL",
		},
	} {
		create := "CREATE " + c.kind + " result AS "
		if got, want := storedPlan(t, create+c.nested), storedPlan(t, create+c.flat); got != want {
			t.Errorf("%s has the plan\n%s\ninstead of\n%s", c.nested, got, want)
		}
	}
}
