package mirror

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/protocol/mirroring"
)

func pause(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "pause NAME", Short: "Stop a mirror's copying for a while",
		Long: `Stop a mirror's copying until you resume it. Its topics stay read-only. A partition stops for good if the
source's retention removes records that are not copied yet.`,
		Example: "  klamm mirror pause old",
	}
	return toggle(a, c, (*mirrors.Store).Pause, "paused")
}

func resume(a *app.App) *cobra.Command {
	c := &cobra.Command{Use: "resume NAME", Short: "Let a paused mirror continue", Example: "  klamm mirror resume old"}
	return toggle(a, c, (*mirrors.Store).Resume, "resumed")
}

// toggle completes klamm mirror pause or resume.
func toggle(a *app.App, c *cobra.Command, set func(*mirrors.Store, context.Context, string) error, did string) *cobra.Command {
	c.Args = app.Exactly("NAME")
	c.ValidArgsFunction = app.CompleteOnce(completeNames(a))
	dry := app.DryRunFlag(c)

	c.RunE = func(c *cobra.Command, args []string) error {
		return run(a, c, func(ctx context.Context, store *mirrors.Store) error {
			_, err := store.Describe(ctx, args[0])
			if err == nil && !*dry {
				err = set(store, ctx, args[0])
			}
			if err == nil {
				a.Say("%s mirror %s", app.Verb(*dry, did, "would "+c.Name()), args[0])
			}
			return err
		})
	}
	return c
}

func remove(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "delete NAME", Short: "Delete a mirror, and keep its topics", Args: app.Exactly("NAME"),
		Long: `Delete a mirror. No topic is deleted, but promoted topics can no longer be reversed. A mirror that still copies
topics needs --force, and leaves them read-only.`,
		Example:           "  klamm mirror delete old\n  klamm mirror delete old --force --confirm old",
		ValidArgsFunction: app.CompleteOnce(completeNames(a)),
	}
	force := c.Flags().Bool("force", false, "delete it although it still copies topics")
	harm := app.HarmFlags(c)
	harm.Warning = "Its topics can no longer be reversed"
	_ = c.RegisterFlagCompletionFunc("confirm", completeNames(a))

	c.RunE = func(c *cobra.Command, args []string) error {
		name := args[0]
		return runLong(a, c, func(ctx context.Context, store *mirrors.Store) error {
			readOnly, err := store.CheckDelete(ctx, name, *force)
			if err != nil {
				return err
			}

			// Nothing reports these afterwards, such as records that have reached an old topic after its promotion.
			d, err := store.Describe(ctx, name)
			if err != nil {
				return err
			}
			printNotes(a.Err, d.Problems())

			if len(readOnly) > 0 {
				a.Say("%s stop copying %s", harm.Will(), nameTopics(readOnly))
			}
			if *harm.DryRun {
				a.Say("would delete mirror %s", name)
				return nil
			}
			if err := harm.Ask(a, name, "delete it"); err != nil {
				return err
			}

			if readOnly, err = store.Delete(ctx, name, *force); err != nil {
				return err
			}
			a.Say("deleted mirror %s", name)
			if len(readOnly) > 0 {
				a.Say("the copies stay read-only; to make one writable, run this in its cluster: klamm topic alter %s --unset %s",
					readOnly[0], mirroring.KeyName)
			}
			return nil
		})
	}
	return c
}

// nameTopics names a few topics, and counts the others.
func nameTopics(names []string) string {
	if len(names) == 1 {
		return "topic " + names[0]
	}
	return humanize.Count(len(names), "topic") + ": " + humanize.Some(names, 5, "and more")
}
