package group

import (
	"cmp"
	"context"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/humanize"
)

// lag returns klamm group lag.
func lag(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "lag [NAME...]", Short: "Show how far groups are behind, in records and in time", Args: cobra.ArbitraryArgs,
		Long:    "Show how far groups are behind, in records and in time. The lag in time is the age of the oldest\nrecord that the group has not read. Without NAME, it shows all groups.",
		Example: "  klamm group lag\n  klamm group lag billing\n  klamm group lag billing -o wide              # by partition\n  klamm group lag billing -o json",
	}
	form := app.OutputFlag(c)
	c.ValidArgsFunction = a.CompleteGroups()
	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, names []string) error {
		pages, fails, err := groups.DescribeAll(ctx, cl, names, groups.WithTimes)
		if err != nil {
			return err
		}
		items := client.Map(pages, func(p groups.Description) groups.Lag { return groups.LagOf(p) })
		if form.Human() {
			if len(items) == 0 && len(fails) == 0 {
				a.Say("no groups yet; create one with klamm consume TOPIC -g NAME")
			}
			printBehind(a, items, form.Wide())
			return app.Partly(a, len(pages), fails)
		}
		return cmp.Or(app.PrintPages(a, form, len(names), app.List[groups.Lag]{
			Items: items,
			Columns: []app.Column[groups.Lag]{
				{Name: "group"}, {Name: "state"}, {Name: "members"}, {Name: "lag"}, {Name: "lag_seconds"},
			},
		}, nil), app.Partly(a, len(pages), fails))
	})
	a.Watchable(c)
	return c
}

// printBehind prints a row for each topic of each group, or for each partition. It makes the cells itself, because there may be a
// million rows, and app.PrintTable would convert each to JSON and back.
func printBehind(a *app.App, items []groups.Lag, wide bool) {
	if len(items) == 0 {
		return
	}

	rows := [][]string{{"GROUP", "STATE", "TOPIC", "PARTITIONS", "LAG", "BEHIND", "NOTE"}}
	if wide {
		rows[0] = slices.Replace(rows[0], 3, 4, "PARTITION", "COMMITTED", "END")
	}

	hasNotes := false
	add := func(g *groups.Lag, o groups.Offset, partitions int) {
		row := append(make([]string, 0, len(rows[0])), humanize.OrDash(g.Group), humanize.OrDash(g.State), humanize.OrDash(o.Topic))
		if wide {
			row = append(row, humanize.Offset(int64(o.Partition)), humanize.Offset(o.Committed), humanize.Offset(o.End))
		} else {
			row = append(row, strconv.Itoa(partitions))
		}

		rows = append(rows, append(row, humanize.Offset(o.Lag), secondsText(o.LagSeconds), humanize.OrDash(o.Note)))
		hasNotes = hasNotes || o.Note != ""
	}

	for i := range items {
		g := &items[i]
		if len(g.Topics) == 0 {
			add(g, groups.Offset{Partition: -1, Committed: -1, End: -1, Lag: -1}, 0)
		}

		for _, t := range g.Topics {
			if !wide {
				add(g, sumOf(t), len(t.Partitions))
				continue
			}
			for _, o := range t.Partitions {
				add(g, o, 1)
			}
		}
	}

	table := app.NewTable(a.Out)
	for _, row := range rows {
		if !hasNotes {
			row = row[:len(row)-1]
		}
		table.Row(row...)
	}
	_ = table.Flush()
}

// sumOf returns the lag of a topic like that of a partition.
func sumOf(t groups.TopicLag) groups.Offset {
	sum := groups.Offset{Topic: t.Topic, Lag: t.Lag, LagSeconds: t.LagSeconds}
	if note := t.Note(); note != "" {
		sum.Note = note + "; see -o wide"
	}

	return sum
}
