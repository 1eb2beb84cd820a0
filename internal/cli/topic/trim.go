package topic

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/impact"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/protocol/delay"
)

// trim returns klamm topic trim.
func trim(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "trim NAME", Short: "Delete the oldest records of a topic", Args: app.Exactly("NAME"),
		Example: "  klamm topic trim orders --before -7d         # records older than a week\n  klamm topic trim " +
			"orders --before 2026-01-31 --dry-run\n  klamm topic trim orders --before 1000 --partition 0 --confirm " +
			"orders\n  klamm topic trim orders --partition 0:1000 --partition 3:500 -y",
	}
	form := app.OutputFlag(c)
	before := c.Flags().String("before", "",
		"delete records before an offset (1000), a time (2026-01-31T15:04), a duration ago (-1h), or end")
	only := c.Flags().StringArray("partition", nil, "only this partition: P, or P:OFFSET with its own offset (repeatable)")
	harm := app.HarmFlags(c)
	c.ValidArgsFunction = app.CompleteOnce(a.CompleteTopics())
	_ = c.RegisterFlagCompletionFunc("confirm", a.CompleteTopics())
	_ = c.RegisterFlagCompletionFunc("before", app.CompleteValues("-1h", "-1d", "-7d", "end"))
	_ = c.RegisterFlagCompletionFunc("partition", cobra.NoFileCompletions)
	c.RunE = func(c *cobra.Command, args []string) error {
		to, err := parseTrim(c, *before, *only, a.Time())
		if err != nil {
			return err
		}
		return app.RunWith(a, c, topics.FindOne, args[0], func(ctx context.Context, cl *client.Client, t kadm.TopicDetail) error {
			deletions, err := to.Plan(ctx, cl, t)
			if err != nil {
				return err
			}
			return cut(ctx, a, form, harm, cl, deletions, nil)
		})
	}
	return c
}

// empty returns klamm topic empty.
func empty(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "empty NAME...", Short: "Delete all records of topics, but keep the topics", Args: app.AtLeast("NAME"),
		Example: "  klamm topic empty orders                     # asks for confirmation\n  klamm topic empty orders --dry-run\n  klamm topic empty orders --confirm orders",
	}
	form := app.OutputFlag(c)
	harm := app.HarmFlags(c)
	c.ValidArgsFunction = a.CompleteTopics()
	_ = c.RegisterFlagCompletionFunc("confirm", a.CompleteTopics())
	c.RunE = func(c *cobra.Command, args []string) error {
		if i := slices.IndexFunc(args, topics.IsPattern); i >= 0 {
			return app.Usage(c, "%s is a pattern; name each topic", args[i])
		}
		return app.RunWithFound(a, c, topics.Find, args, func(ctx context.Context, cl *client.Client, found []kadm.TopicDetail, fails []*failure.Error) error {
			var deletions []topics.PartitionTrim
			for _, t := range found {
				more, err := topics.Trim{End: true}.Plan(ctx, cl, t)
				if err != nil {
					return err
				}
				deletions = append(deletions, more...)
			}
			if len(deletions) == 0 {
				return app.Partly(a, 0, fails)
			}
			return cut(ctx, a, form, harm, cl, deletions, fails)
		})
	}
	return c
}

// parseTrim parses --before and --partition.
func parseTrim(c *cobra.Command, before string, only []string, now time.Time) (topics.Trim, error) {
	to, err := topics.ParseTrim(before, now)
	if err != nil {
		return to, app.Usage(c, "--before %s: %s", before, err)
	}

	for _, arg := range only {
		p, offset, own := strings.Cut(arg, ":")
		n, err := strconv.ParseInt(p, 10, 32)
		at := int64(-1)
		if err == nil && own {
			at, err = strconv.ParseInt(offset, 10, 64)
		}
		if err != nil || n < 0 || own && at < 0 {
			return to, app.Usage(c, "--partition %s: expected a partition (3), or one with an offset (3:1000)", arg)
		}
		if !own && before == "" {
			return to, app.Usage(c, "--partition %s: add --before, or an offset as in %s:1000", arg, arg)
		}
		if to.Only == nil {
			to.Only = map[int32]int64{}
		}
		to.Only[int32(n)] = at
	}
	if before == "" && len(only) == 0 {
		return to, app.Usage(c, "--before is missing")
	}
	return to, nil
}

// cut shows what will be deleted, asks for confirmation, and deletes it. fails are earlier failures.
func cut(ctx context.Context, a *app.App, form *app.Form, harm *app.Harm, cl *client.Client, deletions []topics.PartitionTrim,
	fails []*failure.Error) error {
	list := app.List[topics.PartitionTrim]{
		Items: deletions,
		ID:    func(r topics.PartitionTrim) string { return fmt.Sprintf("%s-%d", r.Topic, r.Partition) },
		Columns: []app.Column[topics.PartitionTrim]{
			{Name: "topic"}, {Name: "partition"}, {Name: "start_offset"}, {Name: "new_start_offset"},
			{Name: "end_offset"}, {Name: "records"},
		},
	}
	var names []string
	total, gone := map[string]int64{}, map[string]int64{}
	for _, r := range deletions {
		if !slices.Contains(names, r.Topic) {
			names = append(names, r.Topic)
		}
		total[r.Topic] += r.End - r.Start
		gone[r.Topic] += r.Records
	}
	if form.Human() {
		if err := app.PrintList(a, form, list); err != nil {
			return err
		}
	}
	var able []string
	configs := settings.Describe(ctx, cl,
		settings.Query{Kind: kmsg.ConfigResourceTypeTopic, Names: names, Keys: []string{"cleanup.policy", delay.KeyTarget}})
	for _, name := range names {
		if f := topics.Undeletable(name, configs[name]); f != nil {
			fails = append(fails, f)
			continue
		}
		if gone[name] == 0 {
			a.Say("topic %s has nothing to delete", name)
			continue
		}
		a.Say("%s delete about %d of %s from topic %s", harm.Will(), gone[name], humanize.Count(total[name], "record"), name)
		a.Warn(impact.OfTrim(ctx, cl, name, deletions)...)
		tellScheduleLoss(ctx, a, cl, name, configs[name].Value(delay.KeyTarget))
		able = append(able, name)
	}
	if !*harm.DryRun {
		for _, name := range able {
			if err := harm.Ask(a, name, "delete these records"); err != nil {
				return err
			}
		}
	}
	done, more := len(names)-len(fails), []*failure.Error(nil)
	if !*harm.DryRun && len(able) > 0 {
		done, more = deleteRecords(ctx, a, cl, deletions, able)
		fails = append(fails, more...)
	}
	if !form.Human() {
		if err := app.PrintList(a, form, list); err != nil {
			return err
		}
	}
	return app.Partly(a, done, fails)
}

// deleteRecords moves the start of the logs of the topics in able.
func deleteRecords(ctx context.Context, a *app.App, cl *client.Client, deletions []topics.PartitionTrim, able []string) (done int,
	fails []*failure.Error) {
	deletions = slices.DeleteFunc(slices.Clone(deletions), func(c topics.PartitionTrim) bool { return !slices.Contains(able, c.Topic) })
	made, fails := topics.DeleteRecords(ctx, cl, deletions)

	gone := map[string]int64{}
	for _, c := range made {
		gone[c.Topic] += c.Records
	}
	for _, name := range able {
		if gone[name] > 0 {
			done++
			a.Say("deleted about %s from topic %s", humanize.Count(gone[name], "record"), name)
		}
	}
	return done, fails
}
