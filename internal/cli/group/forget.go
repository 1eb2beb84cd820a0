package group

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/humanize"
)

// forget returns klamm group forget.
func forget(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "forget NAME TOPIC...", Short: "Delete the committed offsets of a group for some topics",
		Args:    app.AtLeast("NAME", "TOPIC"),
		Example: "  klamm group forget billing orders            # asks for confirmation\n  klamm group forget billing orders -y\n  klamm group forget billing orders:0,3 payments --confirm billing\n  klamm group forget billing orders --dry-run",
	}
	harm := app.HarmFlags(c)
	c.ValidArgsFunction = app.CompleteThen(a.CompleteGroups(), a.CompleteTopics())
	_ = c.RegisterFlagCompletionFunc("confirm", a.CompleteGroups())
	c.RunE = func(c *cobra.Command, args []string) error {
		only, err := groups.ParseTopics(args[1:])
		if err != nil {
			return app.Misuse(c, err)
		}
		return a.Run(c, func(ctx context.Context, cl *client.Client) error {
			found, fails := groups.Describe(ctx, cl, args[:1], groups.WithOffsets)
			if len(found) == 0 {
				return fails[0]
			}
			p := found[0]
			which := kadm.TopicsSet{}
			chosen := map[groups.Partition]bool{}
			for _, s := range only {
				n := 0
				for _, o := range p.Offsets {
					if o.Topic == s.Topic && o.Committed >= 0 && (s.Partitions == nil || slices.Contains(s.Partitions, o.Partition)) {
						which.Add(o.Topic, o.Partition)
						chosen[o.Key()] = true
						n++
					}
				}
				if n == 0 {
					fails = append(fails, &failure.Error{Code: failure.CodeNotFound, What: fmt.Sprintf("group %s has no committed offsets in %s", p.Group, s), Try: "klamm group describe " + humanize.Quote(p.Group)})
					continue
				}
				a.Say("%s delete the offsets of group %s in %s of topic %s", harm.Will(), p.Group, humanize.Count(n, "partition"), s.Topic)
			}
			if *harm.DryRun || len(chosen) == 0 {
				return app.Partly(a, len(chosen), fails)
			}
			if err := harm.Ask(a, p.Group, "delete these offsets"); err != nil {
				return err
			}
			done := map[groups.Partition]bool{}
			byTopic := map[string]error{}
			for key, err := range groups.DeleteOffsets(ctx, cl, p.Group, which) {
				if err == nil {
					done[key] = true
				} else {
					byTopic[key.Topic] = err
				}
			}
			for _, s := range only {
				if err := byTopic[s.Topic]; err != nil {
					delete(byTopic, s.Topic)
					fails = append(fails, unforgotten(p, s.Topic, err))
				}
			}
			if len(done) > 0 {
				a.Say("deleted the offsets of %s", humanize.Count(len(done), "partition"))
				for _, line := range restoring(p, a, c, func(key groups.Partition) bool { return done[key] }) {
					a.Say("to undo: %s", line)
				}
			}
			return app.Partly(a, len(done), fails)
		})
	}
	return c
}

// unforgotten returns the failure for a topic whose offsets could not be deleted.
func unforgotten(p groups.Description, topic string, err error) *failure.Error {
	f := failure.Wrap(err, "could not delete the offsets of group %s in topic %s", p.Group, topic)
	if errors.Is(err, kerr.GroupSubscribedToTopic) || errors.Is(err, kerr.NonEmptyGroup) {
		busy := p.Busy("changed")
		f.Code, f.Try = busy.Code, busy.Try
		if len(p.Members) > 0 {
			f.Why = busy.Why
		}
	}
	return f
}
