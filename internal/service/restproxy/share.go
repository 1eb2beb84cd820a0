package restproxy

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/kafka/sharemember"
	"github.com/klamm/klamm/internal/process/budget"
)

const (
	// defaultShareRecords and maxShareRecords are for how many records a member of a share group holds at a time.
	defaultShareRecords = 10
	maxShareRecords     = 1000
	// maxShareBatchBytes limits a response to a member, and a decompressed batch.
	maxShareBatchBytes = 16 << 20
)

// ack is a client's verdict on a record.
type ack struct {
	Topic     string `json:"topic"`
	Partition *int32 `json:"partition"`
	Offset    *int64 `json:"offset"`
	// Type is accept, release, reject or renew. "" means accept.
	Type string `json:"type"`
	// Reason says why a record is released or rejected. Its dead letter keeps that.
	Reason string `json:"reason"`
}

type recordID struct {
	topic     string
	partition int32
	offset    int64
}

func idOf(r *kgo.Record) recordID { return recordID{r.Topic, r.Partition, r.Offset} }

// shareConsumer is a source that is a member of a share group. One goroutine at a time may read records, and another
// acknowledge them.
type shareConsumer struct {
	group      string
	cl         *client.Client
	member     *sharemember.Member
	account    *budget.Account
	maxRecords int
	// settled wakes refill.
	settled signal
	// pinging says that keepJobs waits for the client's answer.
	pinging atomic.Bool

	mu          sync.Mutex // guards what follows
	undelivered []*kgo.Record
	held        map[recordID]*heldRecord // without a verdict
	lastAck     time.Time
}

type heldRecord struct {
	*kgo.Record
	delivered   bool
	unprintable bool
	fetched     time.Time
}

// newShareConsumer joins a share group. The caller must close it.
func newShareConsumer(ctx context.Context, config *client.Config, memory *budget.Pool, s consumerSettings,
	topics []string) (*shareConsumer, error) {
	cl, err := config.Connect(ctx,
		sharemember.ClientOption(), kgo.FetchMaxBytes(feedBytes), kgo.BrokerMaxReadBytes(maxShareBatchBytes))
	if err != nil {
		return nil, err
	}
	if _, err := (subscription{topics: topics}).existingTopics(ctx, cl); err != nil {
		cl.Close()
		return nil, err
	}

	account := memory.Open()
	batches := shareMemory{records.NewBatchMemory(budget.NewContext(context.Background(), account), maxShareBatchBytes)}

	options := sharemember.Options{Group: s.group, Topics: topics, MaxBytes: feedBytes, Memory: batches}
	return &shareConsumer{
		group:      s.group,
		cl:         cl,
		member:     sharemember.Start(cl.Client, options),
		account:    account,
		maxRecords: cmp.Or(s.maxRecords, defaultShareRecords),
		settled:    make(signal, 1),
		held:       map[recordID]*heldRecord{},
	}, nil
}

// shareMemory charges for the batches of a member. Its records stay charged until they are forgotten.
type shareMemory struct{ records.BatchMemory }

// Keep implements sharemember.Memory.
func (m shareMemory) Keep(kept []*kgo.Record) error {
	var bytes int64
	for _, r := range kept {
		bytes += records.Size(r)
	}

	return m.BatchMemory.Keep(bytes)
}

func shareProblem(err error, group string) error {
	if errors.Is(err, sharemember.ErrOtherType) {
		return refuse(codeIllegalState, "%v", err)
	}

	return within(err, "could not read as share group %s", group)
}

// peek is for a poll, which releases the records that the client has left without a verdict.
func (c *shareConsumer) peek(ctx context.Context) ([]*kgo.Record, error) {
	next, held := c.pending()
	if len(next) > 0 {
		return next, nil
	}

	c.release(held...)
	return c.fetch(ctx, c.maxRecords)
}

// refill is peek for a socket. The client keeps its records, and each verdict makes room for another.
func (c *shareConsumer) refill(ctx context.Context) ([]*kgo.Record, error) {
	for {
		next, held := c.pending()
		if len(next) > 0 {
			return next, nil
		}
		if len(held) < c.maxRecords && !c.pinging.Load() {
			return c.fetch(ctx, c.maxRecords-len(held))
		}

		var firstExpiry <-chan time.Time
		if len(held) > 0 {
			firstExpiry = time.After(time.Until(slices.MinFunc(client.Map(held, sharemember.Deadline), time.Time.Compare)))
		}

		select {
		case <-c.settled:
		case <-firstExpiry:
		case <-ctx.Done():
			return nil, nil
		}
	}
}

