package topic

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/topics"
)

// restore returns klamm topic restore.
func restore(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "restore NAME", Short: "Bring a deleted topic back, with its records", Args: app.Exactly("NAME"),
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
		done, err := restoreOne(ctx, a, cl, args[0], *as, *dry)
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

// restoreOne restores a topic, which is NAME or NAME/ID.
func restoreOne(ctx context.Context, a *app.App, cl *client.Client, from, as string, dry bool) (done topics.Summary, err error) {
	name := cmp.Or(as, nameOf(from))
	req := topics.Spec{}.Request(name) // without partitions, so that Apache Kafka refuses to create an empty topic
	req.TimeoutMillis, req.ValidateOnly = int32(min(a.Timeout().Milliseconds(), 15_000)), dry
	req.Topics[0].UnknownTags.Set(restoreTag, []byte(from))
	resp, err := req.RequestWith(ctx, cl)
	if err != nil || len(resp.Topics) != 1 {
		return done, failure.Wrap(err, "could not restore topic %s", from)
	}
	r := resp.Topics[0]
	err = kerr.ErrorForCode(r.ErrorCode)
	switch {
	case err == nil:
		return topics.Summary{Name: r.Topic, TopicID: topics.IDText(r.TopicID), Partitions: int(r.NumPartitions), Replicas: int(r.ReplicationFactor)}, nil
	case errors.Is(err, kerr.TopicAlreadyExists):
		f := failure.Wrap(err, "there is a topic %s", name)
		f.Why, f.Try = "", fmt.Sprintf("klamm topic restore %s --as %s-restored", from, nameOf(from))
		return done, f
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return done, notDeleted(from)
	case errors.Is(err, kerr.InvalidPartitions), errors.Is(err, kerr.InvalidReplicationFactor):
		f := failure.Wrap(err, "could not restore topic %s", from)
		f.Why = "this cluster does not keep deleted topics; Klamm does from version 0.3 on"
		return done, f
	}
	return done, failure.Refusal(err, client.Deref(r.ErrorMessage), "could not restore topic %s", from)
}

// purge returns klamm topic purge.
func purge(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "purge NAME...", Short: "Delete deleted topics for good, to free their space", Args: app.AtLeast("NAME"),
		Example: "  klamm topic list --deleted                   # what can be restored, and how much space it takes\n  klamm topic purge orders                     # asks for confirmation\n  klamm topic purge orders/tbOl4NQ8RcyKyhCkPp6pXg -y",
		Long: `Deletes deleted topics for good, to free their space. They can no longer be restored.

Of several deleted topics with the same name, this is the one that was deleted last. NAME/ID chooses another one.`,
	}
	harm := app.HarmFlags(c)
	c.ValidArgsFunction = completeDeleted(a)
	_ = c.RegisterFlagCompletionFunc("confirm", completeDeleted(a))
	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, args []string) error {
		rows, err := deletedTopics(ctx, cl)
		if err != nil {
			return err
		}
		found, fails := deletedNamed(rows, args)
		for _, r := range found {
			a.Say("%s delete topic %s for good, which was deleted %s: %s, %s", harm.Will(), r.Name, untilText(r.at), humanize.Count(r.Partitions, "partition"), humanize.Bytes(r.Bytes))
		}
		if *harm.DryRun || len(found) == 0 {
			return app.Partly(a, len(found), fails)
		}
		names := client.Map(found, func(r deletedRow) string { return r.Name })
		if f := harm.AskAll(a, names, "delete it for good"); f != nil {
			return f
		}
		ids := client.Map(found, func(d deletedRow) [16]byte { return d.id })
		results, err := topics.Delete(ctx, cl, topics.Doomed{IDs: ids, Now: true})
		if err != nil {
			return err
		}
		done := 0
		for _, r := range results {
			if r.Failure != nil {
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
