package sql_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/sql/engine"
)

const shares = `CREATE STREAM sales (region INT, amount INT) WITH (KAFKA_TOPIC='sales', VALUE_FORMAT='JSON', PARTITIONS=2);
	INSERT INTO sales VALUES (1, 1);
	CREATE MATERIALIZED VIEW parts WITH (KAFKA_TOPIC='parts') AS SELECT region, sum(amount) AS s FROM sales GROUP BY 1;
	CREATE MATERIALIZED VIEW total WITH (KAFKA_TOPIC='total') AS SELECT sum(amount) AS s FROM sales;
	CREATE MATERIALIZED VIEW audit AS SELECT (SELECT sum(s) FROM parts) - (SELECT sum(amount) FROM sales) AS gap;
	REFRESH MATERIALIZED VIEW audit; REFRESH MATERIALIZED VIEW total;`

const gapQuery = `SET 'klamm.dialect'='standard';
	SELECT (SELECT sum(s) FROM parts) - (SELECT s FROM total), (SELECT gap FROM audit);`

type listedView struct{ Name, Pool, Server string }

func (s server) views() map[string]listedView {
	s.t.Helper()

	var answers []struct{ Views []listedView }
	_, body, _ := strings.Cut(s.do("/ksql", script("SHOW MATERIALIZED VIEWS;")), " ")
	if err := json.Unmarshal([]byte(body), &answers); err != nil {
		s.t.Fatal(body, err)
	}

	views := map[string]listedView{}
	for _, v := range answers[0].Views {
		views[strings.ToLower(v.Name)] = v
	}
	return views
}

// notices returns the answer to a query with its notices.
func (s server) notices(query string) string {
	return s.do("/query-stream", script(query), "Klamm-Events", "true")
}

// keepSelling writes to the stream of shares until the test ends.
func (c *cluster) keepSelling() {
	var selling sync.WaitGroup
	c.t.Cleanup(selling.Wait)

	selling.Go(func() {
		for n := 0; c.t.Context().Err() == nil; n++ {
			c.cl.ProduceSync(c.t.Context(), &kgo.Record{Topic: "sales", Value: fmt.Appendf(nil, `{"region":%d,"amount":1}`, n%7)})
		}
	})
}

func TestViewsOfOneStreamAgreeOnEveryServerWhileTheirPoolMoves(t *testing.T) {
	c := newCluster(t)
	first := c.start()
	first.run(shares)
	second := c.start()
	c.keepSelling()

	agree := func(servers ...server) {
		for range 10 {
			for _, s := range servers {
				s.want(s.rows(gapQuery), "[0,0]")
			}
		}
	}

	agree(first, second)
	first.stop()
	c.eventually("the pool moves", func() bool {
		agree(second)
		return second.views()["audit"].Server == second.URL()
	})
	agree(second)
}

func TestAQueryReadsAViewFromTheServerThatRunsIt(t *testing.T) {
	c := newCluster(t)
	owner := c.start()
	owner.run(shares)
	other := c.start()

	answered := func() string {
		_, rest, _ := strings.Cut(owner.do("/metrics", nil), `klamm_sql_requests_total{code="200"}`)
		count, _, _ := strings.Cut(rest, "\n")
		return count
	}

	for query, want := range map[string]string{
		"SELECT s FROM total;":                        "[1]",
		"SELECT s FROM parts WHERE region IN (1, 2);": "[1]",
		gapQuery: "[0,0]",
	} {
		before := answered()
		c.eventually("the owner answers", func() bool {
			other.want(other.rows(query), want)
			return answered() != before
		})
	}
}

func TestAnIndexIsReadWithTheRightsOfTheReader(t *testing.T) {
	c := newSecureCluster(t)
	s := c.start()
	alice, bob := s.as("alice"), s.as("bob")
	alice.run(createPay + `CREATE MATERIALIZED VIEW total WITH (KAFKA_TOPIC='alice.total')
		AS SELECT sum(amount) AS secret FROM pay;
		REFRESH MATERIALIZED VIEW total;`)

	topic, err := engine.NewCluster(c.cl, nil).Topic(t.Context(), "alice.total")
	c.check(nil, err)

	const application = "_klamm-sql-default_query_VIEW_TOTAL_1.2"
	wanted := engine.WantedView{Application: application, Topic: "alice.total", TopicID: topic.ID[:]}
	ask := func(s server) string {
		body, _ := json.Marshal(engine.IndexRequest{Views: []engine.WantedView{wanted}, Topic: wanted.Topic})
		return s.do(engine.IndexPath, strings.NewReader(string(body)))
	}

	c.eventually("the index answers", func() bool { return strings.Contains(strings.ToLower(ask(alice)), `"secret":5`) })
	s.want(ask(s), "401 ")
	c.allow("bob", "alice.total", kadm.OpDescribe)
	s.want(ask(bob), "403 ")

	// A pool is for those who may change one of its views.
	c.allow("bob", "alice.pay", kadm.OpRead)
	const create = "CREATE MATERIALIZED VIEW mine WITH (KAFKA_TOPIC='bob.mine', POOL='total') AS SELECT count(*) FROM pay"
	c.allow("bob", "bob.mine", kadm.OpAll)
	s.want(bob.do("/ksql", script(create)), "403 ", "add a view to pool total")

	c.allow("bob", "alice.total", kadm.OpWrite)
	bob.run(create)
}

