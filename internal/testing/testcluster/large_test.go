package testcluster_test

import (
	"testing"

	"github.com/klamm/klamm/internal/testing/testcluster"
)

// Replicas report where their logs end, and the reports of 1,338 partitions take more than 64 KiB.
func TestManyPartitionsGetLeadersAfterACrashOfAllNodes(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 3)
	c.CreateTopic(t, "wide", 1400, 3)

	c.KillAll()
	c.Start()
	c.InSync(t, "wide")
}
