package groups

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/records"
)

// The special timestamps of ListOffsets.
const (
	atEnd   = -1
	atStart = -2
)

// The isolation levels of ListOffsets.
const (
	readUncommitted = 0
	readCommitted   = 1
)

// Partition identifies a partition.
type Partition struct {
	Topic string
	Index int32
}

// String returns the partition as orders:3.
func (p Partition) String() string { return fmt.Sprintf("%s:%d", p.Topic, p.Index) }

// compare orders partitions by topic and number.
func (p Partition) compare(o Partition) int {
	return cmp.Or(strings.Compare(p.Topic, o.Topic), cmp.Compare(p.Index, o.Index))
}

// sortedKeys returns the partitions of a map in order.
func sortedKeys[V any](m map[Partition]V) []Partition {
	keys := slices.Collect(maps.Keys(m))
	slices.SortStableFunc(keys, Partition.compare)
	return keys
}

// topicsOf returns the topics of partitions, sorted and without duplicates.
func topicsOf(keys []Partition) []string {
	names := client.Map(keys, func(p Partition) string { return p.Topic })
	slices.Sort(names)
	return slices.Compact(names)
}

// place is an offset, with the timestamp of its record if the request was for a time.
type place struct{ offset, timestamp int64 }

// cluster answers this package's questions about partitions. It looks up each topic only once.
type cluster struct {
	cl     *client.Client
	topics kadm.TopicDetails
}

// know looks up topics that are not known yet.
func (c *cluster) know(ctx context.Context, names []string) error {
	var ask []string
	for _, n := range names {
		if _, ok := c.topics[n]; !ok {
			ask = append(ask, n)
		}
	}
	if len(ask) == 0 {
		return nil
	}
	md, err := c.cl.Admin.Metadata(ctx, ask...)
	if err != nil {
		return failure.Wrap(err, "could not look up the topics")
	}
	if c.topics == nil {
		c.topics = kadm.TopicDetails{}
	}
	for n, t := range md.Topics {
		c.topics[n] = t
	}
	return nil
}

// leader returns the node that leads a partition, or a negative number if there is none.
func (c *cluster) leader(p Partition) (node int32, exists bool) {
	d, ok := c.topics[p.Topic].Partitions[p.Index]
	if !ok {
		return -1, false
	}
	return d.Leader, true
}

// bounds returns the start and end offsets of partitions. It leaves out partitions with an error.
func (c *cluster) bounds(ctx context.Context, keys []Partition) (starts, ends map[Partition]place) {
	ask := func(timestamp int64) map[Partition]place {
		m := make(map[Partition]int64, len(keys))
		for _, p := range keys {
			m[p] = timestamp
		}
		got, _ := c.places(ctx, m, readUncommitted)
		return got
	}
	var wg sync.WaitGroup
	wg.Go(func() { starts = ask(atStart) })
	wg.Go(func() { ends = ask(atEnd) })
	wg.Wait()
	return starts, ends
}

// places returns the offsets at timestamps, for partitions that are known and have a leader. It leaves out partitions with
// an error, and returns the first of the errors. The offset for a time after the last record is -1.
func (c *cluster) places(ctx context.Context, ask map[Partition]int64, isolation int8) (map[Partition]place, error) {
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID, req.IsolationLevel = -1, isolation
	for _, p := range sortedKeys(ask) {
		if node, _ := c.leader(p); node < 0 {
			continue
		}
		if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != p.Topic {
			rt := kmsg.NewListOffsetsRequestTopic()
			rt.Topic = p.Topic
			req.Topics = append(req.Topics, rt)
		}
		rp := kmsg.NewListOffsetsRequestTopicPartition()
		rp.Partition, rp.Timestamp = p.Index, ask[p]
		rt := &req.Topics[len(req.Topics)-1]
		rt.Partitions = append(rt.Partitions, rp)
	}
	got := make(map[Partition]place, len(ask))
	if len(req.Topics) == 0 {
		return got, nil
	}
	var first error
	for _, shard := range c.cl.RequestSharded(ctx, req) {
		if shard.Err != nil {
			first = cmp.Or(first, shard.Err)
			continue
		}
		for _, t := range shard.Resp.(*kmsg.ListOffsetsResponse).Topics {
			for _, p := range t.Partitions {
				if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
					first = cmp.Or(first, err)
					continue
				}
				got[Partition{t.Topic, p.Partition}] = place{p.Offset, p.Timestamp}
			}
		}
	}
	return got, first
}

// TimesWithin limits the time for reading timestamps. Those that are not read by then stay unknown.
const TimesWithin = 5 * time.Second

// firstRecord is what is kept of the first record of a span.
type firstRecord struct {
	place
	transactional bool
}

// firstRecords has the first records of spans, in order within a partition.
type firstRecords map[Partition][]firstRecord

// from returns the first of the records at or after an offset.
func (f firstRecords) from(p Partition, offset int64) (firstRecord, bool) {
	i, _ := slices.BinarySearchFunc(f[p], offset, func(r firstRecord, offset int64) int { return cmp.Compare(r.offset, offset) })
	if i == len(f[p]) {
		return firstRecord{}, false
	}

	return f[p][i], true
}

// time is like from, and returns the record's timestamp.
func (f firstRecords) time(p Partition, offset int64) (ms int64, ok bool) {
	r, ok := f.from(p, offset)
	return r.timestamp, ok
}

// firstRecords reads the first record of each span. All spans of a partition must have the same end. complete is false if some
// could not be read in time.
func (c *cluster) firstRecords(ctx context.Context, spans []records.Span, o records.ReadOptions) (found firstRecords,
	complete bool) {
	ctx, cancel := context.WithTimeout(ctx, TimesWithin)
	defer cancel()

	for i := range spans {
		spans[i].Most = 1
	}
	slices.SortStableFunc(spans, func(x, y records.Span) int { return cmp.Compare(x.Start, y.Start) })

	spans, refusal := records.Readable(ctx, spans)

	found = firstRecords{}
	o.PartitionBytes = 32 << 10
	o.SkipDeleted = true
	err := records.Read(ctx, c.cl, slices.Compact(spans), o, func(r *kgo.Record) error {
		p := Partition{r.Topic, r.Partition}
		found[p] = append(found[p], firstRecord{place{r.Offset, r.Timestamp.UnixMilli()}, r.Attrs.IsTransactional()})
		return nil
	})
	return found, err == nil && refusal == nil
}
