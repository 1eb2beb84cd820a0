package produce

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const defaultReplicationTimeout = 5 * time.Second

// request is a Writer's request to one leader.
type request struct {
	Request
	batches map[topicPartition]*batch
	bytes   int // of the batches
	// throttle is how long the leader wants no other request.
	throttle time.Duration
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

func newRequest(o *Options) *request {
	return &request{
		Request: Request{Timeout: o.ReplicationTimeout, TransactionalID: o.TransactionalID},
		batches: map[topicPartition]*batch{},
	}
}

// add is called with the writer's mu held.
func (q *request) add(b *batch) {
	p, t := b.partition, b.partition.topic
	q.batches[topicPartition{t.name, p.index}] = b
	q.bytes += b.bytes
	q.Appends = append(q.Appends, Append{Topic: t.name, TopicID: t.id, Partition: p.index})
}

// deliver sets the result of each batch, which must be encoded.
func (q *request) deliver(ctx context.Context, leader *kgo.Broker) {
	for i, a := range q.Appends {
		q.Appends[i].Batches = q.batches[topicPartition{a.Topic, a.Partition}].encoded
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
