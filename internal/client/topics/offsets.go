package topics

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/client"
)

// The special timestamps of ListOffsets.
const (
	AtEnd    = -1
	AtStart  = -2
	atNewest = -3 // the record with the greatest timestamp (KIP-734)
)

// ListOffsets returns the offsets at a timestamp, of all partitions that have a leader. It leaves out partitions with an error,
// and returns the first of the errors.
func ListOffsets(ctx context.Context, cl *client.Client, topics []kadm.TopicDetail, timestamp int64) (map[kadm.Partition]kadm.ListedOffset, error) {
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

// Key returns the key of a partition in maps.
func Key(p kadm.PartitionDetail) kadm.Partition {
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
			leaders[Key(p)] = p.Leader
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

// GroupLag is a group that has committed offsets in a topic.
type GroupLag struct {
	Group      string `json:"group"`
	State      string `json:"state"`      // empty if unknown
	Partitions int    `json:"partitions"` // with a committed offset
	Lag        int64  `json:"lag"`        // records between the committed offsets and the ends
}

// The limits of readers, so that describing a topic does not overload a cluster with very many groups.
const (
	mostGroups  = 5000 // total
	groupsAtOne = 500  // in one request
)

// Readers returns the groups that have committed offsets in topics, by topic and sorted by name. note says so if some
// groups are missing.
func Readers(ctx context.Context, cl *client.Client, topics []kadm.TopicDetail, ends map[kadm.Partition]kadm.ListedOffset) (by map[string][]GroupLag, note string) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	const untold = "some groups may be missing, because not all brokers answered"
	listed, err := cl.Admin.ListGroups(ctx)
	if err != nil {
		var one *kadm.ShardErrors
		if !errors.As(err, &one) {
			return nil, "could not list the groups: " + err.Error()
		}
		note = untold
	}
	groups := listed.Groups()
	if len(groups) > mostGroups {
		note = fmt.Sprintf("there are %d groups, and only %d were checked; klamm group describe NAME shows a single one", len(groups), mostGroups)
		groups = groups[:mostGroups]
	}
	by = map[string][]GroupLag{}
	for part := range slices.Chunk(groups, groupsAtOne) {
		for name, res := range cl.Admin.FetchManyOffsets(ctx, part...) {
			// An error of the protocol means that the offsets are not visible to this client, or that the group is gone.
			if refused := (*kerr.Error)(nil); res.Err != nil && !errors.As(res.Err, &refused) {
				note = untold
			}
			for _, t := range topics {
				l := GroupLag{Group: name, State: listed[name].State}
				for _, p := range res.Fetched[t.Topic] {
					if p.Err != nil || p.At < 0 {
						continue
					}
					l.Partitions++
					if end, ok := ends[kadm.Partition{Topic: t.Topic, Partition: p.Partition}]; ok {
						l.Lag += max(end.Offset-p.At, 0)
					}
				}
				if l.Partitions > 0 {
					by[t.Topic] = append(by[t.Topic], l)
				}
			}
		}
	}
	for _, list := range by {
		client.Sort(list, func(x, y GroupLag) int { return strings.Compare(x.Group, y.Group) })
	}
	return by, note
}
