package group

import (
	"testing"
	"time"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// secondOffset returns what a client gets for partition 1 of the topic t.
func secondOffset(s *shard, group string) int64 {
	q := &wire.OffsetFetchRequestOffsetFetchRequestGroup{GroupId: group, MemberEpoch: -1}
	q.Topics = []wire.OffsetFetchRequestOffsetFetchRequestTopics{{Name: "t", PartitionIndexes: []int32{1}}}

	reply := s.replies[s.do(FetchOffsets(q, false))].(*wire.OffsetFetchResponseOffsetFetchResponseGroup)
	return reply.Topics[0].Partitions[0].CommittedOffset
}

// newGrownShard returns a shard whose group g has read the topic t before it got its second partition. Nobody has told the shard.
func newGrownShard(t *testing.T) (*shard, wire.UUID) {
	s := newShard(t, defaultOptions(), 1)
	s.topic("t", 1)
	s.topic("u", 1)
	commitAt(s, "g", "t", 7)
	commitAt(s, "other", "u", 7)

	id := s.image.Topic("t").ID
	s.observe(
		&wire.PartitionRecord{TopicId: id, PartitionId: 1, Replicas: []int32{1}},
		metadata.GrowthRecord(id, &metadata.Growth{Unannounced: 1}))
	return s, id
}

func TestACoordinatorThatHasMissedAGrowthStillStartsGroupsAtZero(t *testing.T) {
	s, id := newGrownShard(t)
	s.reload()
	if got := secondOffset(s, "g"); got != 0 {
		t.Errorf("before the survey, the group has the offset %d", got)
	}

	s.do(ListReaders(id, 1))
	s.observe(metadata.GrowthRecord(id, nil))
	s.reload()
	commitAt(s, "later", "t", 7)

	for group, want := range map[string]int64{"g": 0, "other": -1, "later": -1} {
		if got := secondOffset(s, group); got != want {
			t.Errorf("group %s has the offset %d, want %d", group, got, want)
		}
	}
}

func TestTheOffsetInANewPartitionExpiresWithTheOthers(t *testing.T) {
	s, id := newGrownShard(t)
	s.advance(s.m.o.Retention / 2)
	s.tell(TopicsGrown([]GrownTopic{{ID: id, First: 1}}))
	s.observe(metadata.GrowthRecord(id, nil))
	if got := secondOffset(s, "g"); got != 0 {
		t.Fatalf("the group has the offset %d", got)
	}

	s.advance(s.m.o.Retention/2 + time.Hour)
	if got := secondOffset(s, "g"); got != -1 {
		t.Errorf("the group has kept the offset %d", got)
	}
}
