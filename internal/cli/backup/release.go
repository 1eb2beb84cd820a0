package backup

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/planning"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/backups"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/protocol/points"
)

// release returns klamm backup release.
func release(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "release POINT...", Short: "Let named restore points expire like any other", Args: app.AtLeast("POINT"),
		Example: "  klamm backup release before-upgrade      # asks for confirmation\n  klamm backup release before-upgrade -y",
		Long: `Undo --name and --keep of klamm backup create. A point that is older than klamm.backup.retention.ms is then
deleted, unless the schedule keeps it. It needs alter on the cluster.`,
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
			return releasePoints(ctx, a, cl, harm, choices)
		})
	}
	return c
}

func releasePoints(ctx context.Context, a *app.App, cl *client.Client, harm *app.Harm, choices []points.Choice) error {
	listing, err := backups.List(ctx, cl, "")
	if err != nil {
		return err
	}

	existing, fails := findPoints(listing, choices)
	var found []foundPoint
	for _, p := range existing {
		if !listing.IsPinned(p.id) {
			what := fmt.Sprintf("point %s was not created with --name or --keep", p.id)
			fails = append(fails, &failure.Error{Code: failure.CodeNotFound, What: what, Try: "klamm backup delete deletes it"})
			continue
		}

		found = append(found, p)
		a.Say("%s release point %s, which is deleted once it is older than %s", harm.Will(), p.id, points.KeyRetention)
	}
	if *harm.DryRun || len(found) == 0 {
		return app.Partly(a, len(found), fails)
	}

	if f := harm.AskAll(a, client.Map(found, foundPoint.word), "release this point"); f != nil {
		return f
	}
	if err := backups.Release(ctx, cl, idsOf(found)); err != nil {
		return err
	}

	a.Say("released %s", humanize.Count(len(found), "point"))
	return app.Partly(a, len(found), fails)
}
