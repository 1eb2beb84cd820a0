package group

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/broker/group/streams"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// StreamsHeartbeat is the reply to HeartbeatStreams.
type StreamsHeartbeat struct {
	Response *wire.StreamsGroupHeartbeatResponse
	// Create are internal topics that the application needs and that don't exist yet.
	Create []streams.Topic
}

// HeartbeatStreams returns the decision on the heartbeat of a member of a streams group.
// The reply is a *StreamsHeartbeat, or an error with a message for the client.
func HeartbeatStreams(req *wire.StreamsGroupHeartbeatRequest, version int16, c Client) Decision {
	if err := checkStreamsHeartbeat(req); err != nil {
		return read(func(r *run) { r.reply(err) })
	}
	q := &wire.StreamsGroupHeartbeatRequest{}
	d := wire.NewDecoder(req.Append(nil, version))
	q.Decode(&d, version) // a copy
	return decide(func(r *run) {
		reply, err := r.heartbeatStreams(q, version, c)
		if err != nil {
			r.reply(err)
			return
		}
		r.reply(reply)
	})
}

func checkStreamsHeartbeat(q *wire.StreamsGroupHeartbeatRequest) error {
	bad := func(format string, args ...any) error { return code.Errorf(code.InvalidRequest, format, args...) }
	owned := [][]wire.StreamsGroupHeartbeatRequestTaskIds{q.ActiveTasks, q.StandbyTasks, q.WarmupTasks}
	none := func(t []wire.StreamsGroupHeartbeatRequestTaskIds) bool { return t == nil }
	joining := q.MemberEpoch == joinEpoch
	switch {
	case q.MemberId == "":
		return bad("MemberId can't be empty.")
	case q.GroupId == "":
		return bad("GroupId can't be empty.")
	case q.InstanceId != nil && *q.InstanceId == "":
		return bad("InstanceId can't be empty.")
	case q.RackId != nil && *q.RackId == "":
		return bad("RackId can't be empty.")
	case joining && q.RebalanceTimeoutMs == -1:
		return bad("RebalanceTimeoutMs must be provided in first request.")
	case joining && len(q.ActiveTasks)+len(q.StandbyTasks)+len(q.WarmupTasks) > 0:
		return bad("ActiveTasks, StandbyTasks and WarmupTasks must be empty when (re-)joining.")
	case joining && q.Topology == nil:
		return bad("Topology must be non-null when (re-)joining.")
	case !joining && q.Topology != nil:
		return bad("Topology can only be provided when (re-)joining.")
	case q.MemberEpoch == leaveStaticEpoch && q.InstanceId == nil:
		return bad("InstanceId can't be null.")
	case q.MemberEpoch < leaveStaticEpoch:
		return bad("MemberEpoch is %d, but must be greater than or equal to -2.", q.MemberEpoch)
	case slices.ContainsFunc(owned, none) && !slices.Equal([]bool{none(owned[0]), none(owned[1]), none(owned[2])}, []bool{true, true, true}):
		return bad("If one task-type is non-null, all must be non-null.")
	}
	for _, offsets := range [][]wire.StreamsGroupHeartbeatRequestTaskOffset{q.TaskOffsets, q.TaskEndOffsets} {
		seen := make(map[streams.Task]bool, len(offsets))
		for i := range offsets {
			t := streams.Task{Subtopology: offsets[i].SubtopologyId, Partition: offsets[i].Partition}
			if seen[t] {
				return bad("Task offsets contain a duplicate entry for subtopology %s and partition %d.", t.Subtopology, t.Partition)
			}
			seen[t] = true
		}
	}
	return nil
}

