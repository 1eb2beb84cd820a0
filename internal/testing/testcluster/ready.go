package testcluster

import (
	"context"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/kafka/ready"
	"github.com/klamm/klamm/internal/node/nodeconfig"
)

// InSync waits until a topic's replicas on all running nodes are in sync, every broker says so, and the leaders serve
// their partitions.
func (c *Cluster) InSync(tb testing.TB, topic string) {
	tb.Helper()
	c.await(tb, topic)
}

// await waits until the running brokers know each other, and serve the topics.
func (c *Cluster) await(tb testing.TB, topics ...string) {
	tb.Helper()

	// A test may run nodes that belong to different clusters.
	clusters := map[string]map[int32]string{}
	for _, n := range c.Nodes {
		if !n.servesAnyClient() {
			continue
		}

		info := n.node.Info()
		if clusters[info.ClusterID] == nil {
			clusters[info.ClusterID] = map[int32]string{}
		}
		clusters[info.ClusterID][n.config.NodeID] = info.Addr
	}

	ctx, cancel := context.WithTimeout(tb.Context(), Patience)
	defer cancel()

	for _, brokers := range clusters {
		cluster := ready.Cluster{Brokers: brokers, Topics: topics, Options: []kgo.Opt{kgo.Dialer(c.Dial)}}
		if err := cluster.Await(ctx); err != nil {
			tb.Fatal(err)
		}
	}
}

// brokersDown counts the brokers that have run, and do not serve now.
func (c *Cluster) brokersDown() int {
	down := 0
	for _, n := range c.Nodes {
		if n.config.Broker && !n.serves() {
			down++
		}
	}

	return down
}

// serves reports whether the node has finished its start, and still runs.
func (n *Node) serves() bool {
	return n.node != nil && isClosed(n.node.Ready()) && !isClosed(n.ended)
}

// servesAnyClient reports whether the node is a broker that has finished its start, and needs neither TLS nor SASL.
func (n *Node) servesAnyClient() bool {
	if !n.config.Broker || !n.serves() {
		return false
	}

	first := slices.IndexFunc(n.config.Listeners, func(l nodeconfig.Listener) bool { return !l.Controller })
	listener := n.config.Listeners[first]

	return !listener.TLS() && !listener.SASL()
}

func isClosed(channel <-chan struct{}) bool {
	select {
	case <-channel:
		return true
	default:
		return false
	}
}
