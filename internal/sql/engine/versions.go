package engine

import (
	"maps"
	"slices"

	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/sql/catalog"
)

// putQuery returns the records that add or replace a query. A stream meets the rows that a table had at its time, so they also
// make the queries that lead to such a table write all its versions.
func (x *execution) putQuery(q *catalog.Query) (records []statelog.Record) {
	queries := maps.Clone(x.catalog.Queries)
	queries[q.ID] = q

	needed := versionedTopics(queries)
	for _, id := range slices.Sorted(maps.Keys(queries)) {
		other := *queries[id]
		changes := needed[other.Plan.Sink.Topic] && other.Plan.LosesVersions()
		if changes {
			other.Plan = other.Plan.WithVersions()
			other.Revision = q.Revision
		}

		if changes || id == q.ID {
			records = append(records, catalog.Put(catalog.QueryRecord, id, &other))
		}
	}
	return records
}

// versionedTopics returns the topics of the tables whose versions some query needs.
func versionedTopics(queries map[string]*catalog.Query) map[string]bool {
	needed := map[string]bool{}
	for known := -1; known < len(needed); {
		known = len(needed)
		for _, q := range queries {
			for _, topic := range q.Plan.VersionedTopics(needed[q.Plan.Sink.Topic]) {
				needed[topic] = true
			}
		}
	}
	return needed
}
