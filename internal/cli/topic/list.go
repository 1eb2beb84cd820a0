package topic

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/settings"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
)

// row is a topic in a list.
type row struct {
	Name       string `json:"name"`
	TopicID    string `json:"topic_id"`
	Partitions int    `json:"partitions"`
	Replicas   int    `json:"replicas"`
	Internal   bool   `json:"internal"`
	// The other fields are null if unknown.
	Records     *int64  `json:"records"` // upper bound: the offsets between start and end
	Bytes       *int64  `json:"bytes"`   // on the leaders
	RetentionMS *int64  `json:"retention_ms"`
	Policy      *string `json:"cleanup_policy"`
}

// retention returns how long records are kept, for people.
func (r row) retention() string {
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
	internal := c.Flags().Bool("internal", false, "include internal topics")
	deleted := c.Flags().Bool("deleted", false, "list deleted topics that can be restored instead")
	regex := c.Flags().Bool("regex", false, "treat the arguments as regular expressions, which must match the whole name")
	c.ValidArgsFunction = a.CompleteTopics()
	c.RunE = func(c *cobra.Command, args []string) error {
		tests, err := matchers(c, args, *regex)
		if err != nil {
			return err
		}
		return a.Run(c, func(ctx context.Context, cl *client.Client) error {
			if *deleted {
				return printDeleted(ctx, a, form, cl, tests)
			}
			topics, err := cl.Admin.ListTopicsWithInternal(ctx)
			if err != nil {
				return failure.Wrap(err, "could not list the topics")
			}
			var found []kadm.TopicDetail
			hit := make([]bool, len(args))
			for _, t := range topics.Sorted() {
				if t.Err != nil {
					continue
				}
				wanted := len(args) == 0 && (*internal || !t.IsInternal)
				for i, test := range tests {
					if test(t.Topic) {
						exact := !*regex && !isPattern(args[i])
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
				if !hit[i] && !*regex && !isPattern(arg) {
					fails = append(fails, client.MissingTopic(ctx, cl, arg))
				}
			}
			rows := make([]row, len(found))
			for i, t := range found {
				rows[i] = row{Name: t.Topic, TopicID: uuidText(t.ID), Partitions: len(t.Partitions), Replicas: t.Partitions.NumReplicas(), Internal: t.IsInternal}
			}
			if form.Wide() || !form.Human() && form.String() != "name" && form.String() != "schema" {
				widen(ctx, cl, found, rows, len(args) == 0)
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
func listOf(rows []row) app.List[row] {
	return app.List[row]{
		Items: rows,
		Columns: []app.Column[row]{
			{Name: "name"}, {Name: "partitions"}, {Name: "replicas"}, {Name: "records", Wide: true}, {Name: "bytes", Wide: true},
			{Name: "retention", JSON: "retention_ms", Wide: true, Text: row.retention},
			{Name: "topic_id", Wide: true}, {Name: "internal", Wide: true}, {Name: "cleanup_policy", Wide: true},
		},
	}
}

// widen adds records, bytes and retention, with a few requests for all topics. What a broker does not report stays nil.
func widen(ctx context.Context, cl *client.Client, topics []kadm.TopicDetail, rows []row, all bool) {
	if len(topics) == 0 {
		return
	}
	starts, _ := offsets(ctx, cl, topics, atStart)
	ends, _ := offsets(ctx, cl, topics, atEnd)
	bytes := sizes(ctx, cl, topics, all)
	configs := settings.Describe(ctx, cl, settings.Query{Kind: kmsg.ConfigResourceTypeTopic, Names: client.TopicNames(topics), Keys: []string{"cleanup.policy", "retention.ms"}})
	for i, t := range topics {
		r := &rows[i]
		for _, p := range t.Partitions {
			key := key(p)
			start, ok := starts[key]
			end, too := ends[key]
			if ok && too {
				r.Records = plus(r.Records, end.Offset-start.Offset)
			}
			if n, ok := bytes[key]; ok {
				r.Bytes = plus(r.Bytes, n)
			}
		}
		if of := configs[t.Topic]; of.Err == nil {
			if ms, ok := of.Int("retention.ms"); ok {
				r.RetentionMS = &ms
			}
			if policy, ok := of.Row("cleanup.policy"); ok {
				r.Policy = policy.Value
			}
		}
	}
}

// plus adds to a sum that is nil at first.
func plus[N int64 | float64](sum *N, n N) *N {
	n += client.Deref(sum)
	return &n
}
