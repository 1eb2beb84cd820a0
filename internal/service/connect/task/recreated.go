package task

import (
	"context"
	"errors"
	"fmt"
	"maps"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/connect"
)

// ErrNeedsOperator marks a failure after which a task must not restart by itself, because it would then skip records.
var ErrNeedsOperator = errors.New("the task stays failed until you restart it")

// topicGone is for a topic whose id the brokers no longer know. A consumer never accepts another topic of the same name, so the
// error ends the attempt. It is nil if the task can continue with its other topics.
func (s *sink) topicGone(cl *kgo.Client, fetches kgo.Fetches, topic string) error {
	reason := connect.Retriable(fmt.Errorf("topic %s was deleted; the task starts again, and reads any new one of that name", topic))

	// Such a plugin may keep offsets in its target, and would apply them to the new topic.
	if _, ok := s.task.(connect.PartitionOwner); ok {
		if !s.isRecreated(cl, fetches, topic) {
			return nil
		}

		if _, checks := s.task.(connect.TopicChecker); !checks {
			reason = fmt.Errorf("topic %s was deleted and created again, and the target may have offsets of the old topic; "+
				"%w, so first give the connector a new target or remove those offsets", topic, ErrNeedsOperator)
		}
	}

	// The old records cannot be read again, so this is the last chance to store them.
	if err := s.flush(); err != nil {
		reason = errors.Join(reason, err)
	}

	// Committed for a new topic, these offsets would skip its first records.
	for _, state := range []offsets{s.handled, s.stored, s.committed} {
		maps.DeleteFunc(state, func(p connect.TopicPartition, _ int64) bool { return p.Topic == topic })
	}

	return reason
}

// isRecreated reports whether the cluster has a topic with another id than the one that was fetched. If it cannot tell, the
// consumer's next error asks again.
func (s *sink) isRecreated(cl *kgo.Client, fetches kgo.Fetches, topic string) (recreated bool) {
	ctx, cancel := context.WithTimeout(s.stop, commitTimeout)
	defer cancel()

	topics, err := kadm.NewClient(cl).ListTopics(ctx, topic)
	if err != nil || !topics.Has(topic) || topics[topic].Err != nil {
		return false
	}

	fetches.EachTopic(func(t kgo.FetchTopic) {
		recreated = recreated || t.Topic == topic && t.TopicID != topics[topic].ID
	})

	return recreated
}
