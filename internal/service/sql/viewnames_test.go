package sql_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/klamm/klamm/internal/client/health"
)

const createStock = `CREATE TABLE stock (id INT PRIMARY KEY, shelf STRING, n INT)
	WITH (kafka_topic='stock', partitions=2, value_format='JSON'); INSERT INTO stock VALUES (1, 'a', 2), (2, 'a', 5);`

func TestMaterializedViewsKeepTheirColumnsAndFollowRenames(t *testing.T) {
	c := newCluster(t)
	s := c.start()
	s.run(createStock + `CREATE VIEW kept AS TABLE stock;
		CREATE MATERIALIZED VIEW totals WITH (kafka_topic='sums') AS SELECT sum(n), shelf FROM kept GROUP BY shelf;
		CREATE MATERIALIZED VIEW shelves (place) AS SELECT shelf FROM stock WITH DATA`)

	s.want(s.rows("TABLE totals"), `[7,"a"]`)
	s.want(s.changes("SELECT * FROM totals", 1), `[7,"a"]`)
	s.want(s.rows("TABLE shelves"), `["a"] ["a"]`)
	s.want(s.changes("SELECT * FROM shelves", 2), `["a"] ["a"]`)
	s.run("DESCRIBE shelves", `"place"`, `!"KEY"`)
	s.run("SHOW TABLES", "!TOTALS")

	s.run(`ALTER TABLE stock RENAME TO goods; ALTER VIEW kept RENAME TO held;
		ALTER MATERIALIZED VIEW totals RENAME TO old; CREATE MATERIALIZED VIEW totals AS SELECT max(sum) FROM old;
		INSERT INTO goods VALUES (3, 'a', 1); REFRESH MATERIALIZED VIEW CONCURRENTLY totals`)
	s.want(s.rows("TABLE totals"), "[8]")

	for statement, reason := range map[string]string{
		"INSERT INTO old VALUES (1, 'b')":                                  "has the rows of its query",
		"ALTER TABLE old ADD COLUMN x INT":                                 "is a materialized view",
		"DROP MATERIALIZED VIEW old":                                       "add CASCADE",
		"TERMINATE VIEW_TOTALS_2":                                          "use DROP MATERIALIZED VIEW",
		"CREATE OR REPLACE VIEW held AS TABLE goods LIMIT 1":               "is computed from the present query",
		"CREATE TABLE t WITH (kafka_topic='sums') AS TABLE goods":          "only its query writes",
		"CREATE MATERIALIZED VIEW t WITH (kafka_topic='sums') AS SELECT 1": "needs a new one",
	} {
		s.want(s.do("/ksql", script(statement)), "400 ", reason)
	}

	s.run("DROP TABLE goods CASCADE; SHOW QUERIES", `"queries":[]`)
	c.eventually("only the input is left", func() bool {
		return !strings.Contains(c.topics(), "view") && !strings.Contains(c.topics(), "sums")
	})
}

func TestViewsThatAreCreatedAtOnceGetOneTopicEach(t *testing.T) {
	c := newCluster(t)
	s := c.start()
	s.run(createStock)

	var creating sync.WaitGroup
	for i := range 6 {
		creating.Go(func() { s.run(fmt.Sprintf("CREATE MATERIALIZED VIEW IF NOT EXISTS v%d AS TABLE stock", i%2)) })
	}
	creating.Wait()

	if topics := c.topics(); strings.Count(topics, "view-v0-") != 1 || strings.Count(topics, "view-v1-") != 1 {
		t.Errorf("the topics are %s", topics)
	}
}

func TestEveryServerShowsTheStatusOfAView(t *testing.T) {
	c := newCluster(t)
	servers := []server{c.start(), c.start()}
	servers[0].run(createStock + "CREATE MATERIALIZED VIEW parts AS SELECT id, 10 / (n - 2) AS part FROM stock")

	for _, s := range servers {
		c.eventually("the error shows", s.shows("DESCRIBE parts", `"rowErrors":1`))
		s.run("SHOW VIEWS", "by zero", `!"stateBytes":0`)
		c.eventually("the health check has it", func() bool {
			return strings.Contains(s.do("/healthcheck", nil), `"rowErrors":1`)
		})
		s.want(s.do("/healthcheck", nil), "200 ")

		queries, err := health.ListQueries(t.Context(), s.web, s.URL())
		if err != nil {
			t.Fatal(err)
		}
		s.want(queries[0].Trouble(), "has 1 row with errors, so view PARTS cannot be read")
	}

	c.awaitHealth("{queries unknown no SQL server reports on query ")
	for _, s := range servers {
		c.publish(s)
	}
	c.awaitHealth("view PARTS cannot be read")

	servers[0].run("INSERT INTO stock VALUES (1, 'a', 3)")
	c.awaitHealth("none of 1 has failed; 1 materialized view with ")
	for _, s := range servers {
		c.eventually("the view is healthy", func() bool {
			views := health.ViewsOf(s.QueryStates())
			return views.IsHealthy() && views.Lag == 0 && views.Building == 0
		})
	}
}
