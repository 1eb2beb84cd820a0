// Package explain is klamm explain, which says in a sentence why a partition, group, transaction or query does not move, and what
// to do.
package explain

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/explain"
	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/foundation/text"
)

// Command returns klamm explain.
func Command(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "explain [partition|group|txn|query] NAME",
		Short: "Say why a partition, group, transaction or query does not move, and what to do",
		Long: "Say why a partition, group, transaction or query does not move, and what to do: who holds up the readers of\n" +
			"committed records, which member reads nothing, who holds the records of a share group, which task nobody runs,\n" +
			"which replica lags, why there is no leader, why a SQL query has failed or what it waits for.\n\n" +
			"NAME is a topic, a partition such as orders:3, a group of any type, a transactional id or the id of a query.\n" +
			"Without the word before it, whatever has that name is explained. The exit code is 6 if something is stuck.\n" +
			"For a query, it asks the SQL server in KLAMM_SQL_SERVER, or that of a node on this machine.",
		Example: "  klamm explain orders:3\n  klamm explain group billing\n  klamm explain txn payments-1\n" +
			"  klamm explain CTAS_TOTALS_3\n  klamm explain orders -o json",
	}
	form := app.OutputFlag(c)
	c.Args = func(c *cobra.Command, args []string) error {
		switch {
		case len(args) == 0:
			return app.Usage(c, "NAME is missing")
		case len(args) > 2:
			return app.Usage(c, "unexpected argument %q", args[2])
		case len(args) == 2 && !slices.Contains(explain.Kinds, args[0]):
			return app.Usage(c, "%s is not a kind of thing; it must be partition, group, txn or query", args[0])
		}
		return nil
	}
	c.ValidArgsFunction = complete(a)
	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, args []string) error {
		kind, name := "", args[len(args)-1]
		if len(args) == 2 {
			kind = args[0]
		}

		known, err := a.Environment()
		if err != nil {
			return err
		}

		causes, err := explain.NameWithServer(ctx, cl, strings.TrimRight(known.SQL, "/"), kind, name)
		if err != nil {
			return err
		}
		if err := app.PrintPages(a, form, 0, app.List[explain.Cause]{
			Items: causes, ID: func(k explain.Cause) string { return k.Name },
			Columns: []app.Column[explain.Cause]{{Name: "kind"}, {Name: "name"}, {Name: "state"}, {Name: "why"}, {Name: "try"}},
		}, printCause); err != nil {
			return err
		}
		if slices.ContainsFunc(causes, func(k explain.Cause) bool { return k.State == explain.Stuck }) {
			return app.Said(app.ExitUnhealthy)
		}
		return nil
	})
	a.Watchable(c)
	return c
}

// complete completes the kind, and names of that kind.
func complete(a *app.App) app.Completion {
	return func(c *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
		of := map[string]app.Completion{"partition": a.CompleteTopics(), "group": a.CompleteGroups(), "txn": a.CompleteTransactions()}
		if len(args) == 1 && of[args[0]] != nil {
			return of[args[0]](c, nil, begun)
		}
		if len(args) > 0 {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		words, directive := a.CompleteTopics()(c, nil, begun)
		for _, k := range explain.Kinds {
			if strings.HasPrefix(k, begun) {
				words = append(words, k)
			}
		}
		return words, directive
	}
}

// printCause prints a cause for people.
func printCause(w io.Writer, k explain.Cause) {
	fmt.Fprintf(w, "%s %s\n  %s\n", k.Kind, text.Visible(k.Name), text.Visible(k.Why))
	if k.Try != "" {
		fmt.Fprintf(w, "  try: %s\n", health.VisibleCommand(k.Try))
	}
}
