package topic

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/client"
)

// The special timestamps of ListOffsets.
const (
	atEnd    = -1
	atStart  = -2
	atNewest = -3 // the record with the greatest timestamp (KIP-734)
)

// offsets returns the offsets at a timestamp, of all partitions that have a leader. It leaves out partitions with an error,
// and returns the first of the errors.
func offsets(ctx context.Context, cl *client.Client, topics []kadm.TopicDetail, timestamp int64) (map[kadm.Partition]kadm.ListedOffset, error) {
	listed, err := cl.Admin.ListOffsetsAfterMilli(ctx, timestamp, client.TopicNames(topics)...)
	if errors.Is(err, kerr.LeaderNotAvailable) {
		err = nil
	}
	got := map[kadm.Partition]kadm.ListedOffset{}
	listed.Each(func(o kadm.ListedOffset) {
		if err = cmp.Or(err, o.Err); o.Err == nil {
			got[kadm.Partition{Topic: o.Topic, Partition: o.Partition}] = o
		}
	})
	return got, err
}

// key returns the key of a partition in maps.
func key(p kadm.PartitionDetail) kadm.Partition {
	return kadm.Partition{Topic: p.Topic, Partition: p.Partition}
}

// sizes returns the size of each partition on its leader. It leaves out what the brokers do not report.
func sizes(ctx context.Context, cl *client.Client, topics []kadm.TopicDetail, all bool) map[kadm.Partition]int64 {
	// A broker that does not answer must not delay the others.
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	var ask kadm.TopicsSet
	leaders := map[kadm.Partition]int32{}
	for _, t := range topics {
		for _, p := range t.Partitions {
			leaders[key(p)] = p.Leader
			if !all {
				ask.Add(t.Topic, p.Partition)
			}
		}
	}
	dirs, _ := cl.Admin.DescribeAllLogDirs(ctx, ask)
	got := make(map[kadm.Partition]int64, len(leaders))
	for broker, on := range dirs {
		on.EachPartition(func(d kadm.DescribedLogDirPartition) {
			key := kadm.Partition{Topic: d.Topic, Partition: d.Partition}
			if leader, ok := leaders[key]; ok && leader == broker && !d.IsFuture {
				got[key] += d.Size
			}
		})
	}
	return got
}
