package topic

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/protocol/growth"
)

// openPartitions returns klamm topic open-partitions.
func openPartitions(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "open-partitions NAME", Short: "Show the records of new partitions without waiting", Args: app.Exactly("NAME"),
		Long: `New partitions show no records until producers have switched to them, and each active group has read the older
records of their keys. This command ends that wait. It names who may then get a key's records in another order, and needs
confirmation.`,
		Example:           "  klamm topic open-partitions orders --dry-run\n  klamm topic open-partitions orders -y",
		ValidArgsFunction: app.CompleteOnce(a.CompleteTopics()),
	}
	harm := app.LossFlags(c)
	_ = c.RegisterFlagCompletionFunc("confirm", a.CompleteTopics())

	c.RunE = func(c *cobra.Command, args []string) error {
		return app.RunWith(a, c, topics.FindOne, args[0], func(ctx context.Context, cl *client.Client, t kadm.TopicDetail) error {
			s, err := heldPartitions(ctx, cl, t.Topic)
			if err != nil {
				return err
			}
			if s == nil {
				a.Say("all partitions of topic %s are open", t.Topic)
				return nil
			}

			a.Warn(disorderWarnings(s)...)
			if !*harm.DryRun {
				if err := harm.AskToChange(a, t.Topic); err != nil {
					return err
				}
				if f := topics.OpenPartitions(ctx, cl, t.Topic); f != nil {
					return f
				}
			}

			a.Say("%s %s of topic %s",
				app.Verb(*harm.DryRun, "opened", "would open"), humanize.Count(len(s.Held), "partition"), t.Topic)
			return nil
		})
	}
	return c
}

// heldPartitions returns nil if the topic has none.
func heldPartitions(ctx context.Context, cl *client.Client, topic string) (*growth.Status, error) {
	all, err := topics.Growths(ctx, cl, topic)
	if err != nil {
		return nil, failure.Wrap(err, "could not find out whether topic %s has held partitions", topic)
	}
	if len(all) == 0 {
		return nil, nil
	}
	return &all[0], nil
}

// disorderWarnings says who may see another order if the partitions open now.
func disorderWarnings(s *growth.Status) (all []string) {
	if s.Unknown != "" {
		all = append(all, "any group may get a key's records in another order, because "+s.Unknown)
	}
	for _, p := range s.Producers {
		all = append(all, "any group may get another order of the records of "+p.String())
	}
	for _, g := range s.Groups {
		all = append(all, "a key's new records may come before its old ones for "+g.String())
	}
	return all
}

// awaitLine returns once a topic's producers have switched to its new partitions, and those are open or wait only for groups.
func awaitLine(ctx context.Context, a *app.App, cl *client.Client, topic string) error {
	limit := 2 * growth.RefreshTime // the default of --timeout is too short for a producer's refresh
	if a.TimeoutSet() {
		limit = a.Timeout()
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	var last *growth.Status
	hasTold := false
	for delays := backoff.New(20*time.Millisecond, time.Second); ; {
		s, err := heldPartitions(ctx, cl, topic)
		switch {
		case err != nil && ctx.Err() == nil:
			return err
		case err != nil:
		case s == nil:
			return nil
		case len(s.Line) > 0 && len(s.Groups) > 0:
			a.Say("%s", topics.HeldText(*s))
			return nil
		default:
			last = s
			if len(s.Producers) > 0 && !hasTold {
				a.Say("%s; that can take %s", topics.HeldText(*s), humanize.Duration(growth.RefreshTime))
				hasTold = true
			}
		}

		if !delays.Wait(ctx) {
			if errors.Is(ctx.Err(), context.Canceled) {
				return ctx.Err()
			}
			return stillHeld(topic, last, limit)
		}
	}
}

// stillHeld returns the failure of awaitLine. last may be nil.
func stillHeld(topic string, last *growth.Status, limit time.Duration) error {
	f := &failure.Error{
		Code: failure.CodeTimeout,
		What: fmt.Sprintf("the new partitions of topic %s are not open after %s; the brokers go on waiting",
			topic, humanize.Duration(limit)),
		Try: "klamm topic describe " + humanize.Quote(topic) + ", or " + topics.OpenCommand(topic),
	}
	if last != nil {
		f.Why = topics.HeldText(*last)
	}
	return f
}
