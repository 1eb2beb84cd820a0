package bulk

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/protocol/copying"
	"github.com/klamm/klamm/internal/protocol/dedup"
	"github.com/klamm/klamm/internal/protocol/delay"
)

// topicPlan is how a topic will be created.
type topicPlan struct {
	replicas int16
	// defaults are the brokers' settings, as far as they tell them, and configs the topic's own.
	defaults, configs configs
	// relaxed replaces settings that would refuse or change the records, until they are imported.
	relaxed configs
}

func (p topicPlan) effective() configs { return p.defaults.with(p.configs) }

// planTopic returns a topic that is as similar to the exported one as the cluster allows.
func (i *importing) planTopic(ctx context.Context) (topicPlan, error) {
	ctx, cancel := context.WithTimeout(ctx, i.app.Timeout())
	defer cancel()

	p, err := i.defaultPlan(ctx)
	if err != nil {
		return p, err
	}

	wanted := i.description.Inherited.differing(p.defaults).with(i.description.Configs)
	if len(i.description.effective()) == 0 {
		wanted = i.guessConfigs(p.defaults)
	}
	i.dropLocalConfigs(wanted)
	i.planReplicas(ctx, &p, wanted)

	if err := i.adopt(ctx, &p, wanted.with(i.configs)); err != nil {
		return p, err
	}

	if i.keepOffsets { // no setting refuses or changes its records
		return p, nil
	}

	// The original may have accepted an id in several windows, and the import has it within one. Without the window, the
	// topic can also keep the records' timestamps.
	unchecked := configs{}
	if dedup.Window(p.configs) > 0 {
		unchecked[dedup.KeyWindow] = "0"
	}

	p.relaxed = i.relax(p.effective()).with(unchecked)
	maps.DeleteFunc(p.relaxed, func(key, value string) bool {
		_, err := i.validate(ctx, p.replicas, p.configs.with(unchecked).with(configs{key: value}))
		return err != nil
	})
	return p, nil
}

// defaultPlan returns the topic that the brokers would create with nothing except the user's settings.
func (i *importing) defaultPlan(ctx context.Context) (topicPlan, error) {
	res, err := i.validate(ctx, -1, i.configs)
	if err != nil {
		return topicPlan{}, i.notCreated(res, err)
	}

	p := topicPlan{replicas: cmp.Or(res.ReplicationFactor, -1), defaults: configs{}, configs: i.configs.with(nil)}
	for key, c := range res.Configs {
		p.defaults[key] = c.MaybeValue()
	}
	return p, nil
}

// guessConfigs returns settings that keep the records of an export that has no settings.
func (i *importing) guessConfigs(defaults configs) configs {
	guessed := configs{}
	if _, chosen := i.configs[keyPolicy]; defaults.compacts() && !chosen {
		guessed[keyPolicy] = "delete"
	}
	maps.Copy(guessed, i.liftRetention(defaults.with(guessed)))

	if len(i.configs) == 0 {
		i.app.Say("the input has no topic settings; if the original had any, such as cleanup.policy, set them too")
	}
	return guessed
}

// dropLocalConfigs removes the settings that only make sense for the original topic.
func (i *importing) dropLocalConfigs(c configs) {
	if target := c[delay.KeyTarget]; target != "" && i.configs[delay.KeyTarget] == "" {
		i.app.Say("warning: topic %s will not be a delay topic, so its pending records will not reach %s; "+
			"to deliver all records, including those that have arrived before, delete it and import with -c %s=%[2]s",
			i.topic, target, delay.KeyTarget)
	}

	filter := copying.Records
	if i.configs[delay.KeyTarget] != "" { // the user asks for a delay topic, which keeps its owner
		filter = copying.Cluster
	}
	maps.DeleteFunc(c, func(key, _ string) bool { return filter.Drops(key) })
}

// planReplicas raises the replication factor to the original's if the cluster is large enough.
func (i *importing) planReplicas(ctx context.Context, p *topicPlan, wanted configs) {
	const minInSync = "min.insync.replicas"

	original := i.description.Replicas
	if p.replicas < 0 || original <= p.replicas {
		return
	}
	if _, err := i.validate(ctx, original, p.configs); err == nil {
		p.replicas = original
		return
	}

	i.app.Say("warning: topic %s gets %s instead of the original's %d",
		i.topic, humanize.Count(int(p.replicas), "replica"), original)
	if wanted[minInSync] != "" && wanted.limit(minInSync) > int64(p.replicas) { // Kafka would refuse every record
		wanted[minInSync] = fmt.Sprint(p.replicas)
	}
}

