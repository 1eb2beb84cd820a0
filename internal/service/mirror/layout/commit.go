package layout

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/tagged"
)

// CommitFenced commits a consumer group's offsets if a fence holds. Only the epochs of the offsets' own topics count.
func CommitFenced(ctx context.Context, cl *client.Client, group string, offsets kadm.Offsets, fence mirroring.Fence) error {
	request := kmsg.NewPtrOffsetCommitRequest()
	request.Group = group

	own := mirroring.Fence{Epochs: map[string]int32{}, Exact: fence.Exact}
	for name, partitions := range offsets {
		if epoch, ok := fence.Epochs[name]; ok {
			own.Epochs[name] = epoch
		}

		topic := kmsg.OffsetCommitRequestTopic{Topic: name}
		for _, o := range partitions {
			p := kmsg.NewOffsetCommitRequestTopicPartition()
			p.Partition, p.Offset, p.Metadata = o.Partition, o.At, &o.Metadata
			topic.Partitions = append(topic.Partitions, p)
		}
		request.Topics = append(request.Topics, topic)
	}
	request.UnknownTags.Set(tagged.MirrorCommit, own.Encode())

	response, err := request.RequestWith(ctx, cl)
	if err != nil {
		return err
	}

	for _, topic := range response.Topics {
		for _, p := range topic.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return err
			}
		}
	}
	return nil
}

// SetShareStarts sets the start offsets of a share group without members.
func SetShareStarts(ctx context.Context, cl *client.Client, group string, offsets kadm.Offsets) error {
	if len(offsets) == 0 {
		return nil
	}

	results, err := cl.Admin.AlterShareGroupOffsets(ctx, group, offsets)
	offsets.Each(func(o kadm.Offset) {
		refusal, _ := results.Lookup(o.Topic, o.Partition)
		err = cmp.Or(err, refusal)
	})
	return err
}
