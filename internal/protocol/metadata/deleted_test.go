package metadata

import (
	"testing"

	"github.com/klamm/klamm/internal/protocol/wire"
)

func TestADeletedTopicIsRememberedUntilItIsRestoredOrForgotten(t *testing.T) {
	value := "compact"
	img := New("c")
	apply := func(recs ...Record) *Delta {
		t.Helper()
		offset, _ := img.Offset()
		next, delta, err := img.Apply(recs, offset+1, 1)
		if err != nil {
			t.Fatal(err)
		}
		img = next
		return delta
	}
	for n := range byte(3) { // the same name again and again
		id := wire.UUID{n + 1}
		apply(&wire.TopicRecord{Name: "t", TopicId: id}, &wire.PartitionRecord{TopicId: id, Replicas: []int32{1}, LeaderEpoch: int32(n)},
			&wire.ConfigRecord{ResourceType: TopicResource, ResourceName: "t", Name: "cleanup.policy", Value: &value})
		if d := apply(KeepDeleted(id, Deletion{At: 1, Until: 2, Offset: int64(n), By: "User:ann"})); len(d.Deleted) != 1 || !d.Kept {
			t.Fatalf("%+v", d)
		}
	}
	last, first := img.FindDeleted("t"), img.FindDeleted("t/"+wire.UUID{1}.String())
	if last == nil || last.ID != (wire.UUID{3}) || last.By != "User:ann" || last.Configs["cleanup.policy"] != value || last.Partitions[0].LeaderEpoch != 2 {
		t.Fatalf("the last one is %+v", last)
	}
	if first == nil || first.ID != (wire.UUID{1}) || img.FindDeleted("u") != nil || img.Topic("t") != nil || img.NumPartitions() != 0 {
		t.Fatalf("the first one is %+v", first)
	}
	apply(ForgetDeleted(wire.UUID{1}))
	apply(RestoredTopic("u", wire.UUID{9}, Origin{ID: wire.UUID{3}, Epoch: 7}))
	if img.DeletedTopic(wire.UUID{1}) != nil || img.DeletedTopic(wire.UUID{2}) == nil || img.DeletedTopic(wire.UUID{3}) != nil || img.Topic("u").Origin.Epoch != 7 {
		t.Error("the wrong topics are remembered")
	}
	apply(KeepDeleted(wire.UUID{9}, Deletion{At: 30}))
	if t9 := img.Heirs()[wire.UUID{3}]; t9 == nil || t9.ID != (wire.UUID{9}) {
		t.Errorf("the heir of the deleted topic is %+v", t9)
	}
	apply(RestoredTopic("v", wire.UUID{10}, img.DeletedTopic(wire.UUID{9}).From(8, 100)))
	if heirs := img.Heirs(); len(heirs) != 2 || heirs[wire.UUID{3}] != img.Topic("v") || heirs[wire.UUID{9}] != img.Topic("v") {
		t.Errorf("the heirs are %+v", heirs)
	}
	if o := img.Topic("v").Origin; o.DeletedAt != 30 || o.Away != 70 || o.Epoch != 8 {
		t.Errorf("the origin is %+v", o)
	}
	check(t, img)
}
