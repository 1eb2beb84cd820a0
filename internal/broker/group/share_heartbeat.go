package group

import (
	"slices"
	"time"

	"github.com/klamm/klamm/internal/broker/machine"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

const (
	// assignmentWait is how long a member waits at most for its first partitions, while their state is being initialized. Apache
	// Kafka tells it to come back after the heartbeat interval, usually 5 seconds.
	assignmentWait = 2 * time.Second
	// initializeRetry is how long to wait after the share coordinator could not initialize partitions.
	initializeRetry = 5 * time.Second
)

// waitingMember is a member whose heartbeat is answered later.
type waitingMember struct {
	ticket machine.Ticket
	id     string
}

// ShareHeartbeat returns the decision on a ShareGroupHeartbeat. The reply is a *wire.ShareGroupHeartbeatResponse. It comes
// later if the state of the member's partitions has to be initialized first.
func ShareHeartbeat(req *wire.ShareGroupHeartbeatRequest, client Client) Decision {
	q := &wire.ShareGroupHeartbeatRequest{GroupId: owned(req.GroupId), MemberId: owned(req.MemberId), MemberEpoch: req.MemberEpoch, RackId: ownedPtr(req.RackId)}
	if req.SubscribedTopicNames != nil {
		q.SubscribedTopicNames = make([]string, len(req.SubscribedTopicNames))
		for i, name := range req.SubscribedTopicNames {
			q.SubscribedTopicNames[i] = owned(name)
		}
		slices.Sort(q.SubscribedTopicNames)
		q.SubscribedTopicNames = slices.Compact(q.SubscribedTopicNames)
	}
	return decide(func(r *run) {
		err := checkShareHeartbeat(q)
		if err == nil && q.MemberEpoch == leaveEpoch {
			err = r.leaveShare(q)
		} else if err == nil {
			err = r.shareHeartbeat(q, client)
		}
		if err != nil {
			r.reply(ShareHeartbeatError(err))
		}
	})
}

// ShareHeartbeatError returns the response to a heartbeat that failed.
func ShareHeartbeatError(err error) *wire.ShareGroupHeartbeatResponse {
	a := wire.NewShareGroupHeartbeatResponse()
	a.ErrorCode, a.ErrorMessage = int16(code.Of(err)), code.Message(err)
	return a
}

func checkShareHeartbeat(q *wire.ShareGroupHeartbeatRequest) error {
	invalid := func(reason string) error { return code.Errorf(code.InvalidRequest, "%s", reason) }
	switch {
	case q.MemberId == "":
		return invalid("MemberId can't be empty.")
	case q.GroupId == "":
		return invalid("GroupId can't be empty.")
	case q.RackId != nil && *q.RackId == "":
		return invalid("RackId can't be empty.")
	case q.MemberEpoch == joinEpoch && len(q.SubscribedTopicNames) == 0:
		return invalid("SubscribedTopicNames must be set in first request.")
	case q.MemberEpoch < leaveEpoch:
		return invalid("MemberEpoch is invalid.")
	}
	return nil
}

// shareGroupOf returns a share group that exists.
func (r *run) shareGroupOf(id string) (*shareGroup, error) {
	switch g := r.m.groups[id].(type) {
	case *shareGroup:
		return g, nil
	case nil:
		return nil, code.Errorf(code.GroupIdNotFound, "Share group %s not found.", id)
	}
	return nil, code.Errorf(code.GroupIdNotFound, "Group %s is not a share group.", id)
}

func (r *run) leaveShare(q *wire.ShareGroupHeartbeatRequest) error {
	g, err := r.shareGroupOf(q.GroupId)
	if err != nil {
		return err
	}
	if g.members[q.MemberId] == nil {
		return code.Errorf(code.UnknownMemberId, "Member %s is not a member of group %s.", q.MemberId, q.GroupId)
	}
	r.because(g.id, "%s has left", q.MemberId)
	g.remove(r, q.MemberId)
	a := wire.NewShareGroupHeartbeatResponse()
	a.MemberId, a.MemberEpoch = &q.MemberId, leaveEpoch
	r.reply(a)
	return nil
}

func (r *run) shareHeartbeat(q *wire.ShareGroupHeartbeatRequest, client Client) error {
	g, err := r.shareGroupOf(q.GroupId)
	joins := q.MemberEpoch == joinEpoch
	if joins && r.m.groups[q.GroupId] == nil {
		g, err = open(r.m, q.GroupId, newShareGroup)
	}
	if err != nil {
		return err
	}
	mem := g.members[q.MemberId]
	switch {
	case mem == nil && len(g.members) >= r.m.o.MaxShareSize:
		return code.Errorf(code.GroupMaxSizeReached, "The share group has reached its maximum capacity of %d members.", r.m.o.MaxShareSize)
	case mem == nil && !joins:
		return code.Errorf(code.UnknownMemberId, "Member %s is not a member of group %s.", q.MemberId, q.GroupId)
	case mem == nil:
		mem = &shareMember{id: q.MemberId, epoch: leaveEpoch, previous: leaveEpoch}
	default:
		if err := g.checkEpoch(mem, q.MemberEpoch, true); err != nil {
			return err
		}
	}
	next := *mem
	next.about.ClientId, next.about.ClientHost = client.ID, client.Host
	if q.RackId != nil {
		next.about.RackId = q.RackId
	}
	if q.SubscribedTopicNames != nil {
		next.about.SubscribedTopicNames = q.SubscribedTopicNames
	}
	subscribed := !slices.Equal(next.about.SubscribedTopicNames, mem.about.SubscribedTopicNames)
	if subscribed || mem.has&hasAbout == 0 || !sameShareMember(&next.about, &mem.about) {
		g.writeAbout(r, &next)
		mem = g.members[q.MemberId]
	}
	had := mem.assigned
	g.advance(r, mem, subscribed)
	g.keepAlive(r, mem)
	if g.checked != r.env.Image {
		g.initialize(r)
	}
	if g.asking && len(mem.assigned) == 0 && joins && r.env.Ticket != 0 {
		if g.waiting = append(g.waiting, waitingMember{r.env.Ticket, mem.id}); !g.late.IsSet() {
			r.m.deadlines.Set(&g.late, r.env.Now.Add(assignmentWait))
		}
		return nil
	}
	r.reply(g.heartbeatResponse(r, mem, joins || q.SubscribedTopicNames != nil || !had.equal(mem.assigned)))
	return nil
}

func sameShareMember(a, b *wire.ShareGroupMemberMetadataValue) bool {
	return a.ClientId == b.ClientId && a.ClientHost == b.ClientHost && (a.RackId == nil) == (b.RackId == nil) && (a.RackId == nil || *a.RackId == *b.RackId)
}

// heartbeatResponse returns the response to a member. assigned says that it has to contain its assignment.
func (g *shareGroup) heartbeatResponse(r *run, mem *shareMember, assigned bool) *wire.ShareGroupHeartbeatResponse {
	a := wire.NewShareGroupHeartbeatResponse()
	id := mem.id
	a.MemberId, a.MemberEpoch, a.HeartbeatIntervalMs = &id, mem.epoch, int32(r.timeouts(g).heartbeat.Milliseconds())
	if assigned {
		a.Assignment = &wire.ShareGroupHeartbeatResponseAssignment{TopicPartitions: make([]wire.ShareGroupHeartbeatResponseTopicPartitions, len(mem.assigned))}
		for i, t := range mem.assigned {
			a.Assignment.TopicPartitions[i] = wire.ShareGroupHeartbeatResponseTopicPartitions{TopicId: t.topic, Partitions: t.index}
		}
	}
	return a
}

// advance starts the next epoch if something has changed, makes the target assignment if it is time to, and gives the
// member its part. Nobody has to give up a partition first.
func (g *shareGroup) advance(r *run, mem *shareMember, subscribed bool) {
	cause := ""
	switch {
	case subscribed && mem.has&hasCurrent == 0:
		cause = mem.id + " has joined"
	case subscribed:
		cause = mem.id + " subscribes to other topics"
	case g.outdated(r):
		cause = "the topics have changed"
	case g.epoch <= g.targetEpoch && g.checked != r.env.Image && g.unassigned(r):
		cause = "there are more partitions"
	}
	if cause != "" {
		r.because(g.id, "%s", cause)
		g.bump(r)
		r.m.stats.Rebalances[Share]++
	}
	if g.epoch > g.targetEpoch && (!g.assignedAny() || g.assignmentDue(r, r.timeouts(g).assignment)) {
		g.retarget(r, g.assign(r))
	}
	if mem.has&hasCurrent != 0 && mem.epoch == g.targetEpoch && !subscribed {
		return
	}
	next := *mem
	next.state, next.assigned = settled, nil
	topics := g.topicIDs(r, mem)
	for _, t := range mem.target {
		if slices.Contains(topics, t.topic) {
			next.assigned = append(next.assigned, t)
		}
	}
	if next.epoch != g.targetEpoch {
		next.epoch, next.previous = g.targetEpoch, max(mem.epoch, joinEpoch)
	}
	g.writeCurrent(r, &next)
}

// assignedAny reports whether there is anything that another assignment could take away.
func (g *shareGroup) assignedAny() bool {
	for _, mem := range g.members {
		if len(mem.target) > 0 {
			return true
		}
	}
	return false
}

// topicIDs returns the ids of the topics that a member subscribes to, sorted. Those that do not exist have none.
func (g *shareGroup) topicIDs(r *run, mem *shareMember) (ids []wire.UUID) {
	for _, name := range mem.about.SubscribedTopicNames {
		if t := r.env.Image.Topic(name); t != nil {
			ids = append(ids, t.ID)
		}
	}
	slices.SortFunc(ids, func(a, b wire.UUID) int { return slices.Compare(a[:], b[:]) })
	return ids
}

// assign returns a new target assignment.
func (g *shareGroup) assign(r *run) map[string]partitions {
	topics := make(map[string][]wire.UUID, len(g.members))
	for id, mem := range g.members {
		topics[id] = g.topicIDs(r, mem)
	}

	targets := shareOut(topics, g.initialized.partitions(), func(id string) partitions { return g.members[id].target })
	g.addCommonPartitions(r, targets)
	return targets
}

// unassigned reports whether partitions were initialized that nobody has yet.
func (g *shareGroup) unassigned(r *run) bool {
	if len(g.initialized) == 0 {
		return false
	}
	if g.lacksCommonPartitions(r) {
		return true
	}
	assigned := make(map[topicPartition]struct{})
	for _, mem := range g.members {
		for at := range mem.target.all() {
			assigned[at] = struct{}{}
		}
	}
	subscribed := g.topicNames()
	for _, t := range g.initialized {
		topic := r.env.Image.TopicByID(t.TopicId)
		if topic == nil {
			continue
		}
		if _, ok := subscribed[topic.Name]; !ok {
			continue
		}
		for _, index := range t.Partitions {
			if _, ok := assigned[topicPartition{t.TopicId, index}]; !ok {
				return true
			}
		}
	}
	return false
}

// missing returns the partitions of subscribed topics that have no state yet.
func (g *shareGroup) missing(r *run) (list sharedTopics) {
	for name := range g.topicNames() {
		t := r.env.Image.Topic(name)
		if t == nil {
			continue
		}
		known := g.initialized.of(t.ID)
		if len(known) >= len(t.Partitions) {
			continue
		}
		info := wire.ShareGroupStatePartitionMetadataValueTopicPartitionsInfo{TopicId: t.ID, TopicName: t.Name}
		for index := range int32(len(t.Partitions)) {
			if _, isKnown := slices.BinarySearch(known, index); !isKnown {
				info.Partitions = append(info.Partitions, index)
			}
		}
		list = append(list, info)
	}
	return list.sorted()
}

// initialize has the state of new partitions initialized.
func (g *shareGroup) initialize(r *run) {
	if g.asking || r.env.Now.Before(g.retry) {
		return
	}
	missing := g.missing(r)
	if len(missing) == 0 {
		if g.epoch == g.targetEpoch && !g.unassigned(r) {
			g.checked = r.env.Image
		}
		return
	}
	v := g.stateValue()
	v.InitializingTopics = g.initializing.with(missing)
	v.DeletingTopics = slices.DeleteFunc(slices.Clone(g.deleting), func(t wire.ShareGroupStatePartitionMetadataValueTopicInfo) bool { return missing.of(t.TopicId) != nil })
	g.writeState(r, v)
	q := &wire.InitializeShareGroupStateRequest{GroupId: g.id}
	for _, t := range missing {
		start := int64(-1) // as share.auto.offset.reset says
		if g.initialized.of(t.TopicId) != nil {
			start = 0 // the topic has grown: miss nothing
		}
		data := wire.InitializeShareGroupStateRequestInitializeStateData{TopicId: t.TopicId}
		for _, index := range t.Partitions {
			data.Partitions = append(data.Partitions, wire.InitializeShareGroupStateRequestPartitionData{Partition: index, StateEpoch: g.epoch, StartOffset: start})
		}
		q.Topics = append(q.Topics, data)
	}
	r.askShares(g, q, func(r *run, response wire.Message) {
		a, _ := response.(*wire.InitializeShareGroupStateResponse)
		if failed := g.takeInitialized(r, missing, a); len(failed) > 0 {
			g.retry = r.env.Now.Add(initializeRetry)
		}
	})
}

// takeInitialized notes which of the partitions that were to be initialized are, and returns the errors of the others.
// response may be nil.
func (g *shareGroup) takeInitialized(r *run, asked sharedTopics, response *wire.InitializeShareGroupStateResponse) map[topicPartition]code.Error {
	failed := make(map[topicPartition]code.Error)
	for at := range asked.partitions().all() {
		failed[at] = code.CoordinatorNotAvailable
	}
	if response != nil {
		for _, t := range response.Results {
			for _, p := range t.Partitions {
				if failed[topicPartition{t.TopicId, p.Partition}] = code.Error(p.ErrorCode); p.ErrorCode == 0 {
					delete(failed, topicPartition{t.TopicId, p.Partition})
				}
			}
		}
	}
	done := slices.Clone(asked)
	for i := range done {
		done[i].Partitions = slices.DeleteFunc(slices.Clone(done[i].Partitions), func(p int32) bool {
			_, bad := failed[topicPartition{done[i].TopicId, p}]
			return bad
		})
	}
	// A topic may have been deleted in the meantime.
	done = slices.DeleteFunc(done, func(t wire.ShareGroupStatePartitionMetadataValueTopicPartitionsInfo) bool {
		return len(t.Partitions) == 0 || r.env.Image.TopicByID(t.TopicId) == nil
	})
	v := g.stateValue()
	v.InitializingTopics, v.InitializedTopics = g.initializing.without(asked), g.initialized.with(done)
	g.writeState(r, v)
	return failed
}

// answerWaiting answers the members that have waited for partitions.
func (g *shareGroup) answerWaiting(r *run) {
	waiting := g.waiting
	g.waiting = nil
	r.m.deadlines.Stop(&g.late)
	for _, w := range waiting {
		mem := g.members[w.id]
		if mem == nil {
			r.out.Reply(w.ticket, ShareHeartbeatError(code.Errorf(code.UnknownMemberId, "Member %s is not a member of group %s.", w.id, g.id)))
			continue
		}
		g.advance(r, mem, false)
		r.out.Reply(w.ticket, g.heartbeatResponse(r, mem, true))
	}
}

// inTurn calls f once no request of the share group is under way. f has to look up the group again.
func (r *run) inTurn(id string, f func(r *run)) {
	g := find[*shareGroup](r.m, id)
	if g == nil || !g.asking {
		f(r)
		return
	}
	ticket := r.env.Ticket
	g.later = append(g.later, func(r *run) {
		r.env.Ticket = ticket
		r.inTurn(id, f) // the group may have been deleted and created again
		r.env.Ticket = 0
	})
}

// askShares makes a request to the share coordinators, which the engine finds. then gets the response, or nil. No other request
// of the group is made in the meantime, so that no answer is about a state that has changed since.
func (r *run) askShares(g *shareGroup, q wire.Message, then func(r *run, response wire.Message)) {
	m := r.m
	g.asking = true
	r.out.Sends = append(r.out.Sends, machine.Send{To: ShareCoordinators, Request: q, Then: func(env machine.Env, response wire.Message, _ error) machine.Output {
		r := run{m: m, env: env}
		g.asking = false
		then(&r, response)
		for !g.asking && len(g.later) > 0 {
			next := g.later[0]
			g.later = g.later[1:]
			next(&r)
		}
		if !g.asking && len(g.members) > 0 {
			g.initialize(&r)
		}
		if !g.asking {
			g.answerWaiting(&r)
		}
		return r.end()
	}})
}

// ShareCoordinators is the receiver of requests about the state of share groups: the brokers that keep it, wherever they are.
const ShareCoordinators = -1

// DescribeShare returns the decision to describe a share group. The reply is a *wire.ShareGroupDescribeResponseDescribedGroup
// without authorized operations.
func DescribeShare(groupID string) Decision {
	id := owned(groupID)
	return read(func(r *run) {
		d := wire.NewShareGroupDescribeResponse()
		d.Groups = make([]wire.ShareGroupDescribeResponseDescribedGroup, 1)
		a := &d.Groups[0]
		a.Default()
		a.GroupId, a.Members = id, []wire.ShareGroupDescribeResponseMember{}
		defer func() { r.reply(a) }()
		g, err := r.shareGroupOf(id)
		if err != nil {
			a.ErrorCode, a.ErrorMessage = int16(code.Of(err)), code.Message(err)
			return
		}
		a.GroupState, a.GroupEpoch, a.AssignmentEpoch, a.AssignorName = g.status().String(), g.epoch, g.targetEpoch, shareAssignor
		for _, id := range sortedKeys(g.members) {
			mem := g.members[id]
			d := wire.ShareGroupDescribeResponseMember{MemberId: mem.id, RackId: mem.about.RackId, MemberEpoch: mem.epoch, ClientId: mem.about.ClientId, ClientHost: mem.about.ClientHost,
				SubscribedTopicNames: mem.about.SubscribedTopicNames, Assignment: wire.ShareGroupDescribeResponseAssignment{TopicPartitions: []wire.ShareGroupDescribeResponseTopicPartitions{}}}
			for _, t := range mem.assigned {
				if topic := r.env.Image.TopicByID(t.topic); topic != nil {
					d.Assignment.TopicPartitions = append(d.Assignment.TopicPartitions, wire.ShareGroupDescribeResponseTopicPartitions{TopicId: t.topic, TopicName: topic.Name, Partitions: t.index})
				}
			}
			a.Members = append(a.Members, d)
		}
	})
}
