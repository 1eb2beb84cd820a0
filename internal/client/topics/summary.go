package topics

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/settings"
)

// Summary is a topic in a list.
type Summary struct {
	Name       string `json:"name"`
	TopicID    string `json:"topic_id"`
	Partitions int    `json:"partitions"`
	Replicas   int    `json:"replicas"`
	Internal   bool   `json:"internal"`
	// Problem says which partitions have no leader or replicas out of sync. Unavailable says that clients notice it.
	Problem     string `json:"problem,omitempty"`
	Unavailable bool   `json:"unavailable,omitempty"`
	// Unread are the partitions that the counts, sizes and rates leave out, because their offsets are unknown.
	Unread []int32 `json:"unread_partitions,omitempty"`
	// The other fields are null if unknown.
	Records     *int64   `json:"records"` // upper bound: the offsets between start and end
	Bytes       *int64   `json:"bytes"`   // on the leaders
	RetentionMS *int64   `json:"retention_ms"`
	Policy      *string  `json:"cleanup_policy"`
	RecordRate  *float64 `json:"records_per_second"` // in the last minute, by the records' timestamps
}

// Summarize returns what the metadata says about topics. AddDetails adds the rest.
func Summarize(found []kadm.TopicDetail) []Summary {
	rows := make([]Summary, len(found))
	for i, t := range found {
		rows[i] = Summary{
			Name:       t.Topic,
			TopicID:    IDText(t.ID),
			Partitions: len(t.Partitions),
			Replicas:   t.Partitions.NumReplicas(),
			Internal:   t.IsInternal,
		}
		rows[i].Problem, rows[i].Unavailable = problemOf(t.Partitions.Sorted(), 1)
	}

	return rows
}

// AddDetails adds records, bytes, rates and retention, with a few requests for all topics. What a broker does not report stays
// nil.
func AddDetails(ctx context.Context, cl *client.Client, topics []kadm.TopicDetail, rows []Summary, all bool) {
	if len(topics) == 0 {
		return
	}

	now := cl.Now()
	var starts, ends, recent map[kadm.Partition]kadm.ListedOffset
	var bytes map[kadm.Partition]int64
	var asking sync.WaitGroup
	asking.Go(func() { starts, _ = ListOffsets(ctx, cl, topics, AtStart) })
	asking.Go(func() { ends, _ = ListOffsets(ctx, cl, topics, AtEnd) })
	asking.Go(func() { recent, _ = ListOffsets(ctx, cl, topics, now.Add(-time.Minute).UnixMilli()) })
	asking.Go(func() { bytes = sizes(ctx, cl, topics, all) })
	configs := settings.Describe(ctx, cl, settings.Query{
		Kind:  kmsg.ConfigResourceTypeTopic,
		Names: client.TopicNames(topics),
		Keys:  []string{"cleanup.policy", "retention.ms", "min.insync.replicas"},
	})
	asking.Wait()

	isUnread := func(t kadm.TopicDetail) bool { return lacksLedPartition(t, ends) }
	if slices.ContainsFunc(topics, isUnread) {
		client.DropLeaders(cl.Stranded(ctx), topics...)
	}

	for i, t := range topics {
		r := &rows[i]
		r.Problem, r.Unavailable = problemOf(t.Partitions.Sorted(), 1)
		written := writtenFor(t, recent, ends, now)
		timely := true
		for _, p := range t.Partitions.Sorted() {
			key := Key(p)
			if n, ok := bytes[key]; ok {
				r.Bytes = plus(r.Bytes, n)
			}

			start, hasStart := starts[key]
			end, hasEnd := ends[key]
			if !hasStart || !hasEnd {
				r.Unread = append(r.Unread, p.Partition)
				continue
			}
			r.Records = plus(r.Records, end.Offset-start.Offset)

			first, known := recent[key]
			rate := lastMinute(first, Partition{End: end.Offset, last: first.Timestamp}, written, now)
			timely = timely && known && rate != nil
			r.RecordRate = plus(r.RecordRate, client.Deref(rate))
		}
		if !timely {
			r.RecordRate = nil
		}

		r.addConfig(t, configs[t.Topic])
	}
}

// lacksLedPartition reports whether a partition has no offset although it has a leader.
func lacksLedPartition(t kadm.TopicDetail, listed map[kadm.Partition]kadm.ListedOffset) bool {
	for _, p := range t.Partitions {
		if _, ok := listed[Key(p)]; !ok && p.Leader >= 0 {
			return true
		}
	}

	return false
}

func (r *Summary) addConfig(t kadm.TopicDetail, of *settings.Resource) {
	if of.Err != nil {
		return
	}

	if ms, ok := of.Int("retention.ms"); ok {
		r.RetentionMS = &ms
	}
	if policy, ok := of.Row("cleanup.policy"); ok {
		r.Policy = policy.Value
	}
	if minISR, ok := of.Int("min.insync.replicas"); ok {
		r.Problem, r.Unavailable = problemOf(t.Partitions.Sorted(), int(minISR))
	}
}
