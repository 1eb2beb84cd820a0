package group

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/humanize"
)

// history returns klamm group history.
func history(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "history NAME...", Short: "Show the last rebalances of groups, and their causes", Args: app.AtLeast("NAME"),
		Long:    "The coordinator remembers the last 20 rebalances of each group, until another broker takes over. Only Klamm keeps a history; Apache Kafka does not.",
		Example: "  klamm group history billing\n  klamm group history billing -o wide          # with the members\n  klamm group history billing -o json",
	}
	form := app.OutputFlag(c)
	c.ValidArgsFunction = a.CompleteGroups()
	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, names []string) error {
		var rows []groups.Rebalance
		var fails []*failure.Error
		found := 0
		for _, name := range names {
			list, err := groups.History(ctx, cl, name)
			if err != nil {
				fails = append(fails, failure.Wrap(err, "could not read the history of group %s", name))
				continue
			}
			if found++; len(list) == 0 {
				a.Say("group %s has not rebalanced since its coordinator started", name)
			}
			rows = append(rows, list...)
		}
		if len(rows) > 0 || !form.Human() {
			if err := app.PrintList(a, form, app.List[groups.Rebalance]{
				Items: rows,
				ID:    func(r groups.Rebalance) string { return fmt.Sprintf("%s@%d", r.Group, r.Epoch) },
				Columns: []app.Column[groups.Rebalance]{
					{Name: "group"}, {Name: "began"},
					{Name: "took", JSON: "took_seconds", Text: func(r groups.Rebalance) string { return humanize.Or(r.TookSeconds, "not over", humanize.Seconds) }}, {Name: "epoch"},
					{Name: "members", Text: func(r groups.Rebalance) string { return fmt.Sprintf("%d to %d", len(r.Before), len(r.After)) }},
					{Name: "causes", Text: func(r groups.Rebalance) string { return strings.Join(r.Causes, "; ") }},
					{Name: "before", Wide: true, Text: func(r groups.Rebalance) string { return seats(r.Before) }},
					{Name: "after", Wide: true, Text: func(r groups.Rebalance) string { return seats(r.After) }},
				},
			}); err != nil {
				return err
			}
		}
		return app.Partly(a, found, fails)
	})
	a.Watchable(c)
	return c
}

func seats(list []groups.Seat) string {
	texts := client.Map(list, func(s groups.Seat) string { return fmt.Sprintf("%s (%d)", s.Member, s.Partitions) })
	return humanize.OrDash(strings.Join(texts, ", "))
}
