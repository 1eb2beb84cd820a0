package sql_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/sqltest"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// slowCluster takes a second for each read of a scan.
type slowCluster struct{ engine.Cluster }

func (c slowCluster) ReadBatches(ctx context.Context, spans []records.Span, each func([]*kgo.Record) error) error {
	time.Sleep(time.Second)
	return c.Cluster.ReadBatches(ctx, spans, each)
}

func TestTheTimeOfAStepIncludesItsInputsAndNoOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := slowCluster{&sqltest.Cluster{}}
		produceLines(t, cluster, "s", `1 - {"n":1}`)
		s := ksqlSession(engine.New(engine.Options{Store: catalog.InMemory()}), cluster)

		got := show(t.Context(), s, syntax.Text{SQL: "EXPLAIN ANALYZE SELECT n FROM s UNION ALL SELECT n FROM s"})
		for want, count := range map[string]int{
			"UNION ALL (actual time=2000.000 ms rows=2 loops=1)": 1,
			"JSON (actual time=1000.000 ms rows=1 loops=1)":      2,
			"Execution Time: 2000.000 ms":                        1,
		} {
			if strings.Count(got, want) != count {
				t.Errorf("want %q %d times in\n%s", want, count, got)
			}
		}
	})
}

func TestAClientCanTellWhichExplainIsAQuery(t *testing.T) {
	for _, options := range []string{
		"", "VERBOSE", "ANALYZE", "analyse verbose", "(ANALYZE)", "(COSTS OFF, ANALYZE ON)", "(ANALYZE 0)",
		"(ANALYZE FALSE, TIMING)", "(FORMAT TEXT)",
	} {
		for _, query := range []string{"SELECT analyze FROM s", "(SELECT analyze FROM s)"} {
			text := syntax.Text{SQL: "EXPLAIN " + options + " " + query}

			parsed, _, err := syntax.Parse(text, syntax.Options{})
			if _, isQuery := parsed.(*syntax.Select); err != nil || isQuery != syntax.IsAnalysis(text.SQL) {
				t.Errorf("%s is a %T: %v", text.SQL, parsed, err)
			}
		}
	}
}
