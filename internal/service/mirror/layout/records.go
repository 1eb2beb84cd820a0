package layout

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/kafka/fetch"
	"github.com/klamm/klamm/internal/kafka/produce"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/record"
)

const (
	// fetchBytes limits a response of Fetch, which still has a whole batch.
	fetchBytes = 1 << 20
	// fetchWait lets a leader load records from the tier.
	fetchWait = 2 * time.Second
)

// Fetched is a response for one partition of a Klamm cluster.
type Fetched struct {
	// Batches are whole, and end after the offset that was asked for.
	Batches []record.Batch
	// Start is the log start, and End the high watermark.
	Start, End int64
}

// Fetch reads some batches from an offset that is below the high watermark.
func (l *Layout) Fetch(ctx context.Context, id mirrors.PartitionID, offset int64) (Fetched, error) {
	leader, err := l.Leader(id)
	if err != nil {
		return Fetched{}, err
	}

	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()

	topic := fetch.Topic{Name: id.Topic, ID: l.Topics[id.Topic].ID}
	probe := fetch.Probe{Topic: topic, Partition: id.Index, Offset: offset, MaxBytes: fetchBytes, Wait: fetchWait}
	response, err := probe.Send(ctx, l.Client.Broker(int(leader.Broker)))
	if err == nil {
		err = kerr.ErrorForCode(response.ErrorCode)
	}
	if err != nil {
		return Fetched{}, err
	}

	fetched := Fetched{Start: response.LogStartOffset, End: response.HighWatermark}
	for data := response.RecordBatches; ; {
		batch, rest, err := record.Next(data)
		if err != nil { // a response may end within a batch
			break
		}

		data = rest
		if batch.NextOffset() > offset {
			fetched.Batches = append(fetched.Batches, batch)
		}
	}

	if len(fetched.Batches) == 0 {
		return Fetched{}, errors.New("the leader has sent no records")
	}
	return fetched, nil
}

// Append is a mirrored append, whose Batches may be empty.
type Append struct {
	mirroring.Append
	Batches []byte
}

// Append sends appends to the leaders of mirror topics. Only the errors of the answers have a meaning.
func (l *Layout) Append(ctx context.Context, appends map[mirrors.PartitionID]Append) Answers[bool] {
	ids := make([]mirrors.PartitionID, 0, len(appends))
	for id := range appends {
		ids = append(ids, id)
	}

	return Ask(ctx, l, ids, func(ctx context.Context, leader *kgo.Broker, partitions map[string][]int32) (Answers[bool], error) {
		request := produce.Request{Timeout: Timeout}
		for name, indexes := range partitions {
			for _, index := range indexes {
				a := appends[mirrors.PartitionID{Topic: name, Index: index}]
				part := produce.Append{Topic: name, TopicID: l.Topics[name].ID, Partition: index, Batches: a.Batches, Mirror: &a.Append}
				request.Appends = append(request.Appends, part)
			}
		}

		response, err := request.Send(ctx, leader)
		if err != nil {
			return nil, err
		}

		answers := Answers[bool]{}
		for i, answer := range response.Answers {
			id := mirrors.PartitionID{Topic: request.Appends[i].Topic, Index: request.Appends[i].Partition}
			answers[id] = Answer[bool]{Err: failure.WithMessage(answer.Err, answer.Message)}
		}
		return answers, nil
	})
}

// FirstError returns the error of the lowest partition that has one, with its name, or nil.
func (all Answers[T]) FirstError() error {
	var first mirrors.PartitionID
	var err error
	for id, answer := range all {
		if answer.Err != nil && (err == nil || id.Compare(first) < 0) {
			first, err = id, answer.Err
		}
	}

	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", first, err)
}
