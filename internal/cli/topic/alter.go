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
	"github.com/klamm/klamm/internal/client/impact"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/protocol/growth"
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
		Long: `Changes the configuration or the number of partitions. Times and sizes may have a unit, such as 30d or 10GB.

If a change can delete records, or concerns a view, a query or a connector, the command warns. It needs confirmation
if the topic would lose records within 12 hours, or if more partitions would cost it the order of its keys.`,
		Example: `  klamm topic alter orders --set retention.ms=30d --unset segment.ms
  klamm topic alter orders --append cleanup.policy=compact
  klamm topic alter orders payments -p 12
  klamm topic alter 'shop-*' --set compression.type=zstd --dry-run`,
	}
	form := app.OutputFlag(c)
	flags := app.AddConfigFlags(c, a.CompleteTopicConfigs(false), a.CompleteTopicConfigs(true))
	partitions := c.Flags().Int32P("partitions", "p", 0, "new number of partitions, which can only grow")
	harm := app.LossFlags(c)
	dry := harm.DryRun
	_ = c.RegisterFlagCompletionFunc("confirm", a.CompleteTopics())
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
			able, more := job.plan(ctx, cl, found)
			fails = append(fails, more...)

			if err := confirm(ctx, a, cl, harm, able); err != nil {
				return err
			}

			steps, done, more := job.run(ctx, a, cl, able)
			fails = append(fails, more...)
			if err := printSteps(a, form, *dry, steps); err != nil {
				return err
			}
			noteGrowth(ctx, a, cl, able, steps)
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

// plannedTopic is a topic that can be changed.
type plannedTopic struct {
	kadm.TopicDetail
	steps  []step
	change impact.Change
}

// plan returns the topics that can be changed, and a failure for each other one.
func (j alteration) plan(ctx context.Context, cl *client.Client, found []kadm.TopicDetail) (
	able []plannedTopic, fails []*failure.Error,
) {
	var configs map[string]*settings.Resource
	if len(j.changes) > 0 {
		configs = settings.Describe(ctx, cl, settings.Query{Kind: kmsg.ConfigResourceTypeTopic, Names: client.TopicNames(found)})
		settings.LookBehind(ctx, cl, anyLeader(found...), configs)
	}

	for _, t := range found {
		if planned, refused := j.planTopic(ctx, cl, t, configs[t.Topic]); len(refused) > 0 {
			fails = append(fails, refused...)
		} else {
			planned.change.From, planned.change.To = len(t.Partitions), j.partitions
			able = append(able, planned)
		}
	}
	return able, fails
}

// planTopic takes the topic's configuration, which is nil if that does not change.
func (j alteration) planTopic(ctx context.Context, cl *client.Client, t kadm.TopicDetail, config *settings.Resource) (
	plannedTopic, []*failure.Error,
) {
	planned := plannedTopic{TopicDetail: t, change: impact.Change{Topic: t.Topic}}
	if j.partitions > 0 && j.partitions < len(t.Partitions) {
		return planned, []*failure.Error{topics.TooFew(t, j.partitions)}
	}
	if config == nil {
		return planned, nil
	}

	if f := config.Failure("could not read the configuration of topic %s", t.Topic); f != nil {
		return planned, []*failure.Error{f}
	}
	steps, refused := config.Plan("topic", kmsg.ConfigSourceDynamicTopicConfig, j.changes)
	if len(refused) > 0 {
		return planned, refused
	}
	noteDisabling(ctx, cl, t, steps)

	planned.steps = client.Map(steps, func(s settings.Step) step { return step{t.Topic, s} })
	planned.change = impact.OfSteps(config, steps)
	return planned, nil
}

// confirm prints what the changes delete and which jobs they concern, and asks about the topics that lose records. A person
// at a terminal is also asked about a change that concerns a job.
func confirm(ctx context.Context, a *app.App, cl *client.Client, harm *app.Harm, able []plannedTopic) error {
	if len(able) == 0 {
		return nil
	}

	var risky []string
	changes := client.Map(able, func(t plannedTopic) impact.Change { return t.change })
	jobs := impact.FindJobs(ctx, cl, a.SQLServer())
	concernsJobs := false
	for n, i := range impact.Of(ctx, cl, jobs, changes) {
		concernsJobs = concernsJobs || i.Loss != "" || changes[n].Grows()
		a.Warn(i.Warnings()...)
		if i.Harms || len(i.Jobs) > 0 && a.Interactive() {
			risky = append(risky, i.Topic)
		}
	}

	if concernsJobs {
		a.Warn(jobs.Notes()...)
	}
	if *harm.DryRun {
		return nil
	}
	return harm.AskToChange(a, risky...)
}

// run changes the topics. For each topic, either all configuration changes are made or none. It returns the changes, the
// number of topics that were changed, and a failure for each other topic.
func (j alteration) run(ctx context.Context, a *app.App, cl *client.Client, planned []plannedTopic) (steps []step,
	done int, fails []*failure.Error) {
	able := client.Map(planned, func(t plannedTopic) kadm.TopicDetail { return t.TopicDetail })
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
	for _, t := range planned {
		if failed[t.Topic] {
			continue
		}
		done++
		steps = append(steps, t.steps...)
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

// noteGrowth says what becomes of the order of keys, once for all topics that are alike.
func noteGrowth(ctx context.Context, a *app.App, cl *client.Client, planned []plannedTopic, steps []step) {
	noted := map[bool]bool{}
	for _, t := range planned {
		c := t.change
		keepsOrder := growth.KeepsOrder(c.From, c.To)
		hasGrown := slices.ContainsFunc(steps, func(s step) bool { return s.Topic == t.Topic && s.Key == partitionsKey })

		if hasGrown && !noted[keepsOrder] {
			a.Say("note: %s", impact.GrowthNote(ctx, cl, c.From, c.To))
			noted[keepsOrder] = true
		}
	}
}

// printSteps prints what was changed, or would be.
func printSteps(a *app.App, form *app.Form, dry bool, steps []step) error {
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
