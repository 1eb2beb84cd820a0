package produce

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const defaultReplicationTimeout = 5 * time.Second

// request is a Writer's request to one leader.
type request struct {
	Request
	batches map[topicPartition]*batch
	bytes   int // of the batches
	// throttle is how long the leader wants no other request.
	throttle time.Duration

	// issued is closed when no later request can overtake this one. It is nil unless the writer pipelines.
	issued chan struct{}
	after  []<-chan struct{} // the issued channels of the requests with the previous batches
}

// result is the outcome of an attempt to write a batch.
type result struct {
	offset int64
	err    error
	hint   leadership // with a refusal, the partition's leader if the broker knows it
}

func failed(err error) result { return result{err: err, hint: leadership{id: noLeader}} }

type topicPartition struct {
	topic     string
	partition int32
}

func (w *Writer) newRequest() *request {
	q := &request{
		Request: Request{Timeout: w.o.ReplicationTimeout, TransactionalID: w.o.TransactionalID},
		batches: map[topicPartition]*batch{},
	}
	if w.pipelines() {
		q.issued = make(chan struct{})
	}
	return q
}

// add is called with the writer's mu held.
func (q *request) add(b *batch) {
	p, t := b.partition, b.partition.topic
	q.batches[topicPartition{t.name, p.index}] = b
	q.bytes += b.bytes
	q.Appends = append(q.Appends, Append{Topic: t.name, TopicID: t.id, Partition: p.index})

	if b.isFollower {
		q.after = append(q.after, p.lastIssued)
	}
	p.lastIssued = q.issued
}

// deliver sets the result of each batch, which must be encoded.
func (q *request) deliver(ctx context.Context, leader kmsg.Requestor) {
	for i, a := range q.Appends {
		q.Appends[i].Batches = q.batches[topicPartition{a.Topic, a.Partition}].encoded
	}

	if q.issued != nil {
		issued := sync.OnceFunc(func() { close(q.issued) })
		defer issued() // the request may fail before
		leader = orderedRequestor{leader: leader, issued: issued}
	}
	for _, issued := range q.after {
		<-issued
	}

	response, err := q.Send(ctx, leader)
	q.throttle = response.throttle

	for i, a := range q.Appends {
		b := q.batches[topicPartition{a.Topic, a.Partition}]
		switch {
		case err != nil:
			b.result = failed(err)
			b.unanswered = true
		case response.isWithoutAck:
			b.result = result{}
		default:
			b.result = resultOf(response.Answers[i])
		}
	}
}

func resultOf(a Answer) result {
	if a.Err == nil && a.Offset < 0 {
		a.Err = errIncomplete
	}

	return result{offset: a.Offset, err: a.Explained(), hint: a.hint}
}