// streamsTopology returns the topology of a request as it is kept.
func streamsTopology(t *wire.StreamsGroupHeartbeatRequestTopology) (*streams.Topology, error) {
	if t == nil {
		return nil, nil
	}
	infos := func(from []wire.StreamsGroupHeartbeatRequestTopicInfo) []wire.StreamsGroupTopologyValueTopicInfo {
		to := make([]wire.StreamsGroupTopologyValueTopicInfo, len(from))
		for i, f := range from {
			to[i] = wire.StreamsGroupTopologyValueTopicInfo{Name: f.Name, Partitions: f.Partitions, ReplicationFactor: f.ReplicationFactor, TopicConfigs: []wire.StreamsGroupTopologyValueTopicConfig{}}
			for _, c := range f.TopicConfigs {
				to[i].TopicConfigs = append(to[i].TopicConfigs, wire.StreamsGroupTopologyValueTopicConfig{KeyField: c.KeyField, Value: c.Value})
			}
		}
		return to
	}
	v := &streams.Topology{Epoch: t.Epoch, Subtopologies: make([]wire.StreamsGroupTopologyValueSubtopology, len(t.Subtopologies))}
	for i, s := range t.Subtopologies {
		v.Subtopologies[i] = wire.StreamsGroupTopologyValueSubtopology{
			SubtopologyId: s.SubtopologyId, SourceTopics: s.SourceTopics, SourceTopicRegex: s.SourceTopicRegex,
			StateChangelogTopics: infos(s.StateChangelogTopics), RepartitionSinkTopics: s.RepartitionSinkTopics, RepartitionSourceTopics: infos(s.RepartitionSourceTopics),
			CopartitionGroups: make([]wire.StreamsGroupTopologyValueCopartitionGroup, len(s.CopartitionGroups)),
		}
		for j, g := range s.CopartitionGroups {
			v.Subtopologies[i].CopartitionGroups[j] = wire.StreamsGroupTopologyValueCopartitionGroup{
				SourceTopics: g.SourceTopics, SourceTopicRegex: g.SourceTopicRegex, RepartitionSourceTopics: g.RepartitionSourceTopics,
			}
		}
	}
	return v, streams.Check(v)
}

// sameTopology reports whether two topologies are equal. Instances may list the subtopologies
// in any order.
func sameTopology(a, b *streams.Topology) bool {
	sorted := func(t *streams.Topology) []byte {
		c := *t
		c.Subtopologies = slices.SortedStableFunc(slices.Values(t.Subtopologies), func(x, y wire.StreamsGroupTopologyValueSubtopology) int {
			return strings.Compare(x.SubtopologyId, y.SubtopologyId)
		})
		return modernValue(&c)
	}
	return bytes.Equal(sorted(a), sorted(b))
}

// beat is the heartbeat of a member that stays. It is checked completely before anything
// is written.
type beat struct {
	q       *wire.StreamsGroupHeartbeatRequest
	version int16
	o       streamsOptions
	g       *streamsGroup  // nil if the group is new, until writeBeat
	created bool           // it was
	old     *streamsMember // a copy of the member as it was, or of the one that a static member replaces; or nil
	about   wire.StreamsGroupMemberMetadataValue
	top     *streams.Topology // the group's, after the heartbeat
	plan    *streams.Plan
	hash    int64
	owned   *streams.Tasks // what the member says it has; nil if it doesn't
	status  []wire.StreamsGroupHeartbeatResponseStatus
}

func (b *beat) joining() bool { return b.q.MemberEpoch == joinEpoch }

func (b *beat) add(s streams.Status, format string, args ...any) {
	b.status = append(b.status, wire.StreamsGroupHeartbeatResponseStatus{StatusCode: int8(s), StatusDetail: fmt.Sprintf(format, args...)})
}

