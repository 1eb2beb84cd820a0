package kafka

import (
	"container/list"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// maxFetchBytes limits a fetch. The client holds one for each broker, and sends the next only when that one is used up.
	maxFetchBytes  = 4 << 20
	maxPollRecords = 500
	commitInterval = time.Second
	commitTimeout  = 10 * time.Second
	// never disables the client's commit loop. It waits for a mutex in every rebalance, which stops the clock of testing/synctest.
	never = 100 * 365 * 24 * time.Hour
)

// consumer reads a topic, and marks offsets for committing as records are finished.
type consumer struct {
	client       *kgo.Client
	topic, group string
	polled       []polledRecord

	marked      chan struct{} // has a value if there may be something to commit
	stopCommits context.CancelFunc
	committer   sync.WaitGroup

	mu sync.Mutex // guards owned, and the lists in it
	// owned has a list for each partition, with an entry for each unfinished record. The entry is the offset to commit when the
	// record and all before it are finished. A partition that is assigned again gets a new list, so late acks have no effect.
	owned map[int32]*list.List
}

// polledRecord is a record with the list that its partition had when it was polled.
type polledRecord struct {
	*kgo.Record
	unfinished *list.List
}

func newConsumer(ctx context.Context, cluster Cluster, topic, group string, fromEnd bool) (*consumer, error) {
	c := &consumer{topic: topic, group: group, marked: make(chan struct{}, 1), owned: map[int32]*list.List{}}
	opts := []kgo.Opt{
		kgo.ConsumeTopics(topic),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.FetchMaxBytes(maxFetchBytes),
		kgo.KeepControlRecords(), // so that the committed offset passes the marker at the end of a transaction
	}
	if fromEnd {
		opts = append(opts, kgo.ConsumeStartOffset(kgo.NewOffset().AtEnd()), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	}
	if group != "" {
		opts = append(opts,
			kgo.ConsumerGroup(group),
			kgo.AutoCommitMarks(),
			kgo.AutoCommitInterval(never),
			kgo.BlockRebalanceOnPoll(),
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
	// The client would wait in silence for a topic that does not exist.
	topics, err := kadm.NewClient(c.client).ListTopics(ctx, topic)
	if err == nil && errors.Is(topics[topic].Err, kerr.UnknownTopicOrPartition) {
		err = fmt.Errorf("%w Create the topic first", topics[topic].Err)
	} else if err == nil && !kerr.IsRetriable(topics[topic].Err) {
		err = topics[topic].Err
	}
	if err != nil {
		c.client.Close()
		return nil, err
	}
	ctx, c.stopCommits = context.WithCancel(context.WithoutCancel(ctx))
	c.committer.Go(func() { c.commitLoop(ctx) })
	return c, nil
}

// Close commits what is finished, and leaves the group.
func (c *consumer) Close() error {
	defer c.client.Close()
	c.stopCommits()
	c.committer.Wait()
	if c.group == "" {
		return nil
	}
	if err := commit(context.Background(), c.client); err != nil && !isRebalance(err) {
		return fmt.Errorf("commit the offsets of group %q: %w; the next run repeats some records", c.group, err)
	}
	return nil
}

// next returns the next record, and its ack if the consumer has a group.
func (c *consumer) next(ctx context.Context) (*kgo.Record, func(), error) {
	for {
		for len(c.polled) == 0 {
			if err := c.poll(ctx); err != nil {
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

// poll holds rebalances back only until it has noted which assignment the records belong to, and never while a sink works.
func (c *consumer) poll(ctx context.Context) error {
	defer c.client.AllowRebalance()
	fetches := c.client.PollRecords(ctx, maxPollRecords)
	for _, failure := range fetches.Errors() {
		if !recovers(failure.Err) {
			return failure.Err
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for r := range fetches.RecordsAll() {
		if c.group != "" && c.owned[r.Partition] == nil {
			c.owned[r.Partition] = list.New()
			// Without a committed offset, a later run that starts at the end would skip this record.
			c.mark(r.Partition, kgo.EpochOffset{Epoch: r.LeaderEpoch, Offset: r.Offset})
		}
		c.polled = append(c.polled, polledRecord{r, c.owned[r.Partition]})
	}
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
			if commit(ctx, c.client) != nil {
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
	}
}

func commit(ctx context.Context, client *kgo.Client) error {
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	return client.CommitMarkedOffsets(ctx)
}

// recovers says whether the client goes on by itself after an error of a poll.
func recovers(err error) bool {
	if _, ok := errors.AsType[*kgo.ErrDataLoss](err); ok {
		return true
	}
	if _, ok := errors.AsType[*kgo.ErrGroupSession](err); ok {
		refusal, refused := errors.AsType[*kerr.Error](err)
		return !refused || refusal.Retriable || isRebalance(err)
	}
	return false
}

func isRebalance(err error) bool {
	return errors.Is(err, kerr.RebalanceInProgress) || errors.Is(err, kerr.IllegalGeneration) || errors.Is(err, kerr.UnknownMemberID)
}
