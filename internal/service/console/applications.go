package console

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/applications"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/groups"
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
	all = slices.DeleteFunc(all, func(a applications.Application) bool { return !q.matches(a.Group) })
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
			Lag: lags[i].Lag, LagSeconds: lags[i].LagSeconds, Unknown: lags[i].Unknown, Query: a.Query,
		}
	}

	result := partialList{list: list{rows, len(all)}}
	for _, f := range fails {
		if f.Code != failure.CodeNotFound && f.Code != failure.CodeAuth {
			result.Notes = append(result.Notes, f.What+": "+f.Why)
		}
	}
	return result, nil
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

	return struct {
		applications.Application
		Inputs []groups.TopicLag     `json:"inputs"`
		Graph  applications.Topology `json:"graph"`
		Topics []topics.Summary      `json:"topics"`
	}{a, groups.LagOf(a.Description).Topics, graph, topicsOf(q, graph)}, nil
}

// topicsOf returns the topics in a graph with their rates, as far as the user may describe them.
func topicsOf(q *request, graph applications.Topology) []topics.Summary {
	var names []string
	for _, n := range graph.Nodes {
		if n.Kind == applications.KindTopic {
			names = append(names, n.Name)
		}
	}
	if len(names) == 0 {
		return []topics.Summary{}
	}

	details, _ := q.client.Admin.ListTopicsWithInternal(q.ctx, names...) // the graph is useful without them
	found := slices.DeleteFunc(details.Sorted(), func(t kadm.TopicDetail) bool { return t.Err != nil })
	rows := topics.Summarize(found)
	topics.AddDetails(q.ctx, q.client, found, rows, false)
	return rows
}

func resetApplication(q *request) (any, error) {
	var body struct{ Name string }
	if err := q.decode(&body); err != nil {
		return nil, err
	}
	a, err := findApplication(q, body.Name, groups.WithMembers)
	if err != nil {
		return nil, err
	}
	return nil, applications.Reset(q.ctx, q.client, a)
}