func (r *run) heartbeatStreams(q *wire.StreamsGroupHeartbeatRequest, version int16, c Client) (*StreamsHeartbeat, error) {
	if q.MemberEpoch < joinEpoch {
		return r.leaveStreams(q)
	}
	if err := r.checkNotQueue(q.GroupId, code.GroupIdNotFound); err != nil {
		return nil, err
	}
	b := &beat{q: q, version: version, o: r.streamsOptions(q.GroupId), g: find[*streamsGroup](r.m, q.GroupId), status: []wire.StreamsGroupHeartbeatResponseStatus{}}
	if err := r.checkBeat(b, c); err != nil {
		return nil, err
	}
	mem := r.writeBeat(b)
	g := b.g

	g.keepAlive(r, mem)
	if q.TaskOffsets != nil || q.TaskEndOffsets != nil {
		o := g.offsets[mem.id]
		if o == nil {
			o = &taskOffsets{}
			g.offsets[mem.id] = o
		}
		if q.TaskOffsets != nil {
			o.at = q.TaskOffsets
		}
		if q.TaskEndOffsets != nil {
			o.end = q.TaskEndOffsets
		}
	}
	if q.ShutdownApplication && g.shutdown == "" {
		g.shutdown = mem.id
	}
	return r.answerBeat(b, mem), nil
}

// checkBeat finds out what the heartbeat means, and returns an error if it is refused.
func (r *run) checkBeat(b *beat, c Client) (err error) {
	q, g := b.q, b.g
	switch {
	case g == nil && !b.joining():
		return code.Errorf(code.GroupIdNotFound, "Streams group %s not found.", q.GroupId)
	case g == nil && !r.m.hasRoom(q.GroupId):
		return code.Errorf(code.GroupIdNotFound, "Group %s is not a streams group.", q.GroupId)
	case g != nil:
		mem, err := g.memberOf(q)
		if err != nil {
			return err
		}
		if mem != nil {
			old := *mem
			b.old = &old
		}
		if b.old == nil && len(g.members) >= b.o.maxSize {
			return code.Errorf(code.GroupMaxSizeReached, "The streams group has reached its maximum capacity of %d members.", b.o.maxSize)
		}
	}

	if b.top, err = streamsTopology(q.Topology); err != nil {
		return err
	}
	if b.old != nil {
		b.about = b.old.about
	}
	b.describe(c)
	if g != nil && g.topology != nil {
		switch {
		case b.top == nil || b.top.Epoch < g.topology.Epoch || sameTopology(b.top, g.topology):
			b.top = g.topology
		case len(g.members) > 0:
			return code.Errorf(code.InvalidRequest, "Topology updates are not supported yet.")
		}
		// Kafka 4.4 refuses a changed topology even after the last member has left, so that a
		// new version of the application cannot start before its group is deleted. Nobody runs
		// the old topology any more, so there is no reason to refuse it.
		if b.about.TopologyEpoch < b.top.Epoch {
			b.add(streams.StaleTopology, "The member's topology epoch %d is behind the group's topology epoch %d.", b.about.TopologyEpoch, b.top.Epoch)
		}
	}
	if b.top == nil {
		return code.Errorf(code.UnknownServerError, "group %s has no topology; restart the application", q.GroupId)
	}
	if g != nil && b.top == g.topology {
		b.hash = g.topicsHash(r)
	} else {
		b.hash = r.m.hashes.of(r.env.Image, topicsOf(b.top))
	}
	if b.plan, err = g.fitted(r, b.top, b.hash); err != nil {
		return err
	}
	return b.readOwned()
}

