package sql_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/teams"
	"github.com/klamm/klamm/internal/security/team"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/exec"
)

const (
	createSales = `CREATE STREAM sales (customer INT, amount INT) WITH (KAFKA_TOPIC='sales', VALUE_FORMAT='JSON', PARTITIONS=1);
		INSERT INTO sales VALUES (1, 50), (2, 500), (3, 700);`
	vips = "MATERIALIZED VIEW vips WITH (KAFKA_TOPIC='vips') AS SELECT customer, sum(amount) AS total "
)

// recordsFrom returns the committed records of a topic from an offset on, and its end.
func (c *cluster) recordsFrom(topic string, start int64) (records string, end int64) {
	c.t.Helper()

	cluster := engine.NewCluster(c.cl, nil)
	spans, err := cluster.Spans(c.t.Context(), topic, exec.Everything())
	c.check(nil, err)

	spans[0].Start = start
	c.check(nil, cluster.Read(c.t.Context(), spans, func(r *kgo.Record) error {
		records += fmt.Sprintf("%s=%s ", r.Key, r.Value)
		return nil
	}))
	return records, spans[0].End
}

// deleteRecords is trim for a stream.
func (c *cluster) deleteRecords(topic string) {
	c.t.Helper()
	ends, err := c.cl.Admin.ListEndOffsets(c.t.Context(), topic)
	c.check(nil, err)

	deleted, err := c.cl.Admin.DeleteRecords(c.t.Context(), ends.Offsets())
	c.check(nil, err)
	c.check(nil, deleted.Error())
}

func TestAReplacementWritesTheDifferenceAndKeepsTheViewsAboveIt(t *testing.T) {
	c := newCluster(t)
	first, second, third := c.start(), c.start(), c.start()
	first.run(createSales + "CREATE " + vips + `FROM sales GROUP BY 1;
		CREATE MATERIALIZED VIEW above AS SELECT count(*), sum(total) FROM vips; CREATE VIEW plain AS TABLE vips`)
	first.wantFresh("above", "[3,1250]")
	_, end := c.recordsFrom("vips", 0)

	second.run("CREATE OR REPLACE "+vips+"FROM sales GROUP BY 1 HAVING sum(amount) > 100", "Materialized view replaced")
	third.want(third.rows("SELECT * FROM vips ORDER BY 1"), "[2,500] [3,700]", "![1,")
	third.wantFresh("above", "[2,1200]")
	if got, _ := c.recordsFrom("vips", end); got != `{"customer":1}= ` {
		t.Errorf("the replacement has written %s", got)
	}

	// The dependents keep their columns.
	third.run("CREATE OR REPLACE " + vips + ", count(*) FROM sales GROUP BY 1; INSERT INTO sales VALUES (1, 1)")
	first.wantFresh("vips", "[1,51,2] [2,500,1] [3,700,1]")
	first.wantFresh("above", "[3,1251]")
	first.want(first.rows("SELECT * FROM plain ORDER BY 1"), "[1,51] [2,500] [3,700]")
	first.run("CREATE OR REPLACE "+vips+", count(*) FROM sales GROUP BY 1", "has this query already")
	first.run("DESCRIBE vips EXTENDED", "count(*)")

	c.eventually("the old states are gone", func() bool { return strings.Count(c.topics(), "VIEW_VIPS") == 1 })
}

