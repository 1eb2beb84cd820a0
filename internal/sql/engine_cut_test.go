package sql_test

import (
	"context"
	"testing"

	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/sqltest"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// interruptedCluster lets something happen between a query's cut and its reads.
type interruptedCluster struct {
	engine.Cluster
	afterCut func()
}

func (c interruptedCluster) Cut(ctx context.Context, topics []string) ([]records.Span, error) {
	defer c.afterCut()
	return c.Cluster.Cut(ctx, topics)
}

func TestScansAndLookupsSeeNothingAfterTheCut(t *testing.T) {
	for _, condition := range []string{"k = 'a'", "k IN ('a', 'b')", "n > 0"} {
		for _, change := range []string{`2 a {"n":2}`, `2 a -`, `2 b {"n":3}`} {
			cluster := &sqltest.Cluster{}
			produceLines(t, cluster, "s", `1 - {"n":1}`)
			produceLines(t, cluster, "t", `1 a {"n":1}`)

			e := engine.New(engine.Options{Store: catalog.InMemory(), TableCacheBytes: 1 << 20})
			other := ksqlSession(e, cluster)
			runAll(t, other, "CREATE TABLE t (k STRING PRIMARY KEY, n INT) WITH (KAFKA_TOPIC='t', VALUE_FORMAT='JSON')")

			query := syntax.Text{SQL: "SELECT n FROM s WHERE ROWTIME > 0 UNION ALL SELECT n FROM t WHERE " + condition}
			want := show(t.Context(), other, query)

			later := want
			got := show(t.Context(), e.NewSession(interruptedCluster{cluster, func() {
				produceLines(t, cluster, "s", `2 - {"n":2}`)
				produceLines(t, cluster, "t", change)
				later = show(t.Context(), other, query) // this moves the copy of the table on
			}}), query)

			if got != want || later == want {
				t.Errorf("%s, then %s: got %q, want %q, and later %q", condition, change, got, want, later)
			}
		}
	}
}
