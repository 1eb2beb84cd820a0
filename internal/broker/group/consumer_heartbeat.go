package group

import (
	"bytes"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// consumerNeedsMemberID is the version of ConsumerGroupHeartbeat in which the client
// makes the member's id (KIP-1082).
const consumerNeedsMemberID = 1

// consumerHeartbeat is a ConsumerGroupHeartbeat that no longer refers to the request's
// buffer.
type consumerHeartbeat struct {
	group, id        string
	epoch            int32
	instance, rack   *string
	rebalanceTimeout int32    // -1 if it has not changed
	topics           []string // sorted; nil if they have not changed
	regex, assignor  *string
	owned            partitions
	tellsOwned       bool // owned is known
	client           Client
	version          int16
	visible          func(topic string) bool
}

// ConsumerHeartbeat returns the decision on a ConsumerGroupHeartbeat (KIP-848). The reply
// is a *wire.ConsumerGroupHeartbeatResponse. visible reports whether the client may see a
// topic that matches its regular expression. It outlives the call.
func ConsumerHeartbeat(req *wire.ConsumerGroupHeartbeatRequest, version int16, c Client, visible func(topic string) bool) Decision {
	return new(ConsumerBeat).Decision(req, version, c, visible)
}

// ConsumerBeat makes decisions on ConsumerGroupHeartbeats, one after another. If a heartbeat says nothing new, its decision reuses the
// memory of the last one.
type ConsumerBeat struct {
	req      *wire.ConsumerGroupHeartbeatRequest
	version  int16
	client   Client
	visible  func(topic string) bool
	copied   *consumerHeartbeat // nil while the memory of req can be used
	response wire.ConsumerGroupHeartbeatResponse
	decision Decision
}

// Decision is ConsumerHeartbeat for the next request, after the reply to the last one was received and used.
func (b *ConsumerBeat) Decision(req *wire.ConsumerGroupHeartbeatRequest, version int16, c Client, visible func(topic string) bool) Decision {
	if b.decision.Decide == nil {
		b.decision = decide(b.decide)
		b.decision.Keep = b.copy
	}
	b.req, b.version, b.client, b.visible, b.copied = req, version, c, visible, nil
	return b.decision
}

func (b *ConsumerBeat) decide(r *run) {
	if b.copied == nil {
		if b.quiet(r) {
			r.reply(&b.response)
			return
		}
		b.copy()
	}
	resp, err := r.consumerHeartbeat(b.copied)
	if err != nil {
		resp = wire.NewConsumerGroupHeartbeatResponse()
		resp.ErrorCode, resp.ErrorMessage = int16(code.Of(err)), code.Message(err)
	}
	r.reply(resp)
}

// quiet answers a heartbeat that says nothing new, of a member that has nothing to do, in a group where nothing is due. Nearly all
// are like that. It reports false if consumerHeartbeat has to look at it.
func (b *ConsumerBeat) quiet(r *run) bool {
	g := find[*consumerGroup](r.m, b.req.GroupId)
	if g == nil || g.epoch != g.targetEpoch || g.outdated(r) {
		return false
	}
	q, mem := b.req, g.members[b.req.MemberId]
	if mem == nil || q.MemberEpoch != mem.epoch || mem.epoch != g.targetEpoch || mem.state != settled || mem.about.ClassicMemberMetadata != nil ||
		orEmpty(mem.about.SubscribedTopicRegex) != "" || mem.about.ClientId != b.client.ID || mem.about.ClientHost != b.client.Host {
		return false
	}
	if q.RebalanceTimeoutMs != -1 || q.SubscribedTopicNames != nil || q.SubscribedTopicRegex != nil || q.ServerAssignor != nil || q.TopicPartitions != nil ||
		q.InstanceId != nil && g.instances[*q.InstanceId] != mem || q.RackId != nil && (mem.about.RackId == nil || *q.RackId != *mem.about.RackId) {
		return false
	}
	g.keepAlive(r, mem)
	b.response.Default()
	b.response.MemberId, b.response.MemberEpoch, b.response.HeartbeatIntervalMs = &mem.id, mem.epoch, int32(r.timeouts(g).heartbeat.Milliseconds())
	return true
}

// copy copies what consumerHeartbeat needs of the request.
func (b *ConsumerBeat) copy() {
	req := b.req
	q := &consumerHeartbeat{
		group: owned(req.GroupId), id: owned(req.MemberId), epoch: req.MemberEpoch,
		instance: ownedPtr(req.InstanceId), rack: ownedPtr(req.RackId), rebalanceTimeout: req.RebalanceTimeoutMs,
		regex: ownedPtr(req.SubscribedTopicRegex), assignor: ownedPtr(req.ServerAssignor),
		client: Client{ID: owned(b.client.ID), Host: b.client.Host}, version: b.version, visible: b.visible,
	}
	if req.SubscribedTopicNames != nil {
		q.topics = make([]string, len(req.SubscribedTopicNames))
		for i, name := range req.SubscribedTopicNames {
			q.topics[i] = owned(name)
		}
		slices.Sort(q.topics)
		q.topics = slices.Compact(q.topics)
	}
	if req.TopicPartitions != nil {
		q.tellsOwned, q.owned = true, make(partitions, len(req.TopicPartitions))
		for i := range req.TopicPartitions {
			q.owned[i] = topicPartitions{topic: req.TopicPartitions[i].TopicId, index: slices.Clone(req.TopicPartitions[i].Partitions)}
		}
		q.owned = q.owned.sorted()
	}
	b.copied = q
}

// check returns an error for requests that no group accepts.
func (q *consumerHeartbeat) check(o *Options) error {
	invalid := func(format string, args ...any) error { return code.Errorf(code.InvalidRequest, format, args...) }
	blank := func(s *string) bool { return s != nil && strings.TrimSpace(*s) == "" }
	switch {
	case blank(&q.id) && (q.version >= consumerNeedsMemberID || q.epoch > joinEpoch || q.epoch == leaveEpoch):
		return invalid("the member id is empty")
	case blank(&q.group):
		return invalid("the group id is empty")
	case blank(q.instance):
		return invalid("the instance id is empty; leave it out for a dynamic member")
	case blank(q.rack):
		return invalid("the rack id is empty; leave it out if there is none")
	case q.epoch < leaveStaticEpoch:
		return invalid("the member epoch %d is invalid", q.epoch)
	case q.epoch == leaveStaticEpoch && q.instance == nil:
		return invalid("only a member with an instance id can leave for a while (epoch -2)")
	case q.assignor != nil && !slices.Contains(strings.Split(o.Assignors, ","), *q.assignor):
		return code.Errorf(code.UnsupportedAssignor, "the broker has no assignor %q; it has %s", *q.assignor, o.Assignors)
	}
	if q.epoch == joinEpoch {
		switch {
		case q.rebalanceTimeout == -1:
			return invalid("a member that joins has to give its rebalance timeout")
		case !q.tellsOwned || len(q.owned) > 0:
			return invalid("a member that joins cannot own partitions; their list has to be empty")
		case q.topics == nil && q.regex == nil:
			return invalid("a member that joins has to subscribe to topics or to a regular expression")
		}
	}
	if q.regex != nil && *q.regex != "" {
		if _, _, err := config.Pattern(*q.regex); err != nil {
			return code.Errorf(code.InvalidRegularExpression, "%.200q is not a valid regular expression in RE2 syntax: %v", *q.regex, err)
		}
	}
	return nil
}

func (r *run) consumerHeartbeat(q *consumerHeartbeat) (*wire.ConsumerGroupHeartbeatResponse, error) {
	if err := q.check(&r.m.o); err != nil {
		return nil, err
	}
	if q.epoch < 0 {
		return r.consumerLeave(q)
	}
	g, mem, err := r.admit(q)
	if err != nil {
		return nil, err
	}
	var before partitions
	if mem != nil {
		before = mem.assigned
	}
	mem, changed := g.update(r, q.id, q.about(mem), q.visible)
	g.reconcile(r, mem, changed, q.owned, q.tellsOwned)
	g.keepAlive(r, mem)

	resp := wire.NewConsumerGroupHeartbeatResponse()
	resp.MemberId, resp.MemberEpoch, resp.HeartbeatIntervalMs = &mem.id, mem.epoch, int32(r.timeouts(g).heartbeat.Milliseconds())
	full := q.rebalanceTimeout != -1 && (q.topics != nil || q.regex != nil) && q.tellsOwned
	if q.epoch == joinEpoch || full || !before.equal(mem.assigned) {
		resp.Assignment = &wire.ConsumerGroupHeartbeatResponseAssignment{TopicPartitions: make([]wire.ConsumerGroupHeartbeatResponseTopicPartitions, len(mem.assigned))}
		for i, t := range mem.assigned {
			resp.Assignment.TopicPartitions[i] = wire.ConsumerGroupHeartbeatResponseTopicPartitions{TopicId: t.topic, Partitions: t.index}
		}
	}
	return resp, nil
}

// admit returns the group and the member that a heartbeat is from. A member that joins
// may be nil yet, and gets an id if it has none. If the group follows another protocol,
// it is moved to this one first. There are no records if there is an error.
func (r *run) admit(q *consumerHeartbeat) (*consumerGroup, *consumerMember, error) {
	joins := q.epoch == joinEpoch
	g := find[*consumerGroup](r.m, q.group)
	if g == nil {
		if !joins {
			return nil, nil, code.Errorf(code.GroupIdNotFound, "there is no consumer group %s", q.group)
		}
		var err error
		if g, err = r.newConsumerGroup(q); err != nil {
			return nil, nil, err
		}
	}
	if q.id == "" {
		q.id = newUUID(r.env.Rand)
	}
	mem, err := g.memberFor(r, q)
	return g, mem, err
}

// newConsumerGroup gives the id to a consumer group. A group without members makes room
// for it, and one with members of the classic protocol is converted.
func (r *run) newConsumerGroup(q *consumerHeartbeat) (*consumerGroup, error) {
	switch old := r.m.groups[q.group].(type) {
	case nil:
		if err := r.checkNotQueue(q.group, code.GroupIdNotFound); err != nil {
			return nil, err
		}
	case *classic:
		if old.state != Empty {
			known := old.byID[q.id] != nil || q.instance != nil && old.static[*q.instance] != nil
			return r.upgrade(old, known)
		}
		old.delete(r)
	default:
		return nil, code.Errorf(code.GroupIdNotFound, "group %s is a %s group, not a consumer group", q.group, old.kind())
	}
	return open(r.m, q.group, newConsumerGroup)
}

// memberFor returns the member that a heartbeat is from, or nil if it is new.
func (g *consumerGroup) memberFor(r *run, q *consumerHeartbeat) (*consumerMember, error) {
	joins := q.epoch == joinEpoch
	mem := g.members[q.id]
	if q.instance != nil {
		holder := g.instances[*q.instance]
		switch {
		case !joins && holder == nil:
			return nil, code.Errorf(code.UnknownMemberId, "no member of group %s has the instance id %s", g.id, *q.instance)
		case !joins && holder != mem:
			return nil, code.Errorf(code.FencedInstanceId, "instance id %s now belongs to member %s of group %s; two consumers use the same group.instance.id", *q.instance, holder.id, g.id)
		case joins && mem != nil && mem.about.InstanceId != nil && *mem.about.InstanceId != *q.instance:
			return nil, code.Errorf(code.InvalidRequest, "member %s has the instance id %s, which cannot change", mem.id, *mem.about.InstanceId)
		case joins && holder != nil && holder != mem:
			if holder.epoch != leaveStaticEpoch && holder.about.ClassicMemberMetadata == nil {
				return nil, code.Errorf(code.UnreleasedInstanceId, "instance id %s still belongs to member %s of group %s; close that consumer, or wait for its session to expire", *q.instance, holder.id, g.id)
			}
			return g.replace(r, holder, q.id), nil
		case joins && mem != nil && mem.epoch == leaveStaticEpoch:
			return g.replace(r, mem, mem.id), nil // it is back, and starts again with what it had
		}
	}
	switch limit := r.m.o.MaxConsumers; {
	case mem == nil && !joins:
		return nil, code.Errorf(code.UnknownMemberId, "member %s is not in group %s", q.id, g.id)
	case mem == nil && len(g.members) >= limit:
		return nil, code.Errorf(code.GroupMaxSizeReached, "group %s already has %d members; group.consumer.max.size allows no more", g.id, limit)
	case mem == nil:
		return nil, nil
	case mem.state > unreleased && (!q.tellsOwned || len(q.owned) > 0): // a newer release wrote it
		return nil, code.Errorf(code.FencedMemberEpoch, "member %s is in an unknown state; it has to give up all its partitions and rejoin", mem.id)
	}
	return mem, g.checkEpoch(mem, q.epoch, q.tellsOwned && mem.assigned.contain(q.owned))
}

// replace lets a static member go on with another id, and from epoch 0.
func (g *consumerGroup) replace(r *run, old *consumerMember, id string) *consumerMember {
	next := *old
	next.id, next.epoch, next.previous = id, joinEpoch, joinEpoch
	if id != old.id {
		g.expel(r, old.id)
		g.writeAbout(r, &next)
		g.writeTarget(r, &next)
	}
	g.writeCurrent(r, &next)
	return g.members[id]
}

// about returns what the member says about itself now. What a heartbeat leaves out has
// not changed.
func (q *consumerHeartbeat) about(mem *consumerMember) *wire.ConsumerGroupMemberMetadataValue {
	var about *wire.ConsumerGroupMemberMetadataValue
	if mem == nil {
		about = noAbout()
	} else {
		copied := mem.about
		about = &copied
	}
	about.ClientId, about.ClientHost, about.ClassicMemberMetadata = q.client.ID, q.client.Host, nil
	for _, f := range []struct{ field, now **string }{
		{&about.InstanceId, &q.instance}, {&about.RackId, &q.rack}, {&about.SubscribedTopicRegex, &q.regex}, {&about.ServerAssignor, &q.assignor},
	} {
		if *f.now != nil {
			*f.field = *f.now
		}
	}
	if q.rebalanceTimeout != -1 {
		about.RebalanceTimeoutMs = q.rebalanceTimeout
	}
	if q.topics != nil {
		about.SubscribedTopicNames = q.topics
	}
	return about
}

// noAbout is what is known about a member before it has said anything.
func noAbout() *wire.ConsumerGroupMemberMetadataValue {
	return &wire.ConsumerGroupMemberMetadataValue{SubscribedTopicNames: []string{}, SubscribedTopicRegex: new(string), RebalanceTimeoutMs: -1}
}

// update takes over what a member says about itself, starts a new epoch of the group if
// that or the topics have changed, and makes a new target assignment if it is time to. The
// second result reports whether the member subscribes to something else now.
func (g *consumerGroup) update(r *run, id string, about *wire.ConsumerGroupMemberMetadataValue, visible func(string) bool) (*consumerMember, bool) {
	var old wire.ConsumerGroupMemberMetadataValue
	mem, known := g.members[id]
	if known {
		old = mem.about
	}
	names := !slices.Equal(old.SubscribedTopicNames, about.SubscribedTopicNames)
	regex := orEmpty(old.SubscribedTopicRegex) != orEmpty(about.SubscribedTopicRegex)
	assignor := ""
	if orEmpty(old.ServerAssignor) != orEmpty(about.ServerAssignor) {
		assignor = g.assignor(r)
	}
	if !known || names || regex || !sameAbout(&old, about) {
		g.writeAbout(r, &consumerMember{id: id, about: *about})
		mem = g.members[id]
	}
	if regex {
		g.dropRegex(r, orEmpty(old.SubscribedTopicRegex))
	}
	matched := g.resolve(r, orEmpty(about.SubscribedTopicRegex), visible)
	cause := ""
	switch {
	case !known:
		cause = id + " has joined"
	case names || regex:
		cause = id + " subscribes to other topics"
	case matched:
		cause = "other topics match the members' regular expressions"
	case assignor != "" && assignor != g.assignor(r):
		cause = "most members prefer another assignor"
	case g.outdated(r):
		cause = "the topics have changed"
	}
	if cause != "" && (names || regex || known || g.outdated(r)) {
		r.because(g.id, "%s", cause)
		g.bump(r)
		r.m.stats.Rebalances[Consumer]++
	}
	g.assignIfDue(r)
	return mem, names || regex
}

// sameAbout reports whether the two are equal, apart from the subscription.
func sameAbout(a, b *wire.ConsumerGroupMemberMetadataValue) bool {
	return orEmpty(a.InstanceId) == orEmpty(b.InstanceId) && orEmpty(a.RackId) == orEmpty(b.RackId) && a.ClientId == b.ClientId && a.ClientHost == b.ClientHost &&
		a.RebalanceTimeoutMs == b.RebalanceTimeoutMs && orEmpty(a.ServerAssignor) == orEmpty(b.ServerAssignor) && sameClassic(a.ClassicMemberMetadata, b.ClassicMemberMetadata)
}

func sameClassic(a, b *wire.ConsumerGroupMemberMetadataValueClassicMemberMetadata) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.SessionTimeoutMs == b.SessionTimeoutMs && slices.EqualFunc(a.SupportedProtocols, b.SupportedProtocols,
		func(x, y wire.ConsumerGroupMemberMetadataValueClassicProtocol) bool {
			return x.Name == y.Name && bytes.Equal(x.Metadata, y.Metadata)
		})
}

