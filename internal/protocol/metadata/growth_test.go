package metadata

import (
	"slices"
	"testing"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

var grownID = wire.UUID{1}

// withFourPartitions returns an image with the topic grownID.
func withFourPartitions(t *testing.T) *Image {
	recs := []Record{&wire.TopicRecord{Name: "t", TopicId: grownID}}
	for index := range int32(4) {
		recs = append(recs, &wire.PartitionRecord{TopicId: grownID, PartitionId: index, Replicas: []int32{1}})
	}

	image, _, err := New("c").Apply(recs, 1, 1)
	if err != nil {
		t.Fatal(err)
	}
	return image
}

func TestAGrowthIsInDeltasAndSnapshots(t *testing.T) {
	before := withFourPartitions(t)
	growth := &Growth{Sequence: 2, From: 2, To: 4, Line: []int64{7, 0}, Held: []int32{3}}
	after, delta, err := before.Apply([]Record{GrowthRecord(grownID, growth)}, 2, 1)
	if err != nil {
		t.Fatal(err)
	}

	if g := after.Topic("t").Growth; !g.Holds(3) || g.Holds(2) || before.Topic("t").Growth != nil {
		t.Errorf("the growth is %+v, and was %+v", g, before.Topic("t").Growth)
	}
	for _, d := range []*Delta{delta, Diff(before, after), Diff(after, before), after.Whole()} {
		if !slices.Equal(d.Growths, []wire.UUID{grownID}) || d.Empty() {
			t.Errorf("the delta %+v lacks the growth", d)
		}
	}

	var snapshot []Record
	after.Snapshot(func(r Record) { snapshot = append(snapshot, CloneRecord(r)) })
	if loaded, _, err := New("c").Apply(snapshot, 2, 1); err != nil || !loaded.Equal(after) {
		t.Errorf("the snapshot gives another image (%v)", err)
	}
}

func TestAGrowthThatDoesNotFitIsRefused(t *testing.T) {
	for name, record := range map[string]Record{
		"another topic":       GrowthRecord(wire.UUID{2}, &Growth{}),
		"too many partitions": GrowthRecord(grownID, &Growth{From: 4, To: 8}),
		"no old partitions":   GrowthRecord(grownID, &Growth{To: 4}),
		"a short line":        GrowthRecord(grownID, &Growth{From: 2, To: 4, Line: []int64{1}}),
		"an old one is held":  GrowthRecord(grownID, &Growth{From: 2, To: 4, Held: []int32{1}}),
		"a later version":     &wire.NoOpRecord{Tags: wire.OneTag(tagged.Growth, []byte(`{"version":2}`))},
	} {
		if _, _, err := withFourPartitions(t).Apply([]Record{record}, 2, 1); code.Of(err) != code.CorruptMessage {
			t.Errorf("%s: the error is %v", name, err)
		}
	}
}
