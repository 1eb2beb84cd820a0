package restorepoint

import (
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/broker/backup"
	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/queue"
)

// This file is the part of a plan that restores one topic, or one queue.

// withGroups reports whether the topic comes back with its groups. They know it by its name, so a copy has none.
func (p *planner) withGroups() bool {
	name, _, _ := strings.Cut(p.Topic, "/")
	return p.Groups && !p.whole() && (p.As == "" || p.As == name)
}

// namedTopics returns the topic that was asked for, if the point has it. A queue is followed by its other topics.
func (p *planner) namedTopics(c *contents) []points.Topic {
	name, id, _ := strings.Cut(p.Topic, "/")
	all := c.topicsWithout(p.purged)
	i := slices.IndexFunc(all, func(t points.Topic) bool {
		return t.Name == name && (id == "" || id == t.ID || id == t.KafkaID.String())
	})
	if i < 0 || backup.IsCoordinators(name) {
		return nil
	}

	named := []points.Topic{all[i]}
	if !p.plan.Groups || !queue.IsQueue(all[i].Configs) {
		return named
	}

	deadLetters := strings.TrimSpace(groupSettings(c.metadata, name)[keyDeadLetters])
	for _, t := range all {
		if t.Name != name && (t.Name == deadLetters || delay.Target(t.Configs) == name) {
			named = append(named, t)
		}
	}
	return named
}

// groupSettings returns the configuration that a group has in a point.
func groupSettings(m *points.Metadata, group string) map[string]string {
	for _, s := range m.Settings {
		if s.Type == metadata.GroupResource && s.Name == group {
			return s.Values
		}
	}
	return nil
}

// planTopic decides what becomes of the cluster's topics that have the names of the job's.
func (p *planner) planTopic(image *metadata.Image, c *contents, job *points.NewJob) error {
	if !p.plan.Groups {
		return nil
	}

	name := job.Topics[0].Name
	job.Groups = true
	job.Topic = name
	if queue.IsQueue(job.Topics[0].Configs) {
		job.GroupConfigs = maps.Clone(groupSettings(c.metadata, name))
		delete(job.GroupConfigs, queue.KeyPaused) // the operator may have paused it for this restore
	}

	for i := range p.plan.Topics {
		t := &p.plan.Topics[i]
		existing := image.Topic(t.Name)
		switch {
		case existing == nil || image.Backup().Loading(existing.ID):
		case p.Replace && !p.plan.Begun && !t.LeftOut && (i == 0 || belongsOnlyTo(image, t.Name, name)):
			t.Action = points.ActionReplace
			job.Replace = append(job.Replace, points.UUID(existing.ID))
		case i > 0:
			t.Action = points.ActionKeep
		}
	}
	p.dropUnplanned(job)

	// The controller checks this too, but a dry run does not reach it.
	keepMs := p.engine.cfg.Keys.Int64(config.Broker, controller.KeyDeleteRetention, p.engine.cfg.Layers(image))
	if len(job.Replace) > 0 && keepMs <= 0 {
		return controller.ErrNotRestorable(name)
	}
	return nil
}

// belongsOnlyTo reports whether an existing topic is a queue's delay topic, or has the dead letters of no other group.
func belongsOnlyTo(image *metadata.Image, topic, queueName string) bool {
	if target := delay.Target(image.Config(metadata.TopicResource, topic)); target != "" {
		return target == queueName
	}

	for resource, values := range image.ConfigResources() {
		isOtherGroup := resource.Type == metadata.GroupResource && resource.Name != queueName
		if isOtherGroup && strings.TrimSpace(values[keyDeadLetters]) == topic {
			return false
		}
	}
	return true
}