// describe takes over what the member says about itself. What is null hasn't changed.
func (b *beat) describe(c Client) {
	q, a := b.q, &b.about
	a.ClientId, a.ClientHost = c.ID, c.Host
	if q.InstanceId != nil {
		a.InstanceId = q.InstanceId
	}
	if q.RackId != nil {
		a.RackId = q.RackId
	}
	if q.RebalanceTimeoutMs != -1 {
		a.RebalanceTimeoutMs = q.RebalanceTimeoutMs
	}
	if q.Topology != nil {
		a.TopologyEpoch = q.Topology.Epoch
	}
	if q.ProcessId != nil {
		a.ProcessId = *q.ProcessId
	}
	if q.UserEndpoint != nil {
		a.UserEndpoint = &wire.StreamsGroupMemberMetadataValueEndpoint{Host: q.UserEndpoint.Host, Port: q.UserEndpoint.Port}
	} else if b.joining() {
		a.UserEndpoint = nil
	}
	if q.ClientTags != nil || a.ClientTags == nil {
		a.ClientTags = []wire.StreamsGroupMemberMetadataValueKeyValue{}
		for _, t := range q.ClientTags {
			a.ClientTags = append(a.ClientTags, wire.StreamsGroupMemberMetadataValueKeyValue{KeyField: t.KeyField, Value: t.Value})
		}
		slices.SortStableFunc(a.ClientTags, func(x, y wire.StreamsGroupMemberMetadataValueKeyValue) int {
			return strings.Compare(x.KeyField, y.KeyField)
		})
	}
}

// readOwned reads which tasks the member has. They must exist if the topology is ready.
func (b *beat) readOwned() error {
	if b.q.ActiveTasks == nil {
		return nil
	}
	b.owned = ownedTasks(b.q)
	if b.plan.Problem != nil {
		return nil
	}
	for _, set := range b.owned {
		for t := range set {
			switch s := b.plan.Subtopology(t.Subtopology); {
			case s == nil:
				return code.Errorf(code.InvalidRequest, "Subtopology %s does not exist in the topology.", t.Subtopology)
			case !b.plan.Has(t):
				return code.Errorf(code.InvalidRequest, "Task %d for subtopology %s is invalid. Number of tasks for this subtopology: %d", t.Partition, t.Subtopology, s.Tasks)
			}
		}
	}
	return nil
}

func ownedTasks(q *wire.StreamsGroupHeartbeatRequest) *streams.Tasks {
	var t streams.Tasks
	for role, ids := range [][]wire.StreamsGroupHeartbeatRequestTaskIds{q.ActiveTasks, q.StandbyTasks, q.WarmupTasks} {
		for i := range ids {
			for _, p := range ids[i].Partitions {
				t.Add(streams.Role(role), streams.Task{Subtopology: ids[i].SubtopologyId, Partition: p}, 0)
			}
		}
	}
	return &t
}

// memberOf returns the member that a heartbeat comes from, or that a static member is about
// to replace. It returns nil if a new member joins.
func (g *streamsGroup) memberOf(q *wire.StreamsGroupHeartbeatRequest) (*streamsMember, error) {
	mem, joining := g.members[q.MemberId], q.MemberEpoch == joinEpoch
	if q.InstanceId != nil {
		static := g.instances[*q.InstanceId]
		switch {
		case static == nil && !joining:
			return nil, code.Errorf(code.UnknownMemberId, "Instance id %s is unknown.", *q.InstanceId)
		case static != nil && joining && static.epoch != leaveStaticEpoch:
			return nil, code.Errorf(code.UnreleasedInstanceId, "Static member %s with instance id %s cannot join the group because the instance id is owned by %s member.", q.MemberId, *q.InstanceId, static.id)
		case static != nil && !joining && static != mem:
			return nil, code.Errorf(code.FencedInstanceId, "Static member %s with instance id %s was fenced by member %s.", q.MemberId, *q.InstanceId, static.id)
		}
		if static != nil {
			mem = static
		}
	}
	switch {
	case joining:
		return mem, nil
	case mem == nil:
		return nil, code.Errorf(code.UnknownMemberId, "Member %s is not a member of group %s.", q.MemberId, g.id)
	}
	keeps := false
	if q.ActiveTasks != nil {
		keeps = true
		for role, set := range ownedTasks(q) {
			for t := range set {
				keeps = keeps && mem.assigned.Tasks[role].Has(t)
			}
		}
	}
	return mem, g.checkEpoch(mem, q.MemberEpoch, keeps)
}

