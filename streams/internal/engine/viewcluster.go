package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/kafka/fetch"
	"github.com/klamm/klamm/internal/kafka/materialize"
)

// viewReader reads topics for the views that step together. A fetcher has one cursor for a partition, so views that are at
// different places need different readers.
type viewReader struct {
	in *Instance
	// ctx ends when the views have to stop.
	ctx     context.Context
	fetcher *fetch.Fetcher
	wake    chan struct{}
	// setStall shows why the views do not get on. checkTopics ends ctx if a topic is gone or has changed.
	setStall    func(error)
	checkTopics func()
}

// viewCluster is the cluster as one view sees it. It implements materialize.Cluster.
type viewCluster struct {
	*viewReader
	view   *materialize.Options
	topics *topics
}

func (c *viewCluster) Now() time.Time { return time.Now() }

func (c *viewCluster) Partitions(topic string) int32 { return c.topics.sizes[topic] }

func (c *viewCluster) LogStart(p materialize.Partition) (int64, error) {
	starts, err := c.listOffsets(earliest, c.topics, p.Topic)
	return starts[p], err
}

func (c *viewCluster) Open(p materialize.Partition, offset int64) materialize.Cursor {
	return c.fetcher.Open(c.topics.source(p.Topic), p.Number, offset, c.wake)
}

func (c *viewCluster) TombstoneLife(topic string) time.Duration {
	const longest = 100 * 365 * 24 * time.Hour

	ms, err := strconv.ParseInt(c.in.topicConfigs(c.ctx, topic)["delete.retention.ms"], 10, 64)
	if err != nil {
		return maxTombstoneLife
	}

	return time.Duration(min(ms, longest.Milliseconds())) * time.Millisecond
}

func (c *viewCluster) Ends() (map[materialize.Partition]int64, error) {
	return c.listOffsets(latest, c.topics, append(slices.Clip(c.view.Inputs), c.view.Result)...)
}

// sleep returns when a cursor has news, or after some time, which may be 0.
func (r *viewReader) sleep(longest time.Duration) {
	if longest <= 0 {
		return
	}

	r.fetcher.Starving()
	select {
	case <-r.wake:
	case <-time.After(longest):
	case <-r.ctx.Done():
	}
}

func (r *viewReader) listOffsets(timestamp int64, known *topics, names ...string) (map[materialize.Partition]int64, error) {
	const readCommitted = 1

	q := kmsg.NewPtrListOffsetsRequest()
	q.IsolationLevel = readCommitted
	for _, topic := range names {
		t := kmsg.ListOffsetsRequestTopic{Topic: topic}
		for number := range max(known.sizes[topic], 1) {
			p := kmsg.NewListOffsetsRequestTopicPartition()
			p.Partition, p.Timestamp = number, timestamp
			t.Partitions = append(t.Partitions, p)
		}
		q.Topics = append(q.Topics, t)
	}

	offsets := map[materialize.Partition]int64{}
	list := func(ctx context.Context) error {
		resp, err := q.RequestWith(ctx, r.in.admin)
		if err != nil {
			return err
		}

		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
					err = fmt.Errorf("partition %d of topic %s: %w", p.Partition, t.Topic, err)
					return &materialize.TopicError{Topic: t.Topic, Err: err}
				}
				offsets[materialize.Partition{Topic: t.Topic, Number: p.Partition}] = p.Offset
			}
		}
		return nil
	}

	return offsets, r.retry("find the offsets of the topics", list)
}

// retry is Instance.retry that shows a long wait as a stall, and ends if a topic is gone.
func (r *viewReader) retry(what string, request func(context.Context) error) error {
	began, checked := time.Now(), time.Time{}

	return r.in.retry(r.ctx, what, func(ctx context.Context) error {
		err := request(ctx)
		if err != nil && !errors.Is(err, context.Canceled) && time.Since(checked) > time.Second {
			checked = time.Now()
			r.checkTopics()
		}
		if err != nil && time.Since(began) > requestTimeout {
			r.setStall(wrap(what, err))
		}
		return err
	})
}
