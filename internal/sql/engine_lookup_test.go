package sql_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/sqltest"
	"github.com/klamm/klamm/internal/sql/syntax"
)

type countingCluster struct {
	engine.Cluster
	read int
}

func (c *countingCluster) ReadBatches(ctx context.Context, spans []records.Span, each func([]*kgo.Record) error) error {
	return c.Cluster.ReadBatches(ctx, spans, func(batch []*kgo.Record) error {
		c.read += len(batch)
		return each(batch)
	})
}

func TestCachedLookupsEqualScansAndReadEachRecordOnce(t *testing.T) {
	const seed = 1
	r := rand.New(rand.NewPCG(seed, 0))
	cluster, store := &sqltest.Cluster{}, catalog.InMemory()
	counting := &countingCluster{Cluster: cluster}
	scanning := ksqlSession(engine.New(engine.Options{Store: store}), cluster)
	cached := ksqlSession(engine.New(engine.Options{Store: store, TableCacheBytes: 1 << 20}), counting)
	cramped := ksqlSession(engine.New(engine.Options{Store: store, TableCacheBytes: 2000}), cluster)
	rows := func(s *engine.Session, sql string) []string {
		return slices.Sorted(strings.Lines(show(t.Context(), s, syntax.Text{SQL: sql})))
	}
	rows(scanning, "CREATE TABLE t (a INT PRIMARY KEY, b STRING PRIMARY KEY, n INT) WITH (KAFKA_TOPIC='t', FORMAT='JSON', PARTITIONS=1)")
	for step := range 300 {
		if step == 200 { // the old copy must not answer for a new topic
			_ = cluster.DeleteTopic(t.Context(), "t")
		}
		value := []string{"-", fmt.Sprintf(`{"n": %d}`, step), fmt.Sprintf(`{"n": %d}`, -step)}[r.IntN(3)]
		produceLines(t, cluster, "t", fmt.Sprintf(`1 {"a":%d,"b":"%c"} %s`, r.IntN(5), 'x'+r.IntN(2), value))
		sql := "SELECT *, ROWOFFSET FROM t WHERE " + fmt.Sprintf([]string{
			"a = %d AND b = 'x'", "a IN (%d, 1, 1, NULL) AND (b = 'x' OR 'y' = b) AND n > 0", "a = %d.0 AND b = 'y' AND a = 2", "a = %d.5 AND b = 'x'",
		}[r.IntN(4)], r.IntN(5))
		want := rows(scanning, sql)
		if got, small := rows(cached, sql), rows(cramped, sql); !slices.Equal(got, want) || !slices.Equal(small, want) {
			t.Fatalf("seed %d: %s gives %q and %q instead of %q", seed, sql, got, small, want)
		}
	}
	if counting.read != 300 {
		t.Errorf("300 lookups have read %d of 300 records", counting.read)
	}
}

func TestALookupDoesNotUseARowThatAnotherDialectHasCut(t *testing.T) {
	cluster := &sqltest.Cluster{}
	e := engine.New(engine.Options{Store: catalog.InMemory(), TableCacheBytes: 1 << 20})
	ksql, lookup := ksqlSession(e, cluster), syntax.Text{SQL: "SELECT n FROM t WHERE k = 'a'"}

	produceLines(t, cluster, "t", `1 a {"n": 1.5}`)
	const create = "CREATE TABLE t (k STRING PRIMARY KEY, n INT) WITH (KAFKA_TOPIC='t', VALUE_FORMAT='JSON')"
	show(t.Context(), ksql, syntax.Text{SQL: create})
	show(t.Context(), ksql, lookup)

	if got := show(t.Context(), e.NewSession(cluster), lookup); !strings.Contains(got, "error: a record does not fit") {
		t.Errorf("got %s", got)
	}
}
