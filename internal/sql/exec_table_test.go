package sql_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/sql/exec"
)

const priceTable = `
	CREATE TABLE s (k STRING PRIMARY KEY, shop STRING, price DOUBLE) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON', PARTITIONS=1);`

func TestTheGroupsOfATableDependOnlyOnItsPresentRows(t *testing.T) {
	for _, query := range []string{
		`CREATE TABLE o AS SELECT shop, SUM(price), AVG(price), STDDEV_SAMPLE(price), ARRAY_SORT(COLLECT_LIST(k))
			FROM s GROUP BY shop HAVING COUNT(*) > 0`,
		`CREATE TABLE o AS SELECT shop, SUM(price) FROM s WHERE price > 1 GROUP BY shop HAVING SUM(price) > 3`,
		`SET 'klamm.dialect'='standard'; CREATE TABLE o AS SELECT shop, count(*) FROM s GROUP BY shop`,
		`SET 'klamm.dialect'='standard';
			CREATE TABLE o AS SELECT shop, sum(price), avg(price), var_pop(price), covar_samp(price, price / 3) FROM s
			GROUP BY shop HAVING count(*) < 3`,
	} {
		for seed := range uint64(20) {
			random := rand.New(rand.NewPCG(seed, 0))
			changed, present := run(t, priceTable+query, exec.TopicLimits{}, nil), map[string]string{}
			for range 50 {
				key, value := fmt.Sprint(random.IntN(6)), ""
				if random.IntN(3) > 0 {
					price := []float64{0.1, 1.99, 7.49, 300, 4001234567890, 1.8e19, -1e100}[random.IntN(7)]
					value = fmt.Sprintf(`{"shop": "%d", "price": %g}`, random.IntN(3), price)
				}

				changed.send(1, key, value)
				present[key] = value
			}

			fresh := run(t, priceTable+query, exec.TopicLimits{}, nil)
			for key, value := range present {
				fresh.send(1, key, value)
			}

			if got, want := changed.table(), fresh.table(); got != want || len(changed.faults) > 0 {
				t.Fatalf("seed %d: %s\ngives %s\nwant %s\nfaults: %v", seed, query, got, want, changed.faults)
			}
		}
	}
}

func TestOnlyARowOfATableCanLackItsGroup(t *testing.T) {
	for _, where := range []string{"", "WHERE price > 0"} {
		r := run(t, priceTable+"CREATE TABLE o AS SELECT shop, COUNT(*) n FROM s "+where+" GROUP BY shop", exec.TopicLimits{},
			nil)
		for _, value := range []string{`{"shop": "a", "price": 1}`, "", "", `{"price": 1}`, ""} {
			r.send(1, "k", value)
		}

		r.wantTable(`a={"N":0}`)
		r.wantFault(exec.Dropped, "a value of GROUP BY is NULL")
	}
}

func TestACollectionOfAStreamReportsTheValueBeyondItsLimit(t *testing.T) {
	for _, call := range []string{"COLLECT_LIST(v)", "COLLECT_SET(v)", "HISTOGRAM(v)"} {
		r := run(t, `CREATE STREAM s (k STRING KEY, v STRING) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON', PARTITIONS=1);
			CREATE TABLE o AS SELECT k, `+call+` IS NULL FROM s GROUP BY k`, exec.TopicLimits{}, nil)
		for i := range 1001 {
			r.send(1, "a", fmt.Sprintf(`{"v": "%d"}`, i))
		}

		r.wantFault(exec.Warning, strings.TrimSuffix(call, "(v)")+" leaves out values")
	}
}
