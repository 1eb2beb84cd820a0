//go:build synctests

package sim

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/protocol/record"
)

// rereader reads old records from any replica with plain requests, so that no client library hides an error or a wrong byte.
// It belongs to one goroutine at a time.
type rereader struct {
	cl     *kgo.Client
	codecs *record.Codecs
	// seen has what each offset has contained when it was first read: the whole batch, or one record of a compacted topic.
	seen map[placeInLog][]byte
}

type placeInLog struct {
	partition string
	offset    int64
}

func isCompacted(t kadm.TopicDetail) bool { return t.IsInternal || t.Topic == kept }

// read reads a replica from an offset up to its high watermark, and reports whether it has come that far. It returns only
// anomalies as errors, because a replica may be unavailable.
func (rr *rereader) read(t kadm.TopicDetail, partition, broker int32, from int64) (complete bool, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()

	key := keyOf(t.Topic, partition)
	for {
		asked := kmsg.NewFetchRequestTopicPartition()
		asked.Partition, asked.FetchOffset, asked.PartitionMaxBytes = partition, from, 1<<20

		topic := kmsg.FetchRequestTopic{Topic: t.Topic, TopicID: t.ID, Partitions: []kmsg.FetchRequestTopicPartition{asked}}
		request := kmsg.NewPtrFetchRequest()
		request.MaxBytes = 1 << 20
		request.Topics = []kmsg.FetchRequestTopic{topic}

		response, err := request.RequestWith(ctx, rr.cl.Broker(int(broker)))
		if err != nil || len(response.Topics) == 0 {
			return false, nil
		}

		got := response.Topics[0].Partitions[0]
		if got.ErrorCode == kerr.CorruptMessage.Code {
			return false, fmt.Errorf("corrupt-message: broker %d gives up on %s at offset %d", broker, key, from)
		}
		if got.ErrorCode != 0 {
			return false, nil
		}

		next, err := rr.check(key, isCompacted(t), from, got.RecordBatches)
		if err != nil {
			return false, fmt.Errorf("%w, in %s from broker %d", err, key, broker)
		}
		if next >= got.HighWatermark || next == from {
			return next >= got.HighWatermark, nil
		}
		from = next
	}
}

// check compares the batches of a response with earlier ones, and returns the offset after them.
func (rr *rereader) check(partition string, compacted bool, next int64, batches []byte) (int64, error) {
	for len(batches) > 0 {
		b, rest, err := record.Next(batches)
		if err == nil {
			err = b.Check()
		}

		switch {
		case err != nil:
		case b.NextOffset() <= next:
			err = fmt.Errorf("its offset is %d", b.BaseOffset())
		case compacted:
			err = b.Each(rr.codecs, 1<<20, func(r record.Record) error {
				return rr.compare(placeInLog{partition, r.Offset}, fmt.Appendf(nil, "%d %x %x", b.LeaderEpoch(), r.Key, r.Value))
			})
		case b.BaseOffset() > next:
			return 0, fmt.Errorf("skipped-records: offsets %d to %d are left out", next, b.BaseOffset()-1)
		default:
			err = rr.compare(placeInLog{partition, b.BaseOffset()}, b)
		}
		if err != nil {
			return 0, fmt.Errorf("wrong-byte: the batch for offset %d: %w", next, err)
		}

		next, batches = b.NextOffset(), rest
	}
	return next, nil
}

func (rr *rereader) compare(at placeInLog, content []byte) error {
	first, ok := rr.seen[at]
	if !ok {
		rr.seen[at] = bytes.Clone(content)
	} else if !bytes.Equal(first, content) {
		return fmt.Errorf("offset %d had %.80x, and now has %.80x", at.offset, first, content)
	}
	return nil
}
