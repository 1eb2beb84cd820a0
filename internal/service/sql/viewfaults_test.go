package sql_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const accounts = `CREATE TABLE accounts (id INT PRIMARY KEY, owner STRING, cents INT)
	WITH (KAFKA_TOPIC='accounts', FORMAT='JSON', PARTITIONS=2);
	INSERT INTO accounts VALUES (1, 'ann', 10), (2, 'bo', 20), (3, NULL, 30);
	CREATE MATERIALIZED VIEW owned WITH (KAFKA_TOPIC='owned') AS SELECT owner, sum(cents) AS cents FROM accounts GROUP BY owner;`

// wantFresh refreshes a view, and checks its rows.
func (s server) wantFresh(view, want string) {
	s.t.Helper()
	s.run("REFRESH MATERIALIZED VIEW " + view + ";")

	if got := s.rows("SELECT * FROM " + view + " ORDER BY 1;"); got != want {
		s.t.Fatalf("%s has %s, want %s", view, got, want)
	}
}

func (c *cluster) check(_ any, err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// trim deletes all records of a topic.
func (c *cluster) trim(topic string) {
	c.t.Helper()
	ends, err := c.cl.Admin.ListEndOffsets(c.t.Context(), topic)
	c.check(nil, err)

	policy := []kadm.AlterConfig{{Name: "cleanup.policy", Value: new("compact,delete")}}
	c.check(c.cl.Admin.AlterTopicConfigs(c.t.Context(), policy, topic))

	deleted, err := c.cl.Admin.DeleteRecords(c.t.Context(), ends.Offsets())
	c.check(nil, err)
	c.check(nil, deleted.Error())
}

func TestAViewContinuesOnAnotherServerWithRowsThatItsInputHasDropped(t *testing.T) {
	c := newCluster(t)
	first := c.start()
	first.run(accounts + "CREATE MATERIALIZED VIEW total AS SELECT count(*), sum(cents) FROM owned;")
	first.wantFresh("total", "[3,60]")

	c.trim("accounts")
	second := c.start()
	first.stop()

	second.run("INSERT INTO accounts VALUES (1, 'bo', 11);")
	second.wantFresh("total", "[2,61]")
	second.want(second.rows("SELECT cents FROM owned WHERE owner = 'bo';"), "[31]")
}

func TestAViewThatHasMissedRecordsFailsUntilItIsRebuilt(t *testing.T) {
	c := newCluster(t)
	s := c.start()
	s.run(accounts)
	s.wantFresh("owned", `["ann",10] ["bo",20] [null,30]`)
	s.stop()

	c.check(nil, c.cl.ProduceSync(t.Context(), &kgo.Record{Topic: "accounts", Key: []byte("1")}).FirstErr())
	c.trim("accounts")

	s = c.start()
	s.run("INSERT INTO accounts VALUES (4, 'cy', 40);")
	s.want(s.do("/ksql", script("REFRESH MATERIALIZED VIEW owned;")), "deleted before they were read", "VIEW OWNED REBUILD")
	s.want(s.do("/query-stream", script("SELECT * FROM owned;")), "VIEW OWNED REBUILD", "!ann")

	s.run("ALTER MATERIALIZED VIEW owned REBUILD;")
	s.wantFresh("owned", `["cy",40]`)
}

func TestAViewFollowsNewPartitionsAndRefillsItsTopic(t *testing.T) {
	c := newCluster(t)
	s := c.start()
	s.run(accounts)
	s.wantFresh("owned", `["ann",10] ["bo",20] [null,30]`)

	c.trim("owned")
	c.check(c.cl.Admin.UpdatePartitions(t.Context(), 3, "accounts"))

	producer := c.producer(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	c.check(nil, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "accounts", Partition: 2, Key: []byte("2")}).FirstErr())
	s.wantFresh("owned", `["ann",10] [null,30]`)
}

func (c *cluster) producer(opts ...kgo.Opt) *kgo.Client {
	cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(c.client["bootstrap.servers"]))...)
	c.check(nil, err)
	c.t.Cleanup(cl.Close)

	return cl
}

