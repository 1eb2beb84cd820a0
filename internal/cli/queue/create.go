package queue

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/impact"
	"github.com/klamm/klamm/internal/client/queues"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/protocol/dedup"
	"github.com/klamm/klamm/internal/protocol/queue"
)

// specFlags adds the flags for a queue's settings, and returns the function that reads those that were given.
func specFlags(a *app.App, c *cobra.Command, dry *bool) func() (queues.Spec, error) {
	flags := c.Flags()
	partitions := flags.Int32P("partitions", "p", 0, "number of partitions; any number of workers can share one")
	attempts := flags.Int("attempts", 0, "how often a job is tried before it is dead (at first 5)")
	ordered := flags.Bool("ordered", false, "run the jobs of each key one at a time, in order")
	configs := flags.StringArrayP("config", "c", nil, "setting of the queue's topic as key=value (repeatable)")
	_ = c.RegisterFlagCompletionFunc("config", a.CompleteTopicConfigs(false))

	durations := map[string]*time.Duration{}
	for name, usage := range map[string]string{
		"retry-delay":     "pause before the second attempt, which doubles for each later one (at first 1s)",
		"max-retry-delay": "longest pause between two attempts (at first 1h)",
		"lock":            "how long a silent worker keeps a job (at first 30s)",
		"keep-finished":   "how long finished jobs stay in the topic (at first 1m)",
	} {
		durations[name] = app.DurationFlag(c, name, 0, usage)
	}
	durations["max-run"] = app.DurationOrZeroFlag(c, "max-run",
		"how long a living worker keeps a job; 0 ends each lock on time (at first 30m)")
	durations["ttl"] = app.DurationOrZeroFlag(c, "ttl", "how long a job may wait before it is dead (at first 0, for ever)")
	durations["dedup"] = app.DurationOrZeroFlag(c, "dedup", "for how long a job's id is accepted only once (at first 0, off)")

	return func() (queues.Spec, error) {
		spec := queues.Spec{Partitions: *partitions, Topic: map[string]string{}, Group: map[string]string{}, DryRun: *dry}
		if flags.Changed("partitions") && *partitions < 1 {
			return spec, app.Usage(c, "--partitions %d: a queue has at least one", *partitions)
		}

		for _, config := range *configs {
			key, value, ok := strings.Cut(config, "=")
			if !ok {
				return spec, app.Usage(c, "--config %s: write key=value", config)
			}
			spec.Topic[key] = value
		}

		set := func(configs map[string]string, key, flag, value string) {
			if flags.Changed(flag) {
				configs[key] = value
			}
		}
		setMillis := func(configs map[string]string, key, flag string) {
			set(configs, key, flag, strconv.FormatInt(durations[flag].Milliseconds(), 10))
		}

		ordering := "none"
		if *ordered {
			ordering = "key_strict"
		}
		set(spec.Group, queues.KeyOrdering, "ordered", ordering)
		set(spec.Group, queues.KeyAttempts, "attempts", strconv.Itoa(*attempts))
		setMillis(spec.Group, queues.KeyRetryDelay, "retry-delay")
		setMillis(spec.Group, queues.KeyMaxRetryDelay, "max-retry-delay")
		setMillis(spec.Group, queues.KeyLock, "lock")
		setMillis(spec.Group, queue.KeyMaxRun, "max-run")
		setMillis(spec.Topic, queue.KeyKeepFinished, "keep-finished")
		setMillis(spec.Topic, queue.KeyTTL, "ttl")
		setMillis(spec.Topic, dedup.KeyWindow, "dedup")
		return spec, nil
	}
}

