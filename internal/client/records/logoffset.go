package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/tiers"
	"github.com/klamm/klamm/internal/kafka/errclass"
	"github.com/klamm/klamm/internal/kafka/fetch"
)

// leaderPause is the time between two attempts to reach a partition's leader.
const leaderPause = 100 * time.Millisecond

var (
	// errDamaged is the broker's CORRUPT_MESSAGE in a fetch.
	errDamaged = errors.New("the records are damaged on the broker's disk")
	// errNoBatch is an empty response for an offset that precedes a record which a consumer has received.
	errNoBatch = errors.New("the leader does not deliver the records")
)

// logOffset is an offset of a partition at which reading has gone wrong. Its methods ask the leader about it.
type logOffset struct {
	cl        *client.Client
	topic     string
	partition int32
	offset    int64
}

func (at logOffset) couldNotRead() string {
	return fmt.Sprintf("could not read partition %d of %s from offset %d", at.partition, at.topic, at.offset)
}

func (at logOffset) wrap(err error) error {
	return WrapRead(err, []string{at.topic}, "%s", at.couldNotRead())
}

// unreadable returns the failure for records that exist, and cannot be read.
func (at logOffset) unreadable(why error) *failure.Error {
	return &failure.Error{
		Code: failure.CodeInput,
		What: at.couldNotRead(),
		Why:  why.Error(),
		Try:  fmt.Sprintf("klamm consume %s -p %d -o %d --skip-unreadable", at.topic, at.partition, at.offset),
	}
}

// explainDamage names the object if the records are damaged in the store, and not on a disk.
func (at logOffset) explainDamage(ctx context.Context) error {
	probe, leader, err := at.probe(ctx)
	if err != nil || !probe.OnlyInStore(ctx, leader) {
		return errDamaged
	}

	partition := kadm.Partition{Topic: at.topic, Partition: at.partition}
	return errors.New(tiers.ExplainRead(ctx, at.cl, partition, at.offset, kerr.CorruptMessage).Why)
}

// endOfDamage returns the first later offset that the leader does not call damaged. A response does not say where that is.
func (at logOffset) endOfDamage(ctx context.Context) (int64, error) {
	return search(at.offset, func(offset int64) (isDamaged bool, _ error) {
		later := at
		later.offset = offset

		got, err := later.retry(ctx, later.fetch)
		return err == nil && got.ErrorCode == kerr.CorruptMessage.Code, err
	})
}

// search returns the first offset after at that is not damaged. It looks further and further ahead, and then in
// between.
func search(at int64, damaged func(offset int64) (bool, error)) (int64, error) {
	bad, good := at, at+1
	for {
		switch is, err := damaged(good); {
		case err != nil:
			return 0, err
		case is:
			bad, good = good, good+good-at
			continue
		}
		break
	}
	for good-bad > 1 {
		middle := bad + (good-bad)/2
		is, err := damaged(middle)
		if err != nil {
			return 0, err
		}
		if is {
			bad = middle
		} else {
			good = middle
		}
	}
	return good, nil
}

type partitionResponse = *kmsg.FetchResponseTopicPartition

// retry outlasts a lost connection or a change of leader, for up to the client's timeout.
func (at logOffset) retry(ctx context.Context, attempt func(context.Context) (partitionResponse, error)) (partitionResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, at.cl.Timeout)
	defer cancel()

	for {
		got, err := attempt(ctx)
		if !errclass.IsTransient(err) || !client.Sleep(ctx, leaderPause) {
			return got, err
		}
	}
}

// fetch asks for the batch once. The response's only error codes are CORRUPT_MESSAGE and OFFSET_OUT_OF_RANGE.
func (at logOffset) fetch(ctx context.Context) (partitionResponse, error) {
	probe, leader, err := at.probe(ctx)
	if err != nil {
		return nil, err
	}

	got, err := probe.Send(ctx, leader)
	if err != nil || got.ErrorCode == kerr.CorruptMessage.Code || got.ErrorCode == kerr.OffsetOutOfRange.Code {
		return got, err
	}
	return got, kerr.ErrorForCode(got.ErrorCode)
}

// fetchExisting is fetch for a batch that is known to exist. An empty response is then an error that passes: a new leader's high
// watermark can lag, and records from the store take time to load.
func (at logOffset) fetchExisting(ctx context.Context) (partitionResponse, error) {
	got, err := at.fetch(ctx)
	if err == nil && got.ErrorCode == 0 && len(got.RecordBatches) == 0 {
		return nil, errNoBatch
	}
	return got, err
}

// probe returns a request for the batch, and the leader to send it to.
func (at logOffset) probe(ctx context.Context) (fetch.Probe, *kgo.Broker, error) {
	details, err := at.cl.Admin.ListTopicsWithInternal(ctx, at.topic)
	topic := details[at.topic]
	partition := topic.Partitions[at.partition]

	probe := fetch.Probe{Topic: fetch.Topic{Name: at.topic, ID: topic.ID}, Partition: at.partition, Offset: at.offset, MaxBytes: 1}
	return probe, at.cl.Broker(int(partition.Leader)), cmp.Or(err, topic.Err, partition.Err)
}
