package contest

import (
	"context"
	"hash/maphash"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Digest identifies a set of keys with values, in any order.
type Digest struct {
	Count int
	sum   uint64
}

var digestSeed = maphash.MakeSeed()

func (d *Digest) add(key, value []byte) {
	d.Count++
	d.sum += maphash.Comparable(digestSeed, [2]uint64{maphash.Bytes(digestSeed, key), maphash.Bytes(digestSeed, value)})
}

// digestOf reads the committed records of a topic. For a table, it keeps only the last value of each key.
func (c *Contest) digestOf(ctx context.Context, topic string, table bool) (d Digest, err error) {
	ends, err := c.Admin.ListEndOffsets(ctx, topic)
	if err != nil {
		return d, err
	}
	unread := map[int32]int64{}
	ends.Each(func(end kadm.ListedOffset) {
		if end.Offset > 0 {
			unread[end.Partition] = end.Offset - 1
		}
	})
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.Broker), kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.KeepControlRecords())
	if err != nil {
		return d, err
	}
	defer cl.Close()
	latest := map[string][]byte{}
	for len(unread) > 0 {
		fetches := cl.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return d, err
		}
		for r := range fetches.RecordsAll() {
			switch {
			case r.Attrs.IsControl():
				if r.Offset >= unread[r.Partition] {
					delete(unread, r.Partition)
				}
			case !table:
				d.add(r.Key, r.Value)
			case r.Value == nil:
				delete(latest, string(r.Key))
			default:
				latest[string(r.Key)] = r.Value
			}
		}
	}
	for key, value := range latest {
		d.add([]byte(key), value)
	}
	return d, nil
}
