package applications

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
)

// The kinds of nodes.
const (
	KindTopic       = "topic"
	KindSubtopology = "subtopology"
	KindProcessor   = "processor"
	KindStore       = "store"
)

// Topology is what an application consists of, as far as the brokers know it. They know only the stores of a classic group.
type Topology struct {
	Nodes []Node `json:"nodes"`
	Edges []Edge `json:"edges"`
	// Described reports whether the application has sent a description (KIP-1331). Without one, the graph has a node for each
	// subtopology instead of its processors, and lacks the output topics and the stores that have no changelog.
	Described bool `json:"described"`
}

// Node is a node of a topology.
type Node struct {
	Kind string `json:"kind"`
	Name string `json:"name"`
	// Subtopology is empty for a topic, and for what belongs to a global store.
	Subtopology string `json:"subtopology"`
	// Changelog is the topic of a store that has one.
	Changelog string `json:"changelog"`
}

// Edge leads from a node to the one that it passes records to, or to a store that it uses. Both are indexes of Topology.Nodes.
type Edge struct {
	From int `json:"from"`
	To   int `json:"to"`
}

// TopologyOf returns the topology of an application.
func TopologyOf(ctx context.Context, cl *client.Client, a Application) (Topology, error) {
	var group kmsg.StreamsGroupDescribeResponseGroup
	if a.Type == "streams" {
		q := kmsg.NewPtrStreamsGroupDescribeRequest()
		q.Groups, q.IncludeTopologyDescription = []string{a.Group}, true
		r, err := q.RequestWith(ctx, cl.Broker(int(a.Coordinator)))
		if err == nil && len(r.Groups) == 1 {
			group = r.Groups[0]
			err = kerr.ErrorForCode(group.ErrorCode)
		}
		if err != nil {
			return Topology{}, failure.Wrap(err, "could not read the topology of %s", a.Group)
		}
	}
	return newTopology(a, &group), nil
}

func newTopology(a Application, group *kmsg.StreamsGroupDescribeResponseGroup) Topology {
	g := graph{Topology: Topology{Nodes: []Node{}, Edges: []Edge{}}, application: a.Group, indexes: map[[2]string]int{}, edges: map[Edge]bool{}}
	if d := group.TopologyDescription; d != nil {
		g.Described = true
		for _, sub := range d.Subtopologies {
			g.addProcessors(sub.SubtopologyID, sub.Nodes...)
		}
		for _, global := range d.GlobalStores {
			g.addProcessors("", global.Source, global.Processor)
		}
	} else {
		for _, sub := range client.Deref(group.Topology).Subtopologies {
			node := g.add(KindSubtopology, sub.SubtopologyID, sub.SubtopologyID)
			repartitions := client.Map(sub.RepartitionSourceTopics, func(t kmsg.TopicInfo) string { return t.Topic })
			for _, topic := range slices.Concat(sub.SourceTopics, repartitions) {
				g.connect(g.add(KindTopic, topic, ""), node)
			}
			for _, topic := range sub.RepartitionSinkTopics {
				g.connect(node, g.add(KindTopic, topic, ""))
			}
			for _, changelog := range sub.StateChangelogTopics {
				g.connect(node, g.addChangelog(changelog.Topic, sub.SubtopologyID))
			}
		}
	}
	for _, t := range a.InternalTopics {
		if t.Kind == "changelog" {
			g.addChangelog(t.Topic, "")
		}
	}
	return g.Topology
}

// graph builds a topology, with each node and edge once.
type graph struct {
	Topology
	application string
	indexes     map[[2]string]int // by kind and name
	edges       map[Edge]bool
}

func (g *graph) add(kind, name, subtopology string) int {
	i, ok := g.indexes[[2]string{kind, name}]
	if !ok {
		i = len(g.Nodes)
		g.indexes[[2]string{kind, name}], g.Nodes = i, append(g.Nodes, Node{Kind: kind, Name: name})
	}
	g.Nodes[i].Subtopology = cmp.Or(g.Nodes[i].Subtopology, subtopology)
	return i
}

func (g *graph) connect(from, to int) {
	if e := (Edge{from, to}); !g.edges[e] {
		g.edges[e], g.Edges = true, append(g.Edges, e)
	}
}

// addChangelog adds the store that a changelog is named after.
func (g *graph) addChangelog(topic, subtopology string) int {
	i := g.add(KindStore, strings.TrimSuffix(strings.TrimPrefix(topic, g.application+"-"), "-changelog"), subtopology)
	g.Nodes[i].Changelog = topic
	return i
}

func (g *graph) addProcessors(subtopology string, nodes ...kmsg.TopologyDescriptionNode) {
	for _, n := range nodes {
		node := g.add(KindProcessor, n.Name, subtopology)
		for _, topic := range n.SourceTopics {
			g.connect(g.add(KindTopic, topic, ""), node)
		}
		for _, next := range n.Successors {
			g.connect(node, g.add(KindProcessor, next, subtopology))
		}
		for _, store := range n.Stores {
			g.connect(node, g.add(KindStore, store, subtopology))
		}
		if n.SinkTopic != nil {
			g.connect(node, g.add(KindTopic, *n.SinkTopic, ""))
		}
	}
}
