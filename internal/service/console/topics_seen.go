package console

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/client/topics"
)

// topicVersion differs for a new topic with the same name, and after partitions were added.
func topicVersion(t kadm.TopicDetail) string { return versionOf(t.Topic, t.ID[:], len(t.Partitions)) }

// findSeenTopic returns a topic, unless it has another topicVersion than the one that the user has seen.
func (q *request) findSeenTopic(name, seen string) (kadm.TopicDetail, error) {
	t, err := topics.FindOne(q.ctx, q.client, name)
	if err != nil {
		return t, err
	}

	return t, checkSeen("topic "+name, seen, topicVersion(t))
}

// replicasVersion covers where the replicas are. A plan would not do, because it also depends on the nodes' load.
func replicasVersion(t kadm.TopicDetail) string {
	replicas := client.Map(t.Partitions.Sorted(), func(p kadm.PartitionDetail) []int32 { return p.Replicas })
	return versionOf(topicVersion(t), replicas)
}

// configVersion covers all of a topic's own keys, because what one of them deletes depends on the others. It leaves out the
// defaults, which can differ from broker to broker.
func configVersion(t kadm.TopicDetail, config *settings.Resource) string {
	own := map[string]*string{}
	for _, row := range config.Rows {
		if row.Source == kmsg.ConfigSourceDynamicTopicConfig.String() {
			own[row.Key] = row.Value
		}
	}

	return versionOf(topicVersion(t), own)
}

// isEmpty reports whether a topic is known to have no records.
func (q *request) isEmpty(t kadm.TopicDetail) bool {
	// A partition whose leader does not answer is missing from the offsets.
	starts, _ := topics.ListOffsets(q.ctx, q.client, []kadm.TopicDetail{t}, topics.AtStart)
	ends, _ := topics.ListOffsets(q.ctx, q.client, []kadm.TopicDetail{t}, topics.AtEnd)

	return !slices.ContainsFunc(t.Partitions.Sorted(), func(p kadm.PartitionDetail) bool {
		start, hasStart := starts[topics.Key(p)]
		end, hasEnd := ends[topics.Key(p)]
		return !hasStart || !hasEnd || end.Offset > start.Offset
	})
}
