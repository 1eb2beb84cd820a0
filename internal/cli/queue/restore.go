package queue

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/planning"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/restore"
)

// restoreQueue returns klamm queue restore.
func restoreQueue(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "restore NAME", Short: "Bring a queue back as it was at a restore point", Args: app.Exactly("NAME"),
		Example: `  klamm queue restore emails --at -1h             # after it was deleted
  klamm queue restore emails --at -1h --replace   # stop its workers first`,
		Long: `Bring a queue back as it was at a restore point, with its settings and its waiting, delayed and dead jobs.
Jobs that were finished at the point stay finished, and those that were finished since run again.

--replace deletes the queue's present topics, with the jobs that were sent since. They can be restored like any
deleted topic. It needs alter on the cluster.`,
		ValidArgsFunction: app.CompleteOnce(completeQueues(a)),
	}
	form := app.OutputFlag(c)
	store := planning.AddStoreFlags(a, c)
	store.OwnPoints = true
	c.Flags().BoolVar(&store.Replace, "replace", false, "replace the queue if it exists")
	dry := app.DryRunFlag(c)

	c.RunE = func(c *cobra.Command, args []string) error {
		if !store.Used(c) {
			return app.Usage(c, "choose a restore point with --at; klamm backup list lists them")
		}
		return store.Restore(a, c, form, *dry,
			func(ctx context.Context, cl *client.Client, o restore.Options) (*restore.Result, error) {
				return restore.Queue(ctx, cl, args[0], o)
			})
	}
	return c
}
