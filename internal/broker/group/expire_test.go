package group

import (
	"fmt"
	"testing"

	"github.com/klamm/klamm/internal/broker/machine"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// deletionAllocations returns how often the deletion of a topic with one offset allocates, beside that many groups. Each has
// an offset in a topic that exists, and one in a deleted topic that can be restored. Whatever is sorted or listed allocates.
func deletionAllocations(t *testing.T, groups int) float64 {
	gone, deleted := DeletedTopic{Name: "gone", ID: wire.UUID{1}}, DeletedTopic{Name: "deleted", ID: wire.UUID{3}}

	s := newShard(t, defaultOptions(), 1)
	s.observe(&wire.TopicRecord{Name: deleted.Name, TopicId: deleted.ID})
	s.observe(metadata.KeepDeleted(deleted.ID, metadata.Deletion{}))

	s.m.create("reader")
	for i := range groups {
		id := fmt.Sprint("g", i)
		s.m.create(id)
		s.m.offsets.set(place{id, partition{"other", 0}}, offset{})
		s.m.kept.apply(deleted, place{group: id}, &offset{})
	}

	n := testing.AllocsPerRun(20, func() {
		s.m.create("reader")
		s.m.offsets.set(place{"reader", partition{gone.Name, 0}}, offset{topicID: gone.ID})
		TopicsDeleted([]DeletedTopic{gone}).Decide(s.m, s.env())
	})

	if s.m.offsets.count != groups || len(s.m.kept[deleted.ID]) != groups {
		t.Fatalf("%d offsets are left and %d kept, want %d of each", s.m.offsets.count, len(s.m.kept[deleted.ID]), groups)
	}
	return n
}

func TestDeletingATopicCostsNothingForTheOffsetsOfOthers(t *testing.T) {
	few, many := deletionAllocations(t, 20), deletionAllocations(t, 5000)

	if many > few+2 { // the race detector empties pools at random
		t.Errorf("a deletion allocates %v times beside 20 groups, and %v times beside 5,000", few, many)
	}
}

func TestDeletingATopicDropsItsPendingOffsets(t *testing.T) {
	s := newShard(t, defaultOptions(), 1)
	s.m.create("g")
	s.m.offsets.set(place{"g", partition{"gone", 0}}, offset{})
	for _, at := range []partition{{"gone", 0}, {"gone", 1}, {"other", 0}} {
		s.m.offsets.setPending(place{"g", at}, offset{}, machine.Producer{ID: 1})
		s.m.offsets.setPending(place{"g", at}, offset{}, machine.Producer{ID: 2})
	}

	TopicsDeleted([]DeletedTopic{{Name: "gone", ID: wire.UUID{1}}}).Decide(s.m, s.env())

	if left := fmt.Sprint(s.m.offsets.groups["g"].partitions()); left != "[{other 0}]" || s.m.stats.OffsetDeletes != 2 {
		t.Errorf("%s is left after %d deletions", left, s.m.stats.OffsetDeletes)
	}
}