func TestAViewSeesOnlyCommittedTransactionsAndCanBeFollowed(t *testing.T) {
	c := newCluster(t)
	s := c.start()
	s.run(accounts + "REFRESH MATERIALIZED VIEW owned;")

	producer := c.producer(kgo.TransactionalID("bank"))
	for cents, outcome := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort} {
		c.check(nil, producer.BeginTransaction())
		r := &kgo.Record{Topic: "accounts", Key: []byte("3"), Value: fmt.Appendf(nil, `{"cents":%d}`, cents)}
		c.check(nil, producer.ProduceSync(t.Context(), r).FirstErr())
		c.check(nil, producer.EndTransaction(t.Context(), outcome))
	}

	s.wantFresh("owned", `["ann",10] ["bo",20] [null,0]`)
	s.want(s.changes("SELECT * FROM owned", 4), "[null,30] [null,0]")
}

func TestAChangeThatTouchesAllRowsNeedNotFitInMemory(t *testing.T) {
	const rows = 4000

	c := newCluster(t)
	s := c.start("klamm.persistent.memory.bytes=8388608")
	s.run(accounts + fmt.Sprintf(`CREATE MATERIALIZED VIEW wide AS SELECT n, max(cents) AS cents, '%s' AS filler
		FROM accounts, generate_series(1, %d) n WHERE id = 1 GROUP BY n;`, strings.Repeat("x", 300), rows))

	for cents := range 2 {
		s.run(fmt.Sprintf("INSERT INTO accounts VALUES (1, 'ann', %d); REFRESH MATERIALIZED VIEW wide;", cents))
		s.want(s.rows("SELECT COUNT(*), SUM(cents) FROM wide;"), fmt.Sprintf("[%d,%d]", rows, cents*rows))
	}
}

func TestARowWithAnErrorShowsInAllThatFollowsItsView(t *testing.T) {
	c := newCluster(t)
	s := c.start()
	s.run(accounts + `CREATE MATERIALIZED VIEW shares AS SELECT id, 60 / cents AS share FROM accounts;
		CREATE MATERIALIZED VIEW total AS SELECT sum(share) FROM shares;`)
	s.wantFresh("total", "[11]")

	_, next := s.push(earliest + "SELECT * FROM total EMIT CHANGES;")
	s.want(next(), "[11]")

	s.run("INSERT INTO accounts VALUES (4, 'cy', 0);")
	s.want(next(), "view SHARES has no result")
	c.eventually("the view stalls", s.shows("DESCRIBE shares", "stalled: its topic stays"))
	c.eventually("the one above stalls", s.shows("DESCRIBE total", "stalled: it depends on materialized view SHARES"))

	s.run("INSERT INTO accounts VALUES (4, 'cy', 60);")
	s.wantFresh("total", "[12]")
}

func TestALookupFindsAnotherSpellingOfItsKey(t *testing.T) {
	s := newCluster(t).start()
	s.run(accounts + "CREATE MATERIALIZED VIEW v AS " +
		"SELECT id * interval '24 hours' AS span, count(*) AS n FROM accounts GROUP BY 1;")

	s.want(s.rows("SET 'klamm.dialect'='standard'; SELECT n FROM v WHERE span = '1 day';"), "[1]")
}

func TestAViewTellsItsReadersOfRecordsThatDifferFromItsSample(t *testing.T) {
	c := newCluster(t)
	c.check(c.cl.Admin.CreateTopic(t.Context(), 1, 1, nil, "raw"))
	produce := func(value string) {
		c.check(nil, c.cl.ProduceSync(t.Context(), &kgo.Record{Topic: "raw", Value: []byte(value)}).FirstErr())
	}

	s := c.start()
	produce(`{"u":{"old":"x"}}`)
	s.run("CREATE MATERIALIZED VIEW v AS SELECT count(u->>'new') FROM raw;")

	produce(`{"u":{"new":"y"}}`)
	s.run("REFRESH MATERIALIZED VIEW v;")
	s.want(s.do("/query-stream", script("SELECT * FROM v;"), "Klamm-Events", "true"), "may lack values from 1 record")
}
