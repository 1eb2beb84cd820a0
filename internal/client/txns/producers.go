package txns

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/security/auth"
)

// Producer is the state of a producer in one partition.
type Producer struct {
	Topic            string  `json:"topic"`
	Partition        int32   `json:"partition"`
	ProducerID       int64   `json:"producer_id"`
	ProducerEpoch    int32   `json:"producer_epoch"`
	LastSequence     int32   `json:"last_sequence"`     // -1 if it has sent no records in this epoch
	LastTime         *string `json:"last_time"`         // of its last record or marker
	CoordinatorEpoch int32   `json:"coordinator_epoch"` // of its last marker; -1 if there is none
	Start            int64   `json:"open_from_offset"`  // the first offset of its open transaction; -1 if there is none

	LastTimestamp int64 `json:"-"` // LastTime in milliseconds, or -1
}

// Refused is a partition whose producers could not be described.
type Refused struct {
	Topic     string
	Partition int32
	Err       error
	Message   string // the broker's; may be empty
}

// Failures returns the failures of partitions.
func Failures(list []Refused) (fails []*failure.Error) {
	for _, r := range list {
		fails = append(fails, failure.Refusal(r.Err, r.Message, "could not describe the producers of %s/%d", r.Topic, r.Partition))
	}
	return fails
}

// Leaders is the broker to ask for producers that stands for the leader of each partition.
const Leaders = -1

// Producers returns the producers of partitions as a broker knows them, ordered by partition and producer.
func Producers(ctx context.Context, cl *client.Client, set kadm.TopicsSet, broker int32) (list []Producer, refused []Refused) {
	asked, forbidden := readable(ctx, cl, set)

	list, refused = describeProducers(asked, func(req *kmsg.DescribeProducersRequest) []kgo.ResponseShard {
		if broker == Leaders {
			return cl.RequestSharded(ctx, req)
		}

		resp, err := cl.Broker(int(broker)).RetriableRequest(ctx, req)
		return []kgo.ResponseShard{{Req: req, Resp: resp, Err: err}}
	})

	slices.SortStableFunc(list, compareProducers)
	return list, append(forbidden, refused...)
}

// openProducers is Producers for those with an open transaction. It spares the leaders reading all idle producers from their
// disks, of which an old partition may have millions.
func openProducers(ctx context.Context, cl *client.Client, set kadm.TopicsSet) (list []Producer, refused []Refused) {
	asked, forbidden := readable(ctx, cl, set)

	// The library drops tagged fields when it splits a request among the leaders, so each leader gets one try of its own.
	var mu sync.Mutex // guards list and left
	var requests sync.WaitGroup
	left := kadm.TopicsSet{}
	for leader, led := range byLeader(ctx, cl, asked) {
		requests.Go(func() {
			found, failed := askOnlyOpen(ctx, cl, leader, led)

			mu.Lock()
			defer mu.Unlock()
			list = append(list, found...)
			for _, f := range failed {
				left.Add(f.Topic, f.Partition)
			}
		})
	}
	requests.Wait()

	// The library follows leaders that have moved, and says why a partition has none.
	found, refused := Producers(ctx, cl, left, Leaders)
	list = append(list, found...)

	// Apache Kafka and releases before 0.7 always list all producers.
	list = slices.DeleteFunc(list, func(p Producer) bool { return p.Start < 0 })
	slices.SortStableFunc(list, compareProducers)
	return list, append(forbidden, refused...)
}

// askOnlyOpen asks a broker for the open transactions of partitions. It does not try again after a request has failed.
func askOnlyOpen(ctx context.Context, cl *client.Client, leader int32, led []kadm.Partition) ([]Producer, []Refused) {
	var err error
	if leader < 0 {
		err = kerr.LeaderNotAvailable
	}

	return describeProducers(led, func(req *kmsg.DescribeProducersRequest) []kgo.ResponseShard {
		var resp kmsg.Response
		if err == nil {
			req.UnknownTags.Set(tagged.OnlyOpen, nil)
			resp, err = cl.Broker(int(leader)).Request(ctx, req)
		}
		return []kgo.ResponseShard{{Req: req, Resp: resp, Err: err}}
	})
}

