package testcluster_test

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

func TestAReplicaWhoseDirectoryDisappearsIsCopiedAgain(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 3)
	c.CreateTopic(t, "t", 1, 3)
	acked := putTen(t, c, "early")
	c.InSync(t, "t")

	victim := c.Leader(t, "t", 0)
	if err := c.Nodes[victim].Disk.Rename("/data/t-0", "/data/elsewhere"); err != nil {
		t.Fatal(err)
	}
	acked = append(acked, putTen(t, c, "late")...)

	awaitLogged(t, c, victim, "partition_online")
	c.InSync(t, "t")
	acked = append(acked, putTen(t, c, "last")...)

	var move kadm.AlterPartitionAssignmentsReq
	move.Assign("t", 0, []int32{victim})
	if _, err := kadm.NewClient(c.Client(t)).AlterPartitionAssignments(t.Context(), move); err != nil {
		t.Fatal(err)
	}
	partition(t, c, "t", 0, "only that replica is left", func(p kadm.PartitionDetail) bool {
		return len(p.Replicas) == 1 && p.Leader == victim
	})
	verify(t, c, "t", acked)
}

func TestAReplicaWhoseLastBatchHasARaisedEpochFetchesItAgain(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 3)
	c.CreateTopic(t, "t", 1, 3)
	acked := putTen(t, c, "early")
	c.InSync(t, "t")

	victim := c.Leader(t, "t", 0)
	node := c.Nodes[victim]
	c.Stop(victim)

	const segment = "/data/t-0/00000000000000000000.log"
	content, err := disk.ReadFile(node.Disk, segment, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	last := record.Batch(content)
	for last.Size() < len(last) {
		last = last[last.Size():]
	}
	last.SetLeaderEpoch(1 << 27)

	err = errors.Join(disk.ReplaceFile(node.Disk, segment, content), node.Disk.Remove("/data/klamm.journal"))
	if err != nil {
		t.Fatal(err)
	}
	_ = node.Disk.Remove("/data/klamm.recent") // only a busy node has one

	acked = append(acked, putTen(t, c, "late")...)
	c.Start(victim)

	awaitLogged(t, c, victim, "damaged_epoch")
	c.InSync(t, "t")
	verify(t, c, "t", acked)
}
