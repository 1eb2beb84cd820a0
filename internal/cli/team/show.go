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
	"github.com/klamm/klamm/internal/security/team"
)

// row is a team in the output. A limit is nil if there is none, and a usage if the controller does not know it.
type row struct {
	Team            string   `json:"team"`
	Prefix          string   `json:"prefix"`
	Topics          int64    `json:"topics"`
	Produce         *int64   `json:"produce_byte_rate"`
	ProduceLimit    *int64   `json:"produce_byte_rate_limit"`
	Consume         *int64   `json:"consume_byte_rate"`
	ConsumeLimit    *int64   `json:"consume_byte_rate_limit"`
	Storage         *int64   `json:"storage_bytes"`
	StorageLimit    *int64   `json:"storage_bytes_limit"`
	Partitions      int64    `json:"partitions"`
	PartitionsLimit *int64   `json:"partitions_limit"`
	Retention       *int64   `json:"max_retention_ms"`
	Compaction      bool     `json:"allow_compaction"`
	Replicas        *int64   `json:"min_replication_factor"`
	Notes           []string `json:"notes"`
}

// newRow describes a team of a cluster, which may be nil.
func newRow(d team.Description, cluster *team.Cluster) row {
	set := func(n int64) *int64 {
		if n == 0 {
			return nil
		}
		return &n
	}
	return row{
		Team:            d.Name,
		Prefix:          d.Prefix,
		Topics:          d.Usage.Topics,
		Produce:         d.Usage.Produce,
		ProduceLimit:    set(d.Limits.Produce),
		Consume:         d.Usage.Consume,
		ConsumeLimit:    set(d.Limits.Consume),
		Storage:         d.Usage.Storage,
		StorageLimit:    set(d.Limits.Storage),
		Partitions:      d.Usage.Partitions,
		PartitionsLimit: set(d.Limits.Partitions),
		Retention:       set(d.Limits.Retention),
		Compaction:      d.Limits.Compaction,
		Replicas:        set(d.Limits.Replicas),
		Notes:           notes(d, cluster),
	}
}

// notes says which limits a team has reached or breaks, and why figures are missing.
func notes(d team.Description, cluster *team.Cluster) []string {
	list := []string{}
	if cluster != nil && !cluster.Authorizer {
		list = append(list, "The cluster has no authorizer, so nothing keeps the team to its prefix, or others out of it.")
	}

	switch {
	case d.Usage.Produce == nil:
		list = append(list, "The controller does not answer, so the rates and the storage are unknown. The brokers keep "+
			"their last shares.")
	case d.Usage.Storage == nil:
		list = append(list, "The storage is unknown until the brokers have reported all partitions, which takes a few seconds.")
	case d.Limits.Storage > 0 && *d.Usage.Storage >= d.Limits.Storage:
		list = append(list, "The storage limit is reached, so the team's topics take no more records. The team can still "+
			"read and delete.")
	}
	if d.Limits.Partitions > 0 && d.Usage.Partitions >= d.Limits.Partitions {
		list = append(list, "The partition limit is reached, so the team can create no more topics or partitions.")
	}

	list = append(list, d.Breaches...)
	if more := d.BreachCount - len(d.Breaches); more > 0 {
		list = append(list, fmt.Sprintf("%s of topics also break a limit.", humanize.Count(more, "more setting")))
	}
	return list
}

// usage is one line of a team's page.
type usage struct {
	name        string
	used, limit *int64
	format      func(int64) string
}

func (r row) usages() []usage {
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
			u := r.usages()[i]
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
		rows := client.Map(status.Teams, func(d team.Description) row { return newRow(d, status.Cluster) })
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
				rows = append(rows, newRow(d, status.Cluster))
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
	for _, u := range r.usages() {
		percent := "-"
		if u.used != nil && u.limit != nil {
			percent = fmt.Sprintf("%.0f %%", 100*float64(*u.used)/float64(*u.limit))
		}
		t.Row(u.name, u.usedText(), humanize.Or(u.limit, noLimit, u.format), percent)
	}
	_ = t.Flush()

	var lines []string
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
