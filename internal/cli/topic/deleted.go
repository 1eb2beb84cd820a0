package topic

import (
	"context"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/topics"
)

// printDeleted is klamm topic list --deleted.
func printDeleted(ctx context.Context, a *app.App, form *app.Form, cl *client.Client, tests []func(string) bool) error {
	rows, err := topics.ListDeleted(ctx, cl)
	if err != nil {
		return err
	}
	rows = slices.DeleteFunc(rows, func(r topics.Deleted) bool {
		return len(tests) > 0 && !slices.ContainsFunc(tests, func(test func(string) bool) bool { return test(r.Name) })
	})
	return app.PrintFound(a, form, app.List[topics.Deleted]{Items: rows, Columns: []app.Column[topics.Deleted]{
		{Name: "name"}, {Name: "partitions"},
		{Name: "bytes", Text: func(r topics.Deleted) string { return humanize.Bytes(r.Bytes) }},
		{Name: "deleted", JSON: "deleted_time",
			Text: func(r topics.Deleted) string { return humanize.Ago(a.Time().Sub(time.UnixMilli(r.At))) }},
		{Name: "until", JSON: "until_time", Text: func(r topics.Deleted) string { return untilText(r.UntilMS) }},
		{Name: "topic_id"}, {Name: "replicas", Wide: true}, {Name: "deleted_by", Wide: true},
	}}, nil, "no deleted topic can be restored")
}

// untilText formats a time for people.
func untilText(ms int64) string { return time.UnixMilli(ms).Format(time.DateTime) }

// deletedNamed returns the deleted topics that arguments name, as NAME or NAME/ID. Of several with the same name it is the last.
func deletedNamed(rows []topics.Deleted, args []string) (found []topics.Deleted, fails []*failure.Error) {
	for _, arg := range args {
		i := slices.IndexFunc(rows, func(r topics.Deleted) bool { return arg == r.Name || arg == r.Name+"/"+r.TopicID })
		if i < 0 {
			fails = append(fails, topics.NotDeleted(arg))
			continue
		}
		found = append(found, rows[i])
	}
	return found, fails
}

// completeDeleted completes the names of deleted topics.
func completeDeleted(a *app.App) app.Completion {
	return a.Complete(func(ctx context.Context, cl *client.Client) []string {
		rows, _ := topics.ListDeleted(ctx, cl) // errors give no words
		return client.Map(rows, func(r topics.Deleted) string { return r.Name })
	})
}
