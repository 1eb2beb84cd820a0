package topic

import (
	"context"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/protocol/copying"
	"github.com/klamm/klamm/internal/protocol/delay"
)

// clone returns klamm topic clone.
func clone(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "clone OLD NEW", Short: "Create a topic with the settings of another one", Args: app.Exactly("OLD", "NEW"),
		Example: "  klamm topic clone orders orders-test\n  klamm topic clone orders orders-wide -p 24 -c retention.ms=3600000",
	}
	form := app.OutputFlag(c)
	partitions := c.Flags().Int32P("partitions", "p", -1, "number of partitions (default: as in OLD)")
	replicas := c.Flags().Int16P("replicas", "r", -1, "replication factor (default: as in OLD)")
	configs := c.Flags().StringArrayP("config", "c", nil, "configuration that differs from OLD, as key=value (repeatable)")
	dry := app.DryRunFlag(c)
	_ = c.RegisterFlagCompletionFunc("config", a.CompleteTopicConfigs(false))
	c.ValidArgsFunction = app.CompleteOnce(a.CompleteTopics())
	c.RunE = func(c *cobra.Command, args []string) error {
		from, to := args[0], args[1]
		others, err := keyValues(c, *configs)
		if err != nil {
			return err
		}
		if *partitions == 0 || *partitions < -1 {
			return app.Usage(c, "-p %d: a topic needs at least one partition", *partitions)
		}
		return app.RunWith(a, c, topics.FindOne, from, func(ctx context.Context, cl *client.Client, old kadm.TopicDetail) error {
			of := settings.Describe(ctx, cl, settings.Query{Kind: kmsg.ConfigResourceTypeTopic, Names: []string{from}})[from]
			if f := of.Failure("could not read the configuration of topic %s", from); f != nil {
				return f
			}
			factor := cl.ReplicationFactors(ctx, old)[old.Topic]
			spec := topics.Spec{Partitions: int32(len(old.Partitions)), Replicas: factor, Configs: others}
			if *partitions > 0 {
				spec.Partitions = *partitions
			}
			if *replicas > 0 {
				spec.Replicas = *replicas
			}
			for _, r := range of.Rows {
				// Copy only the topic's own settings. The others come from the brokers, for the new topic too.
				_, other := others[r.Key]
				if !other && r.From() == kmsg.ConfigSourceDynamicTopicConfig && !copying.Clone.Drops(r.Key) {
					spec.Configs[r.Key] = r.Value
				}
			}
			if client.Deref(spec.Configs[delay.KeyTarget]) != "" {
				spec.Partitions = *partitions // by default, as many as its target has
			}

			done, fails, err := spec.Create(ctx, cl, []string{to}, topics.CreateOptions{DryRun: *dry})
			if err != nil {
				return err
			}
			if form.Human() {
				say(a, *dry, done)
				if len(done) > 0 && !*dry {
					tellCloneSteps(ctx, a, cl, from, to, spec)
				}
			} else if err := app.PrintList(a, form, listOf(done)); err != nil {
				return err
			}
			return app.Partly(a, len(done), fails)
		})
	}
	return c
}
