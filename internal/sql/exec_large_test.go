package sql_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/klamm/klamm/internal/sql/sqltest"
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

func TestMapsOfOneSizeAreDifferentPartitions(t *testing.T) {
	values := []string{`{"N":1}`, `{"N":2}`, `{"N":1}`}

	got, err := pullEvents(t, &sqltest.Cluster{}, values, `SELECT COUNT(*) OVER (PARTITION BY MAP('a' := n)) FROM s`)
	if slices.Sort(got); err != nil || !slices.Equal(got, []string{"1", "2", "2"}) {
		t.Errorf("got %v: %v", got, err)
	}
}
