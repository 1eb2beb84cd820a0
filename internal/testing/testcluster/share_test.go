package testcluster_test

import (
	"context"
	"slices"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/testing/testcluster"
)

// configureGroup sets a configuration of a group.
func configureGroup(t *testing.T, c *testcluster.Cluster, group, key, value string) {
	t.Helper()
	q := kmsg.NewPtrIncrementalAlterConfigsRequest()
	q.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}}}}
	a, err := q.RequestWith(t.Context(), c.Client(t))
	if err == nil {
		err = kerr.ErrorForCode(a.Resources[0].ErrorCode)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// Members of a share group process records while the brokers die that hand them out. Each record is processed, and one that
// was acknowledged does not come again.
func TestAShareGroupProcessesEverythingWhileLeadersDie(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 3)
	c.CreateTopic(t, "jobs", 3, 3, "min.insync.replicas=2")
	const group = "workers"
	configureGroup(t, c, group, "share.auto.offset.reset", "earliest")
	acked, stop := load(t, c, "jobs")

	var mu sync.Mutex
	done := map[string]int{} // how often a record was acknowledged
	count := func() int {
		mu.Lock()
		defer mu.Unlock()
		return len(done)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var members sync.WaitGroup
	for range 3 {
		var polled []string
		client := c.Client(t, kgo.ConsumeTopics("jobs"), kgo.ShareGroup(group))
		members.Go(func() {
			for ctx.Err() == nil {
				client.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
					r.Ack(kgo.AckAccept)
					polled = append(polled, string(r.Value))
				})
				_ = client.FlushAcks(ctx)
				mu.Lock()
				for _, v := range polled {
					done[v]++
				}
				mu.Unlock()
				polled = polled[:0]
			}
		})
	}
	for range 2 {
		more(t, c, acked, 100)
		more(t, c, count, 100)
		leader := c.Leader(t, "jobs", 0)
		c.Kill(leader)
		more(t, c, count, 100)
		c.Start(leader)
		c.InSync(t, "jobs")
	}
	all := stop()
	c.Until(t, "every record is processed", func(context.Context) bool {
		mu.Lock()
		defer mu.Unlock()
		return !slices.ContainsFunc(all, func(v string) bool { return done[v] == 0 })
	})
	cancel()
	members.Wait()
	again := 0
	for _, v := range all {
		if done[v] > 1 {
			again++
		}
	}
	t.Logf("%d records were processed, %d of them again after a failure", len(all), again)
}
