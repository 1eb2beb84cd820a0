package records

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/tiers"
	"github.com/klamm/klamm/internal/kafka/fetch"
)

// storeNoteAfter is how long a read without an end waits for the store of tiered storage before it says so.
const storeNoteAfter = 3 * time.Second

// storeTimeout is how long a read with an end waits for the store. It is below the client's timeout, so that a caller
// that has that as its deadline still learns the reason.
func storeTimeout(cl *client.Client) time.Duration { return cl.Timeout / 2 }

// waitsForStore reports whether the store may be why a response has no records.
func (r *reader) waitsForStore(
	ctx context.Context, c *cursor, leader int32, got *kmsg.FetchResponseTopicPartition,
) bool {
	if got.ErrorCode != 0 || len(got.RecordBatches) > 0 {
		return got.ErrorCode == kerr.KafkaStorageError.Code
	}
	return c.nextProbe().MayBeLoading(ctx, r.idle.Broker(int(leader)))
}

// awaitStore gives up on a span with an end once the store has had enough time, and tells of the wait for any other.
func (r *reader) awaitStore(ctx context.Context, c *cursor, leader int32, cause error, quiet time.Duration) error {
	span := c.spans[0]
	givesUp := span.End != Open && quiet >= storeTimeout(r.cl)
	tells := span.End == Open && r.o.Note != nil && c.awaited != span.Start+1 &&
		quiet >= min(storeNoteAfter, storeTimeout(r.cl))
	if !givesUp && !tells || !c.nextProbe().OnlyInStore(ctx, r.idle.Broker(int(leader))) {
		return nil
	}

	f := tiers.ExplainRead(ctx, r.idle, c.key(), span.Start, cause)
	if givesUp {
		return f
	}

	c.awaited = span.Start + 1
	r.o.Note("waiting for partition %d of %s: %s", c.index, c.topic, f.Why)
	return nil
}

// explainDamage names the object if the next records of a partition are damaged in the store, and not on a disk.
func (r *reader) explainDamage(ctx context.Context, c *cursor) error {
	details, err := r.idle.Admin.ListTopicsWithInternal(ctx, c.topic)
	partition, found := details[c.topic].Partitions[c.index]
	if err != nil || !found || !c.nextProbe().OnlyInStore(ctx, r.idle.Broker(int(partition.Leader))) {
		return errDamaged
	}
	return errors.New(tiers.ExplainRead(ctx, r.idle, c.key(), c.spans[0].Start, kerr.CorruptMessage).Why)
}

func (c *cursor) key() kadm.Partition { return kadm.Partition{Topic: c.topic, Partition: c.index} }

func (c *cursor) nextProbe() fetch.Probe {
	return fetch.Probe{Topic: fetch.Topic{Name: c.topic}, Partition: c.index, Offset: c.spans[0].Start}
}
