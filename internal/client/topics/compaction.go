package topics

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/protocol/tagged"
)

// Compaction says how far the leaders have compacted a topic.
type Compaction struct {
	Dirty         int64    `json:"dirty_bytes"`        // written since, with the newest segments, which are never compacted
	Last          *string  `json:"last_time"`          // the last compaction of any partition; null for never
	Problems      []string `json:"problems,omitempty"` // partitions that cannot be compacted
	LastTimestamp int64    `json:"-"`
}

// compactionOf asks the leaders of a topic how much is compacted, and all replicas for problems. It returns nil if they do not say, as
// Apache Kafka.
func compactionOf(ctx context.Context, cl *client.Client, t kadm.TopicDetail) *Compaction {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	on := map[int32][]int32{}
	for _, p := range t.Partitions.Sorted() {
		for _, id := range p.Replicas {
			if !slices.Contains(p.OfflineReplicas, id) {
				on[id] = append(on[id], p.Partition)
			}
		}
	}
	var c *Compaction
	for _, id := range slices.Sorted(maps.Keys(on)) {
		// The description of a topic leaves out what a broker does not say.
		_ = dirtOn(ctx, cl, id, []kmsg.DescribeLogDirsRequestTopic{{Topic: t.Topic, Partitions: on[id]}}, func(_ string, partition int32, of dirt) {
			if c == nil {
				c = &Compaction{}
			}
			c.add(t.Partitions[partition], id, of)
		})
	}
	return c
}

// dirtOn calls each with what a broker says about its compacted partitions, of some topics or of all.
func dirtOn(ctx context.Context, cl *client.Client, broker int32, topics []kmsg.DescribeLogDirsRequestTopic, each func(topic string, partition int32, of dirt)) error {
	req := kmsg.NewPtrDescribeLogDirsRequest()
	req.Topics = topics
	req.UnknownTags.Set(tagged.Dirt, nil)
	resp, err := cl.AskBroker(ctx, broker, req)
	if err != nil {
		return err
	}
	described, err := client.Checked(resp.(*kmsg.DescribeLogDirsResponse), nil)
	if err != nil {
		return err
	}

	for _, dir := range described.Dirs {
		for _, t := range dir.Topics {
			for _, p := range t.Partitions {
				p.UnknownTags.Each(func(tag uint32, value []byte) {
					var of dirt
					if tag == tagged.Dirt && json.Unmarshal(value, &of) == nil {
						each(t.Topic, p.Partition, of)
					}
				})
			}
		}
	}
	return nil
}

// dirt is what a broker says about a compacted partition.
type dirt struct {
	Dirty, Compacted int64
	Problem          string
}

// Uncompacted returns the partitions that a broker cannot compact, as TOPIC/PARTITION.
func Uncompacted(ctx context.Context, cl *client.Client, broker int32) (names []string, err error) {
	err = dirtOn(ctx, cl, broker, nil, func(topic string, partition int32, of dirt) {
		if of.Problem != "" {
			names = append(names, fmt.Sprintf("%s/%d", topic, partition))
		}
	})
	return names, err
}

// add adds what a broker says about its replica of a partition.
func (c *Compaction) add(p kadm.PartitionDetail, broker int32, of dirt) {
	if broker == p.Leader {
		c.Dirty += of.Dirty
		if of.Compacted > c.LastTimestamp {
			c.LastTimestamp, c.Last = of.Compacted, kmsg.StringPtr(humanize.Time(of.Compacted))
		}
	}
	if of.Problem != "" {
		text := fmt.Sprintf("partition %d cannot be compacted on broker %d: %s", p.Partition, broker, of.Problem)
		c.Problems = append(c.Problems, text)
	}
}

// Text describes the compaction for people. bytes is the size of the topic, or -1.
func (c *Compaction) Text(bytes int64, now time.Time) string {
	s := "never compacted"
	if c.LastTimestamp > 0 {
		s = "last compacted " + humanize.Ago(now.Sub(time.UnixMilli(c.LastTimestamp)))
	}
	if bytes > 0 {
		s += fmt.Sprintf(", %d%% dirty (%s)", min(100, 100*c.Dirty/bytes), humanize.Bytes(c.Dirty))
	}
	return strings.Join(append([]string{s}, c.Problems...), "\n")
}
