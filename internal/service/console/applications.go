package console

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/applications"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/client/shares"
	"github.com/klamm/klamm/internal/client/topics"
)

func applicationRoutes() []route {
	return []route{
		{"GET /applications", reads, listApplications},
		{"GET /application", reads, describeApplication},
		{"POST /application/reset", changes, resetApplication},
	}
}

type applicationRow struct {
	Name           string   `json:"name"`
	Query          string   `json:"query"`
	Views          []string `json:"views"`
	Unknown        []string `json:"unknown_partitions"`
	State          string   `json:"state"`
	Type           string   `json:"type"`
	Members        int      `json:"members"`
	InternalTopics int      `json:"internal_topics"`
	Lag            *int64   `json:"lag"`
	LagSeconds     *float64 `json:"lag_seconds"`
}

func listApplications(q *request) (any, error) {
	all, fails, err := applications.List(q.ctx, q.client, groups.WithMembers) // it leaves out what the user may not describe
	if err != nil {
		return nil, err
	}

	queries, unknown := queriesByGroup(q, all...)
	all = slices.DeleteFunc(all, func(a applications.Application) bool {
		return !q.matches(append(viewsOf(queries[a.Group]), a.Group)...)
	})
	page, err := paginate(q, all)
	if err != nil {
		return nil, err
	}
	lags := client.Map(page, func(a applications.Application) groups.Summary { return groups.Summary{Group: a.Group} })
	if !q.query.Has("brief") {
		shares.AddLags(q.ctx, q.client, lags, groups.WithTimes)
	}
	rows := make([]applicationRow, len(page))
	for i, a := range page {
		rows[i] = applicationRow{
			Name: a.Group, State: a.State, Type: a.Type, Members: len(a.Members), InternalTopics: len(a.InternalTopics),
			Lag: lags[i].Lag, LagSeconds: lags[i].LagSeconds, Unknown: lags[i].Unknown,
			Query: a.Query, Views: viewsOf(queries[a.Group]),
		}
	}

	result := incomplete(list{rows, len(all)}, "views", unknown)
	for _, f := range fails {
		if f.Code != failure.CodeNotFound && f.Code != failure.CodeAuth {
			result.Notes = append(result.Notes, f.What+": "+f.Why)
		}
	}
	return result, nil
}

// queriesByGroup returns the SQL queries that applications run. A pool has one for each of its views.
func queriesByGroup(q *request, all ...applications.Application) (map[string][]health.Query, error) {
	if q.console.o.SQLURL == "" || !slices.ContainsFunc(all, func(a applications.Application) bool { return a.Query != "" }) {
		return nil, nil
	}

	details, err := queryDetails(q)
	byGroup := map[string][]health.Query{}
	for _, id := range slices.Sorted(maps.Keys(details)) {
		query := details[id]
		byGroup[query.Group] = append(byGroup[query.Group], query)
	}
	return byGroup, err
}

func viewsOf(queries []health.Query) []string {
	names := []string{}
	for _, query := range queries {
		if query.View != nil {
			names = append(names, query.View.Name)
		}
	}
	return names
}

func findApplication(q *request, name string, depth groups.Depth) (applications.Application, error) {
	found, fails, err := applications.Describe(q.ctx, q.client, []string{name}, depth)
	if len(found) == 0 {
		return applications.Application{}, cmp.Or(err, firstFailure(fails), error(failure.NotFound("application", name, "klamm streams list")))
	}
	return found[0], nil
}

