package keys

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/protocol/lookup"
)

// Key is a key with all byte strings that stand for it in a topic.
type Key struct {
	// Text is what the user has typed.
	Text  string
	Forms []lookup.Form
}

// Exactly returns the key that has only these bytes.
func Exactly(key []byte) Key { return Key{Text: string(key), Forms: []lookup.Form{{Bytes: key}}} }

// Options configure a search. The zero value searches all partitions in silence.
type Options struct {
	// Partitions limits the search to some partitions. None means all.
	Partitions []int32
	// Spans replace Partitions, and limit the search to some offsets, with one span for each partition. Like a read of the
	// spans, Last then misses a key if compaction replaces its record by a later one.
	Spans []records.Span
	// NoSecrets ends the search with the failure of records.RefuseSecrets if that refuses a record of the keys.
	NoSecrets bool
	// Progress gets how many offsets have been searched, and how many there are. It is not called for a search that the
	// leaders answer at once, and may be nil.
	Progress func(searched, total int64)
	// Note receives messages, for example about an open transaction that hides records. It may be nil.
	Note func(format string, args ...any)
}

// Result is what a topic has for one key.
type Result struct {
	Key Key
	// Records has the key's last committed record in each partition that has one, ordered by timestamp. A record without a
	// value is a tombstone. There are several only after the partitioner or the number of partitions has changed, and nothing
	// but their timestamps says which is newer.
	Records []*kgo.Record
}

// Live returns the records that are not tombstones. A key without any is missing or deleted.
func (r Result) Live() []*kgo.Record {
	return slices.DeleteFunc(slices.Clone(r.Records), func(r *kgo.Record) bool { return r.Value == nil })
}

// Last returns a result for each key, in the same order. It sees what a consumer of committed records would see, so
// nothing after the start of an open transaction. If ctx has a memory budget, Last charges it for the results.
func Last(ctx context.Context, cl *client.Client, topic string, keys []Key, o Options) ([]Result, error) {
	s := newSearch(cl, topic, keys, o)
	s.account = budget.FromContext(ctx)
	if err := s.run(ctx); err != nil {
		return nil, err
	}

	results := client.Map(keys, func(k Key) Result { return Result{Key: k} })
	for _, p := range s.partitions {
		for key, r := range p.last {
			if err := s.refuse(r); err != nil {
				return nil, err
			}
			results[key].Records = append(results[key].Records, r)
		}
	}

	for _, r := range results {
		slices.SortFunc(r.Records, func(a, b *kgo.Record) int {
			return cmp.Or(a.Timestamp.Compare(b.Timestamp), cmp.Compare(a.Partition, b.Partition))
		})
	}
	return results, nil
}

// Each passes every record of some keys to each, with the index of its key: all versions below the high watermark, even
// from transactions that are aborted or open. They come one after another, in no particular order, and each only once.
// A record has the leader epoch of its batch, and a nil value if it is a tombstone. It belongs to each.
//
// These are the records that the leaders have. A follower that has not compacted its log as far may have older versions.
func Each(
	ctx context.Context, cl *client.Client, topic string, keys []Key, o Options, each func(key int, r *kgo.Record) error,
) error {
	s := newSearch(cl, topic, keys, o)
	s.each = each
	return s.run(ctx)
}

// refuse returns an error if the caller must not get a record.
func (s *search) refuse(r *kgo.Record) error {
	if !s.o.NoSecrets {
		return nil
	}
	return records.RefuseSecrets(r)
}
