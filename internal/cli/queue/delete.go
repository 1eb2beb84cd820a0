package queue

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/queues"
	"github.com/klamm/klamm/internal/client/schedules"
)

func remove(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "delete NAME", Short: "Delete a job queue with all its jobs", Args: app.Exactly("NAME"),
		Example: "  klamm queue delete emails                   # asks for confirmation\n" +
			"  klamm queue delete emails -y",
		ValidArgsFunction: app.CompleteOnce(completeQueues(a)),
	}
	harm := app.HarmFlags(c)
	_ = c.RegisterFlagCompletionFunc("confirm", completeQueues(a))

	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, args []string) error {
		d, err := queues.Describe(ctx, cl, args[0])
		if err != nil {
			return err
		}
		own, err := queues.OwnTopics(ctx, cl, d)
		if err != nil {
			return err
		}

		a.Say("%s delete queue %s (%s; topics %s)", harm.Will(), d.Queue, jobsText(d), strings.Join(own, ", "))
		if listing, _ := schedules.List(ctx, cl, d.Queue); len(listing.Items) > 0 { // the client may not be allowed to see them
			a.Say("that removes %s too", humanize.Count(len(listing.Items), "schedule"))
		}
		if *harm.DryRun {
			return nil
		}
		if err := harm.Ask(a, d.Queue, "delete it"); err != nil {
			return err
		}

		if err := queues.Delete(ctx, cl, d.Queue, own); err != nil {
			return err
		}
		a.Say("deleted queue %s", d.Queue)
		return nil
	})
	return c
}