// adopt adds the settings that the cluster accepts to a plan, and warns of the others.
func (i *importing) adopt(ctx context.Context, p *topicPlan, wanted configs) error {
	if _, err := i.validate(ctx, p.replicas, wanted); err == nil {
		p.configs = wanted
		return nil
	}

	// A setting may depend on a later one, so each gets a second attempt.
	refused := map[string]string{}
	for _, key := range slices.Repeat(slices.Sorted(maps.Keys(wanted)), 2) {
		more := p.configs.with(configs{key: wanted[key]})
		switch res, err := i.validate(ctx, p.replicas, more); {
		case err == nil:
			p.configs = more
			delete(refused, key)
		case res.Err == nil || kerr.IsRetriable(err):
			return i.notCreated(res, err)
		default:
			refused[key] = cmp.Or(res.ErrMessage, err.Error())
		}
	}

	for _, key := range slices.Sorted(maps.Keys(refused)) {
		i.app.Say("warning: topic %s cannot have %s=%s in this cluster: %s", i.topic, key, wanted[key], refused[key])
	}
	return nil
}

// relax returns the settings that let a topic take the records as they are. The original may have received them before
// its settings were changed, and schemas may not be restored yet.
func (i *importing) relax(c configs) configs {
	relaxed := configs{}
	needs := i.summary.needs(i.app.Time())
	for _, key := range []string{keyMaxMessageBytes, keyMaxBehind, keyMaxAhead} {
		if needs[key] > c.limit(key) {
			relaxed[key] = fmt.Sprint(needs[key])
		}
	}

	if c[keyTimestampType] == "LogAppendTime" {
		relaxed[keyTimestampType] = "CreateTime"
	}
	if c.compacts() && i.summary.keyless {
		maps.Copy(relaxed, configs{keyPolicy: "delete", keyRetentionMs: "-1", keyRetentionBytes: "-1"})
	}
	for key, value := range c {
		if strings.HasSuffix(key, ".validation") && value == "true" {
			relaxed[key] = "false"
		}
	}
	return relaxed
}

// pending returns the changes that end the relaxed settings. A nil value resets its key.
func (p topicPlan) pending() map[string]*string {
	final := p.configs.pointers()
	pending := map[string]*string{}
	for key := range p.relaxed {
		pending[key] = final[key]
	}

	return pending
}

// applyPending gives a new topic its final settings.
func (i *importing) applyPending(ctx context.Context) error {
	if len(i.begun.Pending) == 0 {
		return nil
	}

	var changes []settings.Change
	for key, value := range i.begun.Pending {
		change := settings.Change{Key: key, Op: kmsg.IncrementalAlterConfigOpSet, Value: value}
		if value == nil {
			change.Op = kmsg.IncrementalAlterConfigOpDelete
		}
		changes = append(changes, change)
	}

	ctx, cancel := context.WithTimeout(ctx, i.app.Timeout())
	defer cancel()

	outcome := settings.Alter(ctx, i.cl, kmsg.ConfigResourceTypeTopic, []string{i.topic}, changes, false)[0]
	if f := outcome.Failure("all records were imported, but topic %s lacks its final settings", i.topic); f != nil {
		f.Code = failure.CodePartly
		f.Try = i.pendingCommand()
		return f
	}

	i.begun.Pending = nil
	return nil
}

// pendingCommand returns the command that does what applyPending does.
func (i *importing) pendingCommand() string {
	words := []string{"klamm topic alter", i.topic}
	for _, key := range slices.Sorted(maps.Keys(i.begun.Pending)) {
		if value := i.begun.Pending[key]; value != nil {
			words = append(words, "--set", key+"="+*value)
		} else {
			words = append(words, "--unset", key)
		}
	}

	return strings.Join(words, " ")
}

// validate asks whether the brokers would create the topic.
func (i *importing) validate(ctx context.Context, replicas int16, c configs) (kadm.CreateTopicResponse, error) {
	all, err := i.cl.Admin.ValidateCreateTopics(ctx, cmp.Or(i.size, -1), replicas, c.pointers(), i.topic)
	return all[i.topic], cmp.Or(err, all[i.topic].Err)
}

func (i *importing) notCreated(res kadm.CreateTopicResponse, err error) error {
	return failure.Refusal(err, res.ErrMessage, "could not create topic %s", i.topic)
}

// create creates the topic, and waits until the brokers know it.
func (i *importing) create(ctx context.Context, p topicPlan) error {
	ctx, cancel := context.WithTimeout(ctx, i.app.Timeout())
	defer cancel()

	initial := p.configs.with(p.relaxed)
	res, err := i.cl.Admin.CreateTopic(ctx, cmp.Or(i.size, -1), p.replicas, initial.pointers(), i.topic)
	if err != nil {
		return i.notCreated(res, err)
	}
	err = i.app.Wait(ctx, "the new topic "+i.topic+" has not reached every broker", func(ctx context.Context) (bool, error) {
		there, err := i.look(ctx)
		leaderless := func(p kadm.PartitionDetail) bool { return p.Leader < 0 }
		return there && i.size > 0 && !slices.ContainsFunc(i.detail.Partitions.Sorted(), leaderless), err
	})
	if err != nil {
		return err
	}
	i.app.Say("created topic %s with %s", i.topic, humanize.Count(i.size, "partition"))
	if len(p.configs) > 0 {
		i.app.Say("it has the settings %s", p.configs)
	}
	return nil
}
