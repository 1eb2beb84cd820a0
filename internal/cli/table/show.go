package table

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/reports"
	"github.com/klamm/klamm/internal/service/connect/herder"
	"github.com/klamm/klamm/internal/service/tables"
)

// shownTopics limits the topics in a cell.
const shownTopics = 3

func list(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "list", Short: "List the tables with their states, rows and lag", Args: app.Exactly(),
		Example: "  klamm table list\n  klamm table list -o json",
	}
	form := app.OutputFlag(c)
	app.WorkerFlag(c)

	c.RunE = func(c *cobra.Command, _ []string) error {
		w, err := newWorker(a, c)
		if err != nil {
			return err
		}
		all, err := w.Tables(c.Context())
		if err != nil {
			return err
		}

		l := app.List[herder.TableInfo]{Items: all, Columns: columns(a, func(t herder.TableInfo) herder.TableInfo { return t })}
		return app.PrintFound(a, form, l, nil, "no tables yet; klamm table create TOPIC adds one")
	}
	a.Watchable(c)
	return c
}

func columns[T any](a *app.App, info func(T) herder.TableInfo) []app.Column[T] {
	stored := func(text func(*herder.StoredTable) string) func(T) string {
		return func(item T) string {
			if s := info(item).Stored; s != nil {
				return text(s)
			}
			return humanize.OrDash("")
		}
	}

	return []app.Column[T]{
		{Name: "name"},
		{Name: "topics", Text: func(item T) string { return someOf(info(item).Topics) }},
		{Name: "state"},
		{Name: "rows", Text: stored(func(s *herder.StoredTable) string { return strconv.FormatInt(s.Rows, 10) })},
		{Name: "size", Text: stored(func(s *herder.StoredTable) string { return humanize.Bytes(s.Bytes) })},
		{Name: "lag"},
		{Name: "committed", Text: stored(func(s *herder.StoredTable) string { return ago(a, s.Committed) })},
		{Name: "connector", Wide: true},
		{Name: "location", Wide: true, Text: stored(func(s *herder.StoredTable) string { return s.Location })},
		{Name: "problem", Sparse: true, Text: func(item T) string {
			line, _, _ := strings.Cut(cmp.Or(info(item).Error, info(item).Unknown), "\n")
			return humanize.OrDash(line)
		}},
	}
}

func describe(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "describe TABLE", Short: "Show a table's state, files, lag and columns, and the lines that read it",
		Args: app.Exactly("TABLE"),
		Long: `Show a table's state, files, lag and columns, and the lines that read it with DuckDB, PyIceberg and Spark.
TABLE is its name, with or without the namespace, or its topic. The exit code is 6 if its connector has failed.`,
		Example: "  klamm table describe orders\n  klamm table describe shop.orders -o json",
	}
	form := app.OutputFlag(c)

	withTable(a, c, func(ctx context.Context, t target) error {
		info, err := t.worker.Table(ctx, t.TableRef)
		if err != nil {
			return err
		}

		l := app.List[tables.Description]{
			Items:   []tables.Description{tables.Describe(info, t.worker.URL)},
			Columns: columns(a, func(d tables.Description) herder.TableInfo { return d.TableInfo }),
		}
		err = app.PrintPages(a, form, 1, l, func(w io.Writer, d tables.Description) { printPage(a, w, d, form) })
		if err == nil && info.State == reports.Failed && !c.Flags().Changed("watch") {
			return app.Said(app.ExitUnhealthy)
		}
		return err
	})
	a.Watchable(c)
	return c
}

func printPage(a *app.App, w io.Writer, d tables.Description, form *app.Form) {
	fact := func(name, value string) {
		if value != "" {
			fmt.Fprintf(w, "%-12s%s\n", name, strings.ReplaceAll(value, "\n", "\n"+strings.Repeat(" ", 12)))
		}
	}

	state := string(d.State)
	if d.State == herder.TableWaiting {
		state = "waits for its first record"
	}

	fact("Table", d.Name)
	fact("Topics", someOf(d.Topics))
	fact("Connector", d.Connector)
	fact("State", state)
	fact("Error", d.Error)
	fact("Warnings", strings.Join(d.Warnings, "\n"))
	fact("Lag", humanize.Or(d.Lag, "unknown", func(lag int64) string { return humanize.Count(lag, "record") }))
	fact("Unknown", d.Unknown)

	if s := d.Stored; s != nil {
		fact("Rows", strconv.FormatInt(s.Rows, 10))
		fact("Files", fmt.Sprintf("%s and %s, %s",
			humanize.Count(s.DataFiles, "data file"), humanize.Count(s.DeleteFiles, "delete file"), humanize.Bytes(s.Bytes)))
		fact("Committed", ago(a, s.Committed)+", "+humanize.Count(s.Snapshots, "snapshot"))
		fact("Key", cmp.Or(strings.Join(s.Key, ", "), "none, each record is appended"))
		fact("Partitions", strings.Join(s.PartitionBy, ", "))
		fact("Location", s.Location)
		fact("Catalog", s.CatalogURI)

		fmt.Fprintln(w)
		_ = app.PrintTable(w, false, s.Columns, []app.Column[herder.TableColumn]{{Name: "column", JSON: "name"}, {Name: "type"}})
	}

	if form.Wide() && len(d.Partitions) > 0 {
		fmt.Fprintln(w)
		_ = app.PrintTable(w, true, d.Partitions, []app.Column[herder.TablePartition]{
			{Name: "topic"}, {Name: "partition"}, {Name: "next"}, {Name: "end"}, {Name: "lag"},
		})
	}

	for _, r := range d.Readers {
		fmt.Fprintf(w, "\n%s, by %s:\n%s\n", r.Program, r.Via, r.Text)
	}
}

func someOf(topics []string) string {
	if len(topics) <= shownTopics {
		return strings.Join(topics, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(topics[:shownTopics], ", "), len(topics)-shownTopics)
}

func ago(a *app.App, t time.Time) string {
	if t.IsZero() {
		return "never"
	}
	return humanize.Ago(a.Time().Sub(t))
}
