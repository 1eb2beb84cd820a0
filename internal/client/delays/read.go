package delays

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/kafka/fetch"
	"github.com/klamm/klamm/internal/process/budget"
)

// Reader reads the committed records of a delay topic, while the scheduler may remove its oldest ones.
type Reader struct {
	*fetch.Reader
	cl      *client.Client
	topic   string
	account *budget.Account
}

// NewReader returns a reader that is at offset 0 of each partition. The caller must close it.
func NewReader(ctx context.Context, cl *client.Client, topic string) (*Reader, error) {
	ctx, account := budget.Scope(ctx)
	r := &Reader{Reader: fetch.NewReader(cl.Timeout), cl: cl, topic: topic, account: account}

	var err error
	if pool := account.Pool(); pool != nil {
		err = account.Await(ctx, "the pending records", min(fetch.ReaderMemory, pool.Limit()/4))
	}
	if err == nil {
		err = r.findLeaders(ctx)
	}
	if err != nil {
		r.Close()
		return nil, err
	}

	return r, nil
}

// Read fetches from a partition once, and passes the records to visit. If the next ones have been removed, it moves to the
// first that is left, and returns a *fetch.TrimmedError. The batch has no records.
func (r *Reader) Read(ctx context.Context, partition int32, visit func(*kgo.Record) error) (last fetch.Batch, err error) {
	var refused error
	err = r.Fetch(ctx, r.cl.Client, []int32{partition}, 0, func(_ int32, batch fetch.Batch) {
		for _, record := range batch.Records {
			if err := visit(record); err != nil {
				refused = fmt.Errorf("offset %d of partition %d: %w", record.Offset, partition, err)
				break
			}
		}

		last = batch
		last.Records = nil
	})

	if trimmed, ok := errors.AsType[*fetch.TrimmedError](err); ok {
		r.Seek(partition, trimmed.Start)
		err = cmp.Or(r.findLeaders(ctx), err) // the reader forgets a leader after any error
	}
	return last, cmp.Or(err, refused)
}

// Close releases the reader's memory.
func (r *Reader) Close() { r.account.Close() }

func (r *Reader) findLeaders(ctx context.Context) error {
	q := kmsg.NewPtrMetadataRequest()
	q.Topics = []kmsg.MetadataRequestTopic{{Topic: &r.topic}}
	resp, err := q.RequestWith(ctx, r.cl)
	if err != nil {
		return err
	}
	if len(resp.Topics) != 1 {
		return kerr.UnknownTopicOrPartition
	}
	if err := kerr.ErrorForCode(resp.Topics[0].ErrorCode); err != nil {
		return err
	}

	return r.Update(&resp.Topics[0])
}

// IsTrimmed reports whether an error of Reader.Read only says that it has skipped removed records.
func IsTrimmed(err error) bool {
	_, is := errors.AsType[*fetch.TrimmedError](err)
	return is
}

// Bound names an end of a partition, as a timestamp of ListOffsets.
type Bound int64

// The first offset of a partition, and its high watermark.
const (
	Earliest Bound = -2
	Latest   Bound = -1
)

// ListOffset returns an end of one partition. It does not depend on the leaders of the others.
func ListOffset(ctx context.Context, cl *client.Client, topic string, partition int32, bound Bound) (int64, error) {
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.Partition = partition
	p.Timestamp = int64(bound)

	q := kmsg.NewPtrListOffsetsRequest()
	q.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
	resp, err := q.RequestWith(ctx, cl)
	if err != nil {
		return 0, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return 0, kerr.UnknownTopicOrPartition
	}

	listed := resp.Topics[0].Partitions[0]
	return listed.Offset, kerr.ErrorForCode(listed.ErrorCode)
}
