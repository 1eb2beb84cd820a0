package produce

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/tagged"
)

// firstVersionWithTopicIDs is the version of Produce from which topics have no names.
const firstVersionWithTopicIDs = 13

// ErrNoAnswer says that a response lacks a partition, or that there is none because the client has acks=0.
var ErrNoAnswer = errors.New("the broker's response lacks the partition")

// Request is one Produce request with batches that the caller has encoded. It is sent once: the caller finds the leader, and
// decides what to repeat.
type Request struct {
	// Appends has each partition at most once.
	Appends []Append
	// Timeout is how long the leader waits for its followers.
	Timeout time.Duration
	// TransactionalID is empty without a transaction.
	TransactionalID string
}

// Append is the part of a Request for one partition.
type Append struct {
	// Topic, TopicID and Partition say where to write.
	Topic     string
	TopicID   [16]byte
	Partition int32
	// Batches are encoded. There may be none if Mirror is set.
	Batches []byte
	// Mirror makes a Klamm leader keep the offsets that the batches have. It may be nil.
	Mirror *mirroring.Append
}

// Response is a leader's response to a Request.
type Response struct {
	// Answers are in the order of the appends.
	Answers []Answer

	throttle     time.Duration // how long the leader wants no other request
	isWithoutAck bool
}

// Answer is the outcome of an Append.
type Answer struct {
	// Offset is where the batches begin.
	Offset int64
	// Err is the leader's error code, or ErrNoAnswer. Message is what the leader has added to the code, if anything.
	Err     error
	Message string
	// Culprits are the records for which the leader has refused a batch, if it names them.
	Culprits []kmsg.ProduceResponseTopicPartitionErrorRecord

	hint leadership // with a refusal, the partition's leader if the broker knows it
}

// Explained returns Err, as an *ExplainedError if the leader has added something.
func (a Answer) Explained() error {
	if a.Err == nil || a.Message == "" && len(a.Culprits) == 0 {
		return a.Err
	}

	return &ExplainedError{a}
}

// ExplainedError is an error code with a leader's own words.
type ExplainedError struct{ Answer }

// Error returns the text of the code, and the message.
func (e *ExplainedError) Error() string {
	if e.Message == "" {
		return e.Err.Error()
	}
	return fmt.Sprintf("%v (%s)", e.Err, e.Message)
}

// Unwrap returns the code.
func (e *ExplainedError) Unwrap() error { return e.Err }

// Send sends the request with the acks of the leader's client. After an error, any of the batches may have been written.
func (r Request) Send(ctx context.Context, leader kmsg.Requestor) (Response, error) {
	message := r.encode()
	resp, err := message.RequestWith(ctx, leader)
	if err != nil {
		return Response{}, err
	}

	response := Response{Answers: r.answersIn(resp), isWithoutAck: message.Acks == 0}

	// Older brokers have delayed the response instead.
	if millis, isAhead := resp.Throttle(); isAhead {
		response.throttle = time.Duration(max(millis, 0)) * time.Millisecond
	}
	return response, nil
}

func (r Request) encode() *kmsg.ProduceRequest {
	message := kmsg.NewPtrProduceRequest()
	message.Acks = -1
	message.TimeoutMillis = int32(r.Timeout.Milliseconds())
	if r.TransactionalID != "" {
		message.TransactionID = &r.TransactionalID
	}

	topics := map[string]int{} // their indexes in the message
	for _, a := range r.Appends {
		t, found := topics[a.Topic]
		if !found {
			t = len(message.Topics)
			topics[a.Topic] = t
			message.Topics = append(message.Topics, kmsg.ProduceRequestTopic{Topic: a.Topic, TopicID: a.TopicID})
		}

		partition := kmsg.ProduceRequestTopicPartition{Partition: a.Partition, Records: a.Batches}
		if a.Mirror != nil {
			partition.UnknownTags.Set(tagged.MirrorAppend, a.Mirror.Encode(nil))
		}
		message.Topics[t].Partitions = append(message.Topics[t].Partitions, partition)
	}

	return message
}

func (r Request) answersIn(resp *kmsg.ProduceResponse) []Answer {
	answers := make([]Answer, len(r.Appends))
	indexes := make(map[topicPartition]int, len(r.Appends))
	names := map[[16]byte]string{}
	for i, a := range r.Appends {
		answers[i] = Answer{Err: ErrNoAnswer, hint: leadership{id: noLeader}}
		indexes[topicPartition{a.Topic, a.Partition}] = i
		names[a.TopicID] = a.Topic
	}

	for _, topic := range resp.Topics {
		name := topic.Topic
		if resp.Version >= firstVersionWithTopicIDs {
			name = names[topic.TopicID]
		}

		for _, p := range topic.Partitions {
			i, asked := indexes[topicPartition{name, p.Partition}]
			if !asked {
				continue
			}

			answers[i] = Answer{
				Offset:   p.BaseOffset,
				Err:      kerr.ErrorForCode(p.ErrorCode),
				Culprits: p.ErrorRecords,
				hint:     leadership{id: p.CurrentLeader.LeaderID, epoch: p.CurrentLeader.LeaderEpoch},
			}
			if p.ErrorMessage != nil {
				answers[i].Message = *p.ErrorMessage
			}
		}
	}

	return answers
}