func TestAViewKeepsItsQueryIfAReplacementFails(t *testing.T) {
	c := newCluster(t)
	s := c.start()
	s.run(createSales + "CREATE " + vips + "FROM sales GROUP BY 1; CREATE MATERIALIZED VIEW above AS SELECT count(*) FROM vips")
	s.wantFresh("above", "[3]")
	_, end := c.recordsFrom("vips", 0)

	const replace = "CREATE OR REPLACE MATERIALIZED VIEW vips "
	for statement, want := range map[string]string{
		"AS SELECT customer, sum(100 / (amount - 500)) AS total FROM sales GROUP BY 1": "topic sales, partition 0, offset 1: ",
		"AS SELECT customer FROM sales GROUP BY 1":                                     "drops the column `total`",
		"AS SELECT customer, avg(amount) AS total FROM sales GROUP BY 1":               "changes the type of the column `total`",
		"AS SELECT customer, amount::bigint AS total FROM sales":                       "changes the key",
		"AS SELECT customer, total FROM vips":                                          "would read itself",
		"AS SELECT 1 AS customer, count AS total FROM above":                           "would read itself",
		"WITH (KAFKA_TOPIC='other') AS SELECT 1":                                       "cannot change the KAFKA_TOPIC",
	} {
		s.want(s.do("/ksql", script(replace+statement)), "!200 [", want)
	}

	if got, _ := c.recordsFrom("vips", end); got != "" {
		t.Errorf("the replacements have written %s", got)
	}
	s.run("INSERT INTO sales VALUES (4, 1)")
	s.wantFresh("vips", "[1,50] [2,500] [3,700] [4,1]")
	c.eventually("their states are gone", func() bool { return strings.Count(c.topics(), "VIEW_VIPS") == 1 })
}

func TestAViewWithoutDependentsCanGetAnyColumns(t *testing.T) {
	s := newCluster(t).start()
	s.run(createSales + "CREATE " + vips + "FROM sales GROUP BY 1")
	s.wantFresh("vips", "[1,50] [2,500] [3,700]")

	const replace = "CREATE OR REPLACE MATERIALIZED VIEW vips AS "
	s.run(replace+"SELECT amount > 99 AS large, count(*)::text AS total FROM sales GROUP BY 1", "consumers of topic vips")
	s.wantFresh("vips", `[false,"1"] [true,"2"]`)

	s.run(replace + "SELECT max(amount) AS customer FROM sales; CREATE VIEW plain AS TABLE vips;" +
		"CREATE MATERIALIZED VIEW above AS SELECT count(*), max(customer) FROM vips")
	s.wantFresh("above", "[1,700]")

	// The new column takes the place of the hidden key.
	s.run(replace + "SELECT max(amount) AS customer, count(*) FROM sales")
	s.wantFresh("vips", "[700,3]")
	s.want(s.rows("TABLE plain"), "[700]")
}

// holdReplacement starts a replacement that cannot finish, because it reads a view whose only event is bad. It returns the
// statement's answer, and a function that cancels it.
func holdReplacement(c *cluster, s server) (answer func() string, cancel func()) {
	s.run(createSales + "CREATE " + vips + `FROM sales GROUP BY 1;
		CREATE STREAM limits (least INT) WITH (KAFKA_TOPIC='limits', VALUE_FORMAT='JSON', PARTITIONS=1)`)
	c.produce("limits", `{"least":"n/a"}`)
	s.run("INSERT INTO limits VALUES (100); CREATE MATERIALIZED VIEW gate AS SELECT max(least) AS least FROM limits")
	s.wantFresh("vips", "[1,50] [2,500] [3,700]")

	ctx, cancel := context.WithCancel(c.t.Context())
	statement := "CREATE OR REPLACE " + vips + "FROM sales, gate WHERE amount > least GROUP BY 1"
	request, _ := http.NewRequestWithContext(ctx, http.MethodPost, s.URL()+"/ksql", script(statement))

	var status string
	var running sync.WaitGroup
	running.Go(func() {
		if response, err := s.web.Do(request); err == nil {
			status = response.Status
			_ = response.Body.Close()
		}
	})
	c.t.Cleanup(running.Wait)

	c.eventually("the replacement has begun", func() bool { return strings.Contains(s.do("/status", nil), "/replace") })
	return func() string { running.Wait(); return status }, cancel
}

func TestAViewKeepsRunningWhileItsReplacementBuilds(t *testing.T) {
	c := newCluster(t)
	s := c.start()
	answer, _ := holdReplacement(c, s)

	s.run("INSERT INTO sales VALUES (4, 4)")
	s.wantFresh("vips", "[1,50] [2,500] [3,700] [4,4]")

	c.eventually("the gate fails", s.shows("REFRESH MATERIALIZED VIEW gate", "SKIP ERRORS"))
	s.run("ALTER MATERIALIZED VIEW gate SKIP ERRORS")
	s.want(answer(), "200")
	s.wantFresh("vips", "[2,500] [3,700]")
}

