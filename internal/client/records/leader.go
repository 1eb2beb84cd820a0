package records

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/kafka/errclass"
)

// leaderPause is the time between two attempts to reach a partition's leader.
const leaderPause = 100 * time.Millisecond

// errNoBatch is an empty response for an offset that precedes a record which the consumer has received.
var errNoBatch = errors.New("the leader does not deliver the records")

// batchAt fetches the batch at an offset. Like the consumer, it outlasts a lost connection or a change of leader, for
// up to the client's timeout. The response's only error codes are CORRUPT_MESSAGE and OFFSET_OUT_OF_RANGE.
//
// If the batch mustExist, it also retries after an empty response: a new leader's high watermark can lag, and records
// from the store take time to load.
func (r *reader) batchAt(ctx context.Context, topic string, partition int32, offset int64,
	mustExist bool) (*kmsg.FetchResponseTopicPartition, error) {
	ctx, cancel := context.WithTimeout(ctx, r.idle.Timeout)
	defer cancel()

	for {
		got, err := r.askLeader(ctx, topic, partition, offset)
		if mustExist && err == nil && got.ErrorCode == 0 && len(got.RecordBatches) == 0 {
			err = errNoBatch
		}
		if !errclass.IsTransient(err) || !client.Sleep(ctx, leaderPause) {
			return got, err
		}
	}
}

// askLeader is one attempt of batchAt.
func (r *reader) askLeader(ctx context.Context, topic string, partition int32,
	offset int64) (*kmsg.FetchResponseTopicPartition, error) {
	details, err := r.idle.Admin.ListTopicsWithInternal(ctx, topic)
	d := details[topic]
	if err := cmp.Or(err, d.Err, d.Partitions[partition].Err); err != nil {
		return nil, err
	}

	got, err := r.fetch(ctx, r.idle.Broker(int(d.Partitions[partition].Leader)), d.ID, topic, partition, offset, 1)
	if err != nil {
		return nil, err
	}
	if got.ErrorCode == kerr.CorruptMessage.Code || got.ErrorCode == kerr.OffsetOutOfRange.Code {
		return got, nil
	}
	return got, kerr.ErrorForCode(got.ErrorCode)
}
