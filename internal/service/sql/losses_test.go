package sql_test

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/kafka/loss"
	"github.com/klamm/klamm/internal/testing/testclient"
)

// awaitAnswer repeats a query until its answer has a text.
func (c *cluster) awaitAnswer(s server, query, text string) (answer string) {
	c.t.Helper()
	c.eventually(query+" gives "+text, func() bool {
		answer = s.do("/query-stream", script(query))
		return strings.Contains(answer, text)
	})

	return answer
}

// acceptOnlyLoss waits until a job has stopped, and accepts its loss.
func (c *cluster) acceptOnlyLoss(kind loss.Kind) {
	c.t.Helper()

	var stops []loss.Stop
	c.eventually("a job has stopped", func() bool {
		stops = testclient.Stops(c.t, c.cl.Client)
		return len(stops) > 0
	})
	if len(stops) != 1 || stops[0].Job.Kind != kind {
		c.t.Fatalf("the stops are %v", stops)
	}

	testclient.AcceptLoss(c.t, c.cl.Client, stops[0].Error())
}

const sales = `SET 'klamm.dialect' = 'standard'; SET 'auto.offset.reset' = 'earliest';
	SET 'ksql.fail.on.deserialization.error' = 'true';
	CREATE STREAM sales (shop text, n int) WITH (kafka_topic='sales', value_format='JSON', partitions=2);
	CREATE TABLE totals AS SELECT shop, sum(n) AS total FROM sales GROUP BY shop;
	CREATE MATERIALIZED VIEW grand AS SELECT sum(total) AS total FROM totals;`

func TestReadsOfAStoppedQueryFailOnAllServersUntilItsLossIsAccepted(t *testing.T) {
	c := newCluster(t)
	first := c.start()
	first.run(sales)
	c.produce("sales", `{"shop":"a","n":1}`)
	c.awaitAnswer(first, "SELECT total FROM totals;", "[1]")
	first.stop()

	c.produce("sales", `{"shop":"a","n":10}`)
	c.trim("sales")
	c.check(c.cl.Admin.AlterTopicConfigsState(t.Context(), nil, "sales"))
	c.produce("sales", `{"shop":"a","n":100}`)

	servers := []server{c.start(), c.start()}
	var answer string
	for _, s := range servers {
		answer = c.awaitAnswer(s, "SELECT total FROM totals;", "were deleted before they were read")
		c.awaitAnswer(s, "SELECT total FROM grand;", "table TOTALS is incomplete")
	}

	testclient.AcceptLoss(t, c.cl.Client, answer)
	for _, s := range servers {
		c.awaitAnswer(s, "SELECT total FROM totals;", "[101]")
		c.awaitAnswer(s, "SELECT total FROM grand;", "[101]")
	}
}

func TestAQuerySkipsAnUnreadableRecordOnceThatIsAccepted(t *testing.T) {
	c := newCluster(t)
	s := c.start()
	s.run(sales)
	for _, value := range []string{`{"shop":"a","n":1}`, `{"shop":`, `{"shop":"a","n":2}`} {
		c.produce("sales", value)
	}

	c.awaitAnswer(s, "SELECT total FROM totals;", "a record cannot be processed")
	c.eventually("the query's status names the command", func() bool {
		return strings.Contains(s.do("/ksql", script("SHOW QUERIES EXTENDED;")), "klamm job accept")
	})

	c.acceptOnlyLoss(loss.Query)
	c.awaitAnswer(s, "SELECT total FROM totals;", "[3]")
}

func TestAQueryStopsAtAResultThatFailsAfterItsRecord(t *testing.T) {
	const window = "FROM sales WINDOW TUMBLING (SIZE 1 SECOND, GRACE PERIOD 0 SECONDS)"
	const known = window + " WHERE shop IS NOT NULL GROUP BY shop"

	for name, query := range map[string]string{
		"the group NULL": "SELECT shop, sum(n) AS total " + window + " WHERE n > 0 GROUP BY shop",
		"a column":       "SELECT shop, 49 / sum(n) AS total " + known,
		"HAVING":         "SELECT shop, sum(n) AS total " + known + " HAVING 1 / sum(n) = 0",
		"a final row":    "SELECT shop, 49 / sum(n) AS total " + known + " EMIT FINAL IDLE AFTER 1 SECOND",
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			s := c.start()
			s.run(`SET 'klamm.dialect'='standard';
				CREATE STREAM sales (shop text, n int) WITH (kafka_topic='sales', value_format='JSON', partitions=1);
				CREATE TABLE totals AS ` + query + ";")
			for _, value := range []string{`{"n":1}`, `{"shop":"b","n":0}`, `{"shop":"a","n":7}`} {
				c.produce("sales", value)
			}

			c.awaitAnswer(s, "SELECT total FROM totals;", "has stopped at a result of the window from")
			c.acceptOnlyLoss(loss.Query)
			c.awaitAnswer(s, "SELECT total FROM totals;", "[7]")
		})
	}
}

func TestAViewContinuesOnceItsLossIsAccepted(t *testing.T) {
	c := newCluster(t)
	s, other := c.start(), c.start()
	s.run(accounts + `CREATE MATERIALIZED VIEW ` + "`per cent`" + ` AS SELECT sum(600 / cents) AS n FROM accounts;`)
	s.run("INSERT INTO accounts VALUES (4, 'cy', 0);")

	c.acceptOnlyLoss(loss.View)
	c.awaitAnswer(other, "SELECT n FROM `per cent`;", "[110]")
	other.stop()

	s.run("DROP MATERIALIZED VIEW `per cent`;")
	s.wantFresh("owned", `["ann",10] ["bo",20] ["cy",0] [null,30]`)
	s.stop()

	c.check(nil, c.cl.ProduceSync(t.Context(), &kgo.Record{Topic: "accounts", Key: []byte("1")}).FirstErr())
	c.trim("accounts")
	s = c.start()
	s.run("INSERT INTO accounts VALUES (5, 'di', 50);")

	c.acceptOnlyLoss(loss.View)
	c.awaitAnswer(s, "SELECT cents FROM owned;", "[50]")
}
