// Package fetch reads committed records from partitions that the caller chooses.
//
// It sends its own Fetch requests, because the library's consumer hides what a stream processor needs: how far a partition
// reaches, that it has no more records, and the offsets that transaction markers and compaction have used up.
package fetch

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// maxWait is how long a broker waits for records. A cursor that is added meanwhile waits as long.
	maxWait = 100 * time.Millisecond
	// requestTimeout limits a request, so that a broker that hangs is replaced in time.
	requestTimeout = 5 * time.Second
	// retryDelay is the pause between two lookups of leaders.
	retryDelay = 50 * time.Millisecond

	maxBytes = 8 << 20
	noLeader = -1
)

// Fetcher fetches for its cursors, with a goroutine for each broker. Its methods are safe for concurrent use.
type Fetcher struct {
	cl             *kgo.Client
	partitionBytes int32
	decompressor   kgo.Decompressor
	lookup         chan struct{} // signals that a cursor has no leader

	mu      sync.Mutex // guards what follows, and the cursors
	cursors []*Cursor
	brokers map[int32]chan struct{} // signals that a broker's cursors have changed
}

// Cursor reads one partition. It fetches a batch, and the next one once that is taken.
type Cursor struct {
	fetcher   *Fetcher
	topic     string
	topicID   [16]byte
	partition int32
	ready     chan<- struct{}

	leader, epoch int32
	batch         Batch
	full          bool // batch has not been taken
}

// Batch is what a cursor has fetched.
type Batch struct {
	Records []*kgo.Record
	// Next is the offset of the next fetch, and End the last stable offset of the partition.
	Next, End int64
	// At is when the broker was asked. It is zero if it has not answered yet.
	At time.Time
	// Err ends the cursor. Failures that pass are retried.
	Err error
}

// New returns a fetcher that asks for partitionBytes at a time from each partition. cl must not be used for other fetches.
func New(cl *kgo.Client, partitionBytes int32) *Fetcher {
	return &Fetcher{
		cl: cl, partitionBytes: partitionBytes, decompressor: kgo.DefaultDecompressor(),
		lookup: make(chan struct{}, 1), brokers: map[int32]chan struct{}{},
	}
}

// Open starts reading a partition at an offset. ready gets a signal, without blocking, whenever there is news.
func (f *Fetcher) Open(topic string, topicID [16]byte, partition int32, offset int64, ready chan<- struct{}) *Cursor {
	c := &Cursor{fetcher: f, topic: topic, topicID: topicID, partition: partition, ready: ready, leader: noLeader, batch: Batch{Next: offset}}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.cursors = append(f.cursors, c)
	Signal(f.lookup)
	return c
}

// Take returns the records that have arrived, which may be none, and what is known about the partition.
func (c *Cursor) Take() Batch {
	c.fetcher.mu.Lock()
	defer c.fetcher.mu.Unlock()
	batch := c.batch
	if c.full && batch.Err == nil {
		c.batch.Records, c.full = nil, false
		Signal(c.fetcher.brokers[c.leader])
	}
	return batch
}

// Close stops reading.
func (c *Cursor) Close() {
	c.fetcher.mu.Lock()
	defer c.fetcher.mu.Unlock()
	c.fetcher.cursors = slices.DeleteFunc(c.fetcher.cursors, func(other *Cursor) bool { return other == c })
}

// Signal sends on a channel unless it has a signal already.
func Signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Run fetches until ctx ends.
func (f *Fetcher) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	for {
		select {
		case <-f.lookup:
		case <-ctx.Done():
			return
		}
		for broker, changed := range f.findLeaders(ctx) {
			wg.Go(func() { f.fetchFrom(ctx, broker, changed) })
		}
		select {
		case <-time.After(retryDelay):
		case <-ctx.Done():
		}
	}
}

// findLeaders gives the cursors their leaders, and returns the brokers that need a goroutine.
func (f *Fetcher) findLeaders(ctx context.Context) (started map[int32]chan struct{}) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	q := kmsg.NewPtrMetadataRequest()
	q.Topics = []kmsg.MetadataRequestTopic{}
	f.mu.Lock()
	for _, c := range f.cursors {
		if c.leader == noLeader && !slices.ContainsFunc(q.Topics, func(t kmsg.MetadataRequestTopic) bool { return *t.Topic == c.topic }) {
			q.Topics = append(q.Topics, kmsg.MetadataRequestTopic{Topic: &c.topic})
		}
	}
	f.mu.Unlock()
	resp, err := q.RequestWith(ctx, f.cl)
	if err != nil {
		Signal(f.lookup)
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	started = map[int32]chan struct{}{}
	for _, c := range f.cursors {
		if c.leader == noLeader {
			c.setLeader(resp)
		}
		switch {
		case c.batch.Err != nil:
		case c.leader == noLeader:
			Signal(f.lookup)
		case f.brokers[c.leader] == nil:
			f.brokers[c.leader] = make(chan struct{}, 1)
			started[c.leader] = f.brokers[c.leader]
		default:
			Signal(f.brokers[c.leader])
		}
	}
	return started
}

func (c *Cursor) setLeader(resp *kmsg.MetadataResponse) {
	for _, t := range resp.Topics {
		if t.Topic == nil || *t.Topic != c.topic {
			continue
		}
		if err := kerr.ErrorForCode(t.ErrorCode); errors.Is(err, kerr.TopicAuthorizationFailed) {
			c.fail(err)
		} else if err == nil && t.TopicID != c.topicID {
			c.fail(errors.New("the topic was deleted and created again"))
		}
		for _, p := range t.Partitions {
			if p.Partition == c.partition {
				c.leader, c.epoch = p.Leader, p.LeaderEpoch
			}
		}
	}
}

func (c *Cursor) fail(err error) {
	c.batch.Err, c.full = fmt.Errorf("read partition %d of topic %s: %w", c.partition, c.topic, err), true
	Signal(c.ready)
}