func TestAReplacementEndsWithItsStatementOrItsInputs(t *testing.T) {
	t.Parallel()

	for name, end := range map[string]func(s server, cancel func()){
		"cancel": func(_ server, cancel func()) { cancel() },
		"drop":   func(s server, _ func()) { s.run("DROP MATERIALIZED VIEW gate") },
		"rename": func(s server, _ func()) { s.run("ALTER MATERIALIZED VIEW gate RENAME TO door") },
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			s := c.start()
			answer, cancel := holdReplacement(c, s)

			end(s, cancel)
			s.want(answer(), "!200")
			c.eventually("it is abandoned", func() bool {
				return !strings.Contains(s.do("/status/view/`VIPS`/replace", nil), "is being replaced")
			})
			s.wantFresh("vips", "[1,50] [2,500] [3,700]")
		})
	}
}

func TestAViewSkipsABadEventAndKeepsItsState(t *testing.T) {
	c := newCluster(t)
	first := c.start()
	first.run(createSales + "CREATE MATERIALIZED VIEW total AS SELECT sum(amount) FROM sales")
	first.wantFresh("total", "[1250]")
	first.run("ALTER MATERIALIZED VIEW total SKIP ERRORS", "has no errors to skip")

	c.produce("sales", `{"amount":"n/a"}`)
	c.produce("sales", `{"amount":1}`)
	first.want(first.do("/ksql", script("REFRESH MATERIALIZED VIEW total")),
		"topic sales, partition 0, offset 3", "ALTER MATERIALIZED VIEW TOTAL SKIP ERRORS;", "!SET ")

	first.run("ALTER MATERIALIZED VIEW total SKIP ERRORS", "skips 1 row")
	first.want(first.do("/query", script("TABLE total")), "[1251]", "!may be old")

	// It is no consent to lose the other rows.
	const mistake = "CREATE OR REPLACE MATERIALIZED VIEW total AS SELECT sum(amount / (amount - amount)) AS sum FROM sales"
	first.want(first.do("/ksql", script(mistake)), "SKIP ERRORS has covered only 1")
	first.wantFresh("total", "[1251]")

	// The skip holds for another query, and on another server.
	first.run("CREATE OR REPLACE MATERIALIZED VIEW total AS SELECT sum(amount), count(*) FROM sales")
	first.run("REFRESH MATERIALIZED VIEW total")
	c.deleteRecords("sales")
	second := c.start()
	first.stop()

	second.run("INSERT INTO sales VALUES (1, 1)")
	second.run("REFRESH MATERIALIZED VIEW total")
	second.want(second.rows("TABLE total"), "[1252,5]")
	second.want(second.do("/query", script("TABLE total")), "has skipped 1 unreadable or failing record")
}

func TestRebuildingAViewSaysFirstThatRetentionHasRemovedItsRows(t *testing.T) {
	const removed = "retention has removed 3 offsets from topic sales"
	const replace = "CREATE OR REPLACE MATERIALIZED VIEW total AS SELECT sum(amount) + 1 AS sum FROM sales"

	c := newCluster(t)
	s := c.start()
	s.run(createSales + "CREATE MATERIALIZED VIEW total AS SELECT sum(amount) FROM sales")
	s.run("ALTER MATERIALIZED VIEW total REBUILD", "!retention")
	s.wantFresh("total", "[1250]")

	c.deleteRecords("sales")
	s.run("INSERT INTO sales VALUES (1, 7)")
	s.run("EXPLAIN "+replace, removed)
	s.want(s.do("/ksql", script(replace)), "!200 [", removed, "nothing has changed")
	s.want(s.do("/ksql", script("SET 'klamm.view.removed.rows'='refuse'; ALTER MATERIALIZED VIEW total REBUILD")),
		"!200 [", removed)
	s.want(s.do("/ksql", script("ALTER MATERIALIZED VIEW total REBUILD")), "!200 [", removed, "nothing has changed")
	s.wantFresh("total", "[1257]")

	// A view that has begun after the removal contains none of those rows.
	s.run("CREATE MATERIALIZED VIEW late AS SELECT sum(amount) FROM sales; REFRESH MATERIALIZED VIEW late")
	s.run("ALTER MATERIALIZED VIEW late REBUILD", "!retention")

	s.run("SET 'klamm.view.removed.rows'='warn'; ALTER MATERIALIZED VIEW total REBUILD", removed)
	s.wantFresh("total", "[7]")
	s.run(replace, "!retention")
	s.wantFresh("total", "[8]")
}

