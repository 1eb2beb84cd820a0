// Package streams is klamm streams, which shows and resets stream processing applications.
package streams

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/applications"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/foundation/text"
)

// Noun returns klamm streams.
func Noun(a *app.App) *cobra.Command {
	return app.Noun("streams", "", "Inspect and reset stream processing applications, in Go or Java", `  klamm streams list
  klamm streams describe wordcount
  klamm streams reset wordcount              # start again from the beginning of the input`,
		list(a), describe(a), reset(a), acceptFailover(a))
}

func list(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "list", Short: "List applications", Args: app.Exactly(),
		Example: "  klamm streams list\n  klamm streams list --watch\n  klamm streams list -o json",
	}
	form := app.OutputFlag(c)
	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, _ []string) error {
		all, fails, err := applications.List(ctx, cl, groups.WithOffsets)
		if err != nil {
			return err
		}
		return app.PrintFound(a, form, listOf(all), fails, "no applications yet")
	})
	a.Watchable(c)
	return c
}

func listOf(all []applications.Application) app.List[applications.Application] {
	return app.List[applications.Application]{Items: all, Columns: []app.Column[applications.Application]{
		{Name: "application", JSON: "group"}, {Name: "state"}, {Name: "type"},
		{Name: "members", Text: func(a applications.Application) string { return fmt.Sprint(len(a.Members)) }},
		{Name: "internal_topics", Text: func(a applications.Application) string { return fmt.Sprint(len(a.InternalTopics)) }},
		{Name: "lag"},
		{Name: "query", Sparse: true, Text: func(a applications.Application) string { return a.Query }},
	}}
}

func describe(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "describe NAME...", Short: "Show the members, the lag and the internal topics of applications", Args: app.AtLeast("NAME"),
		Example:           "  klamm streams describe wordcount\n  klamm streams describe wordcount -o json",
		ValidArgsFunction: a.CompleteGroups(),
	}
	form := app.OutputFlag(c)
	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, ids []string) error {
		found, fails, err := applications.Describe(ctx, cl, ids, groups.WithOffsets)
		if err != nil {
			return err
		}
		if len(found) > 0 {
			if err := app.PrintPages(a, form, len(ids), listOf(found), printPage); err != nil {
				return err
			}
		}
		return app.Partly(a, len(found), fails)
	})
	a.Watchable(c)
	return c
}

func printPage(w io.Writer, a applications.Application) {
	fmt.Fprintf(w, "%s   %s, %s group, %s, lag %s\n",
		text.Visible(a.Group), a.State, a.Type, humanize.Count(len(a.Members), "member"), humanize.Count(a.Lag, "record"))
	printTable(w, a.Members, []app.Column[groups.Member]{
		{Name: "client_id"}, {Name: "host"}, {Name: "partitions"},
		{Name: "active_tasks", Sparse: true, Text: func(m groups.Member) string { return strings.Join(client.Deref(m.Tasks).Active, " ") }},
		{Name: "standby_tasks", Sparse: true, Text: func(m groups.Member) string { return strings.Join(client.Deref(m.Tasks).Standby, " ") }},
	})
	printTable(w, groups.LagOf(a.Description).Topics, []app.Column[groups.TopicLag]{{Name: "input", JSON: "topic"}, {Name: "lag"}})
	printTable(w, a.Clocks, []app.Column[applications.Clock]{
		{Name: "clock", JSON: "name"}, {Name: "slowest_time"}, {Name: "fastest_time"}, {Name: "late_records"},
	})
	printTable(w, a.InternalTopics, []app.Column[applications.Topic]{{Name: "internal_topic", JSON: "topic"}, {Name: "kind"}, {Name: "partitions"}})
}

func printTable[T any](w io.Writer, items []T, columns []app.Column[T]) {
	if len(items) > 0 {
		fmt.Fprintln(w)
		_ = app.PrintTable(w, false, items, columns) // PrintPages reports a writer that fails
	}
}

func reset(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "reset NAME", Short: "Delete the state and the offsets of an application", Args: app.Exactly("NAME"),
		Long: `Delete the internal topics and the offsets of an application that is stopped, so that it processes its input
from the beginning. Its output topics stay as they are. A Go application notices that its local state is
outdated; for a Java application, delete its state directory or call cleanUp.`,
		Example:           "  klamm streams reset wordcount              # asks for confirmation\n  klamm streams reset wordcount --dry-run",
		ValidArgsFunction: a.CompleteGroups(),
	}
	harm := app.HarmFlags(c)
	_ = c.RegisterFlagCompletionFunc("confirm", a.CompleteGroups())
	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, ids []string) error {
		found, fails, err := applications.Describe(ctx, cl, ids, groups.WithOffsets)
		if err != nil {
			return err
		}
		if len(found) == 0 {
			return app.Partly(a, 0, fails)
		}
		doomed := found[0]
		if len(doomed.Members) > 0 {
			return doomed.Busy("reset")
		}
		if why := resetLoss(ctx, cl, a.SQLServer(), doomed); why != "" {
			return &failure.Error{Code: failure.CodeRefused, What: doomed.Group + " was not reset", Why: why}
		}

		for _, t := range doomed.InternalTopics {
			a.Say("%s delete topic %s", harm.Will(), t.Topic)
		}
		a.Say("%s delete group %s, with its offsets in %s", harm.Will(), doomed.Group, humanize.Count(len(doomed.Offsets), "partition"))
		if *harm.DryRun {
			return nil
		}
		if err := harm.Ask(a, doomed.Group, "reset it"); err != nil {
			return err
		}
		if err := applications.Reset(ctx, cl, doomed); err != nil {
			return err
		}
		a.Say("reset application %s", doomed.Group)
		return nil
	})
	return c
}

// resetLoss says why the SQL query that runs as an application must not be reset, or returns "". The SQL server is usually
// stopped for a reset, so one that does not answer is no obstacle.
func resetLoss(ctx context.Context, cl *client.Client, sqlServer string, doomed applications.Application) string {
	if doomed.Query == "" || sqlServer == "" {
		return ""
	}

	queries, _ := health.ListQueries(ctx, cl.Config.HTTPClient(), sqlServer)
	for _, query := range queries {
		if query.Group == doomed.Group {
			return query.ResetLoss()
		}
	}
	return ""
}
