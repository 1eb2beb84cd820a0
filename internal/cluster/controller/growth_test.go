package controller

import (
	"slices"
	"testing"

	"github.com/klamm/klamm/internal/protocol/growth"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/releases"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

func (c *cluster) growInOrder(name string, count int32) error {
	q := &wire.CreatePartitionsRequest{
		Topics: []wire.CreatePartitionsRequestCreatePartitionsTopic{{Name: name, Count: count}},
		Tags:   wire.OneTag(tagged.Growth, []byte(growth.KeepOrder)),
	}

	result := c.ask(q).(*wire.CreatePartitionsResponse).Results[0]
	return errorOf(result.ErrorCode, result.ErrorMessage)
}

// newGrowingCluster returns a cluster at a level of klamm.version, with the topic t of two partitions.
func newGrowingCluster(t *testing.T, level int16) *cluster {
	c := brokersWith(t, 0)
	c.apply([]metadata.Record{&wire.FeatureLevelRecord{Name: releases.Feature, FeatureLevel: level}})

	if err := c.createAll(spread("t", 2, 1)); err != nil {
		t.Fatal(err)
	}
	return c
}

func TestOnlyAMultipleFromKlammsCommandsHoldsPartitions(t *testing.T) {
	for name, test := range map[string]struct {
		level int16
		grow  func(*cluster) error
		held  []int32
	}{
		"a multiple":        {releases.Level08, func(c *cluster) error { return c.growInOrder("t", 4) }, []int32{2, 3}},
		"another number":    {releases.Level08, func(c *cluster) error { return c.growInOrder("t", 3) }, nil},
		"Kafka's request":   {releases.Level08, func(c *cluster) error { return c.growTo("t", 4) }, nil},
		"before an upgrade": {0, func(c *cluster) error { return c.growInOrder("t", 4) }, nil},
	} {
		c := newGrowingCluster(t, test.level)
		if err := test.grow(c); err != nil {
			t.Fatalf("%s: %v", name, err)
		}

		switch g := c.img.Topic("t").Growth; {
		case (g == nil) != (test.level == 0): // release 0.7 would drop it
			t.Errorf("%s: the growth is %+v", name, g)
		case g != nil && (g.Unannounced != 2 || !slices.Equal(g.Held, test.held)):
			t.Errorf("%s: the growth is %+v, want %v held", name, g, test.held)
		}
	}
}

func TestAStepOfAnEarlierSurveyChangesNothing(t *testing.T) {
	c := newGrowingCluster(t, releases.Level08)
	if err := c.growInOrder("t", 4); err != nil {
		t.Fatal(err)
	}
	late := GrowthStep(c.img.Topic("t"), nil)

	if err := c.growTo("t", 5); err != nil {
		t.Fatal(err)
	}
	c.ask(late)
	if g := c.img.Topic("t").Growth; !g.Holds(3) || g.Holds(4) || !g.IsUnannounced(4) {
		t.Fatalf("the growth is %+v", g)
	}

	c.ask(GrowthStep(c.img.Topic("t"), nil))
	if g := c.img.Topic("t").Growth; g != nil {
		t.Errorf("the growth is %+v after its last step", g)
	}
}
