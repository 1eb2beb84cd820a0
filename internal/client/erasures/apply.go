package erasures

import (
	"cmp"
	"context"
	"crypto/rand"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/protocol/erasing"
	"github.com/klamm/klamm/internal/protocol/erasure"
	"github.com/klamm/klamm/internal/protocol/points"
)

// NewRequest returns a name for the erasures of one command.
func NewRequest() string { return strings.ToLower(rand.Text()[:10]) }

// Apply appends the deletes, and has the controller accept the erasure. It returns the id for AwaitHidden.
//
// The deletes come first. If the erasure then fails, the keys are deleted and a repeated command finds their records again.
// In the other order it would find nothing, and the views and sinks would keep their rows.
func (p *Plan) Apply(ctx context.Context, cl *client.Client, request string) (erasing.ID, error) {
	if err := p.checkAccepted(ctx, cl); err != nil {
		return 0, failure.Wrap(err, "nothing was erased from topic %s", p.Topic)
	}

	firstDeletes, err := p.appendDeletes(ctx, cl)
	if err != nil {
		return 0, failure.Wrap(err, "nothing was erased from topic %s, because the deletes could not be appended", p.Topic)
	}

	id, err := Submit(ctx, cl, request, p.target.ID, p.parts(firstDeletes))
	if err != nil {
		f := failure.Wrap(err, "could not erase all the records of topic %s", p.Topic)
		f.Try = cmp.Or(f.Try, "the same command again, which finds the records that are left")
		return 0, f
	}
	return id, nil
}

// checkAccepted returns the refusal that the erasure would get, so that nobody without the right to it deletes keys.
func (p *Plan) checkAccepted(ctx context.Context, cl *client.Client) error {
	check := &erasing.Check{TopicID: points.UUID(p.target.ID), Size: p.Records + len(p.whole)}
	_, err := askAny(ctx, cl, erasing.Query{Check: check})
	return err
}

// appendDeletes appends a tombstone for each key that loses all records, and returns the first offset in each partition.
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
	for k := range p.whole {
		deletes = append(deletes, &kgo.Record{Topic: p.Topic, Partition: k.partition, Key: []byte(k.key)})
	}

	first = map[int32]int64{}
	for _, result := range producer.ProduceSync(ctx, deletes...) {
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

// parts returns what the cluster is asked to erase. A key covers the records before the first delete in its partition, since
// each of those is followed by its own. Without deletes, it covers the records up to the last one that was found.
func (p *Plan) parts(firstDeletes map[int32]int64) (parts []erasure.Part) {
	keys := map[int32][]erasure.Key{}
	for k, last := range p.whole {
		before := erasure.Record{Offset: max(last.Offset+1, firstDeletes[k.partition]), Epoch: last.Epoch}
		if p.Deletes > 0 {
			before.Epoch = max(last.Epoch, p.target.Partitions[k.partition].LeaderEpoch)
		}
		keys[k.partition] = append(keys[k.partition], erasure.Key{Digest: erasure.DigestOf([]byte(k.key)), Before: before})
	}

	for _, partition := range slices.Sorted(maps.Keys(p.found)) {
		var all []erasure.Record
		for offset, r := range p.found[partition] {
			all = append(all, erasure.Record{Offset: offset, Epoch: r.epoch})
		}
		parts = append(parts, erasure.Part{Partition: partition, Records: erasure.NewSet(all...), Keys: erasure.NewKeys(keys[partition]...)})
	}
	return parts
}
