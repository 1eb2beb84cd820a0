package fetch

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// fetchFrom fetches for the cursors that a broker leads, until ctx ends.
func (f *Fetcher) fetchFrom(ctx context.Context, broker int32, changed <-chan struct{}) {
	for round := 0; ctx.Err() == nil; round++ {
		q, cursors := f.request(broker, round)
		if len(cursors) > 0 && (f.exchange(ctx, broker, q, cursors) || q.MaxWaitMillis > 0) {
			continue
		}
		var again <-chan time.Time
		if len(cursors) > 0 {
			again = time.After(maxWait)
		}
		select {
		case <-changed:
		case <-again:
		case <-ctx.Done():
		}
	}
}

// request returns the request for the cursors of a broker that have room.
func (f *Fetcher) request(broker int32, round int) (*kmsg.FetchRequest, []*Cursor) {
	q, maxBytes := kmsg.NewPtrFetchRequest(), min(max(f.memoryBytes/2, minResponseBytes), maxResponseBytes)
	q.IsolationLevel, q.MinBytes, q.MaxBytes, q.MaxWaitMillis = 1, 1, int32(maxBytes), int32(maxWait.Milliseconds())
	var cursors []*Cursor
	f.mu.Lock()
	defer f.mu.Unlock()
	for i := range f.cursors {
		c := f.cursors[(i+round)%len(f.cursors)] // in turns, because the first partitions get the room in a response
		if c.leader != broker {
			continue
		}
		if !c.hasRoom() {
			q.MaxWaitMillis = 0 // it will soon want more, and must not wait behind the others
			continue
		}
		t := slices.IndexFunc(q.Topics, func(t kmsg.FetchRequestTopic) bool { return t.Topic == c.topic })
		if t < 0 {
			t, q.Topics = len(q.Topics), append(q.Topics, kmsg.FetchRequestTopic{Topic: c.topic, TopicID: c.topicID})
		}
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.CurrentLeaderEpoch, p.PartitionMaxBytes = c.partition, c.status.Next, c.epoch, f.partitionBytes
		q.Topics[t].Partitions = append(q.Topics[t].Partitions, p)
		cursors = append(cursors, c)
	}
	return q, cursors
}

// exchange sends a request and hands out the response. It reports whether any cursor has moved.
func (f *Fetcher) exchange(ctx context.Context, broker int32, q *kmsg.FetchRequest, cursors []*Cursor) (moved bool) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	began := time.Now()
	resp, err := q.RequestWith(ctx, f.cl.Broker(int(broker)))
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, c := range cursors {
		var p *kmsg.FetchResponseTopicPartition
		if err == nil {
			p = c.partitionIn(resp)
		}
		moved = c.deliver(p, began) || moved
	}
	return moved
}

// partitionIn returns the cursor's part of a response, or nil.
func (c *Cursor) partitionIn(resp *kmsg.FetchResponse) *kmsg.FetchResponseTopicPartition {
	for _, t := range resp.Topics {
		if t.Topic != c.topic && (resp.Version < 13 || t.TopicID != c.topicID) {
			continue
		}
		for _, p := range t.Partitions {
			if p.Partition == c.partition {
				return &p
			}
		}
	}
	return nil
}

// deliver takes the answer to a request that was sent at a time, or nil if there is none. It reports whether the cursor has moved.
func (c *Cursor) deliver(p *kmsg.FetchResponseTopicPartition, at time.Time) (moved bool) {
	f := c.fetcher
	if c.closed || c.status.Err != nil {
		return false
	}
	var err error = kerr.NotLeaderForPartition
	if p != nil {
		err = kerr.ErrorForCode(p.ErrorCode)
	}
	if kerr.IsRetriable(err) && !errors.Is(err, kerr.CorruptMessage) {
		c.leader = noLeader
		Signal(f.lookup)
		return false
	}
	var next int64
	if err == nil {
		p.RecordBatches, next, err = completeBatches(p.RecordBatches)
	}
	if err != nil {
		c.fail(err)
		return false
	}
	if moved = next > c.status.Next; moved {
		c.waiting, c.status.Next = p, next
		f.held, f.starving = f.held+len(p.RecordBatches), false
	}
	if moved || c.status.At.IsZero() || p.LastStableOffset != c.status.End {
		Signal(c.ready)
	}
	c.status.End, c.status.At = p.LastStableOffset, at
	return moved
}
