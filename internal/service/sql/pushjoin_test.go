package sql_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/testing/testclient"
)

const pushChecks = "SELECT c.n, t.n FROM checks c LEFT JOIN sold t ON c.item = t.item EMIT CHANGES LIMIT %d;"

func TestAPushQueryWaitsForTheQueryThatWritesItsTable(t *testing.T) {
	const sales = 500

	c := newCluster(t)
	c.runAlone(earliest + stockSources + "SET 'klamm.keep.versions'='true'; CREATE " + countSales + "PAUSE ALL;")
	c.sell(1, sales)

	s := c.start()
	header, next := s.push(earliest + fmt.Sprintf(pushChecks, sales))
	s.run("RESUME ALL;")

	for n := 1; n <= sales; n++ {
		if got, want := strings.TrimSpace(next()), fmt.Sprintf("[%d,%d]", n, n); got != want {
			t.Fatalf("got %s, want %s", got, want)
		}
	}
	s.want(header+next()+next(), "is paused", "!had a warning")
}

func TestAPushQueryStopsWaitingForAQueryThatIsGone(t *testing.T) {
	c := newCluster(t)
	c.runAlone(earliest + stockSources + "CREATE " + countSales + "PAUSE ALL;")
	c.sell(1, 1)

	s := c.start()
	_, next := s.push(earliest + fmt.Sprintf(pushChecks, 1))
	s.run("TERMINATE ALL;")
	s.want(next(), "[1,null]")
}

func TestAPushQueryReportsTheRowsThatNeedMergedUpdates(t *testing.T) {
	c := newCluster(t)
	s := c.start()
	s.run(earliest + stockSources + "CREATE " + countSales)
	c.sell(1, 2000)
	s.changes("SELECT n FROM sold WHERE n = 2000", 1)

	// From now on the query writes every update, so nothing in the catalog says that the table lacks any.
	s.run(earliest + joinSold)
	header, next := s.push(earliest + fmt.Sprintf(pushChecks, 1))
	s.want(header+next()+next()+next(), "had a warning", "the table lacks updates from before")
}

func TestAPushQueryTellsAbortedUpdatesFromCompactedOnes(t *testing.T) {
	c := newCluster(t, compaction+"=true", "log.cleaner.backoff.ms=10")
	s := c.start()
	s.run(joinSources + "INSERT INTO orders (ROWTIME, id, item) VALUES (150, 1, 'a');")

	writer := testclient.Connect(t, c.client["bootstrap.servers"], kgo.TransactionalID("prices"))
	update := func(ms int64, end kgo.TransactionEndTry) {
		r := &kgo.Record{Topic: "prices", Key: []byte("a"), Value: fmt.Appendf(nil, `{"price":%d}`, ms), Timestamp: time.UnixMilli(ms)}
		c.must(writer.BeginTransaction())
		c.must(writer.ProduceSync(t.Context(), r).FirstErr())
		c.must(writer.EndTransaction(t.Context(), end))
	}
	result := func() string {
		_, next := s.push(earliest + pricedOrders("") + " EMIT CHANGES LIMIT 1;")
		return next() + next() + next()
	}

	alter := func(configs map[string]string) {
		var changes []kadm.AlterConfig
		for key, value := range configs {
			changes = append(changes, kadm.AlterConfig{Name: key, Value: &value})
		}
		_, err := c.cl.Admin.AlterTopicConfigs(t.Context(), changes, "prices")
		c.must(err)
	}

	alter(map[string]string{"min.compaction.lag.ms": "9000000000000"})
	other := &kgo.Record{Topic: "prices", Key: []byte("z"), Value: []byte(`{"price":0}`), Timestamp: time.UnixMilli(1)}
	c.must(c.cl.ProduceSync(t.Context(), other).FirstErr())
	update(100, kgo.TryCommit)
	update(120, kgo.TryAbort)
	update(200, kgo.TryCommit)
	update(300, kgo.TryCommit)
	s.want(result(), "[1,100]", "!had a warning")

	alter(map[string]string{"segment.ms": "1", "min.cleanable.dirty.ratio": "0", "min.compaction.lag.ms": "0"})
	var got string
	c.eventually("the row's update is compacted", func() bool {
		update(400, kgo.TryCommit)
		got = result()
		return !strings.Contains(got, "[1,100]")
	})
	s.want(got, "1 record had a warning", "compaction")
}

func TestAJoinWithARankingThatIgnoresAnOlderRowAfterARestartIsLoud(t *testing.T) {
	c := newCluster(t)
	s := c.start()
	s.run(earliest + stockSources + `CREATE STREAM counts (item STRING KEY, n INT)
			WITH (kafka_topic='counts', value_format='JSON', partitions=2);
		CREATE TABLE sold AS SELECT item, n FROM
			(SELECT item, n, ROW_NUMBER() OVER (PARTITION BY item ORDER BY ROWTIME DESC) AS place FROM counts) WHERE place = 1;`)

	c.writeSold("counts", []int{1, 3}, 1)
	s.changes("SELECT n FROM sold WHERE n = 3", 1)
	s.stop()

	c.writeSold("counts", []int{2}, 1)
	c.sell(1, 3)

	s = c.start()
	s.run(earliest + joinSold)
	s.wantChecksOrWarning(3)
}
