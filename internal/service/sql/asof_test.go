package sql_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/testing/testclient"
)

// joinSources has a stream that must be repartitioned to meet the table.
const joinSources = `CREATE STREAM orders (id INT, item STRING) WITH (kafka_topic='orders', value_format='JSON', partitions=1);
	CREATE TABLE prices (item STRING PRIMARY KEY, price INT) WITH (kafka_topic='prices', value_format='JSON', partitions=1);`

func pricedOrders(grace string) string {
	return "SELECT id, price FROM orders o LEFT JOIN prices p " + grace + " ON o.item = p.item"
}

// push starts a push query, and returns a function that reads its next row or event.
func (s server) push(query string) (header string, next func() string) {
	s.t.Helper()
	next = lines(s.open("/query-stream", script(query), "Klamm-Events", "true"))
	return next(), next
}

func TestAPushQueryMeetsTheRowsOfItsTime(t *testing.T) {
	c := newCluster(t)
	s := c.start()
	s.run(joinSources + `INSERT INTO prices (ROWTIME, item, price) VALUES (900, 'z', 9), (100, 'a', 1), (300, 'a', 3);
		INSERT INTO orders (ROWTIME, id, item) VALUES (200, 1, 'a'), (300, 2, 'a'), (400, 3, 'z');`)

	_, next := s.push(earliest + pricedOrders("") + " EMIT CHANGES;")
	s.want(next()+next()+next(), "[1,1][2,3][3,null]")

	// A transaction's marker is the table's last record, and each update has to arrive before the row that follows it.
	writer := testclient.Connect(t, c.client["bootstrap.servers"], kgo.TransactionalID("prices"), kgo.ProducerLinger(0))
	for i := range 30 {
		at := time.UnixMilli(int64(1000 + i))
		var updates []*kgo.Record
		for _, key := range append(slices.Repeat([]string{"other"}, 300), "a") {
			value := fmt.Appendf(nil, `{"price":%d}`, i)
			updates = append(updates, &kgo.Record{Topic: "prices", Key: []byte(key), Value: value, Timestamp: at})
		}

		if i%2 == 0 {
			c.must(writer.BeginTransaction())
			c.must(writer.ProduceSync(t.Context(), updates...).FirstErr())
			c.must(writer.EndTransaction(t.Context(), kgo.TryCommit))
			c.eventually("the update is committed", func() bool {
				return s.rows("SELECT price FROM prices WHERE item = 'a'") == fmt.Sprintf("[%d]", i)
			})
		} else {
			c.must(c.cl.ProduceSync(t.Context(), updates...).FirstErr())
		}

		order := &kgo.Record{Topic: "orders", Value: []byte(`{"id":4,"item":"a"}`), Timestamp: at}
		c.must(c.cl.ProduceSync(t.Context(), order).FirstErr())
		s.want(next(), fmt.Sprintf("[4,%d]", i))
	}
}

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func TestAPushQueryReportsAnUpdateThatComesTooLate(t *testing.T) {
	s := newCluster(t).start()
	s.run(joinSources + `INSERT INTO prices (ROWTIME, item, price) VALUES (100, 'a', 1);
		INSERT INTO orders (ROWTIME, id, item) VALUES (300, 1, 'a');`)

	_, next := s.push(earliest + pricedOrders("") + " EMIT CHANGES LIMIT 2;")
	s.want(next(), "[1,1]")

	s.run(`INSERT INTO prices (ROWTIME, item, price) VALUES (200, 'a', 2);
		INSERT INTO orders (ROWTIME, id, item) VALUES (400, 2, 'a');`)
	s.want(next()+next()+next(), "[2,2]", "1 record had a warning", "give the join a GRACE PERIOD",
		"topic prices, partition 0, offset 1")
}

func TestAGracePeriodWaitsUntilTheTableHasPassedTheRow(t *testing.T) {
	c := newCluster(t)
	s := c.start()
	query := pricedOrders("GRACE PERIOD 1 HOUR")
	s.run(earliest + joinSources + `INSERT INTO prices (ROWTIME, item, price) VALUES (100, 'a', 1), (3600200, 'z', 0);
		INSERT INTO orders (ROWTIME, id, item) VALUES (100, 1, 'a'), (300, 2, 'a');
		CREATE STREAM priced AS ` + strings.Replace(query, "SELECT", "SELECT o.item,", 1) + ";")

	_, next := s.push(earliest + query + " EMIT CHANGES;")
	s.want(next(), "[1,1]")
	s.want(s.changes("SELECT id, price FROM priced", 1), "[1,1]")

	s.run("INSERT INTO prices (ROWTIME, item, price) VALUES (200, 'a', 2), (3600301, 'z', 0);")
	s.want(next(), "[2,2]")
	s.want(s.changes("SELECT id, price FROM priced", 2), "[1,1] [2,2]")

	// A pull query has no order of arrival.
	s.want(s.rows(query), "[1,2] [2,2]")
}

