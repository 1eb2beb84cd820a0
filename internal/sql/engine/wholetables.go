package engine

import (
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// A table's row is the last record of its key, however old that is. So a table whose topic has lost its oldest records lacks the
// rows that have not changed since, and nothing in the topic shows which. This file refuses to read such a table.

// wholeTables returns the sources of a plan that must have all their records. Old windows are meant to expire, a view repairs its
// own topic, and ksqlDB reads whatever is left.
func wholeTables(p *plan.Plan) []*plan.Source {
	return slices.DeleteFunc(p.Sources(), func(s *plan.Source) bool {
		isTable := s.Kind == syntax.Table && s.Window == nil && !s.Materialized
		return !isTable || !p.IsStrict() && !s.HasChangeEvents()
	})
}

// checkTablesAreWhole is checkWhole for a query that is about to start.
func (x *resolver) checkTablesAreWhole(p *plan.Plan) error {
	var tables []*plan.Source
	var spans []records.Span
	for _, table := range wholeTables(p) {
		// A stored plan has the table as it was then.
		current := *table
		for _, s := range x.catalog.Sources {
			if s.Topic == table.Topic && s.Accepted != nil {
				current.Accepted = s.Accepted
			}
		}

		found, _ := x.Cluster.Spans(x.ctx, table.Topic, exec.Everything()) // the query meets an error too
		tables = append(tables, &current)
		spans = append(spans, found...)
	}

	return checkWhole(x.ctx, x.Cluster, tables, spans)
}

// checkWhole returns an error if some spans show that a table has lost records, and nobody has accepted that.
func checkWhole(ctx context.Context, cluster Cluster, tables []*plan.Source, spans []records.Span) error {
	for _, table := range tables {
		i := slices.IndexFunc(spans, func(s records.Span) bool {
			return s.Topic == table.Topic && s.First > table.Accepted[s.Topic][s.Partition]
		})
		if i < 0 || !losesRows(ctx, cluster, table) {
			continue
		}

		repair := "write its rows again"
		if table.HasChangeEvents() {
			repair = "copy it again with klamm connect snapshot"
		}

		return sqlstate.ObjectNotInPrerequisiteState.Errorf("%s may lack rows, because topic %s has lost the records of "+
			"partition %d before offset %d; set its retention.ms to -1, and %s. Then, or to go on without those rows, run: "+
			"ALTER TABLE %s SKIP ERRORS;",
			table.Noun(), table.Topic, spans[i].Partition, spans[i].First, repair, syntax.Spell(table.Name))
	}

	return nil
}

// pinWholeTables keeps a push query from starting later in a table that loses records after checkTablesAreWhole.
func pinWholeTables(ctx context.Context, cluster Cluster, p *plan.Plan, spans map[string][]records.Span) {
	for _, table := range wholeTables(p) {
		if losesRows(ctx, cluster, table) {
			spans[table.Topic] = records.Pin(spans[table.Topic])
		}
	}
}

// ReadBatches implements exec.Topics. A read starts later if the log does by then, so a table whose first records have not
// arrived is checked again.
func (t *pullTopics) ReadBatches(ctx context.Context, spans []records.Span, each func([]*kgo.Record) error) error {
	if len(spans) == 0 || !slices.ContainsFunc(t.tables, func(s *plan.Source) bool { return s.Topic == spans[0].Topic }) {
		return t.Cluster.ReadBatches(ctx, spans, each)
	}

	awaited := map[int32]int64{}
	for _, s := range spans {
		if s.Start < s.End && !s.Pinned {
			awaited[s.Partition] = s.Start
		}
	}

	err := t.Cluster.ReadBatches(ctx, spans, func(batch []*kgo.Record) error {
		if first := batch[0]; first.Offset == awaited[first.Partition] {
			delete(awaited, first.Partition)
		}
		return each(batch)
	})
	if err != nil || len(awaited) == 0 {
		return err
	}

	_, err = t.Spans(ctx, spans[0].Topic, exec.Everything())
	return err
}

// losesRows reports whether a table loses rows with its oldest records. Compaction also moves the start of a log, but only past
// records that others have replaced. Whoever chooses both policies wants old rows to expire, unless a database has them.
func losesRows(ctx context.Context, cluster Cluster, table *plan.Source) bool {
	policy, _ := cluster.TopicConfig(ctx, table.Topic, "cleanup.policy")
	return strings.Contains(policy, "delete") && (table.HasChangeEvents() || !strings.Contains(policy, "compact"))
}
