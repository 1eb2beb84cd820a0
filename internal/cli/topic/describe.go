package topic

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/impact"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/client/topics"
)

// describe returns klamm topic describe.
func describe(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "describe NAME...", Short: "Show the health and details of topics", Args: app.AtLeast("NAME"),
		Example: `  klamm topic describe orders
  klamm topic describe orders --watch
  klamm topic describe orders --rate 5s      # measure records/s and bytes/s for 5 seconds
  klamm topic describe 'shop-*' -o json`,
	}
	form := app.OutputFlag(c)
	noGroups := c.Flags().Bool("no-groups", false, "leave out the consumer groups")
	rate := app.DurationFlag(c, "rate", 0, "measure the rates for this time (default: use the timestamps of the last minute)")
	c.ValidArgsFunction = a.CompleteTopics()
	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, args []string) error {
		details, fails, err := topics.Find(ctx, cl, args)
		if err != nil {
			return err
		}
		pages := impact.WithJobs(ctx, cl, a.SQLServer(), topics.Describe(ctx, cl, details, a.Time(), *rate, !*noGroups))
		return cmp.Or(app.PrintPages(a, form, asked(args), app.List[impact.Topic]{
			Items: pages,
			Columns: []app.Column[impact.Topic]{
				{Name: "name"},
				{Name: "partitions", Text: func(p impact.Topic) string { return fmt.Sprint(len(p.Partitions)) }},
				{Name: "records"}, {Name: "bytes"}, {Name: "health"},
			},
		}, func(w io.Writer, p impact.Topic) { printPage(p, w, a.Time(), form.Wide()) }), app.Partly(a, len(pages), fails))
	})
	a.Watchable(c)
	return c
}

// asked returns the number of topics that the arguments name. A pattern counts as several, even if it matches only one.
func asked(args []string) int {
	if slices.ContainsFunc(args, topics.IsPattern) {
		return len(args) + 1
	}
	return len(args)
}

// printPage writes the page for people.
func printPage(p impact.Topic, w io.Writer, now time.Time, wide bool) {
	fmt.Fprintf(w, "%s   %s, about %s", p.Name, humanize.Count(len(p.Partitions), "partition"), humanize.Count(p.Records, "record"))
	if len(p.Unread) > 0 {
		fmt.Fprintf(w, " outside %s", humanize.Numbered("partition", p.Unread))
	}
	if p.Tiers != nil {
		fmt.Fprintf(w, ", %s", bothTiers(p.Tiers.LocalBytes, p.Tiers.RemoteBytes))
	} else if p.Bytes >= 0 {
		fmt.Fprintf(w, ", %s", humanize.Bytes(p.Bytes))
	}
	if p.RecordRate != nil {
		fmt.Fprintf(w, ", %s", humanize.Rate(p.RecordRate))
		if p.ByteRate != nil {
			fmt.Fprintf(w, " and %s/s", humanize.Bytes(int64(*p.ByteRate)))
		}
		fmt.Fprintf(w, " %s", p.Window)
	}
	fmt.Fprintf(w, "\n%s\n", p.Health)
	if p.LastRecord != nil {
		fmt.Fprintf(w, "last record %s, %s\n", *p.LastRecord, humanize.Ago(now.Sub(time.UnixMilli(p.LastTimestamp))))
	}
	if p.Compaction != nil {
		fmt.Fprintln(w, p.Compaction.Text(p.Bytes, now))
	}
	for _, n := range p.Notes {
		fmt.Fprintln(w, n)
	}
	fmt.Fprintln(w)
	printPartitions(p.Description, w, wide)
	printTiers(p.Tiers, w, now)
	if p.Configs != nil {
		printConfigs(p.Description, w)
	}
	if len(p.Jobs) > 0 {
		fmt.Fprintln(w)
		_ = app.PrintTable(w, wide, p.Jobs, []app.Column[impact.Use]{
			{Name: "job", JSON: "title"}, {Name: "role"}, {Name: "state"},
		})
	}
	if len(p.Groups) > 0 {
		fmt.Fprintln(w)
		_ = app.PrintTable(w, wide, p.Groups, []app.Column[topics.GroupLag]{
			{Name: "group"}, {Name: "state"}, {Name: "lag"}, {Name: "note", Sparse: true},
		})
	}
	fmt.Fprintf(w, "\nMore: klamm topic config %s --all", p.Name)
	if len(p.Groups) > 0 {
		fmt.Fprintf(w, "   klamm group describe %s", p.Groups[0].Group)
	}
	if p.Records > 0 {
		fmt.Fprintf(w, "   klamm consume %s -o start -n 10", p.Name)
	}
	fmt.Fprintln(w)
}

// printPartitions prints a row for each partition.
func printPartitions(p topics.Description, w io.Writer, wide bool) {
	_ = app.PrintTable(w, wide, p.Partitions, []app.Column[topics.Partition]{
		{Name: "partition"}, {Name: "leader"}, {Name: "replicas"}, {Name: "in_sync", JSON: "isr"}, {Name: "start", JSON: "start_offset"}, {Name: "end", JSON: "end_offset"},
		{Name: "size", Text: func(i topics.Partition) string {
			if i.Bytes < 0 {
				return "-"
			}
			return humanize.Bytes(i.Bytes)
		}},
		{Name: "rate", Text: func(i topics.Partition) string { return humanize.Rate(i.RecordRate) }}, {Name: "last_record", JSON: "last_record_time"},
		{Name: "epoch", JSON: "leader_epoch", Wide: true},
	})
}

// printConfigs prints a row for each key that differs from the default.
func printConfigs(p topics.Description, w io.Writer) {
	if len(p.Configs) == 0 {
		fmt.Fprintln(w, "\nConfiguration: defaults")
		return
	}
	fmt.Fprintln(w)
	_ = app.PrintTable(w, false, p.Configs, []app.Column[topics.Setting]{
		{Name: "configuration", JSON: "key"}, {Name: "value", Text: func(c topics.Setting) string { return settings.ValueText(c.Value, false) }},
		{Name: "source", Text: func(c topics.Setting) string { return c.From }},
	})
}
