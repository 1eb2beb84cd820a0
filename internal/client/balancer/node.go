package balancer

import "github.com/klamm/klamm/internal/protocol/balancing"

// Node is a broker with its loads, and their distances from the mean.
type Node struct {
	balancing.Node
	FromMean Distances `json:"from_mean"`
}

// Distances say how far a node's loads are from their means: 0.2 is a fifth more, and -1 is no load at all. The means cover
// the nodes that take replicas. A distance is null for the other nodes, and if the load is unknown or its mean is zero.
type Distances struct {
	Replicas *float64 `json:"replicas"`
	Leaders  *float64 `json:"leaders"`
	Bytes    *float64 `json:"bytes"`
	BytesIn  *float64 `json:"bytes_in_per_second"`
	BytesOut *float64 `json:"bytes_out_per_second"`
}

// Open reports whether the node takes replicas.
func (n Node) Open() bool { return !n.Down && !n.Draining && !n.Cordoned }

// compare gives each node its distances.
func compare(reported []balancing.Node) []Node {
	nodes := make([]Node, len(reported))
	var open, fresh []*Node
	for i := range reported {
		n := &nodes[i]
		n.Node = reported[i]
		if n.Open() {
			open = append(open, n)
		}
		if n.Open() && !n.Stale {
			fresh = append(fresh, n)
		}
	}

	setDistances(open, func(n *Node) (int64, **float64) { return int64(n.Replicas), &n.FromMean.Replicas })
	setDistances(open, func(n *Node) (int64, **float64) { return int64(n.Leaders), &n.FromMean.Leaders })
	setDistances(fresh, func(n *Node) (int64, **float64) { return n.Bytes, &n.FromMean.Bytes })
	setDistances(fresh, func(n *Node) (int64, **float64) { return n.BytesIn, &n.FromMean.BytesIn })
	setDistances(fresh, func(n *Node) (int64, **float64) { return n.BytesOut, &n.FromMean.BytesOut })
	return nodes
}

// setDistances compares one load of some nodes. fields returns a node's load, and where its distance goes.
func setDistances(nodes []*Node, fields func(*Node) (int64, **float64)) {
	var total int64
	for _, n := range nodes {
		load, _ := fields(n)
		total += load
	}
	if total == 0 {
		return
	}

	mean := float64(total) / float64(len(nodes))
	for _, n := range nodes {
		load, distance := fields(n)
		*distance = new(float64(load)/mean - 1)
	}
}
