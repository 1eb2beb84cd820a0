package erasures

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/keys"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/protocol/erasure"
)

// EraseDeleted is for a service's own compacted topic. It looks at the keys that concerns selects and whose last committed
// record is a tombstone. If isSecret reports one of a key's earlier records, it erases all of those. The tombstones stay, so
// readers see what compaction would leave. It returns once the controller has accepted that.
func EraseDeleted(
	ctx context.Context, cl *client.Client, name string, concerns func(key []byte) bool, isSecret func(*kgo.Record) bool,
) error {
	topic, err := topics.FindOne(ctx, cl, name)
	if err != nil {
		return err
	}

	tombstones := map[keyIn]erasure.Record{}
	query := records.Query{Topics: []string{name}, Range: records.Whole()}
	query.Committed, query.SkipDeleted = true, true
	err = records.Scan(ctx, cl, query, func(r *kgo.Record) error {
		k := keyIn{r.Partition, string(r.Key)}
		delete(tombstones, k)
		if r.Value == nil && concerns(r.Key) {
			tombstones[k] = erasure.Record{Offset: r.Offset, Epoch: r.LeaderEpoch}
		}
		return nil
	})
	if err != nil || len(tombstones) == 0 {
		return err
	}

	// This also finds the records of aborted transactions.
	earlier, hasSecret := map[keyIn][]erasure.Record{}, map[keyIn]bool{}
	err = keys.Each(ctx, cl, name, keysOf(tombstones), keys.Options{}, func(_ int, r *kgo.Record) error {
		k := keyIn{r.Partition, string(r.Key)}
		if tombstone, isDeleted := tombstones[k]; isDeleted && r.Offset < tombstone.Offset {
			earlier[k] = append(earlier[k], erasure.Record{Offset: r.Offset, Epoch: r.LeaderEpoch})
			if isSecret(r) {
				hasSecret[k] = true
			}
		}
		return nil
	})
	if err != nil {
		return err
	}

	parts := client.Map(slices.Collect(maps.Keys(hasSecret)), func(k keyIn) erasure.Part {
		whole := erasure.Key{Digest: erasure.DigestOf([]byte(k.key)), Before: tombstones[k]}
		return erasure.Part{Partition: k.partition, Records: erasure.NewSet(earlier[k]...), Keys: erasure.NewKeys(whole)}
	})
	_, err = Submit(ctx, cl, NewRequest(), topic.ID, erasure.Merge(parts))
	return err
}
