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

	// A response has at most half of a fetcher's memory, within these bounds.
	minResponseBytes = 128 << 10
	maxResponseBytes = 8 << 20

	noLeader = -1
)

// Fetcher fetches for its cursors, with a goroutine for each broker. Its methods are safe for concurrent use.
type Fetcher struct {
	cl             *kgo.Client
	partitionBytes int32
	memoryBytes    int
	decompressor   kgo.Decompressor
	lookup         chan struct{} // signals that a cursor has no leader

	mu       sync.Mutex // guards what follows, and the cursors
	cursors  []*Cursor
	brokers  map[int32]chan struct{} // signals that a broker's cursors have changed
	held     int                     // the bytes that the cursors have fetched and not yet decoded
	starving bool                    // nothing can be processed until another response arrives
}

// Cursor reads one partition. It fetches one response ahead of the one that it decodes. One goroutine may use it.
type Cursor struct {
	fetcher   *Fetcher
	topic     string
	topicID   [16]byte
	partition int32
	ready     chan<- struct{}

	decoder decoder

	closed        bool
	leader, epoch int32
	status        Batch                             // without records; Next is the offset of the next fetch
	waiting       *kmsg.FetchResponseTopicPartition // fetched, and not yet in the decoder
	decoding      int                               // the size of the decoder's response
}

// Batch is what a cursor has fetched.
type Batch struct {
	// Records are valid until the next Take. Their keys, values and headers stay valid.
	Records []*kgo.Record
	// Next is the offset after them and after what was skipped, and End the last stable offset of the partition.
	Next, End int64
	// At is when the broker was asked. It is zero if it has not answered yet.
	At time.Time
	// Err ends the cursor. Failures that pass are retried.
	Err error
}

// New returns a fetcher that asks for partitionBytes at a time from each partition, and keeps about memoryBytes in all. cl must
// not be used for other fetches.
func New(cl *kgo.Client, partitionBytes int32, memoryBytes int) *Fetcher {
	return &Fetcher{
		cl: cl, partitionBytes: partitionBytes, memoryBytes: memoryBytes, decompressor: kgo.DefaultDecompressor(),
		lookup: make(chan struct{}, 1), brokers: map[int32]chan struct{}{},
	}
}

// Open starts reading a partition at an offset. ready gets a signal, without blocking, whenever there is news.
func (f *Fetcher) Open(topic string, topicID [16]byte, partition int32, offset int64, ready chan<- struct{}) *Cursor {
	c := &Cursor{
		fetcher: f, topic: topic, topicID: topicID, partition: partition, ready: ready, leader: noLeader, status: Batch{Next: offset},
		decoder: decoder{topic: topic, partition: partition, decompressor: f.decompressor, next: offset},
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.cursors = append(f.cursors, c)
	Signal(f.lookup)
	return c
}

// Take returns up to limit records, and what is known about the partition. It returns none only if none is left, and then ready
// signals the next ones.
func (c *Cursor) Take(limit int) (batch Batch) {
	f := c.fetcher
	if c.decoder.empty() {
		c.decoder.dropRecords(0)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for len(batch.Records) == 0 && c.status.Err == nil && (c.decoding > 0 || c.waiting != nil) {
		if c.decoding == 0 {
			c.decoder.start(c.waiting)
			c.decoding, c.waiting = len(c.waiting.RecordBatches), nil
			Signal(f.brokers[c.leader])
		}
		f.mu.Unlock()
		records, err := c.decoder.decode(limit)
		f.mu.Lock()
		if err != nil {
			c.fail(err)
		} else if batch.Records = records; c.decoder.empty() {
			f.release(c.decoding)
			c.decoding = 0
		}
	}
	return Batch{Records: batch.Records, Next: c.decoder.next, End: c.status.End, At: c.status.At, Err: c.status.Err}
}

// Close stops reading.
func (c *Cursor) Close() {
	f := c.fetcher
	f.mu.Lock()
	defer f.mu.Unlock()
	f.cursors = slices.DeleteFunc(f.cursors, func(other *Cursor) bool { return other == c })
	if c.closed = true; c.waiting != nil {
		c.decoding += len(c.waiting.RecordBatches)
	}
	f.release(c.decoding)
	c.decoding, c.waiting = 0, nil
}

// Starving says that the caller cannot use what was fetched until other cursors have records too. Those may then exceed the memory.
func (f *Fetcher) Starving() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.starving && f.held >= f.memoryBytes {
		f.starving = true
		f.signalBrokers()
	}
}

func (f *Fetcher) release(bytes int) {
	f.held -= bytes
	f.signalBrokers()
}

func (f *Fetcher) signalBrokers() {
	for _, changed := range f.brokers {
		Signal(changed)
	}
}

// hasRoom reports whether a cursor may fetch. Fetching ahead leaves half of the memory to the cursors that have nothing.
func (c *Cursor) hasRoom() bool {
	f := c.fetcher
	switch {
	case c.waiting != nil || c.status.Err != nil:
		return false
	case c.decoding > 0:
		return f.held < f.memoryBytes/2
	}
	return f.held < f.memoryBytes || f.starving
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
		case c.status.Err != nil:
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
	c.status.Err = fmt.Errorf("read partition %d of topic %s: %w", c.partition, c.topic, err)
	Signal(c.ready)
}