func create(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "create NAME", Short: "Create a job queue", Args: app.Exactly("NAME"),
		Long: `Create a job queue: the topics NAME, NAME.later and dlq.NAME, and the settings of the share group NAME.
Any Kafka client can use them. If a queue lacks one of these parts, the command adds it.`,
		Example: "  klamm queue create emails\n  klamm queue create payments --attempts 10 --retry-delay 30s --ordered\n" +
			"  klamm queue create resets --ttl 15m --dedup 1h",
	}
	readSpec := specFlags(a, c, app.DryRunFlag(c))
	replicas := c.Flags().Int16P("replicas", "r", 0, "replication factor of its topics (default: the brokers')")
	ifMissing := c.Flags().Bool("if-not-exists", false, "succeed if the queue exists")
	adopt := c.Flags().Bool("adopt", false,
		"use the existing topic NAME; its records become jobs, and are deleted once finished")

	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, args []string) error {
		spec, err := readSpec()
		if err != nil {
			return err
		}
		spec.Replicas = *replicas
		spec.Adopt = *adopt

		var notes []string
		spec.Note = func(format string, args ...any) { notes = append(notes, fmt.Sprintf(format, args...)) }

		created, err := queues.Create(ctx, cl, args[0], spec)
		switch {
		case err != nil && *ifMissing && failure.From(err).Code == failure.CodeExists:
			a.Say("queue %s exists already", args[0])
		case err != nil:
			return err
		case *adopt && !slices.Contains(created, args[0]):
			a.Say("%s topic %s as a queue", app.Verb(spec.DryRun, "adopted", "would adopt"), args[0])
		case len(created) == 0 || created[0] != args[0]:
			a.Say("%s queue %s", app.Verb(spec.DryRun, "completed", "would complete"), args[0])
		default:
			verb := app.Verb(spec.DryRun, "created", "would create")
			a.Say("%s queue %s (topics %s)", verb, args[0], strings.Join(created, ", "))
		}

		for _, note := range notes {
			a.Say("%s", note)
		}
		return nil
	})
	return c
}

func alter(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "alter NAME", Short: "Change the settings of a job queue while it runs", Args: app.Exactly("NAME"),
		Example:           "  klamm queue alter emails --attempts 8\n  klamm queue alter emails --partitions 6 --dry-run",
		ValidArgsFunction: app.CompleteOnce(completeQueues(a)),
	}
	harm := app.LossFlags(c)
	readSpec := specFlags(a, c, harm.DryRun)
	_ = c.RegisterFlagCompletionFunc("confirm", completeQueues(a))

	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, args []string) error {
		spec, err := readSpec()
		if err != nil {
			return err
		}
		if len(spec.Topic)+len(spec.Group) == 0 && spec.Partitions == 0 {
			return app.Usage(c, "name a setting to change, such as --attempts 8")
		}

		if err := confirmSpec(ctx, a, cl, harm, args[0], spec); err != nil {
			return err
		}
		if err := queues.Alter(ctx, cl, args[0], spec); err != nil {
			return err
		}

		a.Say("%s queue %s", app.Verb(spec.DryRun, "changed", "would change"), args[0])
		return nil
	})
	return c
}

// confirmSpec asks before the queue's topic loses records, such as the finished jobs that other groups have not read,
// or the order of its keys.
func confirmSpec(ctx context.Context, a *app.App, cl *client.Client, harm *app.Harm, name string, spec queues.Spec) error {
	// The brokers refuse every other setting that would delete jobs, and Alter reports that.
	keep, changesKeep := spec.Topic[queue.KeyKeepFinished]
	if !changesKeep && spec.Partitions == 0 {
		return nil
	}

	config := settings.Describe(ctx, cl, settings.Query{Kind: kmsg.ConfigResourceTypeTopic, Names: []string{name}})[name]
	if config.Err != nil {
		return queues.Check(ctx, cl, name)
	}

	change := impact.Change{Topic: name}
	if changesKeep {
		change = impact.OfSteps(config, []settings.Step{{Key: queue.KeyKeepFinished, New: &keep}})
	}
	if spec.Partitions > 0 {
		t, err := topics.FindOne(ctx, cl, name)
		if err != nil {
			return err
		}
		change.From, change.To = len(t.Partitions), int(spec.Partitions)
	}

	found := impact.Of(ctx, cl, impact.FindJobs(ctx, cl, a.SQLServer()), []impact.Change{change})[0]
	a.Warn(found.Warnings()...)
	if !found.Harms || spec.DryRun {
		return nil
	}
	return harm.AskToChange(a, name)
}
