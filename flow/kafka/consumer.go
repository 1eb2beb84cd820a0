package kafka

import (
	"container/list"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/kafka/loss"
)

const (
	// maxFetchBytes limits a fetch. The client holds one for each broker, and sends the next only when that one is used up.
	maxFetchBytes  = 4 << 20
	maxPollRecords = 500
	commitInterval = time.Second
	commitTimeout  = 10 * time.Second
	// lastCommitTimeout and leaveTimeout limit how long the end of a run takes.
	lastCommitTimeout = 3 * time.Second
	leaveTimeout      = time.Second
	// never disables the client's commit loop. It waits for a mutex in every rebalance, which stops the clock of testing/synctest.
	never = 100 * 365 * 24 * time.Hour
)

// consumer reads a topic, and marks offsets for committing as records are finished.
type consumer struct {
	consumerOptions
	client          client
	job             *loss.Job // nil without a group
	endJob          func()
	firstPartitions int32 // how many the topic had at the start; it is set before the consumer joins its group

	// Only the goroutine that reads uses these.
	polled           []polledRecord
	resets           []*OffsetResetError // not reported yet
	hasRead          map[int32]bool      // the partitions that this run has polled records from
	state            topicState
	checkedAt        time.Time
	missing, deleted bool // the last check has not found the topic; it is gone for sure

	marked      chan struct{} // has a value if there may be something to commit
	stopCommits context.CancelFunc
	committer   sync.WaitGroup

	mu sync.Mutex // guards what follows, and the lists in owned
	// owned has a list for each partition, with an entry for each unfinished record. The entry is the offset to commit when the
	// record and all before it are finished. A partition that is assigned again gets a new list, so late acks have no effect.
	owned map[int32]*list.List
	// positions has the next offset to poll from each partition, if it is known.
	positions map[int32]int64
	// unstarted has the owned partitions that begin at their first offset, until that or a later one is committed.
	unstarted map[int32]bool
}

// polledRecord is a record with the list that its partition had when it was polled.
type polledRecord struct {
	*kgo.Record
	unfinished *list.List
}

// consumerOptions are the parts of SourceOptions that do not depend on types.
type consumerOptions struct {
	topic, group string
	fromEnd      bool
	onReset      func(context.Context, *OffsetResetError) error
}

func newConsumer(ctx context.Context, cluster Cluster, o consumerOptions) (*consumer, error) {
	c := &consumer{
		consumerOptions: o,
		marked:          make(chan struct{}, 1),
		owned:           map[int32]*list.List{},
		positions:       map[int32]int64{},
		unstarted:       map[int32]bool{},
		hasRead:         map[int32]bool{},
	}

	opts := []kgo.Opt{
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.FetchMaxBytes(maxFetchBytes),
		kgo.KeepControlRecords(), // so that the committed offset passes the marker at the end of a transaction
	}
	if o.group != "" {
		opts = append(opts,
			kgo.ConsumerGroup(o.group),
			kgo.AutoCommitMarks(),
			kgo.AutoCommitInterval(never),
			kgo.BlockRebalanceOnPoll(),
			kgo.AdjustFetchOffsetsFn(c.assigned),
			kgo.OnPartitionsLost(c.forget),
			kgo.OnPartitionsRevoked(func(ctx context.Context, client *kgo.Client, partitions map[string][]int32) {
				c.forget(ctx, client, partitions)
				_ = commit(ctx, client) // After a failure, the next owner repeats some records.
			}),
		)
	}

	var err error
	if c.client, err = cluster.connect(ctx, opts...); err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, c.client.abort)()
	if err := c.findTopic(ctx); err != nil {
		c.client.Close()
		return nil, err
	}

	commitCtx, stopCommits := context.WithCancel(context.WithoutCancel(ctx))
	c.stopCommits = stopCommits
	c.endJob = c.beginJob(commitCtx)
	c.committer.Go(func() { c.commitLoop(commitCtx) })
	return c, nil
}

// Close commits what is finished, and leaves the group. It waits neither for a rebalance nor for brokers that are away.
func (c *consumer) Close() error {
	defer c.client.Close()
	defer time.AfterFunc(lastCommitTimeout+2*leaveTimeout, c.client.abort).Stop()

	c.stopCommits()
	c.committer.Wait()
	c.endJob()
	if c.group == "" {
		return nil
	}
	defer c.leave()

	ctx, cancel := context.WithTimeout(context.Background(), lastCommitTimeout)
	defer cancel()
	if err := commit(ctx, c.client.Client); err != nil && !isRebalance(err) && !c.deleted {
		return fmt.Errorf("commit the offsets of group %q: %w; the next run repeats some records", c.group, err)
	}
	return nil
}

// leave leaves the group, so that the others do not wait for this member's session to end.
func (c *consumer) leave() {
	ctx, cancel := context.WithTimeout(context.Background(), leaveTimeout)
	defer cancel()
	if c.client.LeaveGroupContext(ctx) == nil {
		return
	}

	// The client waits for its join to end, which takes as long as the slowest member. The request itself does not.
	q := kmsg.NewPtrLeaveGroupRequest()
	q.Group = c.group
	q.MemberID, _ = c.client.GroupMetadata()
	q.Members = []kmsg.LeaveGroupRequestMember{{MemberID: q.MemberID}}

	ctx, cancel = context.WithTimeout(context.Background(), leaveTimeout)
	defer cancel()
	_, _ = q.RequestWith(ctx, c.client) // otherwise the session times out
}