// writeBeat writes what the heartbeat changes, and returns the member.
func (r *run) writeBeat(b *beat) *streamsMember {
	id := b.q.MemberId
	if b.created = b.g == nil; b.created {
		r.makeRoom(b.q.GroupId)
	}
	first := b.g == nil || len(b.g.members) == 0
	if b.g == nil || b.top != b.g.topology {
		r.write(groupKeyOf(keyStreamsTopology, b.q.GroupId), b.top)
		b.g = find[*streamsGroup](r.m, b.q.GroupId)
		b.top = b.g.topology
	}
	g := b.g
	g.fit = fit{b.top, b.hash, b.plan}
	g.report(r, id, b.version)

	changed := b.old == nil
	next := streamsMember{id: id}
	if b.old != nil {
		next = *b.old
		changed = relevantly(&b.old.about, &b.about)
		if b.q.InstanceId == nil {
			changed = !bytes.Equal(modernValue(&b.old.about), modernValue(&b.about))
		}
	}
	next.about = b.about
	switch {
	case b.old != nil && b.old.id != id: // another process of the same static member
		old := b.old.id
		next.id, next.epoch, next.previous = id, joinEpoch, joinEpoch
		g.expel(r, old)
		g.writeAbout(r, &next)
		g.writeTarget(r, &next)
		g.writeCurrent(r, &next)
	case b.old == nil || !bytes.Equal(modernValue(&b.old.about), modernValue(&b.about)):
		g.writeAbout(r, &next)
	}

	ran := g.topology.Epoch == g.validated // if not, nobody has a task yet, and there is nothing to wait for
	options := b.o.recorded()
	validated := int32(-1)
	if b.plan.Problem == nil {
		validated = b.top.Epoch
	}
	if changed || g.warmedUp(r, id) || b.hash != g.hash || validated != g.validated || !slices.EqualFunc(options, g.options, sameOption) {
		v := g.groupValue(g.epoch+1, b.hash).(*wire.StreamsGroupMetadataValue)
		v.ValidatedTopologyEpoch, v.LastAssignmentConfigs = validated, options
		r.write(groupKeyOf(keyStreamsGroup, g.id), v)
		r.m.stats.Rebalances[Streams]++
	}
	if first && b.o.initialDelay > 0 && !g.initial.IsSet() {
		r.m.deadlines.Set(&g.initial, r.env.Now.Add(b.o.initialDelay))
	}
	switch {
	case g.initial.IsSet():
		b.add(streams.AssignmentDelayed, "Assignment delayed due to the configured initial rebalance delay.")
	case g.epoch > g.targetEpoch && !ran, g.assignmentDue(r, b.o.assignment):
		g.assign(r, b.o)
	case g.epoch > g.targetEpoch:
		b.add(streams.AssignmentDelayed, "Assignment delayed due to the configured assignment interval.")
	}
	mem := g.members[id]
	g.reconcile(r, mem, b.owned)
	return mem
}

// report notes whether a member says how far it has got with restoring state, and since when it warms up which tasks.
func (g *streamsGroup) report(r *run, id string, version int16) {
	if version < 1 {
		delete(g.reporting, id)
		return
	}
	was, now := g.reporting[id], make(map[streams.Task]time.Time)
	if mem := g.members[id]; mem != nil {
		for t := range mem.assigned.Tasks[streams.Warmup] {
			if now[t] = r.env.Now; !was[t].IsZero() {
				now[t] = was[t]
			}
		}
	}
	g.reporting[id] = now
}

// warmedUp reports whether a member has caught up with a task that it warms up, so that the task can move there.
func (g *streamsGroup) warmedUp(r *run, id string) bool {
	mem := g.members[id]
	if mem == nil || g.epoch > g.targetEpoch {
		return false
	}
	for t := range mem.assigned.Tasks[streams.Warmup] {
		if g.caught(r, id, t) {
			return true
		}
	}
	return false
}

// emptyAfter is how long a member may not know how much state a task has. Kafka's client never finds out if there is none.
const emptyAfter = 30 * time.Second