// orEmpty returns a string that may be null.
func orEmpty(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

// consumerLeave removes a member. A static member can also leave for a while.
func (r *run) consumerLeave(q *consumerHeartbeat) (*wire.ConsumerGroupHeartbeatResponse, error) {
	g := find[*consumerGroup](r.m, q.group)
	if g == nil {
		return nil, code.Errorf(code.GroupIdNotFound, "there is no consumer group %s", q.group)
	}
	mem := g.members[q.id]
	if q.instance != nil {
		if holder := g.instances[*q.instance]; holder == nil {
			mem = nil
		} else if holder != mem {
			return nil, code.Errorf(code.FencedInstanceId, "instance id %s now belongs to member %s of group %s", *q.instance, holder.id, g.id)
		}
	}
	if mem == nil {
		return nil, code.Errorf(code.UnknownMemberId, "member %s is not in group %s", q.id, g.id)
	}
	resp := wire.NewConsumerGroupHeartbeatResponse()
	resp.MemberId, resp.MemberEpoch = &mem.id, q.epoch
	if q.epoch == leaveStaticEpoch {
		// Its partitions stay with it until its session expires.
		next := *mem
		next.epoch, next.revoking, next.assigned = leaveStaticEpoch, nil, mem.assigned.since(0)
		g.writeCurrent(r, &next)
		r.m.deadlines.Stop(&mem.rebalance)
		return resp, nil
	}
	r.because(g.id, "%s has left", mem.id)
	g.part(r, mem)
	return resp, nil
}

// expire implements modernType.
func (g *consumerGroup) expire(r *run, mem *consumerMember, _ string) { g.part(r, mem) }

// part ends memberships.
func (g *consumerGroup) part(r *run, leaving ...*consumerMember) {
	if len(leaving) == 0 || g.downgrade(r, leaving) {
		return
	}
	for _, mem := range leaving {
		regex := orEmpty(mem.about.SubscribedTopicRegex)
		g.expel(r, mem.id)
		g.dropRegex(r, regex)
	}
	g.bump(r)
	g.settle(r)
	g.plan(r)
}
