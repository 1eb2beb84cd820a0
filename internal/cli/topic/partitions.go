package topic

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/topics"
)

// addPartitions returns klamm topic add-partitions.
func addPartitions(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "add-partitions NAME [N]", Short: "Add partitions to a topic",
		Example: "  klamm topic add-partitions orders 2          # two more\n  klamm topic add-partitions orders --to 12    # twelve in total\n  klamm topic add-partitions orders --to 12 --dry-run",
	}
	form := app.OutputFlag(c)
	to := c.Flags().Int32("to", 0, "new total number of partitions")
	dry := app.DryRunFlag(c)
	wait := app.WaitFlag(c)
	c.Args = func(c *cobra.Command, args []string) error {
		if c.Flags().Changed("to") {
			return app.Exactly("NAME")(c, args)
		}
		return app.Exactly("NAME", "N")(c, args)
	}
	c.ValidArgsFunction = app.CompleteOnce(a.CompleteTopics())
	c.RunE = func(c *cobra.Command, args []string) error {
		more := 0
		if len(args) == 2 {
			var err error
			if more, err = strconv.Atoi(strings.TrimPrefix(args[1], "+")); err != nil || more < 1 {
				return app.Usage(c, "%s is not a number of partitions to add", args[1])
			}
		} else if *to < 1 {
			return app.Usage(c, "--to %d: a topic needs at least one partition", *to)
		}
		return app.RunWith(a, c, topics.FindOne, args[0], func(ctx context.Context, cl *client.Client, t kadm.TopicDetail) error {
			want := int(*to)
			if more > 0 {
				want = len(t.Partitions) + more
			}
			steps, _, fails := alteration{partitions: want, dry: *dry}.run(ctx, a, cl, []kadm.TopicDetail{t})
			if len(fails) > 0 {
				return fails[0]
			}
			if *wait && len(steps) > 0 && !*dry {
				if err := everywhere(ctx, a, cl, map[string]int{t.Topic: want}); err != nil {
					return err
				}
			}
			return printSteps(a, form, *dry, steps)
		})
	}
	return c
}

// raise sets the number of partitions of topics. With dry, the broker only checks the request. It returns a failure for
// each topic that was refused.
func raise(ctx context.Context, cl *client.Client, details []kadm.TopicDetail, to int, dry bool) map[string]*failure.Error {
	fails := map[string]*failure.Error{}
	if len(details) == 0 {
		return fails
	}
	update := cl.Admin.UpdatePartitions
	if dry {
		update = cl.Admin.ValidateUpdatePartitions
	}
	res, err := update(ctx, to, client.TopicNames(details)...)
	wanted := map[string]int{}
	for _, t := range details {
		r, ok := res[t.Topic]
		switch {
		case err != nil:
			fails[t.Topic] = failure.Wrap(err, "could not add partitions to topic %s", t.Topic)
		case ok && r.Err != nil:
			fails[t.Topic] = failure.Refusal(r.Err, r.ErrMessage, "could not add partitions to topic %s", t.Topic)
		case !dry:
			wanted[t.Topic] = to
		}
	}
	topics.Settle(ctx, cl, wanted)
	return fails
}

// tooFew returns the failure for a number of partitions that is too small.
func tooFew(t kadm.TopicDetail, want int) *failure.Error {
	return &failure.Error{
		Code: failure.CodeBroker, What: fmt.Sprintf("topic %s has %s, which cannot be reduced to %d", t.Topic, humanize.Count(len(t.Partitions), "partition"), want),
		Why: "removing partitions would delete their records", Try: fmt.Sprintf("klamm topic clone %s NEW -p %d", t.Topic, want),
	}
}
