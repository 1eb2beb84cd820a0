package testcluster_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client/balancer"
	"github.com/klamm/klamm/internal/protocol/balancing"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

// balancerStatus waits until the balancer's status satisfies a condition.
func balancerStatus(t *testing.T, c *testcluster.Cluster, what string, holds func(*balancing.Status) bool) {
	t.Helper()
	cl := c.Client(t)
	c.Until(t, what, func(ctx context.Context) bool {
		status, err := balancer.Report(ctx, cl)
		return err == nil && status != nil && holds(status)
	})
}

// holding returns the condition that the balancer is ready, with so many replicas on each node.
func holding(replicas ...int) func(*balancing.Status) bool {
	return func(s *balancing.Status) bool {
		held := func(n balancing.Node, want int) bool { return n.Replicas == want }
		return s.State == balancing.Ready && slices.EqualFunc(s.Nodes, replicas, held)
	}
}

func balancerMoves(c *testcluster.Cluster) (n int) {
	for _, node := range c.Nodes {
		n += strings.Count(node.Log.String(), "balancer_move")
	}
	return n
}

func TestTheBalancerFillsANewNodeAndRebuildsALostOne(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 3, balancing.KeyInterval+"=100")
	c.CreateTopic(t, "t", 12, 3)
	producer := c.Client(t, kgo.DefaultProduceTopic("t"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	for i := range int32(120) {
		if err := producer.ProduceSync(t.Context(),
			&kgo.Record{Partition: i % 12, Value: fmt.Append(nil, i)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}

	c.Add(4, "controller.quorum.bootstrap.servers=node1:9093,node2:9093,node3:9093", balancing.KeyInterval+"=100")
	c.Start(4)
	balancerStatus(t, c, "the new node is filled", holding(9, 9, 9, 9))
	balancerStatus(t, c, "no move is left", func(s *balancing.Status) bool {
		return s.State == balancing.Ready && len(s.Unmet) == 0
	})

	moves := balancerMoves(c)
	for id := range int32(4) {
		c.Stop(id + 1)
		c.Start(id + 1)
		c.InSync(t, "t")
	}
	balancerStatus(t, c, "the new controller has watched the load", func(s *balancing.Status) bool {
		return holding(9, 9, 9, 9)(s) && len(s.Unmet) == 0
	})
	if n := balancerMoves(c) - moves; n > 0 {
		t.Errorf("a rolling restart has made %d moves", n)
	}

	adm := kadm.NewClient(c.Client(t))
	at := []kadm.AlterConfig{{Name: balancing.KeyFailureThreshold, Value: kadm.StringPtr("0")}}
	if _, err := adm.AlterBrokerConfigs(t.Context(), at); err != nil {
		t.Fatal(err)
	}
	c.Kill(2)
	balancerStatus(t, c, "the lost node is rebuilt", holding(12, 0, 12, 12))

	consumer := c.Client(t, kgo.ConsumeTopics("t"))
	read := map[string]bool{}
	c.Until(t, "all records are read", func(ctx context.Context) bool {
		consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) { read[string(r.Value)] = true })
		return len(read) == 120
	})

	configs, err := adm.DescribeTopicConfigs(t.Context(), "t")
	if err != nil {
		t.Fatal(err)
	}
	for _, config := range configs[0].Configs {
		if strings.Contains(config.Key, "throttled") && config.Source == kmsg.ConfigSourceDynamicTopicConfig {
			t.Errorf("the moves have left %s behind", config.Key)
		}
	}
}
