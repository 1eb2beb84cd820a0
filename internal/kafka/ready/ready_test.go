package ready_test

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/kafka/ready"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

// describe returns some nodes of a cluster as its brokers.
func describe(c *testcluster.Cluster, ids ...int32) ready.Cluster {
	brokers := map[int32]string{}
	for _, id := range ids {
		brokers[id] = c.Nodes[id].Addr
	}

	return ready.Cluster{Brokers: brokers, Options: []kgo.Opt{kgo.Dialer(c.Dial)}}
}

// expect waits for a cluster. If missing is not empty, the cluster must not become ready, for that reason.
func expect(t *testing.T, cluster ready.Cluster, missing string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()

	err := cluster.Await(ctx)
	switch {
	case missing == "" && err != nil:
		t.Error(err)
	case missing != "" && (!errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), missing)):
		t.Errorf("got %v, want a timeout with %q", err, missing)
	}
}

func topics(t *testing.T, c *testcluster.Cluster) []string {
	t.Helper()
	metadata, err := kadm.NewClient(c.Client(t)).Metadata(t.Context())
	if err != nil {
		t.Fatal(err)
	}

	return slices.Sorted(maps.Keys(metadata.Topics))
}

func TestEachNamedBrokerMustAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Start(t, 3)
		c.CreateTopic(t, "events", 3, 3)
		c.Kill(1)
		expect(t, describe(c, 1, 2, 3), "broker 1: unable to dial")

		rest := describe(c, 2, 3)
		rest.Topics = []string{"events"}
		expect(t, rest, "")
	})
}

func TestBrokersMustListEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.New(t, 0)
		c.Add(1)
		c.Add(2)
		c.Start()

		expect(t, describe(c, 1, 2), "broker 1: it does not list broker 2")
	})
}

func TestEachPartitionNeedsALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Start(t, 3)
		c.CreateTopic(t, "events", 1, 1)
		leader := c.Leader(t, "events", 0)
		c.Stop(leader)

		rest := describe(c, leader%3+1, (leader+1)%3+1)
		rest.Topics = []string{"events"}
		expect(t, rest, "topic events: partition 0 has the leader -1")
	})
}

func TestAReplicaThatReturnsIsAwaitedUntilItIsInSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Start(t, 3)
		c.CreateTopic(t, "events", 3, 3)
		c.Stop(3)
		if err := c.Nodes[3].Start(); err != nil {
			t.Fatal(err)
		}

		all := describe(c, 1, 2, 3)
		all.Topics = []string{"events"}
		expect(t, all, "")

		metadata, err := kadm.NewClient(c.Client(t)).Metadata(t.Context(), "events")
		if err != nil {
			t.Fatal(err)
		}
		for _, partition := range metadata.Topics["events"].Partitions {
			if len(partition.ISR) != 3 {
				t.Errorf("partition %d is in sync on %v", partition.Partition, partition.ISR)
			}
		}
	})
}

func TestOnlyWaitingForGroupsCreatesATopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Start(t, 3, "auto.create.topics.enable=true")

		missing := describe(c, 1, 2, 3)
		missing.Topics = []string{"missing"}
		expect(t, missing, "topic missing: UNKNOWN_TOPIC_OR_PARTITION")
		if got := topics(t, c); len(got) > 0 {
			t.Errorf("the cluster has the topics %v", got)
		}

		groups := describe(c, 1, 2, 3)
		groups.Groups = true
		expect(t, groups, "")
		if got := topics(t, c); !slices.Equal(got, []string{"__consumer_offsets"}) {
			t.Errorf("the cluster has the topics %v", got)
		}
	})
}
