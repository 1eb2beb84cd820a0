package topic

import (
	"context"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/topics"
)

// addPartitions returns klamm topic add-partitions.
func addPartitions(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "add-partitions NAME [N]", Short: "Add partitions to a topic",
		Long: `Adds partitions to a topic. If the new number is a multiple of the old one, each key keeps its order: the new
partitions accept records at once, and show them when the active groups have read the older ones.

Any other number needs confirmation if the topic has keys. So does a compacted topic.`,
		Example: `  klamm topic add-partitions orders --to 12 --wait    # twelve in total
  klamm topic add-partitions orders 6                 # six more
  klamm topic add-partitions orders --to 12 --dry-run`,
	}
	form := app.OutputFlag(c)
	to := c.Flags().Int32("to", 0, "new total number of partitions")
	harm := app.LossFlags(c)
	dry := harm.DryRun
	_ = c.RegisterFlagCompletionFunc("confirm", a.CompleteTopics())
	wait := app.WaitFlag(c)
	c.Flags().Lookup("wait").Usage = "wait until producers have switched, and the new partitions wait only for groups"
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

		err := app.RunWith(a, c, topics.FindOne, args[0], func(ctx context.Context, cl *client.Client, t kadm.TopicDetail) error {
			want := int(*to)
			if more > 0 {
				want = len(t.Partitions) + more
			}
			job := alteration{partitions: want, dry: *dry}
			able, fails := job.plan(ctx, cl, []kadm.TopicDetail{t})
			if len(fails) > 0 {
				return fails[0]
			}

			if err := confirm(ctx, a, cl, harm, able); err != nil {
				return err
			}

			steps, _, fails := job.run(ctx, a, cl, able)
			if len(fails) > 0 {
				return fails[0]
			}
			if err := printSteps(a, form, *dry, steps); err != nil {
				return err
			}
			noteGrowth(ctx, a, cl, able, steps)

			if !*wait || *dry {
				return nil
			}
			return everywhere(ctx, a, cl, map[string]int{t.Topic: want})
		})
		if err != nil || !*wait || *dry {
			return err
		}

		// Producers take minutes to switch, which is longer than the time limit of the steps above.
		return a.RunLong(c, func(ctx context.Context, cl *client.Client) error { return awaitLine(ctx, a, cl, args[0]) })
	}
	return c
}