func describeApplication(q *request) (any, error) {
	a, err := findApplication(q, q.query.Get("name"), groups.WithTimes)
	if err != nil {
		return nil, err
	}
	graph, err := applications.TopologyOf(q.ctx, q.client, a)
	if err != nil {
		return nil, err
	}

	var notes []string
	byGroup, unknown := queriesByGroup(q, a)
	if unknown != nil {
		notes = append(notes, "its views and outputs are unknown, and its inputs may include outputs: "+health.ErrorText(unknown))
	}

	queries := byGroup[a.Group]
	inputs, outputs := splitTopics(groups.LagOf(a.Description).Topics, queries)
	found, err := topicsOf(q, graph, append(client.Map(inputs, func(t groups.TopicLag) string { return t.Topic }), outputs...))
	if err != nil {
		notes = append(notes, "the rates of its topics are unknown: "+err.Error())
	}

	return struct {
		applications.Application
		Views   []string              `json:"views"`
		Inputs  []groups.TopicLag     `json:"inputs"`
		Outputs []string              `json:"outputs"` // as far as the SQL server knows them; the graph has the others
		Graph   applications.Topology `json:"graph"`
		Topics  []topics.Summary      `json:"topics"`
		Version string                `json:"version"`
		NoReset string                `json:"no_reset"` // why it cannot be reset, if that is so
		Notes   []string              `json:"notes,omitempty"`
	}{a, viewsOf(queries), inputs, outputs, graph, found, applicationVersion(a), resetObstacle(a, queries), notes}, nil
}

// splitTopics tells the inputs of queries from their outputs. Views also commit offsets for the topics that they write.
func splitTopics(committed []groups.TopicLag, queries []health.Query) (inputs []groups.TopicLag, outputs []string) {
	var read []string
	for _, query := range queries {
		read = append(read, query.Reads...)
		outputs = append(outputs, query.Writes...)
	}

	hasViews := len(viewsOf(queries)) > 0
	return slices.DeleteFunc(committed, func(t groups.TopicLag) bool { return hasViews && !slices.Contains(read, t.Topic) }), outputs
}

// topicsOf returns the topics in a graph and some others with their rates, as far as the user may describe them.
func topicsOf(q *request, graph applications.Topology, names []string) ([]topics.Summary, error) {
	for _, n := range graph.Nodes {
		if n.Kind == applications.KindTopic {
			names = append(names, n.Name)
		}
	}
	if len(names) == 0 {
		return []topics.Summary{}, nil
	}

	slices.Sort(names)
	details, err := q.client.Admin.ListTopicsWithInternal(q.ctx, slices.Compact(names)...)
	found := slices.DeleteFunc(details.Sorted(), func(t kadm.TopicDetail) bool { return t.Err != nil })
	rows := topics.Summarize(found)
	topics.AddDetails(q.ctx, q.client, found, rows, false)
	return append([]topics.Summary{}, rows...), err
}

// applicationVersion describes the state that a reset deletes. Offsets count only while the application is stopped: otherwise
// they change all the time, and a reset is refused anyway.
func applicationVersion(a applications.Application) string {
	var committed []string
	if len(a.Members) == 0 {
		committed = client.Map(a.Offsets, func(o groups.Offset) string {
			return fmt.Sprint(o.Topic, " ", o.Partition, " ", o.Committed)
		})
	}
	return versionOf(a.Group, a.InternalTopics, committed)
}

// resetObstacle says why an application would not process its input again after a reset, or returns "".
func resetObstacle(a applications.Application, queries []health.Query) string {
	switch {
	case a.Query == "":
		return ""
	case len(viewsOf(queries)) > 0:
		return "it runs materialized views; to compute one again, run ALTER MATERIALIZED VIEW with REBUILD"
	case len(queries) == 0 || queries[0].StartsAtEnd == nil:
		return "no SQL server has said where query " + a.Query + " would start; klamm streams reset does not ask for that"
	}

	return queries[0].ResetLoss()
}

func resetApplication(q *request) (any, error) {
	var body struct{ Name, Seen string }
	if err := q.decode(&body); err != nil {
		return nil, err
	}
	a, err := findApplication(q, body.Name, groups.WithOffsets)
	if err != nil {
		return nil, err
	}
	if err := checkSeen("application "+body.Name, body.Seen, applicationVersion(a)); err != nil {
		return nil, err
	}

	byGroup, err := queriesByGroup(q, a)
	if err != nil {
		return nil, failure.Wrap(err, "could not find out where query %s would start", a.Query)
	}
	if why := resetObstacle(a, byGroup[a.Group]); why != "" {
		return nil, &failure.Error{Code: failure.CodeRefused, What: body.Name + " was not reset", Why: why}
	}

	return nil, applications.Reset(q.ctx, q.client, a)
}
