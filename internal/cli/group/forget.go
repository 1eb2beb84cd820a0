package group

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
)

// forget returns klamm group forget.
func forget(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "forget NAME TOPIC...", Short: "Delete the committed offsets of a group for some topics",
		Args: func(c *cobra.Command, args []string) error {
			if len(args) < 2 {
				return app.Exactly("NAME", "TOPIC")(c, args)
			}
			return nil
		},
		Example: "  klamm group forget billing orders            # asks for confirmation\n  klamm group forget billing orders -y\n  klamm group forget billing orders:0,3 payments --confirm billing\n  klamm group forget billing orders --dry-run",
	}
	harm := app.HarmFlags(c)
	c.ValidArgsFunction = app.CompleteThen(a.CompleteGroups(), a.CompleteTopics())
	_ = c.RegisterFlagCompletionFunc("confirm", a.CompleteGroups())
	c.RunE = func(c *cobra.Command, args []string) error {
		only, err := parseTopics(c, args[1:])
		if err != nil {
			return err
		}
		return a.Run(c, func(ctx context.Context, cl *client.Client) error {
			k := &cluster{cl: cl}
			p, near, err := k.find(ctx, a, args[0])
			switch {
			case err != nil:
				return err
			case near != nil:
				return near
			}
			which := kadm.TopicsSet{}
			chosen := map[partition]bool{}
			var fails []*failure.Error
			for _, s := range only {
				n := 0
				for _, o := range p.Offsets {
					if o.Topic == s.topic && o.Committed >= 0 && (s.partitions == nil || slices.Contains(s.partitions, o.Partition)) {
						which.Add(o.Topic, o.Partition)
						chosen[o.key()] = true
						n++
					}
				}
				if n == 0 {
					fails = append(fails, &failure.Error{Code: failure.CodeNotFound, What: fmt.Sprintf("group %s has no committed offsets in %s", p.Group, s), Try: "klamm group describe " + humanize.Quote(p.Group)})
					continue
				}
				a.Say("%s delete the offsets of group %s in %s of topic %s", harm.Will(), p.Group, humanize.Count(n, "partition"), s.topic)
			}
			if *harm.DryRun || len(chosen) == 0 {
				return app.Partly(a, len(chosen), fails)
			}
			if err := harm.Ask(a, p.Group, "delete these offsets"); err != nil {
				return err
			}
			done := map[partition]bool{}
			byTopic := map[string]error{}
			for key, err := range k.takeAway(ctx, p.Group, which) {
				if err == nil {
					done[key] = true
				} else {
					byTopic[key.topic] = err
				}
			}
			for _, s := range only {
				if err := byTopic[s.topic]; err != nil {
					delete(byTopic, s.topic)
					fails = append(fails, p.unforgotten(s.topic, err))
				}
			}
			if len(done) > 0 {
				a.Say("deleted the offsets of %s", humanize.Count(len(done), "partition"))
				for _, line := range p.restoring(a, c, func(key partition) bool { return done[key] }) {
					a.Say("to undo: %s", line)
				}
			}
			return app.Partly(a, len(done), fails)
		})
	}
	return c
}

// String describes the selection.
func (s selection) String() string {
	if s.partitions == nil {
		return "topic " + s.topic
	}
	return fmt.Sprintf("partitions %s of topic %s", strings.ReplaceAll(humanize.IDs(s.partitions), ",", ", "), s.topic)
}

// unforgotten returns the failure for a topic whose offsets could not be deleted.
func (p *page) unforgotten(topic string, err error) *failure.Error {
	f := failure.Wrap(err, "could not delete the offsets of group %s in topic %s", p.Group, topic)
	if errors.Is(err, kerr.GroupSubscribedToTopic) || errors.Is(err, kerr.NonEmptyGroup) {
		busy := p.busy("changed")
		f.Code, f.Try = busy.Code, busy.Try
		if len(p.Members) > 0 {
			f.Why = busy.Why
		}
	}
	return f
}
