package testcluster

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/tagged"
)

// Batch returns a batch as another cluster has it, with a record at each of the offsets. Keys and values are the offsets. With a
// producer id other than -1, it belongs to a transaction.
func Batch(producer int64, offsets ...int64) []byte {
	o := record.BuilderOptions{BaseOffset: offsets[0], LeaderEpoch: 77}
	if producer >= 0 {
		o.Producer, o.Transactional = &record.Producer{ID: producer, Epoch: 3, Sequence: 100}, true
	}

	b := record.NewBuilder(nil, o)
	for _, offset := range offsets {
		text := fmt.Append(nil, offset)
		b.AppendRecord(record.Record{Offset: offset, Timestamp: time.Now().UnixMilli(), Key: text, Value: text})
	}
	batch, _ := b.Finish() // only codecs fail
	return batch
}

// Marker returns the marker that ends the transaction of a Batch.
func Marker(producer, offset int64, kind record.ControlType) []byte {
	b := record.NewBuilder(nil, record.BuilderOptions{
		BaseOffset: offset, LeaderEpoch: 77, Control: true, Transactional: true,
		Producer: &record.Producer{ID: producer, Epoch: 3, Sequence: record.NoSequence},
	})
	b.AppendEndTxn(time.Now().UnixMilli(), kind, 9)
	batch, _ := b.Finish()
	return batch
}

// AppendMirrored sends a mirror's batches to the leader of a topic's partition 0, with acks=all, and returns its verdict.
func (c *Cluster) AppendMirrored(tb testing.TB, cl *kgo.Client, topic string, a mirroring.Append, batches ...[]byte) (err error) {
	tb.Helper()
	var part kmsg.ProduceRequestTopicPartition
	part.UnknownTags.Set(tagged.MirrorAppend, a.Encode(nil))
	for _, b := range batches {
		part.Records = append(part.Records, b...)
	}

	c.Until(tb, "the leader answers a mirror", func(ctx context.Context) bool {
		ask := kmsg.NewPtrMetadataRequest()
		ask.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
		known, failed := ask.RequestWith(ctx, cl)
		if failed != nil || len(known.Topics[0].Partitions) == 0 {
			return false
		}
		id, leader := known.Topics[0].TopicID, known.Topics[0].Partitions[0].Leader

		q := kmsg.NewPtrProduceRequest()
		q.Acks, q.TimeoutMillis = -1, int32(Patience.Milliseconds())
		q.Topics = []kmsg.ProduceRequestTopic{
			{Topic: topic, TopicID: id, Partitions: []kmsg.ProduceRequestTopicPartition{part}},
		}
		response, failed := q.RequestWith(ctx, cl.Broker(int(leader)))
		if failed != nil {
			return false
		}

		answer := response.Topics[0].Partitions[0]
		if err = kerr.ErrorForCode(answer.ErrorCode); err != nil && answer.ErrorMessage != nil {
			err = fmt.Errorf("%w: %s", err, *answer.ErrorMessage)
		}
		return answer.ErrorCode != kerr.NotLeaderForPartition.Code
	})
	return err
}
