package streams

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/applications"
	"github.com/klamm/klamm/internal/client/groups"
)

// acceptFailover returns klamm streams accept-failover.
func acceptFailover(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "accept-failover NAME", Short: "Let an application continue after a failover", Args: app.Exactly("NAME"),
		Long: `An exactly-once application in Go refuses to start if a mirror's failover has left its state ahead of its
offsets. This command lets it continue, so the records between its offsets and its state count twice. For a right
result, use klamm streams reset instead.`,
		Example:           "  klamm streams accept-failover wordcount",
		ValidArgsFunction: a.CompleteGroups(),
	}

	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, ids []string) error {
		found, fails, err := applications.Describe(ctx, cl, ids, groups.WithOffsets)
		if err != nil {
			return err
		}
		if len(found) == 0 {
			return app.Partly(a, 0, fails)
		}

		changed, err := applications.AcceptFailover(ctx, cl, found[0])
		if err != nil {
			return err
		}

		if changed {
			a.Say("application %s can continue, and may count some records twice", found[0].Group)
		} else {
			a.Say("application %s has no offsets from another cluster, so nothing was changed", found[0].Group)
		}
		return nil
	})
	return c
}
