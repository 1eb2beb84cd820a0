package sql_test

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/internal/sql/sqltest"
	"github.com/klamm/klamm/internal/sql/syntax"
)

const storedSources = `
CREATE STREAM s (k INT KEY, a INT, b ARRAY<INT>) WITH (KAFKA_TOPIC='s', FORMAT='JSON', PARTITIONS=1);
CREATE STREAM s2 (k INT KEY, c INT) WITH (KAFKA_TOPIC='s2', FORMAT='JSON', PARTITIONS=1);
CREATE TABLE t (k INT PRIMARY KEY, d INT) WITH (KAFKA_TOPIC='t', FORMAT='JSON', PARTITIONS=1);
CREATE TABLE t2 (k INT PRIMARY KEY, e INT) WITH (KAFKA_TOPIC='t2', FORMAT='JSON', PARTITIONS=1);`

// storedQueries have the plans in testdata/release-0.4.jsonl, one on each line. That release has written the file.
var storedQueries = []string{
	`CREATE STREAM o AS SELECT k, a, EXPLODE(b) x FROM s WHERE a > 1 PARTITION BY a;`,
	`CREATE STREAM o AS SELECT s.a, c FROM s LEFT JOIN s2 WITHIN 1 HOUR GRACE PERIOD 1 MINUTE ON a = s2.k;`,
	`CREATE STREAM o AS SELECT a, d FROM s JOIN t ON a = t.k AND d > 0;`,
	`CREATE TABLE o AS SELECT t.k, e FROM t LEFT JOIN t2 ON d = t2.k;`,
	`CREATE TABLE o AS SELECT a, COUNT(*) n, SUM(k) m FROM s WINDOW TUMBLING (SIZE 1 HOUR)
		GROUP BY a HAVING COUNT(*) > 1 EMIT FINAL;`,
	`CREATE TABLE o AS SELECT * FROM t WHERE d > 1; CREATE OR REPLACE TABLE o AS SELECT * FROM t WHERE d > 2;`,
	`CREATE TABLE o AS SELECT k, MAX(a) m FROM s GROUP BY k HAVING MAX(a) > 1;
		CREATE OR REPLACE TABLE o AS SELECT k, MAX(a) m FROM s GROUP BY k HAVING MAX(a) > 2;`,
}

func planOf(t *testing.T, statements string) *plan.Plan {
	t.Helper()
	s := ksqlSession(engine.New(engine.Options{Store: catalog.InMemory()}), &sqltest.Cluster{})

	var id string
	for _, text := range syntax.Split(storedSources + statements) {
		result, err := s.Run(t.Context(), text)
		if err != nil {
			t.Fatal(err)
		}
		id = result.(*engine.Status).QueryID
	}

	current, _ := s.Store.Current()
	return current.Queries[id].Plan
}

func jsonOf(t *testing.T, v any) string {
	t.Helper()
	text, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// withoutDialect returns the JSON of a plan in ksqlDB's dialect, without the setting that says so.
func withoutDialect(t *testing.T, p *plan.Plan) string {
	t.Helper()
	if p.Settings[settings.Dialect] != settings.KsqlDB {
		t.Errorf("the plan has the settings %v", p.Settings)
	}

	delete(p.Settings, settings.Dialect)
	return jsonOf(t, p)
}

func TestPlansAreReadAndWrittenAsInTheLastRelease(t *testing.T) {
	text, err := os.ReadFile("testdata/release-0.4.jsonl")
	if err != nil {
		t.Fatal(err)
	}

	lines := strings.Split(string(text), "\n")
	for i, statements := range storedQueries {
		want := lines[i]
		var read plan.Plan
		if err := json.Unmarshal([]byte(want), &read); err != nil {
			t.Fatal(err)
		}

		planned := planOf(t, statements)
		planned.Version = read.Version // a new plan has the latest one
		if got := withoutDialect(t, planned); got != want {
			t.Errorf("%s has the plan\n%s\nwant\n%s", statements, got, want)
		}
		if got := withoutDialect(t, &read); got != want {
			t.Errorf("reading and writing the plan of %s gives\n%s\nwant\n%s", statements, got, want)
		}
	}
}
