package catalog

import (
	"cmp"
	"slices"
	"strings"
)

// Pool identifies the materialized views that step together, in one task. Each of their queries has a copy, so a pool exists
// for as long as it has a view.
type Pool struct {
	// Name is unique within a team, whatever its case.
	Name string `json:"name"`
	// Application is its group.
	Application string `json:"application"`
}

// Group returns the group that has the query's offsets.
func (q *Query) Group() string {
	if q.Pool != nil {
		return q.Pool.Application
	}

	return q.Application
}

// HostPool returns the pool that runs a materialized view, or nil for any other query. A view whose record names no pool is
// the only one in a pool with its own group.
func (q *Query) HostPool() *Pool {
	if q.Pool != nil || q.Plan.View == nil {
		return q.Pool
	}

	return &Pool{Name: q.ID, Application: q.Application}
}

// ViewChangelog returns the topic with the state of a materialized view.
func (q *Query) ViewChangelog() string { return q.Application + "-view-changelog" }

// PooledViews returns the queries of the views that are in pools, the oldest first.
func (c *Catalog) PooledViews() (views []*Query) {
	for _, q := range c.Queries {
		if q.Pool != nil {
			views = append(views, q)
		}
	}

	slices.SortFunc(views, func(a, b *Query) int {
		return cmp.Or(cmp.Compare(a.Revision, b.Revision), strings.Compare(a.ID, b.ID))
	})
	return views
}

// Origins returns the topics that the result of a view depends on, also through other views.
func (c *Catalog) Origins(q *Query) map[string]bool {
	topics := map[string]bool{}
	for _, view := range append(c.ViewsBelow(q.Plan), q) {
		for _, topic := range view.Plan.Topics() {
			topics[topic] = true
		}
	}

	return topics
}