// Were each queue's worth of rows to wait on its own, the query would outlast the client's patience.
func TestAGracePeriodDelaysABacklogOnce(t *testing.T) {
	const rows = 100_000

	c := newCluster(t)
	s := c.start()
	s.run(joinSources + "INSERT INTO prices (ROWTIME, item, price) VALUES (1, 'a', 1);")

	var backlog []*kgo.Record
	for i := range rows {
		backlog = append(backlog, &kgo.Record{Topic: "orders", Value: fmt.Appendf(nil, `{"id":%d,"item":"a"}`, i)})
	}

	query := fmt.Sprintf("%s WHERE id %% %d = %d EMIT CHANGES;", pricedOrders("GRACE PERIOD 3 SECONDS"), rows, rows-1)
	c.must(c.cl.ProduceSync(t.Context(), backlog...).FirstErr())
	_, next := s.push(earliest + query)
	c.must(c.cl.ProduceSync(t.Context(), backlog...).FirstErr())

	s.want(next()+next(), "[99999,1][99999,1]")
}

// The rows without a match come late, and the repartition hides that from what follows.
func TestAPushQueryReportsTheRowsThatAnOuterJoinDelays(t *testing.T) {
	s := newCluster(t).start()
	s.run(joinSources + `CREATE STREAM payments (id INT) WITH (kafka_topic='payments', value_format='JSON', partitions=1);
		INSERT INTO prices (ROWTIME, item, price) VALUES (1, 'a', 1), (2000, 'a', 2);
		INSERT INTO orders (ROWTIME, id, item) VALUES (1000, 1, 'a'), (300000, 2, 'a'), (9000000, 3, 'a');
		INSERT INTO payments (ROWTIME, id) VALUES (300000, 2), (9000000, 3);`)

	const unpaid = " FROM orders o LEFT JOIN payments m WITHIN 10 MINUTES GRACE PERIOD 0 SECONDS ON o.id = m.id "
	for query, want := range map[string][2]string{
		"SELECT WINDOWSTART, COUNT(*)" + unpaid + "WINDOW TUMBLING (SIZE 1 MINUTE, GRACE PERIOD 0 SECONDS) GROUP BY item " +
			"EMIT CHANGES LIMIT 2;": {"[0,1]", "dropped 1 late row"},
		"SELECT o.id, price" + unpaid + "JOIN prices p ON o.item = p.item EMIT CHANGES LIMIT 3;": {"[1,1]", "had a warning"},
	} {
		got := s.do("/query-stream", script(earliest+query), "Klamm-Events", "true")
		if !strings.Contains(got, want[0]) && !strings.Contains(got, want[1]) {
			t.Errorf("%s is neither right nor loud:\n%s", query, got)
		}
	}
}

func TestIdleAfterEndsTheWaitOfAnOuterJoin(t *testing.T) {
	s := newCluster(t).start()
	const query = `SELECT o.id, m.id FROM orders o LEFT JOIN payments m WITHIN 10 MILLISECONDS GRACE PERIOD 0 SECONDS ON o.id = m.id
		EMIT CHANGES IDLE AFTER 200 MILLISECONDS`
	s.run(earliest + joinSources + `CREATE STREAM payments (id INT) WITH (kafka_topic='payments', value_format='JSON', partitions=1);
		INSERT INTO orders (ROWTIME, id, item) VALUES (1000, 1, 'a'); CREATE STREAM unpaid AS ` + query + ";")

	s.want(s.rows(earliest+query+" LIMIT 1;"), "[1,null]")
	s.want(s.changes("SELECT * FROM unpaid", 1), "[1,null]")
}

// stockSources has sales in two partitions, each of which has every other time.
const stockSources = `CREATE STREAM sales (item STRING, n INT) WITH (kafka_topic='sales', value_format='JSON', partitions=2);
	CREATE STREAM checks (item STRING KEY, n INT) WITH (kafka_topic='checks', value_format='JSON', partitions=2);`

