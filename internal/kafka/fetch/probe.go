package fetch

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Probe is a single fetch from one partition, for a caller that examines the batches itself.
type Probe struct {
	// Topic, Partition and Offset say where to read.
	Topic     Topic
	Partition int32
	Offset    int64
	// MaxBytes limits the response, which still has a whole batch if there is any.
	MaxBytes int32
	// Committed stops at the last stable offset.
	Committed bool
	// Wait is how long the leader may wait for a batch. Without it, the response is empty while uploaded records are loaded.
	Wait time.Duration
}

// Send returns the partition's part of the leader's response as it is, with its error code.
func (p Probe) Send(ctx context.Context, leader kmsg.Requestor) (*kmsg.FetchResponseTopicPartition, error) {
	at := newPosition(p.Topic, p.Partition, p.Offset)
	lim := limits{maxBytes: p.MaxBytes, partitionBytes: p.MaxBytes, wait: p.Wait, uncommitted: !p.Committed}
	q := newRequest([]position{at}, lim)

	resp, err := Send(ctx, leader, q)
	if err != nil {
		return nil, err
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return nil, err
	}

	data := indexResponse(resp).find(&at)
	if data == nil {
		return nil, errors.New("the broker's response lacks the partition")
	}

	return data, nil
}