// pending forgets the records whose locks have expired, and returns the others.
func (c *shareConsumer) pending() (undelivered, held []*kgo.Record) {
	c.mu.Lock()
	defer c.mu.Unlock()

	for id, r := range c.held {
		if time.Now().After(sharemember.Deadline(r.Record)) {
			c.forgetLocked(id)
		} else {
			held = append(held, r.Record)
		}
	}

	c.undelivered = slices.DeleteFunc(c.undelivered, func(r *kgo.Record) bool { return c.held[idOf(r)] == nil })
	return slices.Clone(c.undelivered), held
}

func (c *shareConsumer) fetch(ctx context.Context, limit int) ([]*kgo.Record, error) {
	// Waiting for room is free before the fetch. Afterwards, the locks of the records are running.
	if c.account.Pool().Scarce() {
		if _, err := c.account.AwaitStart(ctx, "the records that it reads", feedBytes, 0); err != nil {
			return nil, nil // the client's verdicts or other requests will make room
		}
		c.account.Release(feedBytes)
	}

	fetched, err := c.member.Fetch(ctx, limit)
	if err != nil {
		return nil, shareProblem(err, c.group)
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	for _, r := range fetched {
		c.forgetLocked(idOf(r)) // an earlier delivery
		c.held[idOf(r)] = &heldRecord{Record: r, fetched: time.Now()}
	}
	c.undelivered = slices.Clone(fetched)
	return fetched, nil
}

func (c *shareConsumer) forgetLocked(id recordID) {
	if r := c.held[id]; r != nil {
		c.account.Release(records.Size(r.Record))
		delete(c.held, id)
	}
}

func (c *shareConsumer) advance(delivered []*kgo.Record) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.undelivered = c.undelivered[len(delivered):]
	for _, r := range delivered {
		if held := c.held[idOf(r)]; held != nil {
			held.delivered = !held.unprintable
		}
	}
}

// postpone puts a record that cannot be printed behind its neighbors, so that its error does not keep them from the client.
func (c *shareConsumer) postpone(r *kgo.Record) {
	c.mu.Lock()
	defer c.mu.Unlock()

	held := c.held[idOf(r)]
	if held == nil || held.unprintable {
		return
	}

	held.unprintable = true
	c.undelivered = append(slices.DeleteFunc(c.undelivered, func(other *kgo.Record) bool { return other == r }), r)
}

func (c *shareConsumer) takeNotices() []string { return nil }

// release gives records back. If that fails, they come again when their locks expire.
func (c *shareConsumer) release(list ...*kgo.Record) {
	verdicts := map[*kgo.Record]sharemember.Verdict{}

	c.mu.Lock()
	for _, r := range list {
		verdicts[r] = sharemember.Release
		c.forgetLocked(idOf(r))
	}
	c.mu.Unlock()

	c.member.Acknowledge(verdicts)
}

// acknowledge returns once the brokers have stored some verdicts. Nil accepts all delivered records.
func (c *shareConsumer) acknowledge(acks []ack) error {
	defer c.settled.raise()

	verdicts, err := c.takeVerdicts(acks)
	if err != nil {
		return err
	}

	if failed := slices.Collect(maps.Values(c.member.Acknowledge(verdicts))); len(failed) > 0 {
		return refuse(codeIllegalState, "the broker refused acknowledgements, so their records will be delivered again: %v; "+
			"acknowledge or renew each record before its lock expires", failed[0])
	}
	return nil
}

// takeVerdicts takes all acknowledgements, or none if one is invalid.
func (c *shareConsumer) takeVerdicts(acks []ack) (map[*kgo.Record]sharemember.Verdict, error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	verdicts := map[*kgo.Record]sharemember.Verdict{}
	for _, r := range c.held {
		if acks == nil && r.delivered {
			verdicts[r.Record] = sharemember.Accept
		}
	}
	reasons := map[*kgo.Record]string{}
	for i, a := range acks {
		r, verdict, err := c.findLocked(a)
		if err == nil && verdicts[r] != 0 {
			err = invalid("the list has this record twice")
		}
		if err != nil {
			return nil, within(err, "acks[%d]", i)
		}
		verdicts[r] = verdict
		reasons[r] = a.Reason
	}

	for r, verdict := range verdicts {
		c.lastAck = time.Now()
		if reasons[r] != "" {
			sharemember.SetReason(r, reasons[r])
		}
		if verdict != sharemember.Renew {
			c.forgetLocked(idOf(r))
		}
	}
	return verdicts, nil
}

var verdictsByType = map[string]sharemember.Verdict{
	"accept": sharemember.Accept, "release": sharemember.Release, "reject": sharemember.Reject, "renew": sharemember.Renew,
}

func (c *shareConsumer) findLocked(a ack) (*kgo.Record, sharemember.Verdict, error) {
	verdict, ok := verdictsByType[cmp.Or(a.Type, "accept")]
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
	return r.Record, verdict, nil
}

// close releases the records without a verdict, and leaves the group.
func (c *shareConsumer) close() {
	c.member.Close()
	c.cl.Close()
	c.account.Close()
}
