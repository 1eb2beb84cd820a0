package backup

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/backups"
	"github.com/klamm/klamm/internal/client/humanize"
)

// create returns klamm backup create.
func create(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "create", Short: "Take a restore point, and wait until it is stored", Args: app.Exactly(),
		Example: "  klamm backup create\n  klamm backup create -o name     # for a script\n" +
			"  klamm backup create --full      # after verify has found damage",
		Long: `Take a restore point, which has everything that was committed before, and wait until it is stored.
It uploads only what the store lacks. The cluster also takes points by itself.

The command fails if the point is incomplete because partitions are offline, or if the cluster's attempts fail and
make no progress for 30 seconds. --timeout limits the whole command instead. It needs alter on the cluster.`,
	}
	form := app.OutputFlag(c)
	full := c.Flags().Bool("full", false, "upload all untiered records again, and share no object with earlier points")
	dry := app.DryRunFlag(c)

	c.RunE = func(c *cobra.Command, _ []string) error {
		return a.RunLong(c, func(ctx context.Context, cl *client.Client) error {
			if *dry {
				return foresee(ctx, a, cl, form)
			}

			progress := a.Progress("", 0)
			point, err := backups.Create(ctx, cl, backups.CreateOptions{Full: *full, Progress: progress.Show})
			progress.Done()
			if err != nil {
				return err
			}

			if err := app.PrintPages(a, form, 1, listOf([]backups.Point{point}), printCreated); err != nil {
				return err
			}
			if point.LeftOut > 0 {
				a.Say("it leaves out the records of %s; klamm backup list says which", humanize.Count(point.LeftOut, "topic"))
			}
			if f := point.Incompleteness(); f != nil {
				return f
			}
			return nil
		})
	}
	return c
}

func foresee(ctx context.Context, a *app.App, cl *client.Client, form *app.Form) error {
	if err := backups.CheckCreate(ctx, cl); err != nil {
		return err
	}

	a.Say("would take a restore point")
	if form.Human() {
		return nil
	}
	return app.PrintList(a, form, listOf([]backups.Point{}))
}

func printCreated(w io.Writer, p backups.Point) {
	fmt.Fprintf(w, "stored point %s: %s, %s, %s uploaded\n",
		p.Name, humanize.Count(p.Topics, "topic"), humanize.Bytes(p.Bytes), humanize.Bytes(p.Uploaded))
}
