package backup

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/planning"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/backups"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/protocol/points"
)

// remove returns klamm backup delete.
func remove(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "delete POINT...", Short: "Delete restore points before they expire", Args: app.AtLeast("POINT"),
		Example: `  klamm backup delete 20260131-150405.000      # asks for confirmation
  klamm backup delete 20260131-150405.000 --dry-run
  klamm backup delete 20260131-150405.000 20260131-150505.000 -y`,
		Long: `Delete restore points of this cluster. Objects that other points or tiered topics need stay in the store.
It needs alter on the cluster.`,
		ValidArgsFunction: planning.CompletePoints(a, new("")),
	}
	harm := app.HarmFlags(c)
	_ = c.RegisterFlagCompletionFunc("confirm", c.ValidArgsFunction)

	c.RunE = func(c *cobra.Command, args []string) error {
		choices, err := parsePoints(c, args)
		if err != nil {
			return err
		}

		// Not Run, because its time limit would include the question.
		return a.RunLong(c, func(ctx context.Context, cl *client.Client) error {
			return deletePoints(ctx, a, cl, harm, choices)
		})
	}
	return c
}

func deletePoints(ctx context.Context, a *app.App, cl *client.Client, harm *app.Harm, choices []points.Choice) error {
	listing, err := backups.List(ctx, cl, "")
	if err != nil {
		return err
	}

	chosen, fails := findPoints(listing, choices)
	found := idsOf(chosen)
	for _, id := range found {
		if listing.IsPinned(id) {
			a.Say("%s delete point %s, which was created to be kept", harm.Will(), id)
		} else {
			a.Say("%s delete point %s", harm.Will(), id)
		}
	}

	isKept := func(p backups.Point) bool { return !slices.Contains(found, p.ID) }
	if len(found) > 0 && !slices.ContainsFunc(listing.Complete(), isKept) {
		a.Say("no complete point %s be left until the cluster takes the next one", harm.Will())
	}
	if *harm.DryRun || len(found) == 0 {
		return app.Partly(a, len(found), fails)
	}

	if f := harm.AskAll(a, client.Map(chosen, foundPoint.word), "delete this point"); f != nil {
		return f
	}
	if err := backups.Delete(ctx, cl, found); err != nil {
		return err
	}

	a.Say("deleted %s", humanize.Count(len(found), "point"))
	return app.Partly(a, len(found), fails)
}