// caught reports whether a member has nearly all of a task's state. Older members don't say, so nobody waits for them.
func (g *streamsGroup) caught(r *run, id string, t streams.Task) bool {
	warming := g.reporting[id]
	if warming == nil {
		return !g.members[id].assigned.Tasks[streams.Warmup].Has(t) // if it has begun, it will say so again
	}
	o := g.offsets[id]
	if o == nil {
		return false
	}
	find := func(list []wire.StreamsGroupHeartbeatRequestTaskOffset) int64 {
		i := slices.IndexFunc(list, func(o wire.StreamsGroupHeartbeatRequestTaskOffset) bool {
			return o.SubtopologyId == t.Subtopology && o.Partition == t.Partition
		})
		if i < 0 {
			return -1
		}
		return list[i].Offset
	}
	at, end := find(o.at), find(o.end)
	if end == math.MaxInt64 {
		since := warming[t]
		return !since.IsZero() && r.env.Now.Sub(since) >= emptyAfter
	}
	return at >= 0 && end >= 0 && end-at <= acceptableRecoveryLag
}

// relevantly reports whether a static member has changed in a way that matters to the
// assignment. It keeps its tasks while it restarts.
func relevantly(a, b *wire.StreamsGroupMemberMetadataValue) bool {
	rack := func(m *wire.StreamsGroupMemberMetadataValue) string {
		if m.RackId == nil {
			return ""
		}
		return *m.RackId
	}
	return a.TopologyEpoch != b.TopologyEpoch || rack(a) != rack(b) || a.ProcessId != b.ProcessId ||
		!slices.EqualFunc(a.ClientTags, b.ClientTags, func(x, y wire.StreamsGroupMemberMetadataValueKeyValue) bool {
			return x.KeyField == y.KeyField && x.Value == y.Value
		})
}

func sameOption(a, b wire.StreamsGroupMetadataValueLastAssignmentConfig) bool {
	return a.KeyField == b.KeyField && a.Value == b.Value
}

// endInitialDelay makes the first assignment, for all members that have joined by now. If
// topics have changed, the next heartbeat does it.
func (g *streamsGroup) endInitialDelay(r *run) {
	if len(g.members) > 0 && g.epoch > g.targetEpoch && g.fit.plan != nil && !g.outdated(r) {
		g.assign(r, r.streamsOptions(g.id))
	}
}

// assign makes a new target assignment. There are no tasks while topics are missing.
func (g *streamsGroup) assign(r *run, o streamsOptions) {
	targets := make(map[string]tasks, len(g.members))
	if g.fit.plan.Problem == nil {
		members := make([]streams.Member, 0, len(g.members))
		for _, mem := range g.members {
			m := streams.Member{ID: mem.id, Process: mem.about.ProcessId, Current: mem.assigned.Tasks, Tags: make(map[string]string)}
			for _, t := range mem.about.ClientTags {
				m.Tags[t.KeyField] = t.Value
			}
			if o := g.offsets[mem.id]; o != nil {
				m.Offsets = make(map[streams.Task]int64, len(o.at))
				for i := range o.at {
					m.Offsets[streams.Task{Subtopology: o.at[i].SubtopologyId, Partition: o.at[i].Partition}] = o.at[i].Offset
				}
			}
			members = append(members, m)
		}
		assigned := streams.Assign(members, g.fit.plan.Subtopologies, o.standbys, o.tags)
		if o.warmups > 0 {
			streams.Warm(members, g.fit.plan.Subtopologies, assigned, o.warmups, func(id string, t streams.Task) bool { return g.caught(r, id, t) })
		}
		for id, t := range assigned {
			targets[id] = tasks{*t}
		}
	}
	g.retarget(r, targets)
}

