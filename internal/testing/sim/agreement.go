package sim

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// view is what one replica gives a consumer that reads committed records.
type view struct {
	broker              int32
	start, stable, high int64
	records             []*kgo.Record
}

// checkAgreement reads every replica of every partition, the internal ones too, as a consumer of committed records does. All must
// give the same state, with no transaction left open. No client writes any more, but coordinators do when members and transactions
// time out, so a difference counts only if it lasts. The replicas are listed once, so the balancer must have been stopped.
func (r *run) checkAgreement() {
	cl := r.load.client("comparer")
	defer cl.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 2*patience)
	defer cancel()
	for _, t := range r.topics().Sorted() {
		if t.Topic == lapsTopic { // check compares its files
			continue
		}
		for _, p := range t.Partitions.Sorted() {
			began := time.Now()
			agreed, err := compareReplicas(ctx, cl, t, p)
			for ; err != nil && time.Since(began) < outageLimit; agreed, err = compareReplicas(ctx, cl, t, p) {
				time.Sleep(time.Second)
			}
			switch {
			case err != nil:
			case t.Topic == accountsTopic:
				err = r.accounts.check(agreed.records)
			case t.Topic == switchedTopic:
				err = r.switched.check(agreed)
			case t.Topic == thinTopic:
				err = r.thin.check(p.Partition, agreed.records)
			}
			if err != nil {
				r.problem("%v", err)
				return
			}
		}
	}
}

// compareReplicas returns the view that all replicas of a partition agree on.
func compareReplicas(ctx context.Context, cl *kgo.Client, t kadm.TopicDetail, p kadm.PartitionDetail) (first view, err error) {
	key := keyOf(t.Topic, p.Partition)
	byKey := t.IsInternal || slices.Contains([]string{kept, accountsTopic, ledgerTopic, lookedTopic, erasedState}, t.Topic)
	for i, broker := range p.Replicas {
		v, err := readReplica(ctx, cl, t, p.Partition, broker)
		switch {
		case err != nil:
			return first, fmt.Errorf("replica-unread: %s on broker %d: %w", key, broker, err)
		case v.stable < v.high:
			return first, fmt.Errorf("open-transaction: %s has one at offset %d on broker %d, and ends at %d", key, v.stable, broker, v.high)
		case i == 0:
			first = v
		case v.high != first.high:
			return first, fmt.Errorf("replicas-disagree: %s ends at %d on broker %d, and at %d on broker %d", key, first.high, first.broker, v.high, broker)
		default:
			if difference := first.differs(v, byKey); difference != "" {
				return first, fmt.Errorf("replicas-disagree: %s: %s", key, difference)
			}
		}
	}
	return first, nil
}

// differs describes a difference between two views, or returns "". With byKey, only the last record of each key counts.
func (v view) differs(o view, byKey bool) string {
	from := max(v.start, o.start) // each replica applies the retention by itself
	if byKey {
		from = 0
	}
	mine, theirs := v.state(from, byKey), o.state(from, byKey)
	all := maps.Clone(mine)
	maps.Copy(all, theirs)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		a, b := mine[name], theirs[name]
		if a == nil || b == nil || a.Offset != b.Offset || !bytes.Equal(a.Value, b.Value) {
			return fmt.Sprintf("for %q, broker %d has %s, and broker %d has %s", name, v.broker, describeRecord(a), o.broker, describeRecord(b))
		}
	}
	return ""
}

// state returns the records from an offset on, by their offsets; or, with byKey, the last one of each key that is not deleted.
func (v view) state(from int64, byKey bool) map[string]*kgo.Record {
	state := map[string]*kgo.Record{}
	for _, record := range v.records {
		switch {
		case record.Offset < from:
		case !byKey:
			state[fmt.Sprint("offset ", record.Offset)] = record
		case record.Value == nil:
			delete(state, string(record.Key))
		default:
			state[string(record.Key)] = record
		}
	}
	return state
}

func describeRecord(r *kgo.Record) string {
	if r == nil {
		return "nothing"
	}
	return fmt.Sprintf("%x at offset %d", r.Value, r.Offset)
}

// readReplica reads all committed records of one replica, whether it leads or not (KIP-392).
func readReplica(ctx context.Context, cl *kgo.Client, t kadm.TopicDetail, partition, broker int32) (view, error) {
	start, err := logStart(ctx, cl, t.Topic, partition)
	if err != nil {
		return view{}, err
	}

	v := view{broker: broker, start: start}
	for at := v.start; ; {
		asked := kmsg.NewFetchRequestTopicPartition()
		asked.Partition, asked.FetchOffset, asked.PartitionMaxBytes = partition, at, 1<<20
		q := kmsg.NewPtrFetchRequest()
		q.IsolationLevel, q.MaxBytes = 1, 1<<20
		q.MinBytes, q.MaxWaitMillis = 1, 500 // uploaded records have to be loaded first
		q.Topics = []kmsg.FetchRequestTopic{{Topic: t.Topic, TopicID: t.ID, Partitions: []kmsg.FetchRequestTopicPartition{asked}}}
		a, err := q.RequestWith(ctx, cl.Broker(int(broker)))
		if err != nil {
			return v, err
		}
		if len(a.Topics) != 1 || len(a.Topics[0].Partitions) != 1 {
			return v, fmt.Errorf("the response has no partition: %v", kerr.ErrorForCode(a.ErrorCode))
		}
		options := kgo.ProcessFetchPartitionOpts{Offset: at, IsolationLevel: kgo.ReadCommitted(), Topic: t.Topic, Partition: partition}
		got, next := kgo.ProcessFetchPartition(options, &a.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
		if got.Err != nil {
			return v, fmt.Errorf("at offset %d: %w", at, got.Err)
		}
		v.stable, v.high, v.records = got.LastStableOffset, got.HighWatermark, append(v.records, got.Records...)
		if next >= v.stable {
			return v, nil
		}
		if next == at {
			return v, fmt.Errorf("nothing at offset %d, below the last stable offset %d", at, v.stable)
		}
		at = next
	}
}

// logStart returns the first offset of a partition. Unlike kadm, it asks only that partition's leader.
func logStart(ctx context.Context, cl *kgo.Client, topic string, partition int32) (int64, error) {
	const earliest = -2

	asked := kmsg.NewListOffsetsRequestTopicPartition()
	asked.Partition, asked.Timestamp = partition, earliest

	request := kmsg.NewPtrListOffsetsRequest()
	request.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{asked}}}

	response, err := request.RequestWith(ctx, cl)
	if err != nil {
		return 0, err
	}

	listed := response.Topics[0].Partitions[0]
	return listed.Offset, kerr.ErrorForCode(listed.ErrorCode)
}
