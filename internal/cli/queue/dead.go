package queue

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/queues"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/protocol/queue"
)

func dead(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "dead NAME", Short: "List the dead jobs of a queue, with their reasons", Args: app.Exactly("NAME"),
		Example:           "  klamm queue dead emails\n  klamm queue dead emails -n 0 -o json",
		ValidArgsFunction: app.CompleteOnce(completeQueues(a)),
	}
	form := app.OutputFlag(c)
	count := c.Flags().Uint32P("count", "n", 1000, "list at most this many; 0 lists all")

	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, args []string) error {
		jobs, more, err := queues.ListDead(ctx, cl, args[0], int(*count))
		if err != nil {
			return err
		}
		if more {
			defer a.Warn(fmt.Sprintf("there are more than %d dead jobs; -n 0 lists all", *count))
		}

		return app.PrintFound(a, form, app.List[queues.DeadJob]{Items: jobs, Columns: []app.Column[queues.DeadJob]{
			{Name: "place"},
			{Name: "id", Wide: !hasOwnIDs(jobs)},
			{Name: "sent_at", Wide: true, Text: func(j queues.DeadJob) string { return humanize.Time(j.SentAt) }},
			{Name: "died_at", Text: func(j queues.DeadJob) string { return humanize.Time(j.DiedAt) }},
			{Name: "attempts"},
			{Name: "reason"},
			{Name: "key", Wide: true},
			{Name: "bytes", Wide: true},
			{Name: "value"},
		}}, nil, "queue "+args[0]+" has no dead jobs")
	})
	return c
}

// hasOwnIDs reports whether a sender has named one of the jobs. Other ids are long, and say little more than the place.
func hasOwnIDs(jobs []queues.DeadJob) bool {
	return slices.ContainsFunc(jobs, func(job queues.DeadJob) bool {
		_, isOrigin := queue.ParseOrigin(job.ID)
		return !isOrigin
	})
}

func retry(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "retry NAME [ID...]", Short: "Move dead jobs back into their queue", Args: app.AtLeast("NAME"),
		Long: `Move dead jobs to the end of their queue, where each has all its attempts and its time to live again.
A job keeps its id. Name each by its id or its place, as klamm queue dead shows them.
Without any, it moves all of them.`,
		Example:           "  klamm queue retry emails --dry-run\n  klamm queue retry emails 0:17 0:42",
		ValidArgsFunction: app.CompleteOnce(completeQueues(a)),
	}
	dry := app.DryRunFlag(c)

	c.RunE = func(c *cobra.Command, args []string) error {
		ctx := c.Context()
		cl, err := a.Client(ctx, c, records.FixedPartitioner())
		if err != nil {
			return err
		}
		defer cl.Close()

		done, err := queues.Retry(ctx, cl, args[0], queues.SettleOptions{IDs: args[1:], DryRun: *dry, Note: a.Say})
		if err != nil {
			return err
		}

		verb := app.Verb(*dry, "moved", "would move")
		a.Say("%s %s back to queue %s", verb, humanize.Count(done.Found, "dead job"), args[0])
		return nil
	}
	return c
}

func discard(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "discard NAME [ID...]", Short: "Delete dead jobs of a queue", Args: app.AtLeast("NAME"),
		Long: "Delete the dead jobs with some ids or places, as klamm queue dead shows them, or with --all every one.",
		Example: "  klamm queue discard emails 0:17 0:42        # asks for confirmation\n" +
			"  klamm queue discard emails --all -y",
		ValidArgsFunction: app.CompleteOnce(completeQueues(a)),
	}
	harm := app.HarmFlags(c)
	all := c.Flags().Bool("all", false, "delete all dead jobs")
	_ = c.RegisterFlagCompletionFunc("confirm", completeQueues(a))

	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, args []string) error {
		name, ids := args[0], args[1:]
		shown := queues.Extent{} // the user confirms these jobs, and not those that die while the question is open
		planned, err := queues.Discard(ctx, cl, name, queues.SettleOptions{IDs: ids, All: *all, DryRun: true, Extent: shown})
		if err != nil {
			return err
		}

		a.Say("%s discard %s of queue %s", harm.Will(), humanize.Count(planned.Found, "dead job"), name)
		if *harm.DryRun {
			return nil
		}
		if err := harm.Ask(a, name, "discard them"); err != nil {
			return err
		}

		done, err := queues.Discard(ctx, cl, name, queues.SettleOptions{IDs: ids, All: *all, Extent: shown})
		if err != nil {
			return err
		}

		a.Say("discarded %s of queue %s", humanize.Count(done.Found, "dead job"), name)
		return nil
	})
	return c
}
