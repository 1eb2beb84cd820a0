package sql_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/erasures"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/sqltest"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// erasedCluster has lost all records to an erasure, and may report that.
type erasedCluster struct {
	engine.Cluster
	reports bool
}

func (c erasedCluster) HasErased(context.Context, string, *erasures.Watch) (bool, error) {
	return c.reports, nil
}

func (erasedCluster) Read(context.Context, []records.Span, func(*kgo.Record) error) error { return nil }

func (erasedCluster) ReadBatches(context.Context, []records.Span, func([]*kgo.Record) error) error {
	return nil
}

func TestALookupForgetsARowThatWasErasedWithoutADelete(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		before := &sqltest.Cluster{}
		produceLines(t, before, "t", `1 a {"n":4711}`)

		e := engine.New(engine.Options{Store: catalog.InMemory(), TableCacheBytes: 1 << 20})
		runAll(t, ksqlSession(e, before), "CREATE TABLE t (k STRING PRIMARY KEY, n INT) WITH (KAFKA_TOPIC='t', VALUE_FORMAT='JSON')")

		findsRow := func(cluster engine.Cluster) bool {
			time.Sleep(time.Second)
			return strings.Contains(show(t.Context(), e.NewSession(cluster), syntax.Text{SQL: "SELECT n FROM t WHERE k = 'a'"}), "4711")
		}
		if !findsRow(before) || !findsRow(erasedCluster{Cluster: before}) {
			t.Fatal("the cache does not have the row")
		}
		if findsRow(erasedCluster{Cluster: before, reports: true}) {
			t.Error("the erased row is still found")
		}
	})
}