func TestAReplacementNeedsTheRightsOfItsAuthorAndRunsWithThem(t *testing.T) {
	const replace = "CREATE OR REPLACE MATERIALIZED VIEW total AS SELECT sum(2 * amount) FROM pay"

	c := newSecureCluster(t)
	s := c.start()
	alice, bob := s.as("alice"), s.as("bob")
	alice.run(createPay + "CREATE MATERIALIZED VIEW total WITH (kafka_topic='alice.total') AS SELECT sum(amount) FROM pay")

	c.allow("bob", "alice.pay", kadm.OpRead)
	c.allow("bob", "alice.total", kadm.OpRead)
	for _, statement := range []string{replace, "ALTER MATERIALIZED VIEW total SKIP ERRORS"} {
		s.want(bob.do("/ksql", script(statement)), "403 ")
	}

	c.allow("bob", "alice.total", kadm.OpWrite)
	bob.run(replace)
	alice.wantFresh("total", "[10]")

	c.revoke("bob", "alice.pay", kadm.OpRead)
	c.eventually("the view stops", alice.shows("DESCRIBE total", "User:bob, who may not read topic alice.pay"))
	s.want(bob.do("/ksql", script(replace)), "403 ")

	alice.run(replace)
	alice.run("INSERT INTO pay VALUES ('b', 1)")
	alice.wantFresh("total", "[12]")
}

func TestAReplacementStaysInItsTeam(t *testing.T) {
	c := newSecureCluster(t)
	change := teams.Change("alice", nil, &team.Limits{Partitions: 9})
	c.check(c.cl.Admin.AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{{Entity: change.Entity, Ops: change.Ops}}))

	s := c.start()
	alice, bob := s.as("alice"), s.as("bob")
	alice.run(createPay + "CREATE MATERIALIZED VIEW total WITH (kafka_topic='alice.total') AS SELECT sum(amount) FROM pay")
	alice.run("CREATE OR REPLACE MATERIALIZED VIEW total AS SELECT sum(2 * amount) FROM pay")
	alice.wantFresh("total", "[10]")

	for topic := range strings.FieldsSeq(c.topics()) {
		if strings.Contains(topic, "VIEW_TOTAL") && !strings.HasPrefix(topic, "alice.") {
			t.Errorf("topic %s does not count for the team", topic)
		}
	}

	c.allow("bob", "alice.total", kadm.OpWrite)
	c.allow("bob", "bob.", kadm.OpAll)
	bob.run("CREATE STREAM secret (amount INT) WITH (kafka_topic='bob.secret', partitions=1, value_format='JSON')")
	s.want(bob.do("/ksql", script("CREATE OR REPLACE MATERIALIZED VIEW total AS SELECT sum(amount) FROM secret")),
		"403 ", "User:alice, who may not read topic bob.secret")
}

func TestAQueryOfAViewsTopicIsToldThatItHasOldRows(t *testing.T) {
	s := newCluster(t).start()
	s.run(createSales + "CREATE MATERIALIZED VIEW total WITH (kafka_topic='sums') AS SELECT sum(amount) AS euros FROM sales")
	s.wantFresh("total", "[1250]")

	s.run("CREATE MATERIALIZED VIEW above AS SELECT sum(euros) FROM sums", "its old rows count too")
	s.run("CREATE MATERIALIZED VIEW named AS SELECT sum(euros) FROM total", "!old rows")
}

func TestAReplacementNamesAnotherKeyBesideItsOtherChanges(t *testing.T) {
	s := newCluster(t).start()
	s.run(createSales + "CREATE MATERIALIZED VIEW total AS SELECT amount, count(*) AS n FROM sales GROUP BY amount")

	s.run("CREATE OR REPLACE MATERIALIZED VIEW total AS SELECT amount, customer, count(*) AS n FROM sales GROUP BY 1, 2",
		"moves the column `n`", "changes the key from")
}
