package layout

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/tagged"
)

// Bound is one of a partition's bounds.
type Bound struct {
	timestamp int64
	isolation int8
}

// The bounds: the log start, the high watermark, and the last stable offset.
var (
	Start  = Bound{-2, 0}
	End    = Bound{-1, 0}
	Stable = Bound{-1, 1}
)

// Offsets returns a bound of some partitions.
func (l *Layout) Offsets(ctx context.Context, ids []mirrors.PartitionID, bound Bound) Answers[int64] {
	return Ask(ctx, l, ids, func(ctx context.Context, leader *kgo.Broker, partitions map[string][]int32) (Answers[int64], error) {
		response, err := l.offsetsRequest(partitions, bound).RequestWith(ctx, leader)
		if err != nil {
			return nil, err
		}

		answers := Answers[int64]{}
		for _, t := range response.Topics {
			for _, p := range t.Partitions {
				if p.ErrorCode != 0 || p.Offset >= 0 {
					id := mirrors.PartitionID{Topic: t.Topic, Index: p.Partition}
					answers[id] = Answer[int64]{p.Offset, kerr.ErrorForCode(p.ErrorCode)}
				}
			}
		}
		return answers, nil
	})
}

func (l *Layout) offsetsRequest(partitions map[string][]int32, bound Bound) *kmsg.ListOffsetsRequest {
	request := kmsg.NewPtrListOffsetsRequest()
	request.IsolationLevel = bound.isolation
	for name, indexes := range partitions {
		topic := kmsg.ListOffsetsRequestTopic{Topic: name}
		for _, index := range indexes {
			p := kmsg.NewListOffsetsRequestTopicPartition()
			p.Partition, p.Timestamp, p.CurrentLeaderEpoch = index, bound.timestamp, l.Topics[name].Leaders[index].Epoch
			topic.Partitions = append(topic.Partitions, p)
		}
		request.Topics = append(request.Topics, topic)
	}
	return request
}

// EpochEnds returns where a leader epoch ends in each partition, or -1 if the leader does not know the epoch.
func (l *Layout) EpochEnds(ctx context.Context, epochs map[mirrors.PartitionID]int32) Answers[int64] {
	var ids []mirrors.PartitionID
	for id := range epochs {
		ids = append(ids, id)
	}

	return Ask(ctx, l, ids, func(ctx context.Context, leader *kgo.Broker, partitions map[string][]int32) (Answers[int64], error) {
		request := kmsg.NewPtrOffsetForLeaderEpochRequest()
		request.ReplicaID = -1
		for name, indexes := range partitions {
			topic := kmsg.OffsetForLeaderEpochRequestTopic{Topic: name}
			for _, index := range indexes {
				topic.Partitions = append(topic.Partitions, kmsg.OffsetForLeaderEpochRequestTopicPartition{
					Partition:          index,
					CurrentLeaderEpoch: l.Topics[name].Leaders[index].Epoch,
					LeaderEpoch:        epochs[mirrors.PartitionID{Topic: name, Index: index}],
				})
			}
			request.Topics = append(request.Topics, topic)
		}

		response, err := request.RequestWith(ctx, leader)
		if err != nil {
			return nil, err
		}

		answers := Answers[int64]{}
		for _, t := range response.Topics {
			for _, p := range t.Partitions {
				id := mirrors.PartitionID{Topic: t.Topic, Index: p.Partition}
				answers[id] = Answer[int64]{p.EndOffset, kerr.ErrorForCode(p.ErrorCode)}
			}
		}
		return answers, nil
	})
}

// OpenTransactions returns the mirrored transactions that are open in some partitions.
func (l *Layout) OpenTransactions(ctx context.Context, ids []mirrors.PartitionID) Answers[[]mirrors.Transaction] {
	return describeProducers(ctx, l, ids, true, openIn)
}

// HasTransactions reports for some partitions whether they know a transactional producer. They forget one after
// producer.id.expiration.ms.
func (l *Layout) HasTransactions(ctx context.Context, ids []mirrors.PartitionID) Answers[bool] {
	return describeProducers(ctx, l, ids, false, func(p kmsg.DescribeProducersResponseTopicPartition) bool {
		return slices.ContainsFunc(p.ActiveProducers, func(producer kmsg.DescribeProducersResponseTopicPartitionActiveProducer) bool {
			return producer.CurrentTxnStartOffset >= 0 || producer.CoordinatorEpoch >= 0
		})
	})
}

// describeProducers summarizes the producers of partitions. With onlyOpen, a leader may leave out those without an open transaction.
func describeProducers[T any](ctx context.Context, l *Layout, ids []mirrors.PartitionID, onlyOpen bool,
	summarize func(kmsg.DescribeProducersResponseTopicPartition) T,
) Answers[T] {
	return Ask(ctx, l, ids, func(ctx context.Context, leader *kgo.Broker, partitions map[string][]int32) (Answers[T], error) {
		request := kmsg.NewPtrDescribeProducersRequest()
		if onlyOpen {
			request.UnknownTags.Set(tagged.OnlyOpen, nil)
		}
		for name, indexes := range partitions {
			request.Topics = append(request.Topics, kmsg.DescribeProducersRequestTopic{Topic: name, Partitions: indexes})
		}

		response, err := request.RequestWith(ctx, leader)
		if err != nil {
			return nil, err
		}

		found := Answers[T]{}
		for _, t := range response.Topics {
			for _, p := range t.Partitions {
				id := mirrors.PartitionID{Topic: t.Topic, Index: p.Partition}
				found[id] = Answer[T]{summarize(p), kerr.ErrorForCode(p.ErrorCode)}
			}
		}
		return found, nil
	})
}

func openIn(p kmsg.DescribeProducersResponseTopicPartition) (open []mirrors.Transaction) {
	for _, producer := range p.ActiveProducers {
		if producer.CurrentTxnStartOffset >= 0 && mirroring.IsMirrored(producer.ProducerID) {
			open = append(open, mirrors.Transaction{
				Partition:     p.Partition,
				ProducerID:    producer.ProducerID &^ mirroring.ProducerBit,
				ProducerEpoch: int16(producer.ProducerEpoch),
				FirstOffset:   producer.CurrentTxnStartOffset,
			})
		}
	}
	return open
}

// Fence makes some partitions refuse the batches that a producer has sent with epoch 0. It takes one offset of each, for a
// marker.
func (l *Layout) Fence(ctx context.Context, ids []mirrors.PartitionID, producer int64) Answers[bool] {
	return Ask(ctx, l, ids, func(ctx context.Context, leader *kgo.Broker, partitions map[string][]int32) (Answers[bool], error) {
		marker := kmsg.NewWriteTxnMarkersRequestMarker()
		marker.ProducerID, marker.ProducerEpoch = producer, 1
		for name, indexes := range partitions {
			marker.Topics = append(marker.Topics, kmsg.WriteTxnMarkersRequestMarkerTopic{Topic: name, Partitions: indexes})
		}

		request := kmsg.NewPtrWriteTxnMarkersRequest()
		request.Markers = append(request.Markers, marker)
		response, err := request.RequestWith(ctx, leader)
		if err != nil || len(response.Markers) == 0 {
			return nil, err
		}

		answers := Answers[bool]{}
		for _, t := range response.Markers[0].Topics {
			for _, p := range t.Partitions {
				id := mirrors.PartitionID{Topic: t.Topic, Index: p.Partition}
				answers[id] = Answer[bool]{p.ErrorCode == 0, kerr.ErrorForCode(p.ErrorCode)}
			}
		}
		return answers, nil
	})
}