// reconcile moves a member towards its target assignment.
func (g *streamsGroup) reconcile(r *run, mem *streamsMember, owned *streams.Tasks) {
	if mem.state == settled && mem.epoch == g.targetEpoch {
		return
	}
	next := g.step(mem, owned)
	if next.epoch == mem.epoch && next.previous == mem.previous && next.state == mem.state && next.assigned.equal(mem.assigned) && next.revoking.equal(mem.revoking) {
		return
	}
	g.writeCurrent(r, &next)
	if r.m.deadlines.Stop(&mem.rebalance); mem.state == unrevoked {
		g.limitRevocation(r, mem)
	}
}

// limitRevocation starts the time in which the member has to give up tasks.
func (g *streamsGroup) limitRevocation(r *run, mem *streamsMember) {
	r.m.deadlines.Set(&mem.rebalance, r.env.Now.Add(time.Duration(mem.about.RebalanceTimeoutMs)*time.Millisecond))
}

// answerBeat returns the response to a member that has made its step.
func (r *run) answerBeat(b *beat, mem *streamsMember) *StreamsHeartbeat {
	g := b.g
	resp := wire.NewStreamsGroupHeartbeatResponse()
	resp.MemberId, resp.MemberEpoch = mem.id, mem.epoch
	resp.HeartbeatIntervalMs, resp.TaskOffsetIntervalMs = int32(b.o.heartbeat.Milliseconds()), int32(taskOffsetInterval.Milliseconds())
	resp.AcceptableRecoveryLag = acceptableRecoveryLag

	var had tasks
	var endpoint *wire.StreamsGroupMemberMetadataValueEndpoint
	if b.old != nil {
		had, endpoint = b.old.assigned, b.old.about.UserEndpoint
	}
	moved := !mem.assigned.equal(had)
	// Kafka 4.4 lists the tasks only when they change in this heartbeat. If that response is
	// lost, the member never learns of them. What it says it has gives it away.
	if b.joining() || moved || b.owned != nil && !b.owned.Same(&mem.assigned.Tasks) {
		resp.ActiveTasks, resp.StandbyTasks, resp.WarmupTasks = responseTasks(mem.assigned.Tasks[streams.Active]), responseTasks(mem.assigned.Tasks[streams.Standby]), responseTasks(mem.assigned.Tasks[streams.Warmup])
	}
	now := mem.about.UserEndpoint
	if b.created {
		endpoint = now // nobody has other information
	}
	if (endpoint == nil) != (now == nil) || now != nil && (moved || endpoint.Host != now.Host || endpoint.Port != now.Port) {
		g.endpoints++
	}
	if resp.EndpointInformationEpoch = g.endpoints; g.endpoints != b.q.EndpointInformationEpoch || b.created && now != nil {
		resp.PartitionsByUserEndpoint = g.byEndpoint(r, b.plan)
	}
	if p := b.plan.Problem; p != nil {
		b.add(p.Status, "%s", p.Detail)
	}
	if g.shutdown != "" {
		b.add(streams.ShutdownApplication, "Streams group member %s encountered a fatal error and requested a shutdown for the entire application.", g.shutdown)
	}
	if b.version >= 1 {
		missing := slices.DeleteFunc(slices.Clone(b.o.tags), func(tag string) bool {
			return slices.ContainsFunc(mem.about.ClientTags, func(t wire.StreamsGroupMemberMetadataValueKeyValue) bool { return t.KeyField == tag })
		})
		if len(missing) > 0 {
			b.add(streams.MissingClientTags, "Missing required client tags for rack-aware standby assignment: [%s]. Configure them via 'client.tag.<tagKey>' in your Streams config.", strings.Join(missing, ", "))
		}
		resp.TopologyDescriptionRequired = mem.about.TopologyEpoch == b.top.Epoch && g.descriptions.wanted(r, b.top.Epoch)
	}
	resp.Status = b.status
	return &StreamsHeartbeat{Response: resp, Create: b.plan.Missing}
}

