package engine

import (
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/plan"
)

// warnAboutVersions names the tables whose versions a push query needs and may not get. It changes no other query.
func (x *resolver) warnAboutVersions(p *plan.Plan) {
	x.warnAboutJoinedViews(p)

	tables, _ := p.JoinedTables()
	for _, table := range tables {
		writers := writersBehind(table, x.catalog.Queries)
		switch {
		case slices.ContainsFunc(writers, func(q *catalog.Query) bool { return q.Plan.ReordersUpdates() }):
			x.warn(outdatedRows(table) + "; the query reports the rows that are affected")
		case slices.ContainsFunc(writers, func(q *catalog.Query) bool { return q.Plan.LosesVersions() }):
			x.warn(outdatedRows(table) + "; replace that query with " + keepVersions)
		}

		if i := slices.IndexFunc(writers, func(q *catalog.Query) bool { return q.Paused }); i >= 0 {
			x.warn(fmt.Sprintf("query %s leads to %s and is paused, so rows wait while it has unread input",
				writers[i].ID, table.Noun()))
		}
	}
}

// warnAboutJoinedViews warns if a stream is joined with a materialized view, which has no version for each moment.
func (x *resolver) warnAboutJoinedViews(p *plan.Plan) {
	tables, _ := p.JoinedTables()
	if len(tables) == 0 {
		return
	}

	topics := topicsBehind(tables, x.catalog.Queries)
	for _, source := range sorted(x.catalog.Sources) {
		if source.Materialized && topics[source.Topic] {
			x.warn("rows may meet outdated rows of a materialized view, because it changes only when it commits; " +
				"join in another materialized view instead")
			return
		}
	}
}