// sell writes the sales with some numbers, and after each a check with the same number and time.
func (c *cluster) sell(first, last int) {
	c.t.Helper()
	cl := testclient.Connect(c.t, c.client["bootstrap.servers"], kgo.RecordPartitioner(kgo.ManualPartitioner()))

	var sales, checks []*kgo.Record
	for n := first; n <= last; n++ {
		at := time.UnixMilli(int64(n) * 10)
		value := fmt.Appendf(nil, `{"item":"a","n":%d}`, n)
		key := fmt.Append(nil, n)
		sales = append(sales, &kgo.Record{Topic: "sales", Partition: int32(n % 2), Key: key, Value: value, Timestamp: at})
		checks = append(checks, &kgo.Record{
			Topic:     "checks",
			Key:       []byte("a"),
			Value:     fmt.Appendf(nil, `{"n":%d}`, n),
			Timestamp: at,
		})
	}

	c.must(cl.ProduceSync(c.t.Context(), sales...).FirstErr())
	c.must(c.cl.ProduceSync(c.t.Context(), checks...).FirstErr())
}

const (
	countSales = "TABLE sold AS SELECT item, CAST(COUNT(*) AS INT) AS n FROM sales GROUP BY item;"
	joinSold   = "CREATE STREAM checked AS SELECT c.item, c.n AS want, t.n AS got FROM checks c LEFT JOIN sold t ON c.item = t.item;"
)

// wantChecks waits for the last check, and fails if one from first on has met another row than that of its time.
func (s server) wantChecks(first, last int) {
	s.t.Helper()
	s.changes(fmt.Sprint("SELECT want FROM checked WHERE want = ", last), 1)

	wrong := fmt.Sprintf("SELECT want, got FROM checked WHERE want >= %d AND got IS DISTINCT FROM want LIMIT 5", first)
	if got := s.rows(wrong); got != "" {
		s.t.Errorf("some checks have met other rows: %s", got)
	}
}

func TestAJoinGetsEachVersionOfATableThatQueriesWrite(t *testing.T) {
	const declareSold = "CREATE TABLE sold (item STRING PRIMARY KEY, n INT) " +
		"WITH (kafka_topic='SOLD', value_format='JSON', partitions=2);"

	// Each has the statements before and after the sales are written.
	for name, statements := range map[string][2]string{
		"before": {"CREATE " + countSales + joinSold + "PAUSE ALL;", "RESUME ALL;"},
		"paused": {"CREATE " + countSales + "PAUSE ALL;", joinSold + "RESUME ALL;"},
		"after": {
			declareSold + joinSold + "PAUSE ALL;",
			"CREATE " + strings.Replace(countSales, "sold", "counted WITH (kafka_topic='SOLD')", 1) + "RESUME ALL;",
		},
		"replaced": {"CREATE " + countSales + joinSold + "PAUSE ALL;", "CREATE OR REPLACE " + countSales + "RESUME ALL;"},
		"chain": {
			"CREATE " + strings.Replace(countSales, "sold", "counted", 1) +
				"CREATE TABLE sold AS SELECT item, n FROM counted WHERE n > 0; PAUSE ALL;",
			joinSold + "RESUME ALL;",
		},
		"aggregate of a table": {
			`CREATE TABLE parts WITH (key_format='JSON') AS SELECT item, n % 7 AS part, COUNT(*) AS n FROM sales GROUP BY item, n % 7;
				CREATE TABLE sold WITH (key_format='KAFKA') AS SELECT item,
					CAST(SUM(n) AS INT) AS n FROM parts GROUP BY item; PAUSE ALL;`,
			joinSold + "RESUME ALL;",
		},
		"join of tables": {
			`CREATE TABLE highest AS SELECT item, MAX(n) AS n FROM sales GROUP BY item;
				CREATE ` + strings.Replace(countSales, "sold", "counted", 1) + `
				CREATE TABLE sold AS SELECT c.item AS item, (c.n + h.n) / 2 AS n FROM counted c JOIN highest h ON c.item = h.item;
				PAUSE ALL;`,
			joinSold + "RESUME ALL;",
		},
		"stream": {
			"CREATE STREAM moved WITH (kafka_topic='SOLD') AS SELECT item, n FROM sales PARTITION BY item;" + declareSold +
				"PAUSE ALL;",
			joinSold + "RESUME ALL;",
		},
		"ranking": {
			`CREATE TABLE sold AS SELECT item, n FROM
				(SELECT item, n, ROW_NUMBER() OVER (PARTITION BY item ORDER BY n DESC) AS place FROM sales)
				WHERE place = 1; PAUSE ALL;`,
			joinSold + "RESUME ALL;",
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			c.runAlone(earliest + stockSources + statements[0])
			c.sell(1, 2000)

			s := c.start()
			c.start()
			s.run(earliest+statements[1], "!outdated")
			s.wantChecks(1, 2000)
			s.run("SHOW QUERIES EXTENDED;", "!outdated", "!later rows", "!GRACE")
		})
	}
}

