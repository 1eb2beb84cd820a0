package engine

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/kafka/member"
	"github.com/klamm/klamm/internal/protocol/taskmeta"
	"github.com/klamm/klamm/streams/internal/task"
)

// firstSizeEntry has the number of partitions that a source with FromEnd had when the application first read it. It is
// matchedLater for a topic that a pattern has found since.
const (
	firstSizeEntry = "klamm>first-size"
	matchedLater   = -1
)

// start is where a task continues in one of its topics.
type start struct {
	task.Offset
	// committed is false if the group has no offset.
	committed bool
	// firstSize is the value of firstSizeEntry, or 0.
	firstSize int32
}

// isOwn reports whether a task has committed the offset, rather than an operator.
func (s start) isOwn() bool {
	_, isParsed := taskmeta.Parse(s.Metadata)
	return isParsed && s.committed
}

// fetchStarts returns the starts of a task, by topic.
func (s *session) fetchStarts(ctx context.Context, id task.ID) (map[string]start, error) {
	starts := map[string]start{}
	for _, source := range s.subtopology(id).Sources {
		topic := s.env.Topology.TopicName(source.Topic)
		if id.Partition >= s.topics.sizes[topic] {
			continue
		}

		found, err := s.fetchStart(ctx, source, topic, id.Partition)
		if err != nil {
			return nil, err
		}
		starts[topic] = found
	}

	return starts, nil
}

func (s *session) fetchStart(ctx context.Context, source *task.Source, topic string, partition int32) (found start, err error) {
	if found.Offset, err = s.fetchCommitted(ctx, topic, partition); err != nil {
		return found, err
	}
	if source.FromEnd {
		if found.firstSize, err = s.firstSize(ctx, source, topic); err != nil {
			return found, err
		}
	}

	first, err := s.in.listOffset(ctx, topic, partition, earliest)
	if err != nil {
		return found, err
	}
	end, err := s.in.listOffset(ctx, topic, partition, latest)
	if err != nil {
		return found, err
	}

	at := &found.Offset.Offset
	found.committed = *at >= 0
	switch {
	case !found.committed && partition < found.firstSize:
		*at = end
	case !found.committed: // a partition that was added later has only records from after the first start
		*at = first
	case *at < first || *at > end:
		if err := s.checkStart(ctx, topic, partition, *at, first); err != nil {
			return found, err
		}

		s.in.metrics.resets.Inc()
		*at = first
	}

	return found, nil
}

// firstSize returns how many partitions a topic had when the application first read it.
func (s *session) firstSize(ctx context.Context, source *task.Source, topic string) (int32, error) {
	committed, err := s.in.fetchOffsets(ctx)
	if err != nil {
		return 0, err
	}

	var withOffsets int32
	for partition, o := range committed[topic] {
		m, _ := taskmeta.Parse(o.Metadata)
		if size, ok := m.Get(firstSizeEntry); ok {
			return int32(size), nil
		}
		if o.At >= 0 {
			withOffsets = max(withOffsets, partition+1)
		}
	}

	if withOffsets > 0 { // they are from Java, or old
		return withOffsets, nil
	}

	// The task of partition 0 commits an offset for all topics that match when it starts.
	for other := range committed {
		matches := source.Pattern != nil && source.Pattern.Names.MatchString(other)
		if o, ok := committed.Lookup(other, 0); ok && o.At >= 0 && matches {
			return matchedLater, nil
		}
	}

	return s.topics.sizes[topic], nil
}

// fetchOffsets returns all offsets of the application, without waiting for open transactions.
func (in *Instance) fetchOffsets(ctx context.Context) (committed kadm.OffsetResponses, err error) {
	id := in.o.Topology.ApplicationID
	err = in.retry(ctx, "read the offsets of group "+id, func(ctx context.Context) (err error) {
		if committed, err = kadm.NewClient(in.admin).FetchOffsets(ctx, id); errors.Is(err, kerr.GroupIDNotFound) {
			return nil
		}
		return err
	})

	return committed, err
}

// fetchCommitted returns a negative offset if the group has none.
func (s *session) fetchCommitted(ctx context.Context, topic string, partition int32) (committed task.Offset, err error) {
	err = s.in.retry(ctx, "read the group's offset in topic "+topic, func(ctx context.Context) (err error) {
		defer func() { s.failIfReplaced(ctx, topic, err) }()

		g := kmsg.NewOffsetFetchRequestGroup()
		g.Group = s.env.Topology.ApplicationID
		g.Topics = []kmsg.OffsetFetchRequestGroupTopic{
			{Topic: topic, TopicID: s.topics.ids[topic], Partitions: []int32{partition}},
		}
		q := kmsg.NewPtrOffsetFetchRequest()
		q.RequireStable, q.Groups = true, []kmsg.OffsetFetchRequestGroup{g}
		resp, err := q.RequestWith(ctx, member.NewCoordinator(s.in.admin, g.Group))
		if err != nil {
			return err
		}
		for _, g := range resp.Groups {
			if err := kerr.ErrorForCode(g.ErrorCode); err != nil {
				return err
			}
			if len(g.Topics) == 1 && len(g.Topics[0].Partitions) == 1 {
				p := g.Topics[0].Partitions[0]
				committed.Offset = p.Offset
				if p.Metadata != nil {
					committed.Metadata = *p.Metadata
				}
				return kerr.ErrorForCode(p.ErrorCode)
			}
		}
		return kerr.UnknownTopicOrPartition
	})
	return committed, err
}

// failIfReplaced ends the session if err comes from the id of a topic that is gone, which no retry overcomes.
func (s *session) failIfReplaced(ctx context.Context, topic string, err error) {
	if !errors.Is(err, kerr.UnknownTopicID) {
		return
	}

	now, err := s.in.listTopics(ctx)
	if err != nil {
		return // the request is repeated, and this check with it
	}
	if err := s.topics.checkSource(topic, now); err != nil {
		s.fail(err)
	}
}
