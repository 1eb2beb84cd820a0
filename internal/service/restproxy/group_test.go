package restproxy

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/testing/testclient"
)

func TestACommitKeepsItsMetadata(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.createTopic("orders", 1)
	c.write("orders", 0, "a")
	p := c.startProxy()

	const partitions = `{"partitions":[{"topic":"orders","partition":0}]}`
	assigned := p.consumer("assigned", fromStart)
	p.expect("POST "+assigned+"/assignments", partitions, 204)

	const commit = `{"offsets":[{"topic":"orders","partition":0,"offset":0,"metadata":"mine"}]}`
	for _, instance := range []string{assigned, p.consumer("subscribed", fromStart, "orders")} {
		p.receive(instance, 1)
		p.expect("POST "+instance+"/offsets", "", 204)
		p.expect("GET "+instance+"/offsets", partitions, 200, `"metadata":""`)

		p.expect("POST "+instance+"/offsets", commit, 204)
		p.expect("POST "+instance+"/offsets", strings.Replace(commit, "mine", strings.Repeat("x", 5000), 1), 422)
		p.expect("POST "+instance+"/offsets", strings.Replace(commit, "mine", strings.Repeat("x", 70000), 1), 422)
		p.poll(instance, "timeout=0")
		p.expect("GET "+instance+"/offsets", partitions, 200, `"metadata":"mine"`)
	}

	// The next instance has nothing to commit automatically.
	p.expect("POST "+assigned+"/assignments", partitions, 204)
	p.poll(assigned, "timeout=0")
	p.expect("GET "+assigned+"/offsets", partitions, 200, `"metadata":"mine"`)
}

func TestAnInstanceSharesAGroupWithEagerMembers(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.createTopic("orders", 2)
	p := c.startProxy()

	for _, balancer := range []kgo.GroupBalancer{kgo.RangeBalancer(), kgo.RoundRobinBalancer()} {
		group := balancer.ProtocolName()
		first := p.consumer(group, fromStart, "orders")
		p.expect("GET "+first+"/assignments", "", 200, `"partition":0`, `"partition":1`)

		var owned atomic.Int64
		testclient.Connect(t, c.addr, kgo.ConsumerGroup(group), kgo.ConsumeTopics("orders"), kgo.Balancers(balancer),
			kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, added map[string][]int32) {
				owned.Store(int64(len(added["orders"])))
			}))

		until(t, "one partition for each member", func() bool {
			_, text := p.call("GET "+first+"/assignments", "")
			return owned.Load() == 1 && strings.Count(text, `"partition":`) == 1
		})
	}
}
