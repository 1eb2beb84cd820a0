package produce

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// replicationTimeout is how long a leader waits for its followers.
	replicationTimeout = 5 * time.Second

	// firstVersionWithTopicIDs is the version of Produce from which topics have no names.
	firstVersionWithTopicIDs = 13
)

// request is a Produce request to one leader.
type request struct {
	message *kmsg.ProduceRequest
	batches map[topicPartition]*batch
	names   map[[16]byte]string // of the topics, by id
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

func newRequest(transactionalID string) *request {
	message := kmsg.NewPtrProduceRequest()
	message.TimeoutMillis = int32(replicationTimeout.Milliseconds())
	if transactionalID != "" {
		message.TransactionID = &transactionalID
	}

	return &request{message: message, batches: map[topicPartition]*batch{}, names: map[[16]byte]string{}}
}

// add is called with the writer's mu held.
func (q *request) add(b *batch) {
	p, t := b.partition, b.partition.topic
	q.batches[topicPartition{t.name, p.index}] = b

	i := slices.IndexFunc(q.message.Topics, func(added kmsg.ProduceRequestTopic) bool { return added.Topic == t.name })
	if i < 0 {
		i = len(q.message.Topics)
		q.message.Topics = append(q.message.Topics, kmsg.ProduceRequestTopic{Topic: t.name, TopicID: t.id})
		q.names[t.id] = t.name
	}

	topic := &q.message.Topics[i]
	topic.Partitions = append(topic.Partitions, kmsg.ProduceRequestTopicPartition{Partition: p.index})
}

// send sets the result of each batch, which must be encoded. The client sets the request's acks.
func (q *request) send(ctx context.Context, leader *kgo.Broker) {
	for _, topic := range q.message.Topics {
		for i, p := range topic.Partitions {
			topic.Partitions[i].Records = q.batches[topicPartition{topic.Topic, p.Partition}].encoded
		}
	}

	resp, err := q.message.RequestWith(ctx, leader)
	for _, b := range q.batches {
		b.result = failed(cmp.Or(err, errIncomplete))
		b.unanswered = b.unanswered || err != nil
		if err == nil && q.message.Acks == 0 {
			b.result = result{} // no response follows
		}
	}
	if err != nil {
		return
	}

	// Older brokers have delayed the response instead.
	if millis, isAhead := resp.Throttle(); isAhead {
		q.throttle = time.Duration(max(millis, 0)) * time.Millisecond
	}

	for _, topic := range resp.Topics {
		name := topic.Topic
		if resp.Version >= firstVersionWithTopicIDs {
			name = q.names[topic.TopicID]
		}

		for _, p := range topic.Partitions {
			if b := q.batches[topicPartition{name, p.Partition}]; b != nil {
				hint := leadership{id: p.CurrentLeader.LeaderID, epoch: p.CurrentLeader.LeaderEpoch}
				b.result = result{offset: p.BaseOffset, err: errorOf(&p), hint: hint}
			}
		}
	}
}

func errorOf(result *kmsg.ProduceResponseTopicPartition) error {
	err := kerr.ErrorForCode(result.ErrorCode)
	if err == nil && result.BaseOffset < 0 {
		return errIncomplete
	}
	if err == nil || result.ErrorMessage == nil || *result.ErrorMessage == "" {
		return err
	}

	return fmt.Errorf("%w (%s)", err, *result.ErrorMessage)
}
