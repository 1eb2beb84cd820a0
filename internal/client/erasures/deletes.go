package erasures

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/protocol/erasure"
)

// wholeKey is a key that loses all its records in a partition.
type wholeKey struct {
	last erasure.Record
	// needsDelete is false if the topic has no versions, or if the key has only deletes of an earlier erasure that readers
	// have had their time for. So a second erasure removes the key itself from a topic that is not compacted.
	needsDelete bool

	// event is the change event that deletes its row, or nil. It is made from the record at eventOffset.
	event       []byte
	eventOffset int64
	// keyID and eventID are the headers that name the schemas, or nil.
	keyID, eventID []byte
}

// addWhole notes a record of a key that loses all of them.
func (f *finder) addWhole(ctx context.Context, r *kgo.Record) error {
	in := keyIn{r.Partition, string(r.Key)}
	k := f.whole[in]
	if k == nil {
		k = &wholeKey{last: erasure.Record{Offset: -1}, eventOffset: -1}
		f.whole[in] = k
	}
	if k.last.Offset < r.Offset {
		k.last = erasure.Record{Offset: r.Offset, Epoch: r.LeaderEpoch}
		k.keyID = slices.Clone(headerOf(r, schema.KeyHeader))
	}

	isAppended := slices.ContainsFunc(r.Headers, func(h kgo.RecordHeader) bool { return h.Key == erasure.DeleteHeader })
	isExpired := isAppended && time.Since(r.Timestamp) > f.target.deleteRetention
	if f.target.hasVersions && !isExpired && !k.needsDelete {
		k.needsDelete = true
		f.Deletes++
	}

	if f.target.isCaptured && r.Value != nil && k.eventOffset < r.Offset {
		event, err := f.events.deleteOf(ctx, r)
		if err == nil {
			err = budget.FromContext(ctx).Charge("the deletes to append", int64(max(len(event)-len(k.event), 0)))
		}
		if err != nil {
			return err
		}

		k.event, k.eventOffset = event, r.Offset
		k.eventID = slices.Clone(headerOf(r, schema.ValueHeader))
	}
	return f.add(ctx, r)
}

// headerOf returns the value of a record's last header with a name, or nil.
func headerOf(r *kgo.Record, name string) (value []byte) {
	for _, h := range r.Headers {
		if h.Key == name {
			value = h.Value
		}
	}
	return value
}

// deletes returns a tombstone for the key, after its change event if it has one.
func (k *wholeKey) deletes(topic string, in keyIn) []*kgo.Record {
	tombstone := &kgo.Record{Topic: topic, Partition: in.partition, Key: []byte(in.key)}
	tombstone.Headers = []kgo.RecordHeader{{Key: erasure.DeleteHeader}}
	if k.keyID != nil {
		tombstone.Headers = append(tombstone.Headers, kgo.RecordHeader{Key: schema.KeyHeader, Value: k.keyID})
	}
	if k.event == nil {
		return []*kgo.Record{tombstone}
	}

	event := &kgo.Record{Topic: topic, Partition: in.partition, Key: tombstone.Key, Value: k.event}
	event.Headers = slices.Clone(tombstone.Headers)
	if k.eventID != nil {
		event.Headers = append(event.Headers, kgo.RecordHeader{Key: schema.ValueHeader, Value: k.eventID})
	}
	return []*kgo.Record{event, tombstone}
}

// appendDeletes appends the deletes of the keys that need them, and returns the first offset in each partition.
func (p *Plan) appendDeletes(ctx context.Context, cl *client.Client) (first map[int32]int64, err error) {
	if p.Deletes == 0 {
		return nil, nil
	}

	producer, err := kgo.NewClient(append(cl.Opts(),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.RecordDeliveryTimeout(max(cl.Timeout, time.Second)))...)
	if err != nil {
		return nil, err
	}
	defer producer.Close()

	var deletes []*kgo.Record
	for in, k := range p.whole {
		if k.needsDelete {
			deletes = append(deletes, k.deletes(p.Topic, in)...)
		}
	}

	first = map[int32]int64{}
	for _, result := range producer.ProduceSync(ctx, deletes...) {
		if errors.Is(result.Err, kerr.ClusterAuthorizationFailed) || errors.Is(result.Err, kerr.TopicAuthorizationFailed) {
			return nil, &failure.Error{Code: failure.CodeAuth, What: "that needs write on the topic"}
		}
		if result.Err != nil {
			return nil, result.Err
		}

		r := result.Record
		if known, ok := first[r.Partition]; !ok || r.Offset < known {
			first[r.Partition] = r.Offset
		}
	}
	return first, nil
}
