package group

import (
	"cmp"
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/groups"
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

// lagRow is a row for people: a topic or a partition of a group.
type lagRow struct {
	Group      string `json:"group"`
	State      string `json:"state"`
	Partitions int    `json:"partitions"` // of the topic
	groups.Offset
}

// printBehind prints a row for each topic of each group, or for each partition.
func printBehind(a *app.App, items []groups.Lag, wide bool) {
	var rows []lagRow
	for _, b := range items {
		if len(b.Topics) == 0 {
			rows = append(rows, lagRow{b.Group, b.State, 0, groups.Offset{Partition: -1, Committed: -1, End: -1, Lag: -1}})
		}
		for _, t := range b.Topics {
			for _, o := range t.Partitions {
				if wide {
					rows = append(rows, lagRow{b.Group, b.State, 1, o})
				}
			}
			if !wide {
				sum := groups.Offset{Topic: t.Topic, Lag: t.Lag, LagSeconds: t.LagSeconds}
				if note := t.Note(); note != "" {
					sum.Note = note + "; see -o wide"
				}
				rows = append(rows, lagRow{b.Group, b.State, len(t.Partitions), sum})
			}
		}
	}
	if len(rows) == 0 {
		return
	}
	columns := []app.Column[lagRow]{
		{Name: "group"}, {Name: "state"}, {Name: "topic"}, {Name: "partitions"}, {Name: "lag"},
		{Name: "behind", Text: func(r lagRow) string { return secondsText(r.LagSeconds) }}, {Name: "note", Sparse: true},
	}
	if wide {
		columns = slices.Replace(columns, 3, 4, []app.Column[lagRow]{{Name: "partition"}, {Name: "committed", JSON: "committed_offset"}, {Name: "end", JSON: "end_offset"}}...)
	}
	_ = app.PrintTable(a.Out, wide, rows, columns)
}
