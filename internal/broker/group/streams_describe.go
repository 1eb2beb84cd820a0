package group

import (
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/broker/group/streams"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// The values of TopologyDescriptionStatus (KIP-1331).
const (
	descriptionNotRequested = 0
	descriptionNotStored    = 1
	descriptionAvailable    = 3
)

// descriptions keeps the description of a topology that a member has sent (KIP-1331): its
// processors, their stores and how they are connected. Kafka gives it to a plugin. Here it is
// soft state: after the shard has moved to another broker, a member is asked for it again.
type descriptions struct {
	epoch       int32
	description *wire.StreamsGroupDescribeResponseTopologyDescription // nil if it was too large
	known       bool
	askAgain    time.Time // a member was asked, and has this long to answer
	wait        time.Duration
}

const (
	firstDescriptionWait = 30 * time.Second
	maxDescriptionWait   = time.Hour
	maxDescriptionBytes  = 1 << 20
)

// wanted reports whether the member whose heartbeat is being answered should send the
// description. One member is asked at a time.
func (d *descriptions) wanted(r *run, epoch int32) bool {
	if d.known && d.epoch == epoch || d.epoch == epoch && r.env.Now.Before(d.askAgain) {
		return false
	}
	if d.epoch != epoch {
		*d = descriptions{epoch: epoch}
	}
	d.wait = backoff.After(d.wait, firstDescriptionWait, maxDescriptionWait)
	d.askAgain = r.env.Now.Add(d.wait)
	return true
}

// UpdateTopologyDescription returns the decision to keep the description of an
// application's topology. The reply is a
// *wire.StreamsGroupTopologyDescriptionUpdateResponse, or an error with a message.
func UpdateTopologyDescription(req *wire.StreamsGroupTopologyDescriptionUpdateRequest) Decision {
	raw := req.Append(nil, 0)
	q := &wire.StreamsGroupTopologyDescriptionUpdateRequest{}
	d := wire.NewDecoder(raw)
	q.Decode(&d, 0) // a copy
	return read(func(r *run) {
		g := find[*streamsGroup](r.m, q.GroupId)
		switch {
		case q.MemberId == "":
			r.reply(code.Errorf(code.InvalidRequest, "MemberId can't be empty."))
		case g == nil:
			r.reply(code.Errorf(code.GroupIdNotFound, "Group %s not found.", q.GroupId))
		case g.members[q.MemberId] == nil:
			r.reply(code.Errorf(code.UnknownMemberId, "Member %s is not a member of group %s.", q.MemberId, q.GroupId))
		case g.topology == nil || g.topology.Epoch != q.TopologyEpoch:
			r.reply(code.Errorf(code.InvalidRequest, "Topology epoch %d does not match the group's current topology epoch.", q.TopologyEpoch))
		case len(raw) > maxDescriptionBytes:
			g.descriptions = descriptions{epoch: q.TopologyEpoch, known: true} // nobody is asked again
			r.reply(code.Errorf(code.StreamsTopologyDescriptionUpdateFailed, "The description has %d bytes, but at most %d are kept.", len(raw), maxDescriptionBytes))
		default:
			g.descriptions = descriptions{epoch: q.TopologyEpoch, known: true, description: describedTopology(&q.TopologyDescription)}
			r.reply(wire.NewStreamsGroupTopologyDescriptionUpdateResponse())
		}
	})
}

func describedTopology(t *wire.StreamsGroupTopologyDescriptionUpdateRequestTopologyDescription) *wire.StreamsGroupDescribeResponseTopologyDescription {
	node := func(n *wire.StreamsGroupTopologyDescriptionUpdateRequestTopologyDescriptionNode) wire.StreamsGroupDescribeResponseTopologyDescriptionNode {
		return wire.StreamsGroupDescribeResponseTopologyDescriptionNode{
			Name: n.Name, NodeType: n.NodeType, SourceTopics: n.SourceTopics, SinkTopic: n.SinkTopic, Stores: n.Stores, Successors: n.Successors,
		}
	}
	d := &wire.StreamsGroupDescribeResponseTopologyDescription{
		Subtopologies: make([]wire.StreamsGroupDescribeResponseTopologyDescriptionSubtopology, len(t.Subtopologies)),
		GlobalStores:  make([]wire.StreamsGroupDescribeResponseTopologyDescriptionGlobalStore, len(t.GlobalStores)),
	}
	for i := range t.Subtopologies {
		d.Subtopologies[i].SubtopologyId = t.Subtopologies[i].SubtopologyId
		for j := range t.Subtopologies[i].Nodes {
			d.Subtopologies[i].Nodes = append(d.Subtopologies[i].Nodes, node(&t.Subtopologies[i].Nodes[j]))
		}
	}
	for i := range t.GlobalStores {
		d.GlobalStores[i].Source, d.GlobalStores[i].Processor = node(&t.GlobalStores[i].Source), node(&t.GlobalStores[i].Processor)
	}
	return d
}

// DescribeStreams returns the decision to describe a streams group. The reply is a
// *wire.StreamsGroupDescribeResponseDescribedGroup.
func DescribeStreams(groupID string, withDescription bool) Decision {
	id := owned(groupID)
	return read(func(r *run) {
		d := &wire.StreamsGroupDescribeResponseDescribedGroup{}
		d.Default()
		d.GroupId = id
		if g := find[*streamsGroup](r.m, id); g != nil {
			g.describeTo(r, d, withDescription)
		} else {
			message := "Group " + id + " not found."
			if r.m.groups[id] != nil {
				message = "Group " + id + " is not a streams group."
			}
			d.ErrorCode, d.ErrorMessage = int16(code.GroupIdNotFound), &message
		}
		r.reply(d)
	})
}

// assignorName is the only task assignor.
const assignorName = "sticky"

func (g *streamsGroup) describeTo(r *run, d *wire.StreamsGroupDescribeResponseDescribedGroup, withDescription bool) {
	name := assignorName
	d.GroupState, d.GroupEpoch, d.AssignmentEpoch, d.AssignorName = g.status().String(), g.epoch, g.targetEpoch, &name
	if g.topology != nil {
		d.Topology = &wire.StreamsGroupDescribeResponseTopology{Epoch: g.topology.Epoch, Subtopologies: g.describeSubtopologies(r)}
	}
	if withDescription {
		d.TopologyDescriptionStatus = descriptionNotStored
		if k := &g.descriptions; k.description != nil && g.topology != nil && k.epoch == g.topology.Epoch {
			d.TopologyDescription, d.TopologyDescriptionStatus = k.description, descriptionAvailable
		}
	}
	for _, id := range sortedKeys(g.members) {
		mem := g.members[id]
		m := wire.StreamsGroupDescribeResponseMember{}
		m.Default()
		a := &mem.about
		m.MemberId, m.MemberEpoch, m.InstanceId, m.RackId, m.ClientId, m.ClientHost = id, mem.epoch, a.InstanceId, a.RackId, a.ClientId, a.ClientHost
		m.TopologyEpoch, m.ProcessId = a.TopologyEpoch, a.ProcessId
		if e := a.UserEndpoint; e != nil {
			m.UserEndpoint = &wire.StreamsGroupDescribeResponseEndpoint{Host: e.Host, Port: e.Port}
		}
		for _, t := range a.ClientTags {
			m.ClientTags = append(m.ClientTags, wire.StreamsGroupDescribeResponseKeyValue{KeyField: t.KeyField, Value: t.Value})
		}
		if o := g.offsets[id]; o != nil {
			m.TaskOffsets, m.TaskEndOffsets = describedOffsets(o.at), describedOffsets(o.end)
		}
		m.Assignment, m.TargetAssignment = describedTasks(mem.assigned), describedTasks(mem.target)
		d.Members = append(d.Members, m)
	}
}

func describedOffsets(from []wire.StreamsGroupHeartbeatRequestTaskOffset) []wire.StreamsGroupDescribeResponseTaskOffset {
	list := make([]wire.StreamsGroupDescribeResponseTaskOffset, len(from))
	for i, o := range from {
		list[i] = wire.StreamsGroupDescribeResponseTaskOffset{SubtopologyId: o.SubtopologyId, Partition: o.Partition, Offset: o.Offset}
	}
	return list
}

func describedTasks(t tasks) wire.StreamsGroupDescribeResponseAssignment {
	list := func(r streams.Role) []wire.StreamsGroupDescribeResponseTaskIds {
		ids := []wire.StreamsGroupDescribeResponseTaskIds{}
		for sub, parts := range bySubtopology(t.Tasks[r]) {
			ids = append(ids, wire.StreamsGroupDescribeResponseTaskIds{SubtopologyId: sub, Partitions: parts})
		}
		return ids
	}
	return wire.StreamsGroupDescribeResponseAssignment{ActiveTasks: list(streams.Active), StandbyTasks: list(streams.Standby), WarmupTasks: list(streams.Warmup)}
}

// describeSubtopologies lists the subtopologies, with the partitions of internal topics if
// they are known.
func (g *streamsGroup) describeSubtopologies(r *run) []wire.StreamsGroupDescribeResponseSubtopology {
	known := make(map[string]int32)
	if plan, err := g.fitted(r, g.topology, g.topicsHash(r)); err == nil && g.validated == g.topology.Epoch {
		for i := range plan.Subtopologies {
			for _, topics := range [][]streams.Topic{plan.Subtopologies[i].Repartitions, plan.Subtopologies[i].Changelogs} {
				for j := range topics {
					known[topics[j].Name] = topics[j].Partitions
				}
			}
		}
	}
	infos := func(from []wire.StreamsGroupTopologyValueTopicInfo) []wire.StreamsGroupDescribeResponseTopicInfo {
		list := []wire.StreamsGroupDescribeResponseTopicInfo{}
		for i := range from {
			f := &from[i]
			t := wire.StreamsGroupDescribeResponseTopicInfo{Name: f.Name, Partitions: max(f.Partitions, known[f.Name]), ReplicationFactor: f.ReplicationFactor, TopicConfigs: []wire.StreamsGroupDescribeResponseKeyValue{}}
			for _, c := range f.TopicConfigs {
				t.TopicConfigs = append(t.TopicConfigs, wire.StreamsGroupDescribeResponseKeyValue{KeyField: c.KeyField, Value: c.Value})
			}
			list = append(list, t)
		}
		slices.SortStableFunc(list, func(a, b wire.StreamsGroupDescribeResponseTopicInfo) int { return strings.Compare(a.Name, b.Name) })
		return list
	}
	list := []wire.StreamsGroupDescribeResponseSubtopology{}
	for i := range g.topology.Subtopologies {
		s := &g.topology.Subtopologies[i]
		list = append(list, wire.StreamsGroupDescribeResponseSubtopology{
			SubtopologyId: s.SubtopologyId, SourceTopics: slices.Sorted(slices.Values(s.SourceTopics)), RepartitionSinkTopics: slices.Sorted(slices.Values(s.RepartitionSinkTopics)),
			StateChangelogTopics: infos(s.StateChangelogTopics), RepartitionSourceTopics: infos(s.RepartitionSourceTopics),
		})
	}
	slices.SortStableFunc(list, func(a, b wire.StreamsGroupDescribeResponseSubtopology) int {
		return strings.Compare(a.SubtopologyId, b.SubtopologyId)
	})
	return list
}
