package layout

import (
	"context"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/tagged"
)

// Digests returns the digest of the batch at an offset of each partition. A leader may leave any out, as 0.7 always does.
func (l *Layout) Digests(ctx context.Context, offsets map[mirrors.PartitionID]int64) Answers[mirroring.Digest] {
	type digests = Answers[mirroring.Digest]

	ids := slices.Collect(maps.Keys(offsets))
	return Ask(ctx, l, ids, func(ctx context.Context, leader *kgo.Broker, partitions map[string][]int32) (digests, error) {
		request := l.offsetsRequest(partitions, End)
		for _, t := range request.Topics {
			for i, p := range t.Partitions {
				offset := offsets[mirrors.PartitionID{Topic: t.Topic, Index: p.Partition}]
				t.Partitions[i].UnknownTags.Set(tagged.Digest, binary.BigEndian.AppendUint64(nil, uint64(offset)))
			}
		}

		response, err := request.RequestWith(ctx, leader)
		if err != nil {
			return nil, err
		}

		answers := digests{}
		for _, t := range response.Topics {
			for _, p := range t.Partitions {
				if digest, ok := digestIn(&p.UnknownTags); ok {
					answers[mirrors.PartitionID{Topic: t.Topic, Index: p.Partition}] = Answer[mirroring.Digest]{Value: digest}
				}
			}
		}
		return answers, nil
	})
}

func digestIn(tags *kmsg.Tags) (digest mirroring.Digest, ok bool) {
	tags.Each(func(id uint32, value []byte) {
		if id == tagged.Digest && len(value) == mirroring.DigestSize {
			digest, ok = mirroring.Digest(value), true
		}
	})
	return digest, ok
}
