package group

import (
	"slices"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/queue"
)

// checkNotQueue returns an error if a group that does not exist yet has the name of a queue. The first member decides a
// group's type, so one ordinary consumer would otherwise lock all workers out. It is the error that the consumer would get
// once a worker has joined. Groups that exist keep their names.
func (r *run) checkNotQueue(id string, refusal code.Error) error {
	image := r.env.Image
	if r.m.groups[id] != nil || image == nil || !queue.IsQueue(image.Config(metadata.TopicResource, id)) {
		return nil
	}

	return code.Errorf(refusal, "group %s belongs to the queue of that name; use a share consumer, or another group", id)
}

// commonPartitions returns the partitions that all subscribers read: those of a queue with leases. If they were divided, a job
// could wait behind a slow one while other workers are idle.
func (g *shareGroup) commonPartitions(r *run) (all topicPartitions, ok bool) {
	image := r.env.Image
	maxRun := queue.MaxRun(image.Config(metadata.GroupResource, g.id))
	if maxRun <= 0 || !queue.IsQueue(image.Config(metadata.TopicResource, g.id)) {
		return all, false
	}

	topic := image.Topic(g.id)
	if topic == nil {
		return all, false
	}

	all = topicPartitions{topic: topic.ID, index: g.initialized.of(topic.ID)}
	return all, len(all.index) > 0
}

// addCommonPartitions gives those partitions to every subscriber in a target assignment.
func (g *shareGroup) addCommonPartitions(r *run, targets map[string]partitions) {
	all, ok := g.commonPartitions(r)
	if !ok {
		return
	}

	for id, mem := range g.members {
		if slices.Contains(mem.about.SubscribedTopicNames, g.id) {
			others := slices.DeleteFunc(targets[id], func(t topicPartitions) bool { return t.topic == all.topic })
			targets[id] = append(others, topicPartitions{topic: all.topic, index: slices.Clone(all.index)}).sorted()
		}
	}
}

// lacksCommonPartitions reports whether a subscriber's target lacks one of them, as after the queue has got leases.
func (g *shareGroup) lacksCommonPartitions(r *run) bool {
	all, ok := g.commonPartitions(r)
	if !ok {
		return false
	}

	isAll := func(t topicPartitions) bool { return t.topic == all.topic && len(t.index) == len(all.index) }
	for _, mem := range g.members {
		if slices.Contains(mem.about.SubscribedTopicNames, g.id) && !slices.ContainsFunc(mem.target, isAll) {
			return true
		}
	}

	return false
}

// Heartbeats returns the decision to tell how long each member of a share group has been silent. The reply is a
// queue.Heartbeats. A coordinator that has just loaded the group counts from then.
func Heartbeats(groupID string) Decision {
	id := owned(groupID)
	return read(func(r *run) {
		heartbeats := queue.Heartbeats{SilentMs: map[string]int64{}}
		if g := find[*shareGroup](r.m, id); g != nil {
			timeouts := r.timeouts(g)
			heartbeats.IntervalMs = timeouts.heartbeat.Milliseconds()
			for _, mem := range g.members {
				heard := mem.session.Due().Add(-timeouts.session)
				heartbeats.SilentMs[mem.id] = max(r.env.Now.Sub(heard), 0).Milliseconds()
			}
		}

		r.reply(heartbeats)
	})
}