// writeSold writes the rows of the key a to a topic, with their numbers and the times of sell.
func (c *cluster) writeSold(topic string, numbers []int, partitions int) {
	c.t.Helper()
	cl := testclient.Connect(c.t, c.client["bootstrap.servers"], kgo.RecordPartitioner(kgo.ManualPartitioner()))

	var rows []*kgo.Record
	for i, n := range numbers {
		row := &kgo.Record{
			Topic:     topic,
			Partition: int32(i % partitions),
			Key:       []byte("a"),
			Value:     fmt.Appendf(nil, `{"n":%d}`, n),
		}
		row.Timestamp = time.UnixMilli(int64(n) * 10)
		rows = append(rows, row)
	}
	c.must(cl.ProduceSync(c.t.Context(), rows...).FirstErr())
}

func TestAJoinSortsTheUpdatesOfAKeyFromSeveralPartitions(t *testing.T) {
	c := newCluster(t)
	s := c.start()
	s.run(stockSources + "CREATE TABLE sold (item STRING PRIMARY KEY, n INT) WITH (kafka_topic='sold', value_format='JSON', partitions=2);")

	var numbers []int
	for n := range 2001 {
		numbers = append(numbers, n)
	}
	c.writeSold("sold", numbers, 2)
	c.sell(1, 2000)

	s.run(earliest + joinSold)
	s.wantChecks(1, 2000)
}

func TestAJoinWithARankingThatHasIgnoredAnOlderRowIsLoud(t *testing.T) {
	c := newCluster(t)
	s := c.start()
	s.run(earliest + stockSources + `SET 'klamm.keep.versions'='true';
		CREATE STREAM counts (item STRING KEY, n INT) WITH (kafka_topic='counts', value_format='JSON', partitions=2);
		CREATE TABLE sold AS SELECT item, n FROM
			(SELECT item, n, ROW_NUMBER() OVER (PARTITION BY item ORDER BY ROWTIME DESC) AS place FROM counts) WHERE place = 1;`)

	c.writeSold("counts", []int{1, 3}, 1)
	s.changes("SELECT n FROM sold WHERE n = 3", 1)
	c.writeSold("counts", []int{2}, 1)
	c.sell(1, 3)

	s.run(earliest + joinSold)
	s.wantChecksOrWarning(3)
}

func TestAReplacementMayAddAGracePeriodAndAnIdleTimeout(t *testing.T) {
	const create = "CREATE OR REPLACE STREAM priced AS SELECT o.item, price FROM orders o JOIN prices p %s ON o.item = p.item %s;"

	s := newCluster(t).start()
	s.run(earliest + joinSources + fmt.Sprintf(create, "", "") + fmt.Sprintf(create, "GRACE PERIOD 10 MILLISECONDS",
		"EMIT CHANGES IDLE AFTER 1 MINUTE"))
	s.run("INSERT INTO prices (ROWTIME, item, price) VALUES (1, 'a', 7); INSERT INTO orders (ROWTIME, id, item) VALUES (2, 1, 'a');")
	s.want(s.changes("SELECT price FROM priced", 1), "[7]")
}

// runAlone runs statements on a server that it then stops, because a running one may still be starting a query that is paused.
func (c *cluster) runAlone(statements string) {
	c.t.Helper()
	s := c.start()
	s.run(statements)
	s.stop()
}

// members returns how many members all groups have.
func (c *cluster) members() (n int) {
	groups, err := c.cl.Admin.ListGroups(c.t.Context())
	c.must(err)

	for _, g := range groups {
		if g.State != "Empty" {
			n++
		}
	}
	return n
}

