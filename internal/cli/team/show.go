package team

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/teams"
)

// row is a team in the output.
type row = teams.Summary

// usage is one line of a team's page.
type usage struct {
	name        string
	used, limit *int64
	format      func(int64) string
}

func usages(r row) []usage {
	return []usage{
		{"produce", r.Produce, r.ProduceLimit, rateText},
		{"consume", r.Consume, r.ConsumeLimit, rateText},
		{"storage", r.Storage, r.StorageLimit, humanize.Bytes},
		{"partitions", &r.Partitions, r.PartitionsLimit, humanize.Number[int64]},
	}
}

func (u usage) usedText() string { return humanize.Or(u.used, "unknown", u.format) }

// table returns rows with a column for each usage.
func table(rows []row) app.List[row] {
	against := func(i int) func(row) string {
		return func(r row) string {
			u := usages(r)[i]
			return u.usedText() + humanize.Or(u.limit, "", func(n int64) string { return " of " + u.format(n) })
		}
	}
	retention := func(r row) string { return humanize.Or(r.Retention, "-", retentionText) }
	return app.List[row]{
		Items: rows,
		ID:    func(r row) string { return r.Team },
		Columns: []app.Column[row]{
			{Name: "team"},
			{Name: "produce", JSON: "produce_byte_rate", Text: against(0)},
			{Name: "consume", JSON: "consume_byte_rate", Text: against(1)},
			{Name: "storage", JSON: "storage_bytes", Text: against(2)},
			{Name: "partitions", Text: against(3)},
			{Name: "topics", Wide: true},
			{Name: "max_retention", JSON: "max_retention_ms", Wide: true, Text: retention},
			{Name: "min_replication_factor", Wide: true},
		},
	}
}

// list returns klamm team list.
func list(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "list", Short: "List teams, and what they use of their limits", Args: app.Exactly(),
		Example: "  klamm team list\n  klamm team list --watch\n  klamm team list -o json",
	}
	form := app.OutputFlag(c)
	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, _ []string) error {
		status, err := teams.Ask(ctx, cl)
		if err != nil {
			return err
		}
		rows := status.Summaries()
		return app.PrintFound(a, form, table(rows), nil, "no teams yet; create one with klamm team create NAME")
	})
	a.Watchable(c)
	return c
}

// describe returns klamm team describe.
func describe(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "describe NAME...", Short: "Show what teams use of each limit", Args: app.AtLeast("NAME"),
		ValidArgsFunction: complete(a),
		Long: "Show what teams use of each limit. Rates are averages over the last few seconds, for the whole cluster.\n" +
			"Each team may describe itself.",
		Example: "  klamm team describe payments\n  klamm team describe payments --watch\n  klamm team describe payments -o json",
	}
	form := app.OutputFlag(c)
	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, args []string) error {
		status, err := teams.Ask(ctx, cl)
		if err != nil {
			return err
		}

		var rows []row
		var fails []*failure.Error
		for _, name := range args {
			if d, f := status.Find(name); f != nil {
				fails = append(fails, f)
			} else {
				rows = append(rows, status.Summarize(d))
			}
		}
		return cmp.Or(app.PrintPages(a, form, len(args), table(rows), printPage), app.Partly(a, len(rows), fails))
	})
	a.Watchable(c)
	return c
}

// printPage writes the page for people.
func printPage(w io.Writer, r row) {
	fmt.Fprintf(w, "%s   %s with the prefix %s\n\n", r.Team, humanize.Count(r.Topics, "topic"), r.Prefix)

	t := app.NewTable(w)
	t.Row("RESOURCE", "USED", "LIMIT", "USE")
	for _, u := range usages(r) {
		percent := "-"
		if u.used != nil && u.limit != nil {
			percent = fmt.Sprintf("%.0f %%", 100*float64(*u.used)/float64(*u.limit))
		}
		t.Row(u.name, u.usedText(), humanize.Or(u.limit, noLimit, u.format), percent)
	}
	_ = t.Flush()

	var lines []string
	for _, group := range r.Groups {
		lines = append(lines, "The members of group "+group+" belong to the team.")
	}
	if r.Retention != nil {
		line := "Topics keep records for at most " + retentionText(*r.Retention)
		if r.Compaction {
			line += ", unless they are compacted"
		}
		lines = append(lines, line+".")
	}
	if r.Replicas != nil {
		lines = append(lines, fmt.Sprintf("Topics have at least %s.", humanize.Count(*r.Replicas, "replica")))
	}
	for i, line := range append(lines, r.Notes...) {
		if i == 0 {
			fmt.Fprintln(w)
		}
		fmt.Fprintln(w, line)
	}
}
