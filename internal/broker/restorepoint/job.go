package restorepoint

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/broker/backup"
	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/copying"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// newJob returns what the controller needs to restore some topics of a point, and adds them to the plan.
func (p *planner) newJob(image *metadata.Image, c *contents, topics []points.Topic) (*points.NewJob, error) {
	for _, key := range slices.Sorted(maps.Keys(p.Configs)) {
		if err := p.engine.cfg.Keys.Validate(config.Topic, key, p.Configs[key]); err != nil {
			return nil, err
		}
	}

	if p.As != "" {
		if err := controller.ValidateTopicName(p.As); err != nil {
			return nil, err
		}
	}

	here := backup.Snapshot(image, p.engine.cfg.Keys, p.engine.cfg.Layers(image))
	p.plan.Contents = backup.ContentsOf(&c.metadata.ClusterSnapshot, here.Retention)
	job := &points.NewJob{
		Source:         p.plan.Source,
		Whole:          p.whole(),
		TakenAt:        c.point.TakenAt.UnixMilli(),
		NextProducerID: c.point.NextProducerID,
		LeaderEpoch:    c.point.LeaderEpoch,
	}
	if p.whole() {
		job.ACLs = c.metadata.ACLs
		p.plan.Contents.Settings = p.withFileSettings(image, c.metadata)
	}

	defaults := p.defaults(c.metadata, here.Retention)
	for i, t := range topics {
		planned := points.PlannedTopic{Topic: t.Topic, LeftOut: t.LeftOut, Stored: storedPartitions(c, &t)}
		planned.WasDelayed = delay.Target(t.Configs) != ""
		planned.Replicas = int16(max(1, min(int(t.ReplicationFactor), len(image.Brokers()))))

		var err error
		if planned.Configs, err = p.configsOf(image, &t, defaults); err != nil {
			return nil, err
		}
		if p.skips(t.Name) {
			planned.Action = points.ActionSkip
		}
		if !backup.IsCoordinators(t.Name) {
			p.plan.Topics = append(p.plan.Topics, planned)
		}

		if i == 0 {
			t.Name = cmp.Or(p.As, t.Name)
		}
		t.Configs = planned.Configs
		t.WantedReplicas = max(t.WantedReplicas, t.ReplicationFactor)
		t.ReplicationFactor = planned.Replicas
		job.Topics = append(job.Topics, t)
	}
	return job, nil
}

// withFileSettings returns a point's settings. Those for all brokers also get what the old files said about points, unless
// this cluster has a say of its own. Otherwise a forgotten line would leave the restored topics without a backup.
func (p *planner) withFileSettings(image *metadata.Image, m *points.Metadata) []tiering.Settings {
	lost := maps.Clone(m.FileSettings)
	maps.DeleteFunc(lost, func(key, old string) bool {
		value, _, source := p.engine.cfg.Keys.Value(config.Broker, key, p.engine.cfg.Layers(image))
		return source != config.Default || value == old
	})
	if len(lost) == 0 {
		return m.Settings
	}

	all := slices.Clone(m.Settings)
	i := slices.IndexFunc(all, isForAllBrokers)
	if i < 0 {
		return append(all, tiering.Settings{Type: metadata.BrokerResource, Values: lost})
	}

	maps.Copy(lost, all[i].Values)
	all[i].Values = lost
	return all
}

func isForAllBrokers(s tiering.Settings) bool {
	return s.Type == metadata.BrokerResource && s.Name == ""
}

func storedPartitions(c *contents, t *points.Topic) (all []tiering.StoredPartition) {
	for _, p := range c.partsOf([]points.Topic{*t}) {
		totals := p.Totals()
		all = append(all, tiering.StoredPartition{
			Partition:      p.Index,
			Start:          p.Start,
			End:            p.End,
			Bytes:          totals.Size,
			FirstTimestamp: totals.FirstTimestamp,
			MaxTimestamp:   totals.MaxTimestamp,
			WrittenAt:      c.point.TakenAt.UnixMilli(),
		})
	}
	return all
}

// defaults returns what topics inherited from the old brokers, and what they will inherit from these.
func (p *planner) defaults(old *points.Metadata, here tiering.Retention) copying.Defaults {
	d := copying.Defaults{Old: old.Retention.Values(), Here: here.Values()}
	if i := slices.IndexFunc(old.Settings, isForAllBrokers); i >= 0 && p.whole() {
		d.Restored = old.Settings[i].Values // the client sets these
	}
	return d
}

// configsOf returns the configuration of a restored topic.
func (p *planner) configsOf(image *metadata.Image, t *points.Topic, defaults copying.Defaults) (map[string]string, error) {
	const keyPolicy = "cleanup.policy"
	configs := defaults.Lost(t.Configs)
	if t.Policy != p.engine.cfg.Keys.String(config.Topic, keyPolicy, p.engine.cfg.Layers(image)) {
		configs[keyPolicy] = t.Policy
	}
	maps.Copy(configs, t.Configs)

	name, _, _ := strings.Cut(p.Topic, "/")
	if p.As != "" && p.As != name { // a mirror knows its topics by their names
		configs = copying.Renamed.Apply(configs)
	}

	// A delay topic delivers again what it has delivered since the point. That is right if the operator has asked to replace
	// it, and for a queue, which delivers at least once and does not work without it. Any other comes back as a plain topic.
	feedsQueue := queue.IsQueue(image.Config(metadata.TopicResource, delay.Target(t.Configs)))
	keepsDelaying := p.plan.Groups && (p.Replace || feedsQueue)
	isAsked := t.Name == name
	if isAsked && !keepsDelaying {
		configs = copying.PointTopic.Apply(configs)
	}

	if isAsked || p.whole() && !t.LeftOut && !isCompacted(t) && !isInternal(t.Name) {
		maps.Copy(configs, p.Configs)
	}
	delete(configs, tiering.KeyRestoreFrom)

	switch wasTiered := tiering.Enabled(t.Configs); {
	case wasTiered && !tiering.Enabled(configs):
		return nil, code.Errorf(code.InvalidConfig, "topic %s has records in tiered storage, so it keeps %s=true",
			t.Name, tiering.KeyEnable)
	case wasTiered && !p.series.own && !t.LeftOut:
		configs[tiering.KeyRestoreFrom] = p.series.folder.Cluster() + "/" + t.ID
	}
	return configs, nil
}

// checkSize returns the controller's refusal of a job that is too large for the feature level, so that a dry run shows it.
func checkSize(image *metadata.Image, job *points.NewJob) error {
	next := *image.Backup()
	next.Job = &points.Job{Source: job.Source, Topics: map[points.UUID]points.UUID{}}
	for _, t := range job.Topics {
		next.Job.Topics[t.KafkaID] = t.KafkaID
	}

	_, err := image.Admit(image.ChangeBackup(&next))
	return err
}
