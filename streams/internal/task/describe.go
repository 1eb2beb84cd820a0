package task

import (
	"fmt"
	"strings"
)

// Description is the structure of a topology.
type Description struct {
	Subtopologies []SubtopologyDescription `json:"subtopologies"`
	// GlobalStores has the topic of each global store.
	GlobalStores map[string]string `json:"global_stores,omitempty"`
}

// SubtopologyDescription lists the nodes of a subtopology, each after its parents.
type SubtopologyDescription struct {
	ID    int               `json:"id"`
	Nodes []NodeDescription `json:"nodes"`
}

// NodeDescription is an operator.
type NodeDescription struct {
	Name    string   `json:"name"`
	Parents []string `json:"parents,omitempty"`
	Reads   string   `json:"reads,omitempty"`
	Writes  string   `json:"writes,omitempty"`
	Stores  []string `json:"stores,omitempty"`
}

// Describe returns the structure of the topology.
func (t *Topology) Describe() Description {
	d := Description{GlobalStores: map[string]string{}}
	for _, s := range t.Globals {
		d.GlobalStores[s.Name] = s.GlobalTopic
	}
	for _, sub := range t.Subtopologies {
		described := SubtopologyDescription{ID: sub.ID}
		for _, n := range sub.Nodes {
			node := NodeDescription{Name: n.Name}
			for _, parent := range n.Parents {
				node.Parents = append(node.Parents, parent.Name)
			}
			for _, s := range n.Stores {
				node.Stores = append(node.Stores, s.Name)
			}
			if n.Source != nil {
				node.Reads = t.TopicName(n.Source.Topic)
			}
			if n.Sink != nil {
				node.Writes = t.TopicName(n.Sink)
			}
			described.Nodes = append(described.Nodes, node)
		}
		d.Subtopologies = append(d.Subtopologies, described)
	}
	return d
}

// String describes the topology as text, with a line for each node.
func (t *Topology) String() string {
	var b strings.Builder
	for _, sub := range t.Describe().Subtopologies {
		fmt.Fprintf(&b, "subtopology %d\n", sub.ID)
		for _, n := range sub.Nodes {
			b.WriteString("  " + n.Name)
			for _, part := range [][2]string{
				{"after", strings.Join(n.Parents, ", ")}, {"reads", n.Reads}, {"writes", n.Writes}, {"uses", strings.Join(n.Stores, ", ")},
			} {
				if part[1] != "" {
					fmt.Fprintf(&b, "  %s %s", part[0], part[1])
				}
			}
			b.WriteByte('\n')
		}
	}
	for _, s := range t.Globals {
		fmt.Fprintf(&b, "global store %s  reads %s\n", s.Name, s.GlobalTopic)
	}
	return b.String()
}
