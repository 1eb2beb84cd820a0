package topic

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/topics"
)

// restore returns klamm topic restore.
func restore(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use:     "restore NAME",
		Short:   "Bring a topic back that was deleted, or as it was at a restore point",
		Args:    app.Exactly("NAME"),
		Example: "  klamm topic list --deleted                   # what can be restored, and until when\n  klamm topic restore orders\n  klamm topic restore orders --as orders-old   # if there is a new topic orders\n  klamm topic restore orders/tbOl4NQ8RcyKyhCkPp6pXg --dry-run",
		Long: `Brings a deleted topic back, with its records and configuration.

Of several deleted topics with the same name, this is the one that was deleted last. NAME/ID chooses another one.`,
	}
	form := app.OutputFlag(c)
	as := c.Flags().String("as", "", "new name of the topic")
	dry := app.DryRunFlag(c)
	wait := app.WaitFlag(c)
	_ = c.RegisterFlagCompletionFunc("as", cobra.NoFileCompletions)
	c.ValidArgsFunction = app.CompleteOnce(completeDeleted(a))
	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, args []string) error {
		done, err := topics.Restore(ctx, cl, args[0], topics.RestoreOptions{As: *as, DryRun: *dry})
		if err != nil {
			return err
		}
		if form.Human() {
			verb := app.Verb(*dry, "restored", "would restore")
			a.Say("%s topic %s with %s", verb, done.Name, humanize.Count(done.Partitions, "partition"))
		} else if err := app.PrintList(a, form, listOf([]topics.Summary{done})); err != nil {
			return err
		}
		if *dry {
			return nil
		}
		wanted := topics.PartitionCounts([]topics.Summary{done})
		topics.Settle(ctx, cl, wanted)
		if *wait {
			return everywhere(ctx, a, cl, wanted)
		}
		return nil
	})
	return orFromStore(a, c, form, as, dry)
}

// purge returns klamm topic purge.
func purge(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "purge NAME...", Short: "Delete deleted topics for good, to free their space", Args: app.AtLeast("NAME"),
		Example: "  klamm topic list --deleted                   # what can be restored, and how much space it takes\n  klamm topic purge orders                     # asks for confirmation\n  klamm topic purge orders/tbOl4NQ8RcyKyhCkPp6pXg -y",
		Long: `Deletes deleted topics for good, to free their space. They can no longer be restored.
They lose their records in the store too, also in restore points.

Of several deleted topics with the same name, this is the one that was deleted last. NAME/ID chooses another one.`,
	}
	harm := app.HarmFlags(c)
	c.ValidArgsFunction = completeDeleted(a)
	_ = c.RegisterFlagCompletionFunc("confirm", completeDeleted(a))
	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, args []string) error {
		rows, err := topics.ListDeleted(ctx, cl)
		if err != nil {
			return err
		}
		found, fails := deletedNamed(rows, args)
		for _, r := range found {
			size := humanize.Bytes(r.Bytes)
			if r.RemoteBytes > 0 {
				size = bothTiers(r.Bytes, r.RemoteBytes)
			}
			a.Say("%s delete topic %s for good, which was deleted %s: %s, %s", harm.Will(), r.Name, untilText(r.At),
				humanize.Count(r.Partitions, "partition"), size)
		}
		if *harm.DryRun || len(found) == 0 {
			return app.Partly(a, len(found), fails)
		}
		names := client.Map(found, func(r topics.Deleted) string { return r.Name })
		if f := harm.AskAll(a, names, "delete it for good"); f != nil {
			return f
		}
		ids := client.Map(found, func(d topics.Deleted) [16]byte { return d.ID })
		results, err := topics.Delete(ctx, cl, topics.Doomed{IDs: ids, Now: true})
		if err != nil {
			return err
		}
		done := 0
		for i, r := range results {
			if r.Failure != nil {
				r.Failure.What = "could not delete topic " + cmp.Or(r.Name, names[i]) // a refusal may have only the id
				fails = append(fails, r.Failure)
				continue
			}
			done++
			a.Say("deleted topic %s for good", r.Name)
		}
		return app.Partly(a, done, fails)
	})
	return c
}
