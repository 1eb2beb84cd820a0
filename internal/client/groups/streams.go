package groups

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Subtopology is a part of a Kafka Streams application that shares no state with the others.
type Subtopology struct {
	ID     string   `json:"subtopology"`
	Tasks  int      `json:"tasks"`  // that members have been given
	Reads  []string `json:"reads"`  // topics
	Writes []string `json:"writes"` // topics; without those that only the topology's description knows, if there is none
	Stores []string `json:"stores"`
}

// Tasks are what a member of a streams group works on, such as 0_3 for partition 3 of subtopology 0.
type Tasks struct {
	Active  []string `json:"active"`
	Standby []string `json:"standby"`
	Warmup  []string `json:"warmup"`
}

// describeStreams adds the streams groups among names to by.
func (c *cluster) describeStreams(ctx context.Context, names []string, by map[string]*Description, fail func(name string, err error)) {
	for _, name := range names {
		at := c.cl.Admin.FindGroupCoordinators(ctx, name)[name]
		if at.Err != nil {
			continue // DescribeGroups has reported that
		}
		q := kmsg.NewPtrStreamsGroupDescribeRequest()
		q.Groups, q.IncludeTopologyDescription = []string{name}, true
		r, err := q.RequestWith(ctx, c.cl.Broker(int(at.NodeID)))
		if err != nil || len(r.Groups) != 1 {
			continue // a broker that does not support this request has no such groups
		}
		g := &r.Groups[0]
		switch err := kerr.ErrorForCode(g.ErrorCode); {
		case err == nil:
			by[name] = c.streamsDescription(ctx, g, at)
		case err != kerr.GroupIDNotFound && err != kerr.UnsupportedVersion:
			fail(name, err)
		}
	}
}

// streamsDescription returns the description of a streams group, without offsets.
func (c *cluster) streamsDescription(ctx context.Context, g *kmsg.StreamsGroupDescribeResponseGroup, at kadm.FindCoordinatorResponse) *Description {
	p := &Description{Group: g.Group, State: g.State, Type: "streams", ProtocolType: "streams", Coordinator: at.NodeID, Members: []Member{}, Offsets: []Offset{},
		Epoch: &g.Epoch, TargetEpoch: &g.AssignmentEpoch}
	p.Broker.NodeID, p.Broker.Host, p.Broker.Port = at.NodeID, at.Host, at.Port
	if g.AssignorName != nil {
		p.Protocol = *g.AssignorName
	}
	subs := make(map[string]*Subtopology)
	if g.Topology != nil {
		for i := range g.Topology.Subtopologies {
			from := &g.Topology.Subtopologies[i]
			s := Subtopology{ID: from.SubtopologyID, Reads: slices.Clone(from.SourceTopics), Writes: slices.Clone(from.RepartitionSinkTopics), Stores: []string{}}
			for _, t := range from.RepartitionSourceTopics {
				s.Reads = append(s.Reads, t.Topic)
			}
			p.Topology = append(p.Topology, s)
		}
	}
	var reads []string
	for i := range p.Topology {
		subs[p.Topology[i].ID] = &p.Topology[i]
		reads = append(reads, p.Topology[i].Reads...)
	}
	if d := g.TopologyDescription; d != nil {
		for i := range d.Subtopologies {
			if s := subs[d.Subtopologies[i].SubtopologyID]; s != nil {
				s.describe(d.Subtopologies[i].Nodes)
			}
		}
	}
	known := c.know(ctx, reads) == nil
	for i := range g.Members {
		m := &g.Members[i]
		parts := make(map[string][]int32)
		for _, t := range m.Assignment.ActiveTasks {
			s := subs[t.SubtopologyID]
			if s == nil {
				continue
			}
			s.Tasks += len(t.Partitions)
			for _, topic := range s.Reads {
				for _, index := range t.Partitions {
					if _, exists := c.leader(Partition{topic, index}); exists || !known { // a task may have no partition of a smaller topic
						parts[topic] = append(parts[topic], index)
					}
				}
			}
		}
		as := []Assignment{}
		for topic, indexes := range parts {
			as = append(as, Assignment{topic, indexes})
		}
		r := newMember(m.MemberID, m.InstanceID, m.ClientID, m.ClientHost, as)
		r.Epoch, r.Tasks = &m.MemberEpoch, &Tasks{taskNames(m.Assignment.ActiveTasks), taskNames(m.Assignment.StandbyTasks), taskNames(m.Assignment.WarmupTasks)}
		p.Members = append(p.Members, r)
	}
	return p
}

// describe adds what only the description of the topology knows (KIP-1331).
func (s *Subtopology) describe(nodes []kmsg.TopologyDescriptionNode) {
	for i := range nodes {
		if t := nodes[i].SinkTopic; t != nil && !slices.Contains(s.Writes, *t) {
			s.Writes = append(s.Writes, *t)
		}
		for _, store := range nodes[i].Stores {
			if !slices.Contains(s.Stores, store) {
				s.Stores = append(s.Stores, store)
			}
		}
	}
	slices.Sort(s.Writes)
	slices.Sort(s.Stores)
}

func taskNames(ids []kmsg.TaskIDs) []string {
	names := []string{}
	for _, t := range ids {
		for _, p := range t.Partitions {
			names = append(names, fmt.Sprintf("%s_%d", t.SubtopologyID, p))
		}
	}
	return names
}
