package records

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/tiers"
	"github.com/klamm/klamm/internal/foundation/backoff"
)

// The special timestamps of ListOffsets.
const (
	atEnd   = -1
	atStart = -2
)

// maxLookup limits how long a broker may look for an offset.
const maxLookup = 15 * time.Second

// newTopicDelay is how long a broker may take to learn of a topic that others know. Until then, it calls the topic unknown,
// just as it does once the topic is deleted.
const newTopicDelay = 2 * time.Second

// offsetQuery asks for the first offset at or after a time. The answer is -1 if there is none.
type offsetQuery struct {
	timestamp int64
	committed bool // the log ends before the first open transaction
}

// send asks the leaders of some partitions, and returns the answers that arrive. Unlike kadm, it leaves the other partitions
// of their topics alone, whose leaders may be dead.
func (q offsetQuery) send(
	ctx context.Context, cl *client.Client, partitions []kadm.Partition,
) (listed map[kadm.Partition]kadm.ListedOffset, err error) {
	request := kmsg.NewPtrListOffsetsRequest()
	request.TimeoutMillis = int32(min(cl.Timeout, maxLookup).Milliseconds())
	if q.committed {
		request.IsolationLevel = 1
	}
	for topic, indexes := range kadm.Partitions(partitions).TopicsSet() {
		t := kmsg.NewListOffsetsRequestTopic()
		t.Topic = topic
		for index := range indexes {
			p := kmsg.NewListOffsetsRequestTopicPartition()
			p.Partition, p.Timestamp = index, q.timestamp
			t.Partitions = append(t.Partitions, p)
		}
		request.Topics = append(request.Topics, t)
	}

	listed = map[kadm.Partition]kadm.ListedOffset{}
	for _, shard := range cl.RequestSharded(ctx, request) {
		if shard.Err != nil {
			err = cmp.Or(err, shard.Err)
			continue
		}

		for _, t := range shard.Resp.(*kmsg.ListOffsetsResponse).Topics {
			for _, p := range t.Partitions {
				key := kadm.Partition{Topic: t.Topic, Partition: p.Partition}
				listed[key] = kadm.ListedOffset{Offset: p.Offset, Err: kerr.ErrorForCode(p.ErrorCode)}
			}
		}
	}
	return listed, err
}

// lister lists the offsets of some partitions, like offsetQuery.send.
type lister func(context.Context, []kadm.Partition) (map[kadm.Partition]kadm.ListedOffset, error)

func (q offsetQuery) lister(cl *client.Client) lister {
	return func(ctx context.Context, partitions []kadm.Partition) (map[kadm.Partition]kadm.ListedOffset, error) {
		return q.send(ctx, cl, partitions)
	}
}

// searchByTime returns a lister that makes the errors final for which waiting does not help: damage at once, and an outage of
// the store after storeTimeout.
func searchByTime(cl *client.Client, ms int64) lister {
	began := time.Now()
	return func(ctx context.Context, partitions []kadm.Partition) (map[kadm.Partition]kadm.ListedOffset, error) {
		topics := kadm.Partitions(partitions).TopicsSet().Topics()
		listed, err := offsetQuery{timestamp: ms}.send(ctx, cl, partitions)
		if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
			if f, ok := errors.AsType[*failure.Error](tiers.ExplainSearch(ctx, cl, ctx.Err(), topics...)); ok {
				return listed, f
			}
		}

		isLate := time.Since(began) >= storeTimeout(cl)

		explained := map[error]error{} // one question to the brokers serves all partitions
		for p, o := range listed {
			isDamaged := errors.Is(o.Err, kerr.CorruptMessage)
			if !isDamaged && (!isLate || o.Err == nil) {
				continue
			}

			if explained[o.Err] == nil {
				explained[o.Err] = tiers.ExplainSearch(ctx, cl, o.Err, topics...)
			}
			o.Err = explained[o.Err]
			if errors.Is(o.Err, kerr.CorruptMessage) {
				o.Err = errDamaged
			}
			listed[p] = o
		}
		return listed, err
	}
}

// everywhere lists offsets until it has one for each span. Some are missing while a leader changes.
func everywhere(ctx context.Context, cl *client.Client, spans []Span, list lister, fails string) ([]int64, error) {
	began := time.Now()
	delays := backoff.New(50*time.Millisecond, time.Second)
	for {
		listed, err := list(ctx, client.Map(spans, Span.key))
		var missing error
		for _, s := range spans {
			switch o, ok := listed[s.key()]; {
			case !ok:
				missing = cmp.Or(missing, err, error(kerr.LeaderNotAvailable))
			case o.Err != nil && !kerr.IsRetriable(o.Err):
				return nil, WrapRead(o.Err, []string{s.Topic}, "could not read the offsets of partition %d of %s",
					s.Partition, s.Topic)
			case o.Err != nil:
				missing = cmp.Or(missing, o.Err)
			}
		}
		if missing == nil {
			return client.Map(spans, func(s Span) int64 { return listed[s.key()].Offset }), nil
		}

		if errors.Is(missing, kerr.UnknownTopicOrPartition) && time.Since(began) >= newTopicDelay {
			if err := checkNotDeleted(ctx, cl, spans); err != nil {
				return nil, err
			}
		}
		if ctx.Err() != nil || !delays.Wait(ctx) {
			return nil, failure.Wrap(missing, "%s", fails)
		}
	}
}

// checkNotDeleted fails if the topic of a span no longer exists. It ignores other errors, which waiting may mend.
func checkNotDeleted(ctx context.Context, cl *client.Client, spans []Span) error {
	topics := kadm.Partitions(client.Map(spans, Span.key)).TopicsSet().Topics()
	if _, err := LookUp(ctx, cl, topics); err != nil && failure.From(err).Code == failure.CodeNotFound {
		return err
	}
	return nil
}
