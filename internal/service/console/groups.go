package console

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/explain"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/shares"
)

func groupRoutes() []route {
	return []route{
		{"GET /groups", reads, listGroups},
		{"POST /groups/verdicts", reads, judgeGroups},
		{"GET /group", reads, describeGroup},
		{"GET /group/explain", reads, explainGroup},
		{"GET /group/history", reads, listRebalances},
		{"POST /group/seek/preview", reads, previewSeek}, // a POST, because a URL cannot hold thousands of offsets
		{"GET /group/redrive", reads, previewRedrive},
		{"POST /group/seek", changes, applySeek},
		{"POST /group/redrive", changes, applyRedrive},
		{"POST /group/delete", changes, deleteGroup},
	}
}

func byLag(x, y groups.Summary) int { return cmp.Compare(client.Deref(x.Lag), client.Deref(y.Lag)) }

func listGroups(q *request) (any, error) {
	rows, some, err := groups.List(q.ctx, q.client)
	if err != nil {
		return nil, failure.Wrap(err, "could not list the groups")
	}
	kind := q.query.Get("type")
	rows = slices.DeleteFunc(rows, func(g groups.Summary) bool {
		return !q.matches(g.Group) || kind != "" && kind != cmp.Or(g.Type, "classic")
	})
	compare := func(x, y groups.Summary) int { return strings.Compare(x.Group, y.Group) }
	column, descending := strings.CutPrefix(q.query.Get("sort"), "-")
	if column == "lag" {
		shares.AddLags(q.ctx, q.client, rows, groups.WithOffsets)
		compare = byLag
	}
	slices.SortStableFunc(rows, func(x, y groups.Summary) int { return directed(compare(x, y), descending) })
	page, err := paginate(q, rows)
	result := incomplete(list{page, len(rows)}, "groups", some)
	if !q.query.Has("brief") {
		shares.AddLags(q.ctx, q.client, page, groups.WithTimes)
		if note := groups.Undescribed(page); note != "" {
			result.Notes = append(result.Notes, note)
		}
	}
	return result, err
}

// judgeGroups says for each group what its own page says first. It is apart from the lists, because it can take seconds.
func judgeGroups(q *request) (any, error) {
	var body struct{ Names []string }
	if err := q.decode(&body); err != nil {
		return nil, err
	}
	if len(body.Names) > maxPageSize {
		return nil, failure.Invalid("a request may name %d groups", maxPageSize)
	}

	rows, _, err := groups.List(q.ctx, q.client)
	if err != nil {
		return nil, failure.Wrap(err, "could not list the groups")
	}

	rows = slices.DeleteFunc(rows, func(g groups.Summary) bool { return !slices.Contains(body.Names, g.Group) })
	return explain.Verdicts(q.ctx, q.client, rows)
}

// findShareGroup returns nil if there is no share group with that name.
func findShareGroup(q *request, name string) *shares.Description {
	if found, _ := shares.Describe(q.ctx, q.client, []string{name}); len(found) > 0 {
		return &found[0]
	}
	return nil
}

// findGroup describes a group of any type.
func findGroup(q *request, name string, depth groups.Depth) (groups.Description, error) {
	found, fails := groups.Describe(q.ctx, q.client, []string{name}, depth)
	if len(found) > 0 {
		return found[0], nil
	}
	if shared := findShareGroup(q, name); shared != nil {
		return shares.AsGroups(q.ctx, q.client, []shares.Description{*shared}, depth)[0], nil
	}
	return groups.Description{}, firstFailure(fails)
}

// groupVersion stands for a group's position, which is what a seek or a deletion destroys.
func groupVersion(g groups.Description) string {
	committed := map[string]int64{}
	for _, o := range g.Offsets {
		if o.Committed >= 0 {
			committed[o.Key().String()] = o.Committed
		}
	}

	return versionOf(committed)
}

func describeGroup(q *request) (any, error) {
	found, err := findGroup(q, q.query.Get("name"), groups.WithTimes)

	return struct {
		groups.Description
		Version string `json:"version"`
	}{found, groupVersion(found)}, err
}

func explainGroup(q *request) (any, error) {
	return explain.Group(q.ctx, q.client, q.query.Get("name"))
}

func listRebalances(q *request) (any, error) {
	return groups.History(q.ctx, q.client, q.query.Get("name"))
}

func deleteGroup(q *request) (any, error) {
	var body struct{ Name, Seen string }
	if err := q.decode(&body); err != nil {
		return nil, err
	}

	found, err := findGroup(q, body.Name, groups.WithOffsets)
	if err != nil {
		return nil, err
	}
	if len(found.Members) > 0 {
		return nil, found.Busy("deleted")
	}
	if err := checkSeen("group "+body.Name, body.Seen, groupVersion(found)); err != nil {
		return nil, err
	}

	if f := groups.Delete(q.ctx, q.client, []groups.Summary{{Group: body.Name, Type: found.Type}})[0]; f != nil {
		return nil, f
	}
	return nil, nil
}

func previewRedrive(q *request) (any, error) {
	o := shares.RedriveOptions{All: q.query.Has("all"), DryRun: true, Ends: shares.Ends{}}
	found, err := shares.Redrive(q.ctx, q.client, q.query.Get("name"), o)

	return struct {
		shares.Redriven
		Ends shares.Ends `json:"ends"`
	}{found, o.Ends}, err
}

// applyRedrive takes only letters that the preview has counted.
func applyRedrive(q *request) (any, error) {
	var body struct {
		Name, To string
		All      bool
		Ends     map[string]extent
	}
	if err := q.decode(&body); err != nil {
		return nil, err
	}

	o := shares.RedriveOptions{To: body.To, All: body.All, Ends: shares.Ends{}}
	for topic, shown := range body.Ends {
		ends, err := shown.offsets()
		if err != nil {
			return nil, err
		}
		o.Ends[topic] = ends
	}
	return q.redrive(body.Name, o), nil
}

// redrive answers with events, because many dead letters take longer than a request may.
func (q *request) redrive(group string, o shares.RedriveOptions) events {
	return func(ctx context.Context, send sender) error {
		cl, err := q.connectWriter(ctx)
		if err != nil {
			return err
		}
		defer cl.Close()
		done, err := shares.Redrive(ctx, cl, group, o)
		if err != nil {
			return err
		}
		return send("done", done)
	}
}
