package topic

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/client/topics"
)

// step is the change of one key of a topic.
type step struct {
	Topic string `json:"topic"`
	settings.Step
}

// partitionsKey is the key of steps that change the number of partitions.
const partitionsKey = "partitions"

// alter returns klamm topic alter.
func alter(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "alter NAME...", Short: "Change the configuration or the number of partitions", Args: app.AtLeast("NAME"),
		Example: "  klamm topic alter orders --set retention.ms=3600000 --unset segment.ms\n  klamm topic alter orders --append cleanup.policy=compact\n  klamm topic alter orders payments -p 12\n  klamm topic alter 'shop-*' --set compression.type=zstd --dry-run",
	}
	form := app.OutputFlag(c)
	flags := app.AddConfigFlags(c, a.CompleteTopicConfigs(false), a.CompleteTopicConfigs(true))
	partitions := c.Flags().Int32P("partitions", "p", 0, "new number of partitions, which can only grow")
	dry := app.DryRunFlag(c)
	c.ValidArgsFunction = a.CompleteTopics()
	c.RunE = func(c *cobra.Command, args []string) error {
		changes, err := flags.Changes(c)
		if err != nil {
			return err
		}
		if c.Flags().Changed("partitions") && *partitions < 1 {
			return app.Usage(c, "-p %d: a topic needs at least one partition", *partitions)
		}
		if len(changes) == 0 && *partitions == 0 {
			return app.Usage(c, "nothing to change; use --set, --unset, --append, --subtract or -p")
		}
		return app.RunWithFound(a, c, topics.Find, args, func(ctx context.Context, cl *client.Client, found []kadm.TopicDetail, fails []*failure.Error) error {
			job := alteration{changes: changes, partitions: int(*partitions), dry: *dry}
			steps, done, more := job.run(ctx, a, cl, found)
			fails = append(fails, more...)
			if err := printSteps(a, form, *dry, steps); err != nil {
				return err
			}
			return app.Partly(a, done, fails)
		})
	}
	return c
}

// alteration is a change of topics.
type alteration struct {
	changes    []settings.Change
	partitions int // 0 for no change
	dry        bool
}

// run changes the topics. For each topic, either all configuration changes are made or none. It returns the changes, the
// number of topics that were changed, and a failure for each other topic.
func (j alteration) run(ctx context.Context, a *app.App, cl *client.Client, found []kadm.TopicDetail) (steps []step,
	done int, fails []*failure.Error) {
	var configs map[string]*settings.Resource
	if len(j.changes) > 0 {
		configs = settings.Describe(ctx, cl, settings.Query{Kind: kmsg.ConfigResourceTypeTopic, Names: client.TopicNames(found)})
		settings.LookBehind(ctx, cl, anyLeader(found...), configs)
	}
	planned := map[string][]step{}
	var able []kadm.TopicDetail
	for _, t := range found {
		if j.partitions > 0 && j.partitions < len(t.Partitions) {
			fails = append(fails, topics.TooFew(t, j.partitions))
			continue
		}
		if len(j.changes) > 0 {
			of := configs[t.Topic]
			if f := of.Failure("could not read the configuration of topic %s", t.Topic); f != nil {
				fails = append(fails, f)
				continue
			}
			plan, refused := of.Plan("topic", kmsg.ConfigSourceDynamicTopicConfig, j.changes)
			if len(refused) > 0 {
				fails = append(fails, refused...)
				continue
			}
			if f := noteDisabling(ctx, cl, t, plan); f != nil {
				fails = append(fails, f)
				continue
			}
			for _, s := range plan {
				planned[t.Topic] = append(planned[t.Topic], step{t.Topic, s})
			}
		}
		able = append(able, t)
	}
	failed := map[string]bool{}
	refuse := func(name string, f *failure.Error) {
		if !failed[name] {
			failed[name] = true
			fails = append(fails, f)
		}
	}
	if len(j.changes) > 0 && len(able) > 0 {
		for _, o := range settings.Alter(ctx, cl, kmsg.ConfigResourceTypeTopic, client.TopicNames(able), j.changes, j.dry) {
			if o.Err != nil {
				refuse(o.Name, o.Failure("could not change topic %s", o.Name))
			}
		}
	}
	grow := slices.DeleteFunc(slices.Clone(able), func(t kadm.TopicDetail) bool { return failed[t.Topic] || j.partitions <= len(t.Partitions) })
	for name, f := range topics.Grow(ctx, cl, grow, j.partitions, j.dry) {
		refuse(name, f)
	}
	for _, t := range able {
		if failed[t.Topic] {
			continue
		}
		done++
		steps = append(steps, planned[t.Topic]...)
		switch {
		case j.partitions > len(t.Partitions):
			from, to := fmt.Sprint(len(t.Partitions)), fmt.Sprint(j.partitions)
			steps = append(steps, step{t.Topic, settings.Step{Key: partitionsKey, Old: &from, New: &to}})
		case j.partitions > 0:
			a.Say("topic %s already has %s", t.Topic, humanize.Count(j.partitions, "partition"))
		}
	}
	return steps, done, fails
}

// printSteps prints what was changed, or would be.
func printSteps(a *app.App, form *app.Form, dry bool, steps []step) error {
	if slices.ContainsFunc(steps, func(s step) bool { return s.Key == partitionsKey }) {
		defer a.Say("note: with more partitions, most keys go to another partition; their older records do not move")
	}
	if form.Human() {
		verb := app.Verb(dry, "changed", "would change")
		for _, s := range steps {
			a.Say("%s topic %s: %s", verb, s.Topic, s.Step)
		}
		return nil
	}
	return app.PrintList(a, form, app.List[step]{
		Items: steps,
		Columns: []app.Column[step]{
			{Name: "topic"}, {Name: "key"}, {Name: "old"}, {Name: "new"},
		},
	})
}