// next returns the next record, and its ack if the consumer has a group.
func (c *consumer) next(ctx context.Context) (*kgo.Record, func(), error) {
	for {
		for len(c.polled) == 0 {
			if err := c.refill(ctx); err != nil {
				c.deleted = errors.Is(err, ErrTopicDeleted)
				return nil, nil, fmt.Errorf("read topic %q: %w", c.topic, err)
			}
		}
		r := c.polled[0]
		c.polled[0] = polledRecord{}
		c.polled = c.polled[1:]
		ack, owned := c.track(r)
		if owned && !r.Attrs.IsControl() {
			return r.Record, ack, nil
		}
		if ack != nil {
			ack()
		}
	}
}

// refill waits for records until the next check of the topic, and reports what has happened to the input.
func (c *consumer) refill(ctx context.Context) error {
	if time.Since(c.checkedAt) >= checkInterval {
		if err := c.checkTopic(ctx); err != nil {
			return err
		}
		c.commitStarts(ctx)
	}

	pollCtx, cancel := context.WithTimeout(ctx, checkInterval)
	defer cancel()
	err := c.poll(pollCtx)

	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.Is(err, kerr.UnknownTopicID):
		return fmt.Errorf("%w: %w", ErrTopicDeleted, err)
	case pollCtx.Err() != nil && errors.Is(err, context.DeadlineExceeded):
		c.checkStarts(ctx)
	case err != nil:
		return err
	}

	if err := c.reportResets(ctx); err != nil {
		return err
	}

	for _, r := range c.polled {
		c.hasRead[r.Partition] = true
	}
	return nil
}

// poll holds rebalances back only until it has noted which assignment the records belong to, and never while a sink works.
func (c *consumer) poll(ctx context.Context) error {
	defer c.client.AllowRebalance()
	if err := c.accept(c.client.PollRecords(ctx, maxPollRecords)); err != nil {
		return err
	}

	for _, reset := range c.resets {
		if reset.To < reset.From && c.group != "" {
			c.rewind(reset.Partition, reset.To)
		}
	}
	return nil
}

// accept queues the records of a poll.
func (c *consumer) accept(fetches kgo.Fetches) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, failure := range fetches.Errors() {
		if lost, ok := errors.AsType[*kgo.ErrDataLoss](failure.Err); ok {
			c.reset(lost.Partition, lost.ConsumedTo, lost.ResetTo)
		} else if !recovers(failure.Err) {
			return failure.Err
		}
	}

	fetches.EachPartition(func(p kgo.FetchTopicPartition) {
		if len(p.Records) == 0 {
			return
		}
		if c.group != "" && c.owned[p.Partition] == nil {
			c.owned[p.Partition] = list.New()
		}
		// Without a committed offset, a later run that starts at the end would skip these records.
		if _, known := c.positions[p.Partition]; !known && c.group != "" {
			c.mark(p.Partition, kgo.EpochOffset{Epoch: p.Records[0].LeaderEpoch, Offset: p.Records[0].Offset})
		}

		c.advance(p.FetchPartition)
		for _, r := range p.Records {
			c.polled = append(c.polled, polledRecord{r, c.owned[p.Partition]})
		}
	})
	return nil
}

// track notes that a record is unfinished, unless its partition was revoked after the poll.
func (c *consumer) track(r polledRecord) (ack func(), owned bool) {
	if c.group == "" {
		return nil, true
	}
	partition, unfinished := r.Partition, r.unfinished
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.owned[partition] != unfinished {
		return nil, false
	}
	entry := unfinished.PushBack(kgo.EpochOffset{Epoch: r.LeaderEpoch, Offset: r.Offset + 1})
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		// An earlier record inherits the offset, so finished records take no memory however long that one takes.
		if earlier := entry.Prev(); earlier != nil {
			earlier.Value = entry.Value
		} else if c.owned[partition] == unfinished {
			c.mark(partition, entry.Value.(kgo.EpochOffset))
		}
		unfinished.Remove(entry)
	}, true
}

func (c *consumer) mark(partition int32, offset kgo.EpochOffset) {
	c.client.MarkCommitOffsets(map[string]map[int32]kgo.EpochOffset{c.topic: {partition: offset}})
	c.requestCommit()
}

func (c *consumer) requestCommit() {
	select {
	case c.marked <- struct{}{}:
	default:
	}
}

// commitLoop repeats a commit that fails. Close reports a failure that lasts.
func (c *consumer) commitLoop(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(commitInterval):
		}
		select {
		case <-c.marked:
			if commit(ctx, c.client.Client) != nil {
				c.requestCommit()
			}
		default:
		}
	}
}

func (c *consumer) forget(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, partition := range partitions[c.topic] {
		delete(c.owned, partition)
		delete(c.positions, partition)
		delete(c.unstarted, partition)
	}
}

func commit(ctx context.Context, client *kgo.Client) error {
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	return client.CommitMarkedOffsets(loss.KeepingOffsets(ctx))
}

// recovers says whether the client goes on by itself after an error of a poll.
func recovers(err error) bool {
	if _, ok := errors.AsType[*kgo.ErrGroupSession](err); ok {
		refusal, refused := errors.AsType[*kerr.Error](err)
		return !refused || refusal.Retriable || isRebalance(err)
	}
	return false
}

func isRebalance(err error) bool {
	return errors.Is(err, kerr.RebalanceInProgress) || errors.Is(err, kerr.IllegalGeneration) || errors.Is(err, kerr.UnknownMemberID)
}
