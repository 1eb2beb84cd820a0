package testcluster_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/testing/testcluster"
)

// putTen writes ten records to topic t, and returns their values.
func putTen(t *testing.T, c *testcluster.Cluster, prefix string) (values []string) {
	t.Helper()
	client := c.Client(t, kgo.DefaultProduceTopic("t"))
	defer client.Close()
	for i := range 10 {
		values = append(values, fmt.Sprint(prefix, i))
		if err := client.ProduceSync(t.Context(), kgo.StringRecord(values[i])).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	return values
}

// awaitRegistration waits until all nodes have the current registration of a running one.
func awaitRegistration(t *testing.T, c *testcluster.Cluster, id int32) {
	t.Helper()
	epoch := c.Nodes[id].Run().Metadata().Broker(id).Epoch

	for _, n := range c.Nodes {
		c.Until(t, fmt.Sprintf("node %d has the registration of node %d", n.ID, id), func(context.Context) bool {
			b := n.Run().Metadata().Broker(id)
			return b != nil && b.Epoch >= epoch
		})
	}
}

func awaitLogged(t *testing.T, c *testcluster.Cluster, id int32, event string) {
	t.Helper()
	c.Until(t, fmt.Sprintf("node %d logs %s", id, event), func(context.Context) bool {
		return strings.Contains(c.Nodes[id].Log.String(), event)
	})
}

func TestAnOldCopyLosesNothingAfterAllCrash(t *testing.T) {
	t.Parallel()
	for _, copied := range []string{"while stopped", "while running", "before a restart"} {
		t.Run(copied, func(t *testing.T) {
			c := testcluster.Start(t, 3, "klamm.unclean.recovery.timeout.ms=3600000")
			c.CreateTopic(t, "t", 1, 3, "min.insync.replicas=1")
			acked := putTen(t, c, "early")
			victim := c.Leader(t, "t", 0)
			if copied == "while stopped" {
				c.Stop(victim)
			}
			old := c.Nodes[victim].Disk.Clone(1)
			if copied == "before a restart" {
				c.Kill(victim)
			}
			c.Start()
			c.InSync(t, "t")
			acked = append(acked, putTen(t, c, "late")...)
			awaitRegistration(t, c, victim) // only one other voter comes back, and it alone can tell that the copy is old
			c.KillAll()
			c.Nodes[victim].Disk = old
			c.Start(victim, victim%3+1)
			if copied != "while running" {
				awaitLogged(t, c, victim, "log_dirs_restored")
				c.Start()
			}
			verify(t, c, "t", acked)
			c.Start()
			c.InSync(t, "t")
		})
	}
}

// The only other replica stays away for longer than the election waits, so a snapshot leads.
func TestAFollowerKeepsCommittedRecordsUntilAnOperatorDecides(t *testing.T) {
	t.Parallel()
	c := testcluster.New(t, 1, "klamm.unclean.recovery.timeout.ms=0")
	for _, id := range []int32{2, 3} {
		c.Add(id, "process.roles=broker", "controller.quorum.bootstrap.servers=node1:9093")
	}
	c.Start()
	c.CreateTopic(t, "t", 1, 2)
	adm := kadm.NewClient(c.Client(t))
	var move kadm.AlterPartitionAssignmentsReq
	move.Assign("t", 0, []int32{2, 3})
	if _, err := adm.AlterPartitionAssignments(t.Context(), move); err != nil {
		t.Fatal(err)
	}
	partition(t, c, "t", 0, "it is on nodes 2 and 3", func(p kadm.PartitionDetail) bool {
		return len(p.Replicas) == 2 && len(p.ISR) == 2 && p.Leader > 1
	})
	acked := putTen(t, c, "early")
	old := c.Nodes[2].Disk.Clone(1)
	acked = append(acked, putTen(t, c, "late")...)
	c.Stop(3)
	c.Kill(2)
	c.Nodes[2].Disk = old
	c.Start(2)
	partition(t, c, "t", 0, "the snapshot leads", func(p kadm.PartitionDetail) bool { return p.Leader == 2 })
	putTen(t, c, "given up")
	c.Start(3)
	awaitLogged(t, c, 3, "replica_truncation_refused")

	c.Until(t, "node 3 is elected", func(ctx context.Context) bool {
		r, err := adm.ElectLeaders(ctx, kadm.ElectLiveReplica, kadm.TopicsSet{"t": {0: {}}})
		return err == nil && r["t"][0].Err == nil
	})
	c.InSync(t, "t") // node 2 does truncate, because somebody asked for it
	verify(t, c, "t", acked)
}
