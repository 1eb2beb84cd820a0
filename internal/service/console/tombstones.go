package console

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/keys"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/data/schema"
)

// storedKey is one of the forms in which a partition has a key.
type storedKey struct {
	partition int32
	bytes     string
}

// keyAsJSON returns the key of a record that is not encoded yet.
func keyAsJSON(r *records.JSONRecord) string {
	if !r.KeyQuoted {
		return string(r.Key)
	}

	quoted, _ := json.Marshal(string(r.Key)) // a string cannot fail
	return string(quoted)
}

// tombstonesFor returns a copy of a tombstone for each form in which its topic has a key. With each version of its schema, a key
// has other bytes and often another partition. So one tombstone with the latest version would delete none of the older records.
func (q *request) tombstonesFor(r *records.JSONRecord, key string) ([]*kgo.Record, error) {
	asked, err := keys.Parse(q.ctx, q.client, r.Topic, []string{key}, keys.EncoderOptions{Registry: q.registry})
	if err != nil {
		return nil, err
	}

	var o keys.Options
	if r.HasPartition {
		o.Partitions = []int32{r.Partition}
	}

	found := map[storedKey]*kgo.Record{}
	err = keys.Each(q.ctx, q.client, r.Topic, asked, o, func(_ int, stored *kgo.Record) error {
		if stored.Value != nil {
			found[storedKey{stored.Partition, string(stored.Key)}] = tombstoneLike(&r.Record, stored)
		}
		return nil
	})

	byPartition := func(a, b *kgo.Record) int { return cmp.Compare(a.Partition, b.Partition) }
	return slices.SortedFunc(maps.Values(found), byPartition), err
}

// tombstoneLike returns a copy of a tombstone that has the key and the partition of a stored record.
func tombstoneLike(tombstone, stored *kgo.Record) *kgo.Record {
	headers := slices.Clone(tombstone.Headers)
	for _, h := range stored.Headers {
		if h.Key == schema.KeyHeader { // consumers need it to read the key
			headers = append(headers, h)
		}
	}

	return &kgo.Record{
		Topic:     tombstone.Topic,
		Partition: stored.Partition,
		Key:       stored.Key,
		Headers:   headers,
		Timestamp: tombstone.Timestamp,
	}
}
