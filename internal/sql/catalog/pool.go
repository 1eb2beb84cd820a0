package catalog

// Pool identifies the materialized views that step together, in one task. Each of their queries has a copy, so a pool exists
// for as long as it has a view.
type Pool struct {
	// Name is unique within a team.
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
