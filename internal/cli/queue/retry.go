package queue

import (
	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/queues"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/client/shares"
)

func retry(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "retry NAME", Short: "Move the dead jobs of a queue back into it", Args: app.Exactly("NAME"),
		Long: `Move the dead jobs of a queue to its end, where each has all its attempts again. A run that is
interrupted can send some jobs twice.`,
		Example:           "  klamm queue retry emails --dry-run\n  klamm queue retry emails",
		ValidArgsFunction: app.CompleteOnce(completeQueues(a)),
	}
	dry := app.DryRunFlag(c)

	c.RunE = func(c *cobra.Command, args []string) error {
		ctx := c.Context()
		cl, err := a.Client(ctx, c, append(records.WriterOptions(), records.FixedPartitioner())...)
		if err != nil {
			return err
		}
		defer cl.Close()

		if err := queues.Check(ctx, cl, args[0]); err != nil {
			return err
		}
		done, err := shares.Redrive(ctx, cl, args[0], shares.RedriveOptions{Remove: true, DryRun: *dry, Note: a.Say})
		if err != nil {
			return err
		}

		a.Say("%s %s back to queue %s", app.Verb(*dry, "moved", "would move"), humanize.Count(done.Found, "dead job"), args[0])
		return nil
	}
	return c
}
