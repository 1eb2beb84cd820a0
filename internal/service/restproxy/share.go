package restproxy

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/process/budget"
)

const (
	// defaultShareRecords and maxShareRecords are for how many records a member of a share group holds at a time.
	defaultShareRecords = 10
	maxShareRecords     = 1000
	// maxShareBatchBytes limits what a member reads or decompresses before it can charge for it.
	maxShareBatchBytes = 16 << 20
)

// ack is a client's verdict on a record.
type ack struct {
	Topic     string `json:"topic"`
	Partition *int32 `json:"partition"`
	Offset    *int64 `json:"offset"`
	// Type is accept, release, reject or renew. "" means accept.
	Type string `json:"type"`
}

type recordID struct {
	topic     string
	partition int32
	offset    int64
}

func idOf(r *kgo.Record) recordID { return recordID{r.Topic, r.Partition, r.Offset} }

// shareConsumer is a source that is a member of a share group. One goroutine at a time may call peek, and another acknowledge.
//
// The library accepts all records of a poll at the next one. So the consumer first releases those without a verdict.
type shareConsumer struct {
	group      string
	member     *client.Client
	disconnect context.CancelFunc
	account    *budget.Account
	maxRecords int
	// settled wakes awaitAcks.
	settled signal
	charged int64 // for the records of the last poll

	mu          sync.Mutex // guards what follows
	undelivered []*kgo.Record
	held        map[recordID]*kgo.Record // without a verdict, delivered or not
	ackErr      error
}

// newShareConsumer joins a share group. The caller must close it.
func newShareConsumer(ctx context.Context, config *client.Config, memory *budget.Pool, s consumerSettings,
	topics []string) (*shareConsumer, error) {
	connected, disconnect := context.WithCancel(context.Background())
	c := &shareConsumer{
		group:      s.group,
		disconnect: disconnect,
		account:    memory.Open(),
		maxRecords: cmp.Or(s.maxRecords, defaultShareRecords),
		settled:    make(signal, 1),
		held:       map[recordID]*kgo.Record{},
	}

	var err error
	c.member, err = config.Connect(ctx,
		kgo.WithContext(connected),
		kgo.ShareGroup(s.group),
		kgo.ConsumeTopics(topics...),
		kgo.ShareMaxRecords(int32(c.maxRecords)),
		kgo.ShareMaxRecordsStrict(), // and it fetches only while a client polls
		kgo.ShareAckCallback(c.acknowledged),
		kgo.MetadataMaxAge(metadataAge),
		kgo.FetchMaxWait(records.FetchWait), // acknowledgements wait behind a fetch
		kgo.FetchMaxBytes(feedBytes),
		kgo.BrokerMaxReadBytes(maxShareBatchBytes),
		kgo.MaxDecompressBatchBytes(maxShareBatchBytes),
	)
	if err != nil {
		disconnect()
		return nil, err
	}

	if _, err := (subscription{topics: topics}).existingTopics(ctx, c.member); err != nil {
		c.close()
		return nil, err
	}
	return c, nil
}

func (c *shareConsumer) peek(ctx context.Context) ([]*kgo.Record, error) {
	c.mu.Lock()
	c.undelivered = slices.DeleteFunc(c.undelivered, func(r *kgo.Record) bool { return isExpired(r) || c.held[idOf(r)] == nil })
	next := slices.Clone(c.undelivered)
	c.mu.Unlock()

	for len(next) == 0 {
		if c.releaseHeld() {
			_ = c.member.FlushAcks(ctx) // a record that is not released comes again when its lock expires
		}

		var err error
		next, err = c.hold(c.member.PollRecords(ctx, c.maxRecords))
		if err != nil || ctx.Err() != nil {
			return next, err
		}
	}
	return next, nil
}

// hold takes the records of a poll, and returns those that are still locked for this member.
func (c *shareConsumer) hold(fetches kgo.Fetches) (next []*kgo.Record, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.account.Release(c.charged)
	c.charged = 0

	var bytes int64
	for _, r := range fetches.Records() {
		if isExpired(r) || c.held[idOf(r)] != nil {
			r.Ack(kgo.AckRelease)
			continue
		}

		c.held[idOf(r)] = r
		bytes += records.Size(r)
		next = append(next, r)
	}
	if err := c.account.Charge("the records that it reads", bytes); err != nil {
		return nil, err
	}
	c.charged = bytes
	c.undelivered = slices.Clone(next)
	if len(next) > 0 {
		return next, nil
	}

	for _, failed := range fetches.Errors() {
		ended := errors.Is(failed.Err, context.Canceled) || errors.Is(failed.Err, context.DeadlineExceeded)
		if !ended && !kerr.IsRetriable(failed.Err) && !isRebalance(failed.Err) {
			return nil, within(failed.Err, "could not read as share group %s", c.group)
		}
	}
	return nil, nil
}