func TestAPausedViewStaysBehindWithThoseAboveIt(t *testing.T) {
	c := newCluster(t)
	s := c.start()
	s.run(shares + "PAUSE VIEW_PARTS_1;")
	c.eventually("the view above stalls", s.shows("DESCRIBE audit", "depends on materialized view PARTS, which is paused"))
	c.eventually("it has left the pool", s.shows("SHOW QUERIES EXTENDED", "the views that it reads are in their pool"))

	s.run("INSERT INTO sales VALUES (2, 5);")
	s.wantFresh("total", "[6]")
	s.want(s.notices(gapQuery), "[-5,0]", "PARTS is paused")

	s.run("RESUME VIEW_PARTS_1; REFRESH MATERIALIZED VIEW audit;")
	s.want(s.rows(gapQuery), "[0,0]")
}

func TestAViewThatFailsOrIsDroppedLeavesItsPoolRunning(t *testing.T) {
	c := newCluster(t)
	s := c.start()
	s.run(shares + "CREATE MATERIALIZED VIEW extra AS SELECT count(*) FROM sales; REFRESH MATERIALIZED VIEW extra;")
	c.keepSelling()

	c.check(c.cl.Admin.DeleteTopic(t.Context(), "parts"))
	c.eventually("the view fails", s.shows("SHOW MATERIALIZED VIEWS", "topic parts does not exist"))
	s.run("REFRESH MATERIALIZED VIEW total; DROP MATERIALIZED VIEW extra; REFRESH MATERIALIZED VIEW total;")

	s.run("DROP MATERIALIZED VIEW parts CASCADE; DROP MATERIALIZED VIEW total;")
	c.eventually("nothing is left", func() bool {
		groups, err := c.cl.Admin.ListGroups(t.Context())
		return err == nil && !strings.Contains(c.topics()+fmt.Sprint(groups.Groups()), "query_")
	})
}

func TestAViewInAPoolNoticesThatItsChangelogWasDeleted(t *testing.T) {
	c := newCluster(t)
	s := c.start()
	s.run(shares)
	s.stop()

	c.check(c.cl.Admin.DeleteTopic(t.Context(), "_klamm-sql-default_query_VIEW_TOTAL_2.3-view-changelog"))
	s = c.start()
	s.run("INSERT INTO sales VALUES (2, 5); REFRESH MATERIALIZED VIEW audit;")
	s.want(s.do("/ksql", script("REFRESH MATERIALIZED VIEW total;")), "which had the state, was deleted", "REBUILD")

	s.run("ALTER MATERIALIZED VIEW total REBUILD;")
	s.wantFresh("total", "[6]")
}

func TestAViewJoinsThePoolOfItsInputsUnlessItNamesAnother(t *testing.T) {
	s := newCluster(t).start()
	s.run(shares + accounts + "CREATE MATERIALIZED VIEW apart WITH (POOL='Slow') AS SELECT count(*) AS n FROM sales;" +
		"CREATE MATERIALIZED VIEW beside WITH (POOL='slow') AS SELECT count(*) AS n FROM accounts;")
	s.run("CREATE MATERIALIZED VIEW mixed AS SELECT n, s FROM apart, total;", "are read from different pools")

	want := map[string]string{
		"total": "parts", "audit": "parts", "mixed": "parts",
		"owned": "owned",
		"apart": "Slow", "beside": "Slow",
	}
	views := s.views()
	for name, pool := range want {
		if views[name].Pool != pool {
			t.Errorf("%s is in pool %q, want %q", name, views[name].Pool, pool)
		}
	}

	const standard = "SET 'klamm.dialect'='standard'; "
	s.want(s.notices(standard+"SELECT n, s FROM apart, total;"), "[1,1]", "are read from different pools")
	s.want(s.notices(standard+"SELECT * FROM owned, total;"), "!different pools")
	s.want(s.notices(gapQuery), "!different pools")
	s.wantFresh("mixed", "[1,1]")
}

func TestPoolsSpreadOverAServerThatJoins(t *testing.T) {
	c := newCluster(t)
	first := c.start()
	first.run(shares)
	for _, name := range []string{"a", "b", "c"} {
		first.run(fmt.Sprintf("CREATE MATERIALIZED VIEW %s WITH (POOL='%[1]s') AS SELECT count(*) FROM sales;", name))
	}

	second := c.start()
	c.eventually("each server has three views", func() bool {
		counts := map[string]int{}
		for _, v := range first.views() {
			counts[v.Server]++
		}
		return counts[first.URL()] == 3 && counts[second.URL()] == 3
	})

	second.run("INSERT INTO sales VALUES (2, 5);")
	second.wantFresh("a", "[2]")
	second.wantFresh("total", "[6]")
}
