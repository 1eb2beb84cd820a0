package queue

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/queues"
)

func pause(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "pause NAME", Short: "Stop giving the jobs of a queue to workers", Args: app.Exactly("NAME"),
		Long: `Stop giving jobs to workers, for example while a database that they need is down. Running jobs finish.
The others wait without using up their attempts, and the queue still takes new ones.`,
		Example:           "  klamm queue pause emails\n  klamm queue pause emails --dry-run",
		ValidArgsFunction: app.CompleteOnce(completeQueues(a)),
	}
	dry := app.DryRunFlag(c)

	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, args []string) error {
		switch changed, err := queues.Pause(ctx, cl, args[0], queues.PauseOptions{DryRun: *dry}); {
		case err != nil:
			return err
		case changed:
			a.Say("%s queue %s", app.Verb(*dry, "paused", "would pause"), args[0])
		default:
			a.Say("queue %s is paused already", args[0])
		}
		return nil
	})
	return c
}

func resume(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "resume NAME", Short: "Give the jobs of a paused queue to workers again", Args: app.Exactly("NAME"),
		Example:           "  klamm queue resume emails\n  klamm queue resume emails --dry-run",
		ValidArgsFunction: app.CompleteOnce(completeQueues(a)),
	}
	dry := app.DryRunFlag(c)

	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, args []string) error {
		switch changed, err := queues.Resume(ctx, cl, args[0], queues.PauseOptions{DryRun: *dry}); {
		case err != nil:
			return err
		case changed:
			a.Say("%s queue %s", app.Verb(*dry, "resumed", "would resume"), args[0])
		default:
			a.Say("queue %s is not paused", args[0])
		}
		return nil
	})
	return c
}
