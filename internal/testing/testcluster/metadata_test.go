package testcluster_test

import (
	"maps"
	"path"
	"testing"

	"github.com/klamm/klamm/internal/testing/testcluster"
)

func TestANodeWithoutItsMetadataKeepsItsPartitionsAndItsVote(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 3)
	c.CreateTopic(t, "single", 3, 1)
	_, stop := load(t, c, "single")
	records := stop()
	before := directories(t, c)

	const dir = "/data/__cluster_metadata-0"
	for id := int32(1); id <= 3; id++ {
		c.Stop(id)
		disk := c.Nodes[id].Disk
		files, err := disk.List(dir)
		for _, f := range files {
			if err == nil {
				err = disk.Remove(path.Join(dir, f.Name()))
			}
		}
		if err == nil {
			err = disk.Remove(dir)
		}
		if err != nil {
			t.Fatal(err)
		}
		c.Start(id)
	}

	verify(t, c, "single", records)
	if after := directories(t, c); !maps.Equal(before, after) {
		t.Errorf("the voters were %v, and are %v", before, after)
	}
}
