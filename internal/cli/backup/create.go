package backup

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/backups"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/protocol/points"
)

// create returns klamm backup create.
func create(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "create", Short: "Take a restore point, and wait until it is stored", Args: app.Exactly(),
		Example: "  klamm backup create\n  klamm backup create -o name     # for a script\n" +
			"  klamm backup create --name before-upgrade --keep 90d\n" +
			"  klamm backup create --full      # after verify has found damage",
		Long: `Take a restore point, which has everything that was committed before, and wait until it is stored.
It uploads only what the store lacks. The cluster also takes points by itself.

With --name, other commands accept that name for the point, and it is kept until klamm backup release. With --keep,
it is kept for that long instead.

The command fails if the point is incomplete because partitions are offline, or if the cluster's attempts fail and
make no progress for 30 seconds. --timeout limits the whole command instead. It needs alter on the cluster.`,
	}
	form := app.OutputFlag(c)
	full := c.Flags().Bool("full", false, "upload all untiered records again, and share no object with earlier points")
	name := c.Flags().String("name", "", "give the point this `NAME`, and keep it")
	keep := c.Flags().String("keep", "", "keep the point for this `DURATION`, such as 90d")
	_ = c.RegisterFlagCompletionFunc("name", cobra.NoFileCompletions)
	_ = c.RegisterFlagCompletionFunc("keep", cobra.NoFileCompletions)
	dry := app.DryRunFlag(c)

	c.RunE = func(c *cobra.Command, _ []string) error {
		pin, err := parsePin(c, *name, *keep)
		if err != nil {
			return err
		}

		return a.RunLong(c, func(ctx context.Context, cl *client.Client) error {
			if *dry {
				return foresee(ctx, a, cl, form, pin)
			}

			progress := a.Progress("", 0)
			point, err := backups.Create(ctx, cl, backups.CreateOptions{Full: *full, Pin: pin, Progress: progress.Show})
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
				if pin != nil {
					f.What += ", so it has no name and is not kept"
				}
				return f
			}
			return nil
		})
	}
	return c
}

// parsePin reads --name and --keep. It returns nil without them.
func parsePin(c *cobra.Command, name, keep string) (*points.PinQuery, error) {
	hasName, hasKeep := c.Flags().Changed("name"), c.Flags().Changed("keep")
	if !hasName && !hasKeep {
		return nil, nil
	}
	if err := points.CheckName(name); hasName && err != nil {
		return nil, app.Usage(c, "--name: %v", err)
	}

	pin := &points.PinQuery{Name: name}
	if hasKeep {
		duration, err := humanize.ParseDuration(keep)
		if err != nil || duration < time.Millisecond {
			return nil, app.Usage(c, "--keep %q: give a duration above zero, such as 36h or 90d", keep)
		}
		pin.KeepMs = duration.Milliseconds()
	}
	return pin, nil
}

func foresee(ctx context.Context, a *app.App, cl *client.Client, form *app.Form, pin *points.PinQuery) error {
	if err := backups.CheckCreate(ctx, cl); err != nil {
		return err
	}
	if err := backups.CheckPin(ctx, cl, pin); err != nil {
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

	switch {
	case p.Label != "":
		fmt.Fprintf(w, "it has the name %s, and is kept %s\n", p.Label, p.Kept())
	case p.KeptBy != "":
		fmt.Fprintf(w, "it is kept %s\n", p.Kept())
	}
}
