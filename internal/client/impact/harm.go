package impact

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/client/topics"
)

// StrandedKeys is what a compacted topic loses with more partitions.
const StrandedKeys = "the updates and deletions of keys that get another partition, whose old values stay"

// noticeTime is how long the present records must outlive a shorter retention. A retention in the wrong unit, such as 3600
// for an hour, spares the newest records at first, and deletes them before anybody can notice.
const noticeTime = 12 * time.Hour

// findHarm sets Harms and StrandsKeys. Its requests do not grow with the number of topics.
func findHarm(ctx context.Context, cl *client.Client, changes []Change, all []Impact) {
	compacted := growingCompacted(ctx, cl, changes)

	var suspects []string
	for i, c := range changes {
		all[i].Harms = c.Deletes
		if !c.Deletes && (all[i].Loss != "" || compacted[c.Topic]) {
			suspects = append(suspects, c.Topic)
		}
	}
	if len(suspects) == 0 {
		return
	}

	s := newRecordFinder(ctx, cl, suspects)
	for i, c := range changes {
		if c.Deletes || all[i].Loss == "" && !compacted[c.Topic] || !s.hasRecordsBefore(c.Topic, topics.AtEnd) {
			continue
		}

		all[i].StrandsKeys = compacted[c.Topic]
		all[i].Harms = all[i].StrandsKeys || s.losesRecords(c)
	}
}

// growingCompacted returns the topics that get more partitions, and that are compacted or do not say.
func growingCompacted(ctx context.Context, cl *client.Client, changes []Change) map[string]bool {
	compacted := map[string]bool{}
	var unknown []string
	for _, c := range changes {
		switch {
		case c.Grows() && c.After != nil:
			compacted[c.Topic] = c.After.hasPolicy("compact")
		case c.Grows():
			unknown = append(unknown, c.Topic)
		}
	}
	if len(unknown) == 0 {
		return compacted
	}

	query := settings.Query{Kind: kmsg.ConfigResourceTypeTopic, Names: unknown, Keys: []string{keyPolicy}}
	for name, config := range settings.Describe(ctx, cl, query) {
		compacted[name] = config.Err != nil || OfSteps(config, nil).Before.hasPolicy("compact")
	}
	return compacted
}

// recordFinder asks about the records of some topics, once for each question. What the brokers do not say counts as the worst.
type recordFinder struct {
	ctx    context.Context
	cl     *client.Client
	now    time.Time
	topics kadm.TopicDetails

	offsets map[int64]map[kadm.Partition]kadm.ListedOffset // by timestamp
	sizes   map[kadm.Partition]int64                       // nil until they are needed
}

func newRecordFinder(ctx context.Context, cl *client.Client, names []string) *recordFinder {
	details, _ := cl.Admin.ListTopicsWithInternal(ctx, names...) // a topic without partitions counts as full
	return &recordFinder{ctx: ctx, cl: cl, now: cl.Now(), topics: details, offsets: map[int64]map[kadm.Partition]kadm.ListedOffset{}}
}

// losesRecords reports whether a change with a Loss affects the records that its topic has.
func (s *recordFinder) losesRecords(c Change) bool {
	// Only the two limits of retention can be compared with the records.
	if Loss(c.Before, c.After.keeping(c.Before, keyRetention).keeping(c.Before, keyBytes)) != "" {
		return true
	}

	if Loss(c.Before, c.After.keeping(c.Before, keyBytes)) != "" {
		expiry := s.now.Add(noticeTime).UnixMilli() - c.After.number(keyRetention)
		if expiry > s.now.UnixMilli() || s.hasRecordsBefore(c.Topic, max(expiry, 0)) {
			return true
		}
	}

	if Loss(c.Before, c.After.keeping(c.Before, keyRetention)) != "" {
		// The size of a log leaves out what is only in tiered storage.
		return c.Before.isTrue("remote.storage.enable") || s.exceeds(c.Topic, c.After.number(keyBytes))
	}
	return false
}

// hasRecordsBefore takes a timestamp, or topics.AtEnd.
func (s *recordFinder) hasRecordsBefore(topic string, timestamp int64) bool {
	partitions := s.topics[topic].Partitions
	for _, p := range partitions {
		start, hasStart := s.offsetsAt(topics.AtStart)[topics.Key(p)]
		end, hasEnd := s.offsetsAt(timestamp)[topics.Key(p)]
		if !hasStart || !hasEnd || end.Offset > start.Offset {
			return true
		}
	}

	return len(partitions) == 0
}

func (s *recordFinder) offsetsAt(timestamp int64) map[kadm.Partition]kadm.ListedOffset {
	if s.offsets[timestamp] == nil {
		s.offsets[timestamp], _ = topics.ListOffsets(s.ctx, s.cl, s.topics.Sorted(), timestamp) // without the failed partitions
	}

	return s.offsets[timestamp]
}

// exceeds reports whether a partition of a topic has more than some bytes.
func (s *recordFinder) exceeds(topic string, limit int64) bool {
	if s.sizes == nil {
		s.sizes = map[kadm.Partition]int64{}
		for _, dirs := range s.cl.LogDirs(s.ctx, s.topics.TopicsSet()) {
			dirs.EachPartition(func(d kadm.DescribedLogDirPartition) {
				key := kadm.Partition{Topic: d.Topic, Partition: d.Partition}
				s.sizes[key] = max(s.sizes[key], d.Size)
			})
		}
	}

	for _, p := range s.topics[topic].Partitions {
		if size, isKnown := s.sizes[topics.Key(p)]; !isKnown || size > limit {
			return true
		}
	}
	return false
}
