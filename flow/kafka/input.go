package kafka

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/foundation/backoff"
)

const (
	// checkInterval is how often a consumer asks whether its topic has changed.
	checkInterval = 10 * time.Second
	checkTimeout  = 5 * time.Second
)

// ErrTopicDeleted is wrapped by the error of a source whose topic is deleted while it runs, whether or not it is created again.
var ErrTopicDeleted = errors.New("the topic was deleted, with any records that were not read yet; run again once it exists")

// OffsetResetError says that a source could not continue at its offset in a partition.
type OffsetResetError struct {
	Topic     string
	Partition int32
	// From is the offset that was next, and To is where the source continues. If To is higher, the records in between were
	// deleted before they were read. Otherwise the partition has lost records, and others may have their offsets now.
	From, To int64
}

// Error names the partition, the offsets and the remedy.
func (e *OffsetResetError) Error() string {
	if e.To > e.From {
		return fmt.Sprintf(
			"topic %q, partition %d: the offsets %d to %d were deleted before they were read; read faster, or raise the "+
				"topic's retention",
			e.Topic, e.Partition, e.From, e.To-1)
	}
	return fmt.Sprintf(
		"topic %q, partition %d: the partition has lost records before offset %d, so reading continues at offset %d; look for"+
			" an unclean election or a wrong committed offset",
		e.Topic, e.Partition, e.From, e.To)
}

// topicState is what a broker says about a topic.
type topicState struct {
	id         [16]byte
	partitions int32
}

// describe asks a broker, because the client's own metadata may be minutes old.
func (c *consumer) describe(ctx context.Context) (topicState, error) {
	q := kmsg.NewPtrMetadataRequest()
	q.Topics = []kmsg.MetadataRequestTopic{{Topic: &c.topic}}
	resp, err := q.RequestWith(ctx, c.client)
	if err != nil {
		return topicState{}, err
	}
	if len(resp.Topics) != 1 {
		return topicState{}, kerr.UnknownTopicOrPartition
	}

	t := resp.Topics[0]
	return topicState{t.TopicID, int32(len(t.Partitions))}, kerr.ErrorForCode(t.ErrorCode)
}

// findTopic starts to read the topic. The client would wait in silence for one that does not exist.
func (c *consumer) findTopic(ctx context.Context) error {
	for {
		state, err := c.describe(ctx)
		switch {
		case errors.Is(err, kerr.UnknownTopicOrPartition):
			return fmt.Errorf("%w Create the topic first", err)
		case kerr.IsRetriable(err):
			backoff.Sleep(ctx, 100*time.Millisecond)
			continue
		case err != nil:
			return err
		}

		c.firstPartitions = state.partitions
		c.checkedAt = time.Now()
		c.follow(state)
		if c.group != "" {
			c.client.AddConsumeTopics(c.topic)
		}
		return nil
	}
}

// checkTopic returns an error if the topic is gone, and notices added partitions. It leaves other failures to the client.
func (c *consumer) checkTopic(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()

	state, err := c.describe(ctx)
	c.checkedAt = time.Now()

	wasMissing := c.missing // one broker may lag behind
	c.missing = errors.Is(err, kerr.UnknownTopicOrPartition)
	if c.missing && wasMissing || err == nil && state.id != c.state.id && c.state.id != [16]byte{} {
		return ErrTopicDeleted
	}

	if err == nil && state.partitions > c.state.partitions {
		c.follow(state)
		c.client.ForceMetadataRefresh()
	}
	return nil
}

// follow reads the partitions that are new in a state. In a group, they come with an assignment instead.
func (c *consumer) follow(state topicState) {
	added := map[int32]kgo.Offset{}
	for p := c.state.partitions; p < state.partitions; p++ {
		added[p] = c.startOffset(p)
	}

	c.state = state
	if c.group == "" {
		c.client.AddConsumePartitions(map[string]map[int32]kgo.Offset{c.topic: added})
	}
}

// startOffset returns where a partition without a committed offset starts. One that was added during the run has only new
// records.
func (c *consumer) startOffset(partition int32) kgo.Offset {
	if c.fromEnd && partition < c.firstPartitions {
		return kgo.NewOffset().AtEnd()
	}
	return kgo.NewOffset().AtStart()
}

// assigned notes the committed offsets of new partitions, and chooses where the others start.
func (c *consumer) assigned(_ context.Context, offsets map[string]map[int32]kgo.Offset) (map[string]map[int32]kgo.Offset, error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	for partition, offset := range offsets[c.topic] {
		if committed := offset.EpochOffset().Offset; committed >= 0 {
			c.positions[partition] = committed
		} else {
			offsets[c.topic][partition] = c.startOffset(partition)
			c.unstarted[partition] = c.startOffset(partition) == kgo.NewOffset().AtStart()
		}
	}
	return offsets, nil
}

// advance notes the records that were polled from a partition. The client resets an offset without a word, so this is where that
// shows. Compaction and aborted transactions leave gaps too, but not before the start of the log. The caller must hold mu.
func (c *consumer) advance(p kgo.FetchPartition) {
	first := p.Records[0].Offset
	position, known := c.positions[p.Partition]
	if known && (first < position || first > position && p.LogStartOffset > position) {
		c.reset(p.Partition, position, first)
	}
	c.positions[p.Partition] = p.Records[len(p.Records)-1].Offset + 1
}

// checkStarts notices deleted records that no later record reveals. The client must have no records waiting.
func (c *consumer) checkStarts(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	starts, _ := kadm.NewClient(c.client.Client).ListStartOffsets(ctx, c.topic) // the next check makes up for a failure

	c.mu.Lock()
	defer c.mu.Unlock()
	for partition, start := range starts[c.topic] {
		if position, known := c.positions[partition]; known && start.Err == nil && start.Offset > position {
			c.reset(partition, position, start.Offset)
		}
	}
}

// reset notes that a partition continues at another offset. The caller must hold mu.
func (c *consumer) reset(partition int32, from, to int64) {
	c.positions[partition] = to
	c.resets = append(c.resets, &OffsetResetError{Topic: c.topic, Partition: partition, From: from, To: to})
}

// rewind reads a partition again from an offset. Otherwise the client would never commit an offset below the one that is lost,
// and the next run would skip the records in between.
func (c *consumer) rewind(partition int32, offset int64) {
	c.polled = slices.DeleteFunc(c.polled, func(r polledRecord) bool { return r.Partition == partition })

	c.mu.Lock()
	delete(c.owned, partition) // so that late acks have no effect
	c.positions[partition] = offset
	c.mu.Unlock()

	c.client.SetOffsets(map[string]map[int32]kgo.EpochOffset{c.topic: {partition: {Epoch: -1, Offset: offset}}})
}

// reportResets returns nil if the source may continue past what the last poll has found.
func (c *consumer) reportResets(ctx context.Context) error {
	resets := c.resets
	c.resets = nil

	for _, reset := range resets {
		if err := c.checkReset(ctx, reset); err != nil {
			return err
		}
	}
	return nil
}