func isExpired(r *kgo.Record) bool { return time.Now().After(r.AcquisitionDeadline()) }

func (c *shareConsumer) advance(delivered []*kgo.Record) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.undelivered = c.undelivered[len(delivered):]
}

func (c *shareConsumer) takeNotices() []string { return nil }

// releaseHeld gives up the records without a verdict, and reports whether there were any.
func (c *shareConsumer) releaseHeld() bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	released := len(c.held) > 0
	for _, r := range c.held {
		r.Ack(kgo.AckRelease)
	}
	clear(c.held)
	c.undelivered = nil
	return released
}

// awaitAcks reports whether the client has acknowledged what it was sent, or the locks have expired, before ctx ends.
func (c *shareConsumer) awaitAcks(ctx context.Context) bool {
	for {
		var deadline time.Time
		c.mu.Lock()
		for _, r := range c.deliveredLocked() {
			if r.AcquisitionDeadline().After(deadline) {
				deadline = r.AcquisitionDeadline()
			}
		}
		if len(c.undelivered) > 0 { // they are a part of the same batch
			deadline = time.Time{}
		}
		c.mu.Unlock()

		if !time.Now().Before(deadline) {
			return true
		}
		select {
		case <-c.settled:
		case <-time.After(time.Until(deadline)):
		case <-ctx.Done():
			return false
		}
	}
}

// deliveredLocked returns the records that the client has, and has given no verdict on.
func (c *shareConsumer) deliveredLocked() []*kgo.Record {
	delivered := maps.Clone(c.held)
	for _, r := range c.undelivered {
		delete(delivered, idOf(r))
	}
	return slices.Collect(maps.Values(delivered))
}

// acknowledge returns once the brokers have stored some verdicts. Nil accepts all delivered records.
func (c *shareConsumer) acknowledge(ctx context.Context, acks []ack) error {
	defer c.settled.raise()

	if err := c.mark(acks); err != nil {
		return err
	}
	if err := c.member.FlushAcks(ctx); err != nil {
		return within(err, "the acknowledgements may not have been stored")
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	if c.ackErr != nil {
		return refuse(codeIllegalState, "the broker refused acknowledgements, so their records will be delivered again: %v; "+
			"acknowledge or renew each record before its lock expires", c.ackErr)
	}
	return nil
}

// mark passes verdicts to the library: all of them, or none if one is invalid.
func (c *shareConsumer) mark(acks []ack) error {
	c.mu.Lock()
	defer c.mu.Unlock()

	verdicts := map[*kgo.Record]kgo.AckStatus{}
	if acks == nil {
		for _, r := range c.deliveredLocked() {
			verdicts[r] = kgo.AckAccept
		}
	}
	for i, a := range acks {
		r, status, err := c.findLocked(a)
		if err == nil && verdicts[r] != 0 {
			err = invalid("the list has this record twice")
		}
		if err != nil {
			return within(err, "acks[%d]", i)
		}
		verdicts[r] = status
	}

	c.ackErr = nil
	for r, status := range verdicts {
		r.Ack(status)
		if status != kgo.AckRenew {
			delete(c.held, idOf(r))
		}
	}
	return nil
}

func (c *shareConsumer) findLocked(a ack) (*kgo.Record, kgo.AckStatus, error) {
	statuses := map[string]kgo.AckStatus{
		"": kgo.AckAccept, "accept": kgo.AckAccept, "release": kgo.AckRelease, "reject": kgo.AckReject, "renew": kgo.AckRenew,
	}
	status, ok := statuses[a.Type]
	if !ok {
		return nil, 0, invalid("%.40q is not accept, release, reject or renew", a.Type)
	}
	if a.Topic == "" || a.Partition == nil || a.Offset == nil {
		return nil, 0, invalid("it needs the topic, the partition and the offset of a record")
	}

	r := c.held[recordID{a.Topic, *a.Partition, *a.Offset}]
	if r == nil {
		return nil, 0, refuse(codeIllegalState, "this consumer does not hold offset %d in partition %d of %.249s; "+
			"acknowledge each record once, before the next poll and before its lock expires", *a.Offset, *a.Partition, a.Topic)
	}
	return r, status, nil
}

func (c *shareConsumer) acknowledged(_ *kgo.Client, results kgo.ShareAckResults) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.ackErr = cmp.Or(c.ackErr, results.Error())
}

// close releases the records without a verdict, and leaves the group.
func (c *shareConsumer) close() {
	c.releaseHeld()
	leave(c.member, c.disconnect)
	c.account.Close()
}
