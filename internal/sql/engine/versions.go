package engine

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// putQuery returns the records that add or replace a query. A stream meets the rows that a table had at its time, so they also
// make the queries that lead to such a table write all its versions, as far as the user may change those.
func (x *persistentQueries) putQuery(q *catalog.Query) (records []statelog.Record, err error) {
	queries := maps.Clone(x.catalog.Queries)
	queries[q.ID] = q

	var joined []*plan.Source
	for _, other := range queries {
		tables, _ := other.Plan.JoinedTables()
		joined = append(joined, tables...)
	}

	// The updates of a key in such a table come from several partitions, so the join has to sort them.
	needed, _ := q.Plan.JoinedTables()
	if q.Plan.GathersJoinedTable() || slices.ContainsFunc(needed, x.isWrittenAsStream) {
		q.Plan = q.Plan.WithVersions()
	}

	if topicsBehind(joined, queries)[q.Plan.Sink.Topic] {
		needed = append(needed, q.Plan.Sink)
		if q.Plan.LosesVersions() {
			q.Plan = q.Plan.WithVersions()
		}
	}

	x.resolver.warnAboutJoinedViews(q.Plan)

	changed := map[string]bool{}
	for _, table := range needed {
		isRefused := false
		for _, writer := range writersBehind(table, queries) {
			if !writer.Plan.LosesVersions() {
				continue
			}

			switch err := x.guard.authorizeChange(writer.Plan.Sink); {
			case errors.Is(err, ErrForbidden):
				isRefused = true
			case err != nil:
				return nil, err
			default:
				changed[writer.ID] = true
			}
		}

		if isRefused {
			x.warn(outdatedRows(table) + ", and you may not change it; ask its owner to replace it with " + keepVersions)
		}
	}

	for _, id := range slices.Sorted(maps.Keys(changed)) {
		writer := *queries[id]
		writer.Plan = writer.Plan.WithVersions()
		writer.Revision = q.Revision
		records = append(records, catalog.Put(catalog.QueryRecord, id, &writer))
	}
	return append(records, catalog.Put(catalog.QueryRecord, q.ID, q)), nil
}

// isWrittenAsStream reports whether a table is declared on the topic of a query whose result is a stream.
func (x *persistentQueries) isWrittenAsStream(table *plan.Source) bool {
	for _, q := range x.catalog.Queries {
		if q.Plan.Sink.Topic == table.Topic && q.Plan.Sink.Kind == syntax.Stream {
			return true
		}
	}
	return false
}

const keepVersions = settings.KeepVersions + "=true"

func outdatedRows(table *plan.Source) string {
	return fmt.Sprintf("rows may meet outdated rows of %s, because a query that leads to it merges or reorders updates",
		table.Noun())
}

// writersBehind returns the queries that lead to a table.
func writersBehind(table *plan.Source, queries map[string]*catalog.Query) (writers []*catalog.Query) {
	topics := topicsBehind([]*plan.Source{table}, queries)
	for _, q := range queries {
		if topics[q.Plan.Sink.Topic] && !q.Plan.Sink.Materialized {
			writers = append(writers, q)
		}
	}
	return writers
}

// topicsBehind returns the topics of some tables, and of all tables that those are computed from.
func topicsBehind(tables []*plan.Source, queries map[string]*catalog.Query) map[string]bool {
	topics := map[string]bool{}
	for _, table := range tables {
		topics[table.Topic] = true
	}

	for known := 0; known < len(topics); {
		known = len(topics)
		for _, q := range queries {
			if !topics[q.Plan.Sink.Topic] || !q.Plan.Root.Table || q.Plan.Sink.Materialized {
				continue
			}

			for _, source := range q.Plan.Sources() {
				if source.Kind == syntax.Table {
					topics[source.Topic] = true
				}
			}
		}
	}
	return topics
}
