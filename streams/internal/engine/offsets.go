package engine

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/kafka/errclass"
	"github.com/klamm/klamm/internal/kafka/produce"
	"github.com/klamm/klamm/internal/protocol/taskmeta"
	"github.com/klamm/klamm/streams/internal/task"
)

// commitRetryDelay is the pause before a commit is sent again. Most causes pass within milliseconds.
const commitRetryDelay = 5 * time.Millisecond

// partitionOffset is the offset to commit for a partition.
type partitionOffset struct {
	partition int32
	task.Offset
}

func (s *session) offsetsOf(slots []*slot) map[string][]partitionOffset {
	byTopic := map[string][]partitionOffset{}
	for _, sl := range slots {
		for _, in := range sl.inputs {
			offset := sl.task.Offset(in.Input, s.notes(sl, in.Topic)...)
			byTopic[in.Topic] = append(byTopic[in.Topic], partitionOffset{sl.id.Partition, offset})
		}
		for _, o := range sl.viewOffsets {
			m := taskmeta.Metadata{Time: taskmeta.NoTime, Entries: slices.Clone(o.Entries)}
			offset := task.Offset{Offset: o.Next, Metadata: m.Encode()}
			byTopic[o.Topic] = append(byTopic[o.Topic], partitionOffset{o.Number, offset})
		}
	}
	return byTopic
}

// commitOffsets commits offsets outside of a transaction.
func (p *producer) commitOffsets(ctx context.Context, slots []*slot) error {
	q := kmsg.NewPtrOffsetCommitRequest()
	q.Group = p.s.env.Topology.ApplicationID
	for topic, offsets := range p.s.offsetsOf(slots) {
		t := kmsg.OffsetCommitRequestTopic{Topic: topic, TopicID: p.s.topics.ids[topic]}
		for _, o := range offsets {
			t.Partitions = append(t.Partitions, kmsg.OffsetCommitRequestTopicPartition{
				Partition: o.partition, Offset: o.Offset.Offset, LeaderEpoch: -1, Timestamp: -1, Metadata: &o.Metadata,
			})
		}
		q.Topics = append(q.Topics, t)
	}
	return retryCommit(ctx, func() error {
		q.MemberID, q.Generation = p.s.member.Identity()
		resp, err := q.RequestWith(ctx, p.writer.Client())
		if err != nil {
			return err
		}
		for _, t := range resp.Topics {
			for _, partition := range t.Partitions {
				err = cmp.Or(err, kerr.ErrorForCode(partition.ErrorCode))
			}
		}
		return err
	})
}

// addOffsets adds offsets to the open transaction. The group refuses them from a member that has lost its tasks (KIP-447).
func (p *producer) addOffsets(ctx context.Context, slots []*slot) error {
	all := produce.Offsets{Group: p.s.env.Topology.ApplicationID}
	for topic, offsets := range p.s.offsetsOf(slots) {
		t := kmsg.TxnOffsetCommitRequestTopic{Topic: topic, TopicID: p.s.topics.ids[topic]}
		for _, o := range offsets {
			t.Partitions = append(t.Partitions, kmsg.TxnOffsetCommitRequestTopicPartition{
				Partition: o.partition, Offset: o.Offset.Offset, LeaderEpoch: -1, Metadata: &o.Metadata,
			})
		}
		all.Topics = append(all.Topics, t)
	}

	return retryCommit(ctx, func() error {
		all.MemberID, all.Generation = p.s.member.Identity()
		return p.writer.AddOffsets(ctx, all)
	})
}

// retryCommit repeats a request while its failure is one that passes. An outdated epoch passes too: the member keeps its tasks
// as long as it is in the group, and if it is not, the session ends.
func retryCommit(ctx context.Context, request func() error) error {
	for {
		err := request()
		passes := errclass.IsTransient(err) || errors.Is(err, kerr.ConcurrentTransactions) ||
			errors.Is(err, kerr.RebalanceInProgress) || errors.Is(err, kerr.IllegalGeneration) ||
			errors.Is(err, kerr.StaleMemberEpoch)
		if !passes || ctx.Err() != nil {
			return err
		}
		backoff.Sleep(ctx, commitRetryDelay)
	}
}
