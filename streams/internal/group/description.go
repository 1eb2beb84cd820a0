package group

import (
	"context"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/streams/internal/task"
)

// The types of nodes in a description.
const (
	sourceNode    = 1
	processorNode = 2
	sinkNode      = 3
)

// sendDescription tells the coordinator which operators the topology has (KIP-1331). Only tools read that, so a failure does
// not concern the member.
func (m *Member) sendDescription(ctx context.Context, memberID string) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	q := kmsg.NewPtrStreamsGroupTopologyDescriptionUpdateRequest()
	q.Group = m.o.Topology.ApplicationID
	q.MemberID = memberID
	q.TopologyDescription = wireDescription(m.o.Topology.Describe())

	resp, err := q.RequestWith(ctx, m.coordinator)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		m.o.Logger.Debug("the coordinator did not take the description of the topology", "error", err)
	}
}

func wireDescription(d task.Description) (wire kmsg.TopologyDescription) {
	for _, sub := range d.Subtopologies {
		wire.Subtopologies = append(wire.Subtopologies, kmsg.TopologyDescriptionSubtopology{
			SubtopologyID: strconv.Itoa(sub.ID),
			Nodes:         wireNodes(sub.Nodes),
		})
	}

	for _, store := range slices.Sorted(maps.Keys(d.GlobalStores)) {
		writer := "global-" + store
		wire.GlobalStores = append(wire.GlobalStores, kmsg.TopologyDescriptionGlobalStore{
			Source: kmsg.TopologyDescriptionNode{
				Name:         writer + "-source",
				NodeType:     sourceNode,
				SourceTopics: []string{d.GlobalStores[store]},
				Successors:   []string{writer},
			},
			Processor: kmsg.TopologyDescriptionNode{Name: writer, NodeType: processorNode, Stores: []string{store}},
		})
	}

	return wire
}

func wireNodes(nodes []task.NodeDescription) (wire []kmsg.TopologyDescriptionNode) {
	successors := map[string][]string{}
	for _, n := range nodes {
		for _, parent := range n.Parents {
			successors[parent] = append(successors[parent], n.Name)
		}
	}

	for _, n := range nodes {
		node := kmsg.TopologyDescriptionNode{
			Name:       n.Name,
			NodeType:   processorNode,
			Stores:     n.Stores,
			Successors: successors[n.Name],
		}
		if n.Reads != "" {
			node.NodeType, node.SourceTopics = sourceNode, []string{n.Reads}
		}
		if n.Writes != "" {
			node.NodeType, node.SinkTopic = sinkNode, &n.Writes
		}
		wire = append(wire, node)
	}

	return wire
}
