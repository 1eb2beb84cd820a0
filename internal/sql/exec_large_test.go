package sql_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/sqltest"
	"github.com/klamm/klamm/internal/testing/testclient"
)

// The tables of these queries are large enough for previews and packed rows, and they read few of their columns.
func TestOperatorsWithManyKeysAgreeWithMaps(t *testing.T) {
	const seed, rows = 1, 36_000
	r := rand.New(rand.NewPCG(seed, 0))

	var values []string
	var joined, gaps int64
	counts, sums, last := map[string]int64{}, map[string]int64{}, map[string]int64{}
	for n := range int64(rows) {
		text := fmt.Sprint([]string{"", "a longer key "}[r.IntN(2)], r.IntN(6000))
		values = append(values, fmt.Sprintf(`{"N":%d,"TEXT":"%s"}`, n, text))

		if counts[text] > 0 {
			gaps += n - last[text]
		}
		counts[text]++
		sums[text] += n
		last[text] = n
	}

	var squares, numbers int64
	for text, count := range counts {
		joined += count * sums[text]
		squares += count * count
		numbers += count * (count + 1) / 2
	}

	queries := []struct {
		text string
		want int64
	}{
		{`SELECT sum(b.n) FROM s a JOIN s b ON a.text = b.text`, joined},
		{`SELECT count(*) FROM s a LEFT JOIN s b ON a.n = b.n AND a.text <> b.text WHERE b.n IS NULL`, rows},
		{`SELECT sum(c * c) FROM (SELECT count(*) c FROM s GROUP BY text) t`, squares},
		{`SELECT count(DISTINCT text) FROM s`, int64(len(counts))},
		{`SELECT sum(c) FROM (SELECT count(DISTINCT n) c FROM s GROUP BY text) t`, rows},
		{`SELECT count(*) FROM (SELECT DISTINCT text FROM s) t`, int64(len(counts))},
		{`SELECT sum(r) FROM (SELECT row_number() OVER (PARTITION BY text ORDER BY n) r FROM s) t`, numbers},
		{`SELECT sum(n - p) FROM (SELECT n, lag(n) OVER (PARTITION BY text ORDER BY n) p FROM s) t`, gaps},
	}

	cluster := &sqltest.Cluster{}
	for _, q := range queries {
		got, err := pullEvents(t, cluster, values, `SET 'klamm.dialect' = 'standard';`+q.text)
		if err != nil || !slices.Equal(got, []string{fmt.Sprint(q.want)}) {
			t.Errorf("seed %d: %s gave %v, want %d: %v", seed, q.text, got, q.want, err)
		}
		values = nil // the topic has them
	}
}

func expectNumber(t *testing.T, cluster engine.Cluster, values []string, query string, want int) {
	t.Helper()

	got, err := pullEvents(t, cluster, values, `SET 'klamm.dialect' = 'standard';`+query)
	if err != nil || !slices.Equal(got, []string{fmt.Sprint(want)}) {
		t.Errorf("%s gave %v, want %d: %v", query, got, want, err)
	}
}

func TestKeysThatDifferInOneByteAreDifferent(t *testing.T) {
	var values []string
	for _, length := range []int{0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 127, 128} {
		values = append(values, `{"TEXT":"`+strings.Repeat(`\u0001`, length)+`"}`)
		for i := range length {
			values = append(values, `{"TEXT":"`+strings.Repeat(`\u0001`, i)+"a"+strings.Repeat(`\u0001`, length-i-1)+`"}`)
		}
	}

	const copies = 4
	cluster := &sqltest.Cluster{}
	expectNumber(t, cluster, slices.Repeat(values, copies), `SELECT count(*) FROM (SELECT DISTINCT text FROM s) t`, len(values))
	expectNumber(t, cluster, nil, `SELECT count(*) FROM s a JOIN s b ON a.text = b.text`, copies*copies*len(values))
}

// A scan looks up the keys of a join ahead, so a row that needs no lookup must not shift the results of the others.
func TestJoinsOfManyRowsKeepTheirRulesForNull(t *testing.T) {
	const rows, nulls = 6000, 60

	var values []string
	for n := range rows {
		text := fmt.Sprintf(`"%d"`, n)
		if n%(rows/nulls) == 0 {
			text = "null"
		}
		values = append(values, fmt.Sprintf(`{"N":%d,"TEXT":%s}`, n, text))
	}

	cluster := &sqltest.Cluster{}
	expectNumber(t, cluster, values, `SELECT count(*) FROM s a JOIN s b ON a.text = b.text WHERE a.n + b.n = 2 * a.n`, rows-nulls)

	for query, want := range map[string]int{
		`SELECT count(*) FROM s a FULL JOIN s b ON a.text = b.text`:                             rows + nulls,
		`SELECT count(*) FROM s a JOIN s b ON a.text IS NOT DISTINCT FROM b.text`:               rows - nulls + nulls*nulls,
		`SELECT count(*) FROM s WHERE text NOT IN (SELECT text FROM s WHERE n % 2 = 1)`:         rows/2 - nulls,
		`SELECT count(*) FROM s WHERE n % 2 = 0 AND text IN (SELECT text FROM s WHERE n < 100)`: 49,
	} {
		expectNumber(t, cluster, nil, query, want)
	}
}

// Only a broker's long partitions give batches that last, whose memory is reused later.
func TestAScanOfALongTopicReadsEachRecordOnceAndRefusesSecrets(t *testing.T) {
	const rows = 60_000
	cluster := engine.NewCluster(testclient.Connect(t, apptest.Broker(t)), nil)
	expectNumber(t, cluster, nil, `SELECT count(*) FROM s`, 0)

	var written []*kgo.Record
	for n := range rows {
		written = append(written, &kgo.Record{Topic: "s", Value: fmt.Appendf(nil, `{"N":%d,"TEXT":"%0200d"}`, n, n)})
	}
	if err := cluster.Produce(t.Context(), written...); err != nil {
		t.Fatal(err)
	}

	const query = `SELECT count(DISTINCT n) FROM s WHERE CAST(text AS BIGINT) = n`
	expectNumber(t, cluster, nil, query, rows)

	secret := &kgo.Record{Topic: "s", Key: []byte("task-0"), Value: []byte(`{"properties":{"task.class":"x"}}`)}
	if err := cluster.Produce(t.Context(), secret); err != nil {
		t.Fatal(err)
	}

	_, err := pullEvents(t, cluster, nil, `SELECT COUNT(*) FROM s`)
	if err == nil || !strings.HasPrefix(err.Error(), "SQL does not read offset 60000 of topic s") {
		t.Errorf("the secret gave %v", err)
	}
}

func TestMapsOfOneSizeAreDifferentPartitions(t *testing.T) {
	values := []string{`{"N":1}`, `{"N":2}`, `{"N":1}`}

	got, err := pullEvents(t, &sqltest.Cluster{}, values, `SELECT COUNT(*) OVER (PARTITION BY MAP('a' := n)) FROM s`)
	if slices.Sort(got); err != nil || !slices.Equal(got, []string{"1", "2", "2"}) {
		t.Errorf("got %v: %v", got, err)
	}
}