// byLeader sorts partitions by their leaders. Those whose leader is unknown are under -1.
func byLeader(ctx context.Context, cl *client.Client, partitions []kadm.Partition) map[int32][]kadm.Partition {
	if len(partitions) == 0 {
		return nil
	}

	names := slices.Compact(client.Map(partitions, func(p kadm.Partition) string { return p.Topic }))
	metadata, _ := cl.Admin.Metadata(ctx, names...) // after a failure, all leaders are unknown

	led := map[int32][]kadm.Partition{}
	for _, p := range partitions {
		leader := int32(-1)
		if detail, ok := metadata.Topics[p.Topic].Partitions[p.Partition]; ok {
			leader = detail.Leader
		}
		led[leader] = append(led[leader], p)
	}
	return led
}

// readable returns the partitions of a set in order, apart from those that the caller is known to have no right to read.
func readable(ctx context.Context, cl *client.Client, set kadm.TopicsSet) (allowed []kadm.Partition, forbidden []Refused) {
	refusals := client.ForbiddenAmong(ctx, auth.Read, auth.Topic, set.Topics())
	for _, p := range partitionsOf(set) {
		if err := refusals[p.Topic]; err != nil {
			forbidden = append(forbidden, Refused{p.Topic, p.Partition, err, ""})
		} else {
			allowed = append(allowed, p)
		}
	}
	return allowed, forbidden
}

// describeProducers has send carry out the requests for partitions that are in order, and collects the answers.
func describeProducers(
	partitions []kadm.Partition, send func(*kmsg.DescribeProducersRequest) []kgo.ResponseShard,
) (list []Producer, refused []Refused) {
	for part := range slices.Chunk(partitions, atOnce) {
		for _, shard := range send(producersRequest(part)) {
			found, failed := producersIn(shard)
			list = append(list, found...)
			refused = append(refused, failed...)
		}
	}
	return list, refused
}

func producersRequest(partitions []kadm.Partition) *kmsg.DescribeProducersRequest {
	req := kmsg.NewPtrDescribeProducersRequest()
	for _, p := range partitions {
		if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != p.Topic {
			req.Topics = append(req.Topics, kmsg.DescribeProducersRequestTopic{Topic: p.Topic})
		}

		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions, p.Partition)
	}
	return req
}

// producersIn reads one broker's answer.
func producersIn(shard kgo.ResponseShard) (list []Producer, refused []Refused) {
	if shard.Err != nil {
		for _, t := range shard.Req.(*kmsg.DescribeProducersRequest).Topics {
			for _, p := range t.Partitions {
				refused = append(refused, Refused{t.Topic, p, shard.Err, ""})
			}
		}
		return nil, refused
	}

	for _, t := range shard.Resp.(*kmsg.DescribeProducersResponse).Topics {
		for _, p := range t.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				refused = append(refused, Refused{t.Topic, p.Partition, err, client.Deref(p.ErrorMessage)})
				continue
			}

			for _, r := range p.ActiveProducers {
				list = append(list, Producer{
					t.Topic, p.Partition, r.ProducerID, r.ProducerEpoch, r.LastSequence, timeText(r.LastTimestamp),
					r.CoordinatorEpoch, r.CurrentTxnStartOffset, r.LastTimestamp,
				})
			}
		}
	}
	return list, refused
}

func compareProducers(x, y Producer) int {
	return cmp.Or(strings.Compare(x.Topic, y.Topic), cmp.Compare(x.Partition, y.Partition), cmp.Compare(x.ProducerID, y.ProducerID))
}

// partitionsOf returns the partitions of a set in order.
func partitionsOf(set kadm.TopicsSet) (list []kadm.Partition) {
	for _, t := range set.Sorted() {
		for _, p := range t.Partitions {
			list = append(list, kadm.Partition{Topic: t.Topic, Partition: p})
		}
	}
	return list
}
