// Package layout asks a cluster who leads some partitions, and where they begin and end. Unlike the library, it caches and
// retries nothing, so that a partition without a leader holds up no other.
package layout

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

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/mirrors"
)

// Timeout limits one request.
const Timeout = 10 * time.Second

// ErrNoAnswer says that a response lacks a partition that was asked for.
var ErrNoAnswer = errors.New("the broker's response lacks the partition")

// Layout is some topics of a cluster at one moment.
type Layout struct {
	// Client reaches the cluster.
	Client *client.Client
	// Cluster is its id.
	Cluster string
	// Topics has every topic that was asked for.
	Topics map[string]Topic
}

// Topic is a topic, or the reason why it cannot be described.
type Topic struct {
	ID       mirrors.TopicID
	Internal bool
	// Leaders are by partition.
	Leaders []Leader
	Err     error
}

// Leader is the leader of a partition. Broker is negative if it has none, and Epoch if the cluster does not tell.
type Leader struct{ Broker, Epoch int32 }

// Missing reports whether the cluster has no such topic.
func (t Topic) Missing() bool { return errors.Is(t.Err, kerr.UnknownTopicOrPartition) }

// All describes all topics that the client may see.
func All(ctx context.Context, cl *client.Client) (*Layout, error) { return describe(ctx, cl, nil) }

// Of describes some topics, and creates none.
func Of(ctx context.Context, cl *client.Client, names []string) (*Layout, error) {
	topics := []kmsg.MetadataRequestTopic{} // nil would mean all
	for _, name := range names {
		topics = append(topics, kmsg.MetadataRequestTopic{Topic: &name})
	}

	l, err := describe(ctx, cl, topics)
	if err != nil {
		return nil, err
	}

	for _, name := range names {
		if _, ok := l.Topics[name]; !ok {
			l.Topics[name] = Topic{Err: ErrNoAnswer}
		}
	}
	return l, nil
}

func describe(ctx context.Context, cl *client.Client, topics []kmsg.MetadataRequestTopic) (*Layout, error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()

	request := kmsg.NewPtrMetadataRequest()
	request.Topics = topics
	response, err := request.RequestWith(ctx, cl)
	if err != nil {
		return nil, err
	}

	l := &Layout{Client: cl, Cluster: client.Deref(response.ClusterID), Topics: map[string]Topic{}}
	for _, t := range response.Topics {
		topic := Topic{ID: t.TopicID, Internal: t.IsInternal, Err: kerr.ErrorForCode(t.ErrorCode)}
		topic.Leaders = slices.Repeat([]Leader{{-1, -1}}, len(t.Partitions))
		for _, p := range t.Partitions {
			if p.Partition >= 0 && int(p.Partition) < len(topic.Leaders) {
				topic.Leaders[p.Partition] = Leader{p.Leader, p.LeaderEpoch}
			}
		}
		l.Topics[client.Deref(t.Topic)] = topic
	}
	return l, nil
}

// Leader returns the leader of a partition, or why it has none.
func (l *Layout) Leader(id mirrors.PartitionID) (Leader, error) {
	t := l.Topics[id.Topic]
	switch {
	case t.Err != nil:
		return Leader{}, t.Err
	case int(id.Index) >= len(t.Leaders):
		return Leader{}, kerr.UnknownTopicOrPartition
	case t.Leaders[id.Index].Broker < 0:
		return Leader{}, kerr.LeaderNotAvailable
	}
	return t.Leaders[id.Index], nil
}

// Partitions returns all partitions of some topics.
func (l *Layout) Partitions(topics ...string) (ids []mirrors.PartitionID) {
	for _, name := range topics {
		for i := range l.Topics[name].Leaders {
			ids = append(ids, mirrors.PartitionID{Topic: name, Index: int32(i)})
		}
	}
	return ids
}

// Answer is what a leader has said about a partition.
type Answer[T any] struct {
	Value T
	Err   error
}

// Answers are by partition.
type Answers[T any] map[mirrors.PartitionID]Answer[T]

// Ask sends a question to the leaders of some partitions at the same time. The result has each partition. ask gets a leader's
// partitions by topic.
func Ask[T any](ctx context.Context, l *Layout, ids []mirrors.PartitionID,
	ask func(ctx context.Context, leader *kgo.Broker, partitions map[string][]int32) (Answers[T], error),
) Answers[T] {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()

	all := make(Answers[T], len(ids))
	byLeader := map[int32]map[string][]int32{}
	for _, id := range ids {
		leader, err := l.Leader(id)
		if err != nil {
			all[id] = Answer[T]{Err: err}
			continue
		}
		if byLeader[leader.Broker] == nil {
			byLeader[leader.Broker] = map[string][]int32{}
		}
		byLeader[leader.Broker][id.Topic] = append(byLeader[leader.Broker][id.Topic], id.Index)
	}

	var mu sync.Mutex
	var asking sync.WaitGroup
	for broker, partitions := range byLeader {
		asking.Go(func() {
			answers, err := ask(ctx, l.Client.Broker(int(broker)), partitions)
			if err == nil {
				err = ErrNoAnswer
			}

			mu.Lock()
			defer mu.Unlock()
			all.take(partitions, answers, fmt.Errorf("broker %d: %w", broker, err))
		})
	}
	asking.Wait()
	return all
}

// take copies the answers for some partitions, and gives the others an error.
func (all Answers[T]) take(partitions map[string][]int32, answers Answers[T], otherwise error) {
	for topic, indexes := range partitions {
		for _, index := range indexes {
			id := mirrors.PartitionID{Topic: topic, Index: index}
			answer, ok := answers[id]
			if !ok {
				answer.Err = otherwise
			}
			all[id] = answer
		}
	}
}
