package console

import (
	"github.com/klamm/klamm/internal/client/health"
)

// minFreePercent is the default of klamm cluster health.
const minFreePercent = 5

func overviewRoutes() []route {
	return []route{
		{"GET /health", reads, checkHealth},
		{"GET /health/groups", reads, checkGroups},
		{"GET /usable", reads, listUsableTopics},
		{"GET /sample", reads, func(q *request) (any, error) { return takeSample(q.ctx, q.client) }},
		{"GET /history", reads, func(q *request) (any, error) { return q.session.history.all(), nil }},
	}
}

func checkHealth(q *request) (any, error) {
	o := q.console.o
	if closed := q.closed(map[string]condition{"connectors": mayListConnectors}, target{}); len(closed) > 0 {
		o.ConnectURL = "" // the worker would refuse, and health goes by what else the user may see
	}

	options := health.Options{
		MinFree:  minFreePercent,
		Services: health.NamedServices{Registry: o.Registry, Connect: o.ConnectURL, SQL: o.SQLURL},
	}
	if q.query.Has("polling") {
		options.Heartbeats = &q.session.heartbeats
	}

	return health.Diagnose(q.ctx, q.client, options)
}

// checkGroups is apart from the other checks, because with Apache Kafka it reads the offsets of every group.
func checkGroups(q *request) (any, error) {
	return append(health.Report{}, q.session.groups.CheckGroups(q.ctx, q.client)...), q.ctx.Err()
}
