package group

import (
	"slices"
	"time"

	"github.com/klamm/klamm/internal/broker/group/streams"
	"github.com/klamm/klamm/internal/broker/machine"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// The types of the records of streams groups.
const (
	keyStreamsGroup       = 17
	keyStreamsMember      = 19
	keyStreamsTargetEpoch = 20
	keyStreamsTarget      = 21
	keyStreamsCurrent     = 22
	keyStreamsTopology    = 23
)

// streamsGroup is a group of instances of a Kafka Streams application (KIP-1071). Its
// members share tasks instead of partitions.
type streamsGroup struct {
	modern[wire.StreamsGroupMemberMetadataValue, tasks]
	// topology is durable, and so is the rest of the group's record: the epoch of the topology
	// if the topics suited it, and the options of the last assignment.
	topology  *streams.Topology
	validated int32
	options   []wire.StreamsGroupMetadataValueLastAssignmentConfig
	// Kafka's brokers keep these for a plugin that stores descriptions of topologies.
	stored, failed int32

	// holders are the members that have a task, in any role. They include those that have yet
	// to give it up.
	holders map[streams.Task][]*streamsMember
	sources map[string]string // source topics, with their subtopologies

	// The rest is soft state.
	known        knownStreamsOptions
	fit          fit
	initial      deadline // ends the initial rebalance delay
	shutdown     string   // the member that has asked all others to stop
	offsets      map[string]*taskOffsets
	reporting    map[string]map[streams.Task]time.Time // members that say how far they have got, and since when they warm up which tasks
	endpoints    int32                                 // one more when an endpoint has other tasks
	descriptions descriptions
}

type streamsMember = modernMember[wire.StreamsGroupMemberMetadataValue, tasks]

// tasks are an assignment. They are never modified, so copies of a member can share them.
type tasks struct{ streams.Tasks }

func (t tasks) equal(o tasks) bool { return t.Equal(&o.Tasks) }
func (t tasks) count() int {
	return len(t.Tasks[streams.Active]) + len(t.Tasks[streams.Standby]) + len(t.Tasks[streams.Warmup])
}

// fit is a topology that was fitted to the topics that had this hash.
type fit struct {
	of   *streams.Topology
	hash int64
	plan *streams.Plan
}

// taskOffsets say how far a member has got with restoring the state of its tasks. They
// change all the time, so no record has them.
type taskOffsets struct {
	at, end []wire.StreamsGroupHeartbeatRequestTaskOffset
}

func newStreamsGroup(id string) *streamsGroup {
	g := &streamsGroup{
		validated: -1, stored: -1, failed: -1,
		holders: make(map[streams.Task][]*streamsMember),
		offsets: make(map[string]*taskOffsets), reporting: make(map[string]map[streams.Task]time.Time),
	}
	g.initial.Of = g.endInitialDelay
	g.init(id, g)
	return g
}

func (g *streamsGroup) kind() Type         { return Streams }
func (g *streamsGroup) listedType() string { return "streams" }

func (g *streamsGroup) status() State {
	if len(g.members) > 0 && (g.topology == nil || g.topology.Epoch != g.validated) {
		return NotReady
	}
	return g.modern.status()
}

func (g *streamsGroup) records() recordTypes {
	return recordTypes{group: keyStreamsGroup, member: keyStreamsMember, targetEpoch: keyStreamsTargetEpoch, target: keyStreamsTarget, current: keyStreamsCurrent}
}

func (g *streamsGroup) groupValue(epoch int32, hash int64) wire.Message {
	return &wire.StreamsGroupMetadataValue{
		Epoch: epoch, MetadataHash: hash, ValidatedTopologyEpoch: g.validated, LastAssignmentConfigs: g.options,
		StoredDescriptionTopologyEpoch: g.stored, FailedDescriptionTopologyEpoch: g.failed,
	}
}

func (g *streamsGroup) aboutValue(mem *streamsMember) wire.Message { return &mem.about }

func (g *streamsGroup) targetValue(mem *streamsMember) wire.Message {
	list := func(s streams.Set) []wire.StreamsGroupTargetAssignmentMemberValueTaskIds {
		ids := []wire.StreamsGroupTargetAssignmentMemberValueTaskIds{}
		for sub, parts := range bySubtopology(s) {
			ids = append(ids, wire.StreamsGroupTargetAssignmentMemberValueTaskIds{SubtopologyId: sub, Partitions: parts})
		}
		return ids
	}
	return &wire.StreamsGroupTargetAssignmentMemberValue{
		ActiveTasks: list(mem.target.Tasks[streams.Active]), StandbyTasks: list(mem.target.Tasks[streams.Standby]), WarmupTasks: list(mem.target.Tasks[streams.Warmup]),
	}
}

func (g *streamsGroup) currentValue(mem *streamsMember) wire.Message {
	list := func(t tasks, r streams.Role) []wire.StreamsGroupCurrentMemberAssignmentValueTaskIds {
		ids := []wire.StreamsGroupCurrentMemberAssignmentValueTaskIds{}
		for sub, parts := range bySubtopology(t.Tasks[r]) {
			id := wire.StreamsGroupCurrentMemberAssignmentValueTaskIds{SubtopologyId: sub, Partitions: parts}
			if r == streams.Active {
				for _, p := range parts {
					id.AssignmentEpochs = append(id.AssignmentEpochs, t.Tasks[r][streams.Task{Subtopology: sub, Partition: p}])
				}
			}
			ids = append(ids, id)
		}
		return ids
	}
	return &wire.StreamsGroupCurrentMemberAssignmentValue{
		MemberEpoch: mem.epoch, PreviousMemberEpoch: mem.previous, State: int8(mem.state) + firstStreamsState,
		ActiveTasks: list(mem.assigned, streams.Active), StandbyTasks: list(mem.assigned, streams.Standby), WarmupTasks: list(mem.assigned, streams.Warmup),
		ActiveTasksPendingRevocation:  list(mem.revoking, streams.Active),
		StandbyTasksPendingRevocation: list(mem.revoking, streams.Standby),
		WarmupTasksPendingRevocation:  list(mem.revoking, streams.Warmup),
	}
}

// firstStreamsState is what the records of streams groups have for settled. Those of other
// groups have 0.
const firstStreamsState = 1

// bySubtopology yields the subtopologies of a set, each with its partitions. Both are in
// ascending order.
func bySubtopology(s streams.Set) func(yield func(string, []int32) bool) {
	return func(yield func(string, []int32) bool) {
		sorted := s.Sorted()
		for len(sorted) > 0 {
			sub, parts := sorted[0].Subtopology, []int32(nil)
			for len(sorted) > 0 && sorted[0].Subtopology == sub {
				parts, sorted = append(parts, sorted[0].Partition), sorted[1:]
			}
			if !yield(sub, parts) {
				return
			}
		}
	}
}

func (g *streamsGroup) client(about *wire.StreamsGroupMemberMetadataValue) Client {
	return Client{ID: about.ClientId, Host: about.ClientHost}
}

func (g *streamsGroup) instance(about *wire.StreamsGroupMemberMetadataValue) *string {
	return about.InstanceId
}

func (g *streamsGroup) topics() map[string]struct{} {
	return topicsOf(g.topology)
}

func topicsOf(t *streams.Topology) map[string]struct{} {
	names := make(map[string]struct{})
	if t != nil {
		for _, name := range streams.Topics(t) {
			names[name] = struct{}{}
		}
	}
	return names
}

func (g *streamsGroup) snapshot(emit func(machine.Record)) {
	g.modern.snapshot(emit)
	if g.topology != nil {
		emit(machine.Record{Key: groupKeyOf(keyStreamsTopology, g.id), Value: modernValue(g.topology)})
	}
}

func (g *streamsGroup) delete(r *run) {
	id := g.id
	g.modern.delete(r)
	r.write(groupKeyOf(keyStreamsTopology, id), nil)
}

func (g *streamsGroup) stop(m *Machine) {
	g.modern.stop(m)
	m.deadlines.Stop(&g.initial)
}

func (g *streamsGroup) loaded(r *run) error {
	for _, id := range sortedKeys(g.members) {
		if mem := g.members[id]; mem.state == unrevoked {
			g.limitRevocation(r, mem)
		}
	}
	return g.modern.loaded(r)
}

// applyStreams takes over a record of a streams group.
func (m *Machine) applyStreams(kind int16, r machine.Record) error {
	id, member, err := parseModernKey(r.Key)
	if err != nil {
		return err
	}
	if r.Value == nil && find[*streamsGroup](m, id) == nil {
		return nil
	}
	g, err := open(m, id, newStreamsGroup)
	if err != nil {
		return err
	}
	switch kind {
	case keyStreamsGroup:
		v := wire.NewStreamsGroupMetadataValue()
		if err = parseModern(r.Value, v); err == nil {
			g.epoch, g.hash, g.validated, g.options = v.Epoch, v.MetadataHash, v.ValidatedTopologyEpoch, v.LastAssignmentConfigs
			g.stored, g.failed = v.StoredDescriptionTopologyEpoch, v.FailedDescriptionTopologyEpoch
		}
		if r.Value == nil {
			m.forget(g)
		}
	case keyStreamsMember:
		v := wire.NewStreamsGroupMemberMetadataValue()
		if r.Value == nil {
			g.erase(m, member, hasAbout)
		} else if err = parseModern(r.Value, v); err == nil {
			g.describe(member, *v)
		}
	case keyStreamsTargetEpoch:
		err = g.applyTargetEpoch(r.Value)
	case keyStreamsTarget:
		v := &wire.StreamsGroupTargetAssignmentMemberValue{}
		if r.Value == nil {
			g.erase(m, member, hasTarget)
		} else if err = parseModern(r.Value, v); err == nil {
			var t tasks
			for role, ids := range [][]wire.StreamsGroupTargetAssignmentMemberValueTaskIds{v.ActiveTasks, v.StandbyTasks, v.WarmupTasks} {
				for i := range ids {
					for _, p := range ids[i].Partitions {
						t.Add(streams.Role(role), streams.Task{Subtopology: ids[i].SubtopologyId, Partition: p}, 0)
					}
				}
			}
			g.change(member, hasTarget).target = t
		}
	case keyStreamsCurrent:
		v := &wire.StreamsGroupCurrentMemberAssignmentValue{}
		if err = parseModern(r.Value, v); err == nil {
			g.applyCurrent(m, member, r.Value == nil, v)
		}
	case keyStreamsTopology:
		v := wire.NewStreamsGroupTopologyValue()
		if err = parseModern(r.Value, v); err == nil {
			g.applyTopology(v, r.Value == nil)
		}
	}
	if g.members[member] == nil {
		delete(g.offsets, member)
		delete(g.reporting, member)
	}
	if len(g.members) == 0 {
		g.shutdown = ""
	}
	return err
}

func (g *streamsGroup) applyTopology(t *streams.Topology, gone bool) {
	g.topology, g.sources, g.names = t, make(map[string]string), nil
	if gone {
		g.topology = nil
	}
	for i := range t.Subtopologies {
		s := &t.Subtopologies[i]
		for _, name := range s.SourceTopics {
			g.sources[name] = s.SubtopologyId
		}
		for j := range s.RepartitionSourceTopics {
			g.sources[s.RepartitionSourceTopics[j].Name] = s.SubtopologyId
		}
	}
}

// applyCurrent takes over what a member has now, and who holds which task.
func (g *streamsGroup) applyCurrent(m *Machine, id string, gone bool, v *wire.StreamsGroupCurrentMemberAssignmentValue) {
	if old := g.members[id]; old != nil {
		for _, t := range []tasks{old.assigned, old.revoking} {
			for _, set := range t.Tasks {
				for task := range set {
					if g.holders[task] = slices.DeleteFunc(g.holders[task], func(h *streamsMember) bool { return h == old }); len(g.holders[task]) == 0 {
						delete(g.holders, task)
					}
				}
			}
		}
	}
	if gone {
		g.erase(m, id, hasCurrent)
		return
	}
	mem := g.change(id, hasCurrent)
	mem.epoch, mem.previous, mem.state = v.MemberEpoch, v.PreviousMemberEpoch, memberState(v.State-firstStreamsState)
	mem.assigned = currentTasks(v.ActiveTasks, v.StandbyTasks, v.WarmupTasks, v.MemberEpoch)
	mem.revoking = currentTasks(v.ActiveTasksPendingRevocation, v.StandbyTasksPendingRevocation, v.WarmupTasksPendingRevocation, v.MemberEpoch)
	for _, t := range []tasks{mem.assigned, mem.revoking} {
		for _, set := range t.Tasks {
			for task := range set {
				if !slices.Contains(g.holders[task], mem) {
					g.holders[task] = append(g.holders[task], mem)
				}
			}
		}
	}
}

// currentTasks returns the tasks of a record. Kafka before 4.3 did not write since when the
// member has had them; then it is the member's epoch.
func currentTasks(active, standby, warmup []wire.StreamsGroupCurrentMemberAssignmentValueTaskIds, epoch int32) (t tasks) {
	for role, ids := range [][]wire.StreamsGroupCurrentMemberAssignmentValueTaskIds{active, standby, warmup} {
		for i := range ids {
			for j, p := range ids[i].Partitions {
				since := epoch
				if len(ids[i].AssignmentEpochs) == len(ids[i].Partitions) {
					since = ids[i].AssignmentEpochs[j]
				}
				t.Add(streams.Role(role), streams.Task{Subtopology: ids[i].SubtopologyId, Partition: p}, since)
			}
		}
	}
	return t
}

// subscribes implements anyGroup.
func (g *streamsGroup) subscribes(topic string) bool {
	_, ok := g.sources[topic]
	return ok && len(g.members) > 0
}

func (g *streamsGroup) unused() (int64, bool) { return -1, true }

// mayCommit implements anyGroup.
func (g *streamsGroup) mayCommit(_ *run, q *wire.OffsetCommitRequest, version int16, transaction bool) (stalePartitions, code.Error) {
	late, c := g.committer(q, version, transaction)
	if late == nil {
		return nil, c
	}
	names := make(map[wire.UUID]string, len(q.Topics))
	for i := range q.Topics {
		names[q.Topics[i].TopicId] = q.Topics[i].Name
	}
	return func(topic wire.UUID, index int32) code.Error {
		sub, known := g.sources[names[topic]]
		task := streams.Task{Subtopology: sub, Partition: index}
		since, has := late.assigned.Tasks[streams.Active][task]
		if !has {
			since, has = late.revoking.Tasks[streams.Active][task]
		}
		if !known || !has || q.GenerationIdOrMemberEpoch < since {
			return code.StaleMemberEpoch
		}
		return code.None
	}, code.None
}

func (g *streamsGroup) sessionTimeout(r *run, _ *streamsMember) time.Duration {
	return r.timeouts(g).session
}

// expire implements modernType.
func (g *streamsGroup) expire(r *run, mem *streamsMember, _ string) {
	g.expel(r, mem.id)
	g.bump(r)
	g.settle(r)
}

// fitted returns the group's topology fitted to the topics that exist now.
func (g *streamsGroup) fitted(r *run, t *streams.Topology, hash int64) (*streams.Plan, error) {
	if g != nil && g.fit.of == t && g.fit.hash == hash && g.fit.plan != nil {
		return g.fit.plan, nil
	}
	return streams.Fit(t, func(name string) int32 {
		if topic := r.env.Image.Topic(name); topic != nil {
			return int32(len(topic.Partitions))
		}
		return 0
	})
}
