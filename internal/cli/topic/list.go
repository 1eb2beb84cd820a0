package topic

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/topics"
)

// retentionText returns how long records are kept, for people.
func retentionText(r topics.Summary) string {
	if r.Policy == nil || r.RetentionMS == nil {
		return "-"
	}
	stay := humanize.Duration(time.Duration(*r.RetentionMS) * time.Millisecond)
	if *r.RetentionMS < 0 || *r.RetentionMS > int64(290*365*24*time.Hour/time.Millisecond) {
		stay = "forever"
	}
	compact, deletes := strings.Contains(*r.Policy, "compact"), strings.Contains(*r.Policy, "delete")
	switch {
	case compact && deletes:
		return stay + ", compacted"
	case compact:
		return "compacted"
	case deletes:
		return stay
	}
	return "forever"
}

// list returns klamm topic list.
func list(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "list [NAME|PATTERN...]", Short: "List topics",
		Example: "  klamm topic list\n  klamm topic list 'shop-*' -o wide      # with records, bytes and retention\n  klamm topic list --regex 'shop-[0-9]+'\n  klamm topic list -o name --internal\n  klamm topic list --deleted             # those that klamm topic restore can bring back",
	}
	form := app.OutputFlag(c)
	internal := c.Flags().Bool("internal", false, "also list internal topics, and the services' topics that a table hides")
	deleted := c.Flags().Bool("deleted", false, "list deleted topics that can be restored instead")
	regex := c.Flags().Bool("regex", false, "treat the arguments as regular expressions, which must match the whole name")
	c.ValidArgsFunction = a.CompleteTopics()
	c.RunE = func(c *cobra.Command, args []string) error {
		tests, err := topics.Matchers(args, *regex)
		if err != nil {
			return app.Misuse(c, err)
		}
		return a.Run(c, func(ctx context.Context, cl *client.Client) error {
			if *deleted {
				return printDeleted(ctx, a, form, cl, tests)
			}
			details, err := cl.Admin.ListTopicsWithInternal(ctx)
			if err != nil {
				return failure.Wrap(err, "could not list the topics")
			}
			var found []kadm.TopicDetail
			hit := make([]bool, len(args))
			for _, t := range details.Sorted() {
				if t.Err != nil {
					continue
				}

				// Scripts keep getting the topics of the services.
				shown := *internal || !t.IsInternal && !(form.Human() && topics.OfService(t.Topic))
				wanted := len(args) == 0 && shown
				for i, test := range tests {
					if test(t.Topic) {
						exact := !*regex && !topics.IsPattern(args[i])
						hit[i] = true
						wanted = wanted || exact || *internal || !t.IsInternal
					}
				}
				if wanted {
					found = append(found, t)
				}
			}
			var fails []*failure.Error
			for i, arg := range args {
				if !hit[i] && !*regex && !topics.IsPattern(arg) {
					fails = append(fails, client.MissingTopic(ctx, cl, arg))
				}
			}
			if form.Human() && !form.Wide() { // AddDetails finds dead leaders by itself
				client.DropLeaders(cl.Stranded(ctx), found...)
			}

			rows := topics.Summarize(found)
			if form.Wide() || !form.Human() && form.String() != "name" && form.String() != "schema" {
				topics.AddDetails(ctx, cl, found, rows, len(args) == 0)
			}
			none := "no topics yet; create one with klamm topic create NAME"
			if len(args) > 0 {
				none = "no topic matches " + strings.Join(args, ", ")
			}
			return app.PrintFound(a, form, listOf(rows), fails, none)
		})
	}
	a.Watchable(c)
	return c
}

// listOf returns the list of topics to print.
func listOf(rows []topics.Summary) app.List[topics.Summary] {
	columns := []app.Column[topics.Summary]{
		{Name: "name"}, {Name: "partitions"}, {Name: "replicas"}, {Name: "records", Wide: true}, {Name: "bytes", Wide: true},
		{Name: "retention", JSON: "retention_ms", Wide: true, Text: retentionText},
		{Name: "topic_id", Wide: true}, {Name: "internal", Wide: true}, {Name: "cleanup_policy", Wide: true},
		{Name: "rate", JSON: "records_per_second", Wide: true, Text: rateText},
		{Name: "problem", Sparse: true, Text: problemText},
	}
	return app.List[topics.Summary]{Items: rows, Columns: columns}
}

func rateText(r topics.Summary) string { return humanize.Rate(r.RecordRate) }

// problemText says what is wrong with a topic, and what its numbers leave out.
func problemText(r topics.Summary) string {
	if len(r.Unread) == 0 {
		return cmp.Or(r.Problem, "-")
	}

	unread := "the numbers leave out " + humanize.Numbered("partition", r.Unread)
	return strings.TrimPrefix(r.Problem+"; "+unread, "; ")
}
