package group

import (
	"testing"
	"time"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// offsetOf returns what a client gets for partition 0 of a topic.
func offsetOf(s *shard, group, topic string) int64 {
	s.t.Helper()
	q := &wire.OffsetFetchRequestOffsetFetchRequestGroup{GroupId: group, MemberEpoch: -1, Topics: []wire.OffsetFetchRequestOffsetFetchRequestTopics{{Name: topic, PartitionIndexes: []int32{0}}}}
	if t := s.image.Topic(topic); t != nil {
		q.Topics[0].TopicId = t.ID
	}
	return s.replies[s.do(FetchOffsets(q, false))].(*wire.OffsetFetchResponseOffsetFetchResponseGroup).Topics[0].Partitions[0].CommittedOffset
}

func commitAt(s *shard, group, topic string, offset int64) {
	s.t.Helper()
	q := &wire.OffsetCommitRequest{GroupId: group, GenerationIdOrMemberEpoch: -1, RetentionTimeMs: -1, Topics: []wire.OffsetCommitRequestOffsetCommitRequestTopic{{Name: topic, TopicId: s.image.Topic(topic).ID,
		Partitions: []wire.OffsetCommitRequestOffsetCommitRequestPartition{{CommittedOffset: offset, CommittedLeaderEpoch: -1, CommitTimestamp: -1}}}}}
	s.do(CommitOffsets(q, 9))
}

func TestOffsetsOfADeletedTopicComeBackWithIt(t *testing.T) {
	old, again, other := wire.UUID{1}, wire.UUID{2}, wire.UUID{3}
	for _, c := range []struct {
		what string
		// between happens after the topic was deleted, and late after it was restored and before the coordinator has looked.
		between, late func(s *shard)
		// missed says that nobody coordinated the group when the topic was deleted.
		missed bool
		want   int64
	}{
		{what: "at once", want: 7},
		{what: "the coordinator moves", between: (*shard).reload, want: 7},
		{what: "it moves while the topic is restored", late: func(s *shard) { s.reload() }, want: 7},
		{what: "nobody coordinates the group when the topic is deleted", missed: true, between: (*shard).reload, want: 7},
		{what: "nor when it is restored", missed: true, late: func(s *shard) { s.reload() }, want: 7},
		{what: "after a long time", between: func(s *shard) { s.advance(30 * 24 * time.Hour) }, want: 7},
		{what: "a new topic has the name and offsets", between: func(s *shard) {
			s.observe(&wire.TopicRecord{Name: "t", TopicId: other})
			commitAt(s, "g", "t", 99)
		}, want: 7},
		{what: "the group has read the restored topic already", late: func(s *shard) { commitAt(s, "g", "u", 8) }, want: 8},
		{what: "the group was deleted", between: func(s *shard) { s.do(Delete("g")) }, want: -1},
		{what: "the topic can no longer be restored", between: func(s *shard) {
			s.observe(metadata.ForgetDeleted(old))
			s.tell(DeletedTopicsChanged())
		}, want: -1},
	} {
		t.Run(c.what, func(t *testing.T) {
			s := newShard(t, defaultOptions(), 1)
			s.observe(&wire.TopicRecord{Name: "t", TopicId: old})
			commitAt(s, "g", "t", 7)
			s.observe(metadata.KeepDeleted(old, metadata.Deletion{}))
			if !c.missed {
				s.tell(TopicsDeleted([]DeletedTopic{{"t", old}}))
				if got := offsetOf(s, "g", "t"); got != -1 {
					t.Errorf("the deleted topic has the offset %d", got)
				}
			}
			if c.between != nil {
				c.between(s)
			}
			s.observe(metadata.RestoredTopic("u", again, metadata.Origin{ID: old}))
			if c.late == nil {
				if got := offsetOf(s, "g", "u"); got != c.want {
					t.Errorf("before the coordinator has looked, the offset is %d, want %d", got, c.want)
				}
			} else {
				c.late(s)
			}
			s.tell(DeletedTopicsChanged())
			if got := offsetOf(s, "g", "u"); got != c.want || len(s.m.kept) > 0 {
				t.Errorf("the offset is %d, want %d; %d are kept", got, c.want, len(s.m.kept))
			}
			s.reload()
			if got := offsetOf(s, "g", "u"); got != c.want {
				t.Errorf("after a reload the offset is %d, want %d", got, c.want)
			}
		})
	}
}

func TestOffsetsComeBackToACoordinatorThatLagsBehind(t *testing.T) {
	ids := []wire.UUID{{1}, {2}, {3}}
	s := newShard(t, defaultOptions(), 1)
	s.observe(&wire.TopicRecord{Name: "t", TopicId: ids[0]})
	commitAt(s, "g", "t", 7)
	s.observe(metadata.KeepDeleted(ids[0], metadata.Deletion{}))
	s.tell(TopicsDeleted([]DeletedTopic{{"t", ids[0]}}))
	s.observe(metadata.RestoredTopic("t", ids[1], metadata.Origin{ID: ids[0]}), metadata.KeepDeleted(ids[1], metadata.Deletion{}))
	s.tell(DeletedTopicsChanged())
	s.observe(metadata.RestoredTopic("u", ids[2], s.image.DeletedTopic(ids[1]).From(1, 0)))
	if got := offsetOf(s, "g", "u"); got != 7 {
		t.Errorf("before the coordinator has looked, the offset is %d", got)
	}
	s.tell(DeletedTopicsChanged())
	if got := offsetOf(s, "g", "u"); got != 7 || len(s.m.kept) > 0 {
		t.Errorf("the offset is %d; %d are kept", got, len(s.m.kept))
	}
}