func TestAJoinWarnsOfTheVersionsThatWereMergedBeforeIt(t *testing.T) {
	c := newCluster(t)
	s := c.start()
	s.run(earliest + stockSources + "CREATE " + countSales)
	c.sell(1, 2000)
	s.changes("SELECT n FROM sold WHERE n = 2000", 1)

	header, next := s.push("SELECT t.n FROM checks c JOIN sold t ON c.item = t.item EMIT CHANGES LIMIT 0;")
	s.want(header+next()+next(), "outdated rows of table SOLD")

	s.run(earliest + joinSold)
	s.wantChecksOrWarning(2000)

	// The writer has gained a store for the rows that wait for their turn.
	c.sell(2001, 2001)
	s.changes("SELECT n FROM sold WHERE n = 2001", 1)
	s.run("SHOW QUERIES EXTENDED;", "!starts empty")
}

// wantChecksOrWarning is wantChecks that also accepts a warning.
func (s server) wantChecksOrWarning(last int) {
	s.t.Helper()
	s.changes(fmt.Sprint("SELECT want FROM checked WHERE want = ", last), 1)

	states := s.do("/ksql", script("SHOW QUERIES EXTENDED;"))
	for warning, condition := range map[string]string{"outdated rows": "got < want OR got IS NULL", "later rows": "got > want"} {
		wrong := s.rows("SELECT want, got FROM checked WHERE " + condition + " LIMIT 5")
		if wrong != "" && !strings.Contains(states, warning) {
			s.t.Errorf("without a warning, some checks have met %s: %s", warning, wrong)
		}
	}
}

// The writer has combined rows in its repartition topic when the join changes it.
func TestAJoinChangesAWriterInTheMiddleOfItsBacklog(t *testing.T) {
	const sales = 50_000

	c := newCluster(t)
	s := c.start()
	s.run(stockSources)
	c.sell(1, sales)

	s.run(earliest + "SET 'klamm.commit.interval.backlog.ms'='5'; CREATE " + countSales)
	s.changes("SELECT n FROM sold", 1)
	s.run(earliest + joinSold)
	s.wantChecksOrWarning(sales)

	s.run("PAUSE ALL;")
	c.eventually("the queries have paused", func() bool { return c.members() == 0 })
	c.sell(sales+1, sales+1000)
	s.run("RESUME ALL;")
	s.wantChecks(sales+1, sales+1000)
}

func TestAJoinWithATableThatIsComputedFromTablesIsRightOrLoud(t *testing.T) {
	const tables = `CREATE TABLE tickets (id STRING PRIMARY KEY, item STRING, n INT) WITH (kafka_topic='sales', value_format='JSON');`

	c := newCluster(t)
	c.runAlone(earliest + stockSources + tables +
		"CREATE TABLE sold AS SELECT item, CAST(COUNT(*) AS INT) AS n FROM tickets GROUP BY item;" + joinSold + "PAUSE ALL;")
	c.sell(1, 2000)

	s := c.start()
	s.run("RESUME ALL;")
	s.wantChecksOrWarning(2000)

	header, next := s.push("SELECT t.n FROM checks c JOIN sold t ON c.item = t.item EMIT CHANGES LIMIT 0;")
	s.want(header+next()+next(), "outdated rows of table SOLD")
}

func TestAJoinLeavesTheQueryOfAnotherUserAlone(t *testing.T) {
	c := newSecureCluster(t)
	c.allow("bob", "alice-sold", kadm.OpRead)
	s := c.start()
	alice, bob := s.as("alice"), s.as("bob")

	const sold = "TABLE sold WITH (kafka_topic='alice-sold') AS SELECT item, COUNT(*) AS n FROM sales GROUP BY item;"
	alice.run("CREATE STREAM sales (item STRING) WITH (kafka_topic='alice-sales', partitions=1, value_format='JSON'); CREATE " +
		sold)

	const join = " AS SELECT c.item, t.n FROM checks c JOIN sold t ON c.item = t.item;"
	bob.run("CREATE STREAM checks (item STRING KEY, id INT) WITH (kafka_topic='bob-checks', partitions=1, value_format='JSON');")
	bob.run("CREATE STREAM one WITH (kafka_topic='bob-one')"+join, "outdated rows of table SOLD", "ask its owner")

	alice.run("CREATE OR REPLACE " + sold)
	bob.run("CREATE STREAM two WITH (kafka_topic='bob-two')"+join, "!outdated")
}
