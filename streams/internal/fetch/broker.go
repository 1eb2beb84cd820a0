package fetch

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// asked is a cursor in a request.
type asked struct {
	cursor *Cursor
	offset int64
}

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
func (f *Fetcher) request(broker int32, round int) (*kmsg.FetchRequest, []asked) {
	q := kmsg.NewPtrFetchRequest()
	q.IsolationLevel, q.MinBytes, q.MaxBytes, q.MaxWaitMillis = 1, 1, maxBytes, int32(maxWait.Milliseconds())
	var cursors []asked
	f.mu.Lock()
	defer f.mu.Unlock()
	for i := range f.cursors {
		c := f.cursors[(i+round)%len(f.cursors)] // in turns, because the first partitions get the room in a response
		if c.leader != broker {
			continue
		}
		if c.full {
			q.MaxWaitMillis = 0 // it will soon want more, and must not wait behind the others
			continue
		}
		t := slices.IndexFunc(q.Topics, func(t kmsg.FetchRequestTopic) bool { return t.Topic == c.topic })
		if t < 0 {
			t, q.Topics = len(q.Topics), append(q.Topics, kmsg.FetchRequestTopic{Topic: c.topic, TopicID: c.topicID})
		}
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.CurrentLeaderEpoch, p.PartitionMaxBytes = c.partition, c.batch.Next, c.epoch, f.partitionBytes
		q.Topics[t].Partitions = append(q.Topics[t].Partitions, p)
		cursors = append(cursors, asked{c, c.batch.Next})
	}
	return q, cursors
}

// exchange sends a request and hands out the response. It reports whether any cursor has moved.
func (f *Fetcher) exchange(ctx context.Context, broker int32, q *kmsg.FetchRequest, cursors []asked) (moved bool) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	began := time.Now()
	resp, err := q.RequestWith(ctx, f.cl.Broker(int(broker)))
	for _, a := range cursors {
		batch := Batch{Err: kerr.NotLeaderForPartition}
		if err == nil {
			batch = f.decode(resp, a)
		}
		batch.At = began
		moved = f.deliver(a, batch) || moved
	}
	return moved
}

func (f *Fetcher) decode(resp *kmsg.FetchResponse, a asked) Batch {
	c := a.cursor
	for _, t := range resp.Topics {
		if t.Topic != c.topic && (resp.Version < 13 || t.TopicID != c.topicID) {
			continue
		}
		for i := range t.Partitions {
			if p := &t.Partitions[i]; p.Partition == c.partition {
				o := kgo.ProcessFetchPartitionOpts{Offset: a.offset, IsolationLevel: kgo.ReadCommitted(), Topic: c.topic, Partition: c.partition}
				fetched, next := kgo.ProcessFetchPartition(o, p, f.decompressor, nil)
				return Batch{Records: fetched.Records, Next: next, End: p.LastStableOffset, Err: fetched.Err}
			}
		}
	}
	return Batch{Err: kerr.NotLeaderForPartition}
}

func (f *Fetcher) deliver(a asked, batch Batch) (moved bool) {
	c := a.cursor
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case errors.Is(batch.Err, kerr.CorruptMessage), batch.Err != nil && !kerr.IsRetriable(batch.Err):
		c.fail(batch.Err)
	case batch.Err != nil:
		c.leader = noLeader
		Signal(f.lookup)
	default:
		if moved = batch.Next > a.offset; moved || c.batch.At.IsZero() || batch.End != c.batch.End {
			Signal(c.ready)
		}
		c.batch, c.full = batch, len(batch.Records) > 0
	}
	return moved
}
