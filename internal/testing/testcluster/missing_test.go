package testcluster_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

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