func responseTasks(s streams.Set) []wire.StreamsGroupHeartbeatResponseTaskIds {
	ids := []wire.StreamsGroupHeartbeatResponseTaskIds{}
	for sub, parts := range bySubtopology(s) {
		ids = append(ids, wire.StreamsGroupHeartbeatResponseTaskIds{SubtopologyId: sub, Partitions: parts})
	}
	return ids
}

// byEndpoint lists which partitions the tasks of each endpoint read, so that clients can
// find the instance that has a key (interactive queries).
func (g *streamsGroup) byEndpoint(r *run, plan *streams.Plan) []wire.StreamsGroupHeartbeatResponseEndpointToPartitions {
	list := []wire.StreamsGroupHeartbeatResponseEndpointToPartitions{}
	read := func(sets ...streams.Set) []wire.StreamsGroupHeartbeatResponseTopicPartition {
		parts := make(map[string][]int32)
		for _, set := range sets {
			for _, t := range set.Sorted() {
				s := plan.Subtopology(t.Subtopology)
				if s == nil {
					continue
				}
				for name := range s.Inputs {
					if topic := r.env.Image.Topic(name); topic != nil && int(t.Partition) < len(topic.Partitions) {
						parts[name] = append(parts[name], t.Partition)
					}
				}
			}
		}
		topics := []wire.StreamsGroupHeartbeatResponseTopicPartition{}
		for _, name := range sortedKeys(parts) {
			slices.Sort(parts[name])
			topics = append(topics, wire.StreamsGroupHeartbeatResponseTopicPartition{Topic: name, Partitions: parts[name]})
		}
		return topics
	}
	for _, id := range sortedKeys(g.members) {
		mem := g.members[id]
		if e := mem.about.UserEndpoint; e != nil {
			has := mem.assigned.Tasks
			list = append(list, wire.StreamsGroupHeartbeatResponseEndpointToPartitions{
				UserEndpoint:     wire.StreamsGroupHeartbeatResponseEndpoint{Host: e.Host, Port: e.Port},
				ActivePartitions: read(has[streams.Active]), StandbyPartitions: read(has[streams.Standby], has[streams.Warmup]),
			})
		}
	}
	return list
}

// leaveStreams removes a member, or notes that a static one is about to come back.
func (r *run) leaveStreams(q *wire.StreamsGroupHeartbeatRequest) (*StreamsHeartbeat, error) {
	g := find[*streamsGroup](r.m, q.GroupId)
	if g == nil {
		return nil, code.Errorf(code.GroupIdNotFound, "Group %s not found.", q.GroupId)
	}
	mem := g.members[q.MemberId]
	if q.InstanceId != nil {
		switch static := g.instances[*q.InstanceId]; {
		case static == nil:
			return nil, code.Errorf(code.UnknownMemberId, "Instance id %s is unknown.", *q.InstanceId)
		case static != mem:
			return nil, code.Errorf(code.FencedInstanceId, "Static member %s with instance id %s was fenced by member %s.", q.MemberId, *q.InstanceId, static.id)
		}
	}
	if mem == nil {
		return nil, code.Errorf(code.UnknownMemberId, "Member %s is not a member of group %s.", q.MemberId, q.GroupId)
	}
	if q.ShutdownApplication && g.shutdown == "" {
		g.shutdown = mem.id
	}
	if q.MemberEpoch == leaveStaticEpoch {
		next := *mem
		next.epoch, next.revoking, next.assigned = leaveStaticEpoch, tasks{}, tasks{}
		for role, set := range mem.assigned.Tasks {
			for t := range set {
				next.assigned.Add(streams.Role(role), t, 0)
			}
		}
		g.writeCurrent(r, &next)
	} else {
		g.expire(r, mem, "")
	}
	resp := wire.NewStreamsGroupHeartbeatResponse()
	resp.MemberId, resp.MemberEpoch, resp.Status = q.MemberId, q.MemberEpoch, []wire.StreamsGroupHeartbeatResponseStatus{}
	return &StreamsHeartbeat{Response: resp}, nil
}
