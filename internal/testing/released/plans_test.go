package released

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const planSources = `CREATE STREAM SALES (SHOP STRING, AMOUNT BIGINT, SOLD BIGINT)
  WITH (KAFKA_TOPIC='sales', PARTITIONS=1, VALUE_FORMAT='JSON', TIMESTAMP='SOLD');
CREATE STREAM REFUNDS (SHOP STRING, AMOUNT BIGINT, SOLD BIGINT)
  WITH (KAFKA_TOPIC='refunds', PARTITIONS=1, VALUE_FORMAT='JSON', TIMESTAMP='SOLD');`

// storedQuery is a persistent query whose plan has a version above 1. Each has the shop's name in its values.
type storedQuery struct {
	topic, statement string
	// want has the sorted values after both rounds, without those for a shop that ends a round. Of a table, it has the
	// latest for each key.
	want []string
}

var storedQueries = []storedQuery{
	{
		// The day begins between the first two sales.
		topic: "DAYS",
		statement: `CREATE TABLE DAYS AS SELECT SHOP, AS_VALUE(SHOP) AS NAME, SUM(AMOUNT) AS TOTAL FROM SALES
			WINDOW TUMBLING (SIZE 1 DAY, OFFSET 6 HOURS, TIME ZONE 'Europe/Berlin', RETENTION 18000 DAYS)
			GROUP BY SHOP`,
		want: []string{`{"NAME":"north","TOTAL":11}`, `{"NAME":"north","TOTAL":1}`, `{"NAME":"south","TOTAL":3}`},
	},
	{
		// Only in the standard dialect is a mean of integers a numeric, and does a cast round.
		topic: "MEANS",
		statement: `SET 'klamm.dialect'='standard';
			CREATE TABLE means AS SELECT shop, max(shop) AS name, count(*) AS sales,
			CAST(avg(amount) + 0.6 AS bigint) AS mean FROM sales GROUP BY shop`,
		want: []string{`{"name":"north","sales":3,"mean":5}`, `{"name":"south","sales":1,"mean":4}`},
	},
	{
		topic: "FIRSTS",
		statement: `CREATE STREAM FIRSTS AS SELECT SHOP, AS_VALUE(SHOP) AS NAME, AMOUNT FROM (
			SELECT SHOP, AMOUNT, ROW_NUMBER() OVER (PARTITION BY SHOP) AS PLACE FROM SALES) WHERE PLACE = 1`,
		want: []string{`{"NAME":"north","AMOUNT":1}`, `{"NAME":"south","AMOUNT":3}`},
	},
	{
		topic: "BEST",
		statement: `CREATE TABLE BEST WITH (KEY_FORMAT='JSON') AS WITH RANKED AS (
			SELECT SHOP, AMOUNT, ROW_NUMBER() OVER (PARTITION BY SHOP ORDER BY AMOUNT DESC) AS PLACE FROM SALES)
			SELECT SHOP, PLACE, AS_VALUE(SHOP) AS NAME, AMOUNT FROM RANKED WHERE PLACE <= 2`,
		want: []string{`{"NAME":"north","AMOUNT":4}`, `{"NAME":"north","AMOUNT":7}`, `{"NAME":"south","AMOUNT":3}`},
	},
	{
		topic: "MOVES",
		statement: `CREATE STREAM MOVES AS SELECT SHOP AS NAME, AMOUNT FROM SALES WHERE AMOUNT > 5
			UNION ALL SELECT SHOP AS NAME, -AMOUNT AS AMOUNT FROM REFUNDS`,
		want: []string{`{"NAME":"north","AMOUNT":-2}`, `{"NAME":"north","AMOUNT":7}`, `{"NAME":"south","AMOUNT":-1}`},
	},
}

// TestTheNewerPlansOfEachReleaseResume gives persistent queries more rows. Their results are only right if the plans
// keep their meaning, and the stores their rows.
func TestTheNewerPlansOfEachReleaseResume(t *testing.T) {
	t.Parallel()
	recording{name: "plans", since: "0.5", write: (*program).writePlans}.each(t, func(p *program) {
		p.start(services)
		p.runRound(1, sale("sales", "north", 4, 2), sale("sales", "south", 3, 2), sale("refunds", "south", 1, 2))

		for _, q := range storedQueries {
			p.expect(q.topic, p.rows(q), q.want)
		}
	})
}

func (p *program) writePlans(ending os.Signal) {
	stop := p.start(services)
	p.ksql(planSources)
	for _, q := range storedQueries {
		p.ksql("SET 'auto.offset.reset'='earliest'; " + q.statement)
	}

	p.runRound(0, sale("sales", "north", 1, 0), sale("sales", "north", 7, 1), sale("refunds", "north", 2, 1))
	stop(ending)

	// One of the recordings makes the queries restore their stores from the changelogs.
	if ending == syscall.SIGTERM {
		must(p.t, os.RemoveAll(filepath.Join(p.dir, stateDir)))
	}
}

// sale returns a row for some hours after recordedAt, which is 5:26 in Berlin.
func sale(topic, shop string, amount, hours int64) *kgo.Record {
	value := fmt.Appendf(nil, `{"shop":%q,"amount":%d,"sold":%d}`, shop, amount, recordedAt+hours*3600_000)
	return &kgo.Record{Topic: topic, Value: value}
}

// runRound writes rows, and waits until all queries have committed their results. A last shop in each source tells.
func (p *program) runRound(round int, rows ...*kgo.Record) {
	lastSale := fmt.Sprint("last sale ", round)
	lastRefund := fmt.Sprint("last refund ", round)
	p.produce(append(rows, sale("sales", lastSale, 100, 2), sale("refunds", lastRefund, 100, 2))...)

	for _, q := range storedQueries {
		p.awaitValue(q.topic, lastSale)
	}
	p.awaitValue("MOVES", lastRefund)
}

// rows returns a query's results in the form of want.
func (p *program) rows(q storedQuery) (rows []string) {
	isStream := strings.Contains(q.statement, "CREATE STREAM")
	latest := map[string]string{}
	for _, r := range p.records(kadm.NewClient(p.client()), q.topic) {
		key := string(r.Key)
		if isStream {
			key = fmt.Sprint(r.Offset)
		}
		latest[key] = string(r.Value)
	}

	for _, value := range latest {
		if !strings.Contains(value, `"last `) {
			rows = append(rows, value)
		}
	}

	slices.Sort(rows)
	return rows
}
