package group

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// While a group moves from the classic protocol to the consumer protocol or back, it has
// members of both. It is a consumer group then, and serves the old ones with the classic
// APIs: a member's epoch is its generation, and it rejoins for every step that others
// make with a heartbeat. When all members use the classic protocol again, the group does
// too.

// upgrade converts a classic group with members. joined says that the consumer that asks
// for it is one of them. There are no records if there is an error.
func (r *run) upgrade(old *classic, joined bool) (*consumerGroup, error) {
	limit := r.m.o.MaxConsumers
	reason := ""
	switch {
	case !r.m.o.Upgrade:
		reason = "group.consumer.migration.policy does not allow it"
	case old.protocolType != consumerProtocol:
		reason = "its members are not consumers"
	case len(old.members) > limit:
		reason = fmt.Sprintf("group.consumer.max.size allows only %d members", limit)
	case len(old.members) == limit && !joined:
		return nil, code.Errorf(code.GroupMaxSizeReached, "group %s already has %d members; group.consumer.max.size allows no more", old.id, limit)
	}
	members := make([]*consumerMember, len(old.members))
	for i := range old.members {
		var err error
		if members[i], err = old.asConsumer(r, old.members[i]); err != nil && reason == "" {
			reason = err.Error()
		}
	}
	if reason != "" {
		return nil, code.Errorf(code.GroupIdNotFound, "group %s uses the classic protocol and cannot change to the consumer protocol: %s", old.id, reason)
	}

	r.because(old.id, "the group moves to the consumer protocol")
	for _, mem := range old.members { // they have to rejoin
		r.answerJoin(old, mem, joinError(mem.id, code.RebalanceInProgress))
		r.answerSync(mem, syncError(code.RebalanceInProgress))
	}
	old.delete(r)
	g, err := open(r.m, old.id, newConsumerGroup)
	if err != nil {
		return nil, err
	}
	for _, mem := range members {
		g.writeAbout(r, mem)
	}
	r.write(groupKeyOf(keyConsumerGroup, g.id), g.groupValue(old.generation, g.topicsHash(r)))
	for _, mem := range members {
		g.writeTarget(r, mem)
	}
	g.writeTargetEpoch(r, 0)
	for _, mem := range members {
		g.writeCurrent(r, mem)
		g.keepAlive(r, g.members[mem.id])
	}
	return g, nil
}

// asConsumer returns a member of a classic group as a member of a consumer group.
func (g *classic) asConsumer(r *run, mem *member) (*consumerMember, error) {
	subscription, assignment := wire.NewConsumerProtocolSubscription(), wire.NewConsumerProtocolAssignment()
	name := g.vote()
	if g.protocol != nil {
		name = *g.protocol
	}
	about := noAbout()
	about.InstanceId, about.ClientId, about.ClientHost, about.RebalanceTimeoutMs = mem.instance, mem.client.ID, mem.client.Host, mem.rebalanceTimeout
	about.ClassicMemberMetadata = &wire.ConsumerGroupMemberMetadataValueClassicMemberMetadata{SessionTimeoutMs: mem.sessionTimeout}
	for _, p := range mem.protocols {
		about.ClassicMemberMetadata.SupportedProtocols = append(about.ClassicMemberMetadata.SupportedProtocols, wire.ConsumerGroupMemberMetadataValueClassicProtocol{Name: p.name, Metadata: p.metadata})
		if p.name == name {
			if _, err := parseEmbedded(p.metadata, subscription); err != nil {
				return nil, fmt.Errorf("the subscription of member %s cannot be read", mem.id)
			}
		}
	}
	subscribe(about, subscription)
	next := &consumerMember{id: mem.id, about: *about, epoch: g.generation, previous: g.generation}
	if len(mem.assignment) > 0 {
		if _, err := parseEmbedded(mem.assignment, assignment); err != nil {
			return nil, fmt.Errorf("the assignment of member %s cannot be read", mem.id)
		}
		if len(assignment.UserData) > 0 {
			return nil, fmt.Errorf("its assignor keeps data of its own in assignments, which would be lost; switch to an assignor of Kafka first")
		}
		for _, t := range assignment.AssignedPartitions {
			if of := r.env.Image.Topic(t.Topic); of != nil {
				next.target = append(next.target, topicPartitions{topic: of.ID, index: slices.Clone(t.Partitions)})
			}
		}
		next.target = next.target.sorted()
		next.assigned = next.target.since(g.generation)
	}
	return next, nil
}

// subscribe takes over the subscription of a classic member.
func subscribe(about *wire.ConsumerGroupMemberMetadataValue, s *wire.ConsumerProtocolSubscription) {
	about.SubscribedTopicNames, about.SubscribedTopicRegex = slices.Sorted(slices.Values(s.Topics)), new(string)
	about.SubscribedTopicNames = slices.Compact(about.SubscribedTopicNames)
	if about.SubscribedTopicNames == nil {
		about.SubscribedTopicNames = []string{}
	}
	if s.RackId != nil && *s.RackId != "" {
		about.RackId = s.RackId
	}
}

// parseEmbedded decodes what consumers tell each other in the classic protocol, and
// returns its version. Newer versions only add fields.
func parseEmbedded(b []byte, v wire.Message) (version int16, err error) {
	if len(b) < 2 {
		return 0, fmt.Errorf("%d bytes are too short for a version", len(b))
	}
	version = int16(binary.BigEndian.Uint16(b))
	if version < 0 {
		return 0, fmt.Errorf("version %d is invalid", version)
	}
	_, newest := v.Versions()
	d := wire.NewDecoder(b[2:])
	v.Decode(&d, min(version, newest))
	return version, d.Err()
}

// embedAssignment is the reverse for an assignment. Topics that no longer exist are left
// out.
func embedAssignment(r *run, p partitions, version int16) []byte {
	v := wire.NewConsumerProtocolAssignment()
	v.AssignedPartitions = []wire.ConsumerProtocolAssignmentTopicPartition{}
	for _, t := range p {
		if of := r.env.Image.TopicByID(t.topic); of != nil {
			v.AssignedPartitions = append(v.AssignedPartitions, wire.ConsumerProtocolAssignmentTopicPartition{Topic: of.Name, Partitions: t.index})
		}
	}
	_, newest := v.Versions()
	version = min(version, newest)
	return v.Append(binary.BigEndian.AppendUint16(nil, uint16(version)), version)
}

// downgrade converts the group to the classic protocol if only members of that are left
// without leaving. They have to rejoin, as the others' partitions are free.
func (g *consumerGroup) downgrade(r *run, leaving []*consumerMember) bool {
	left := len(g.members) - len(leaving)
	if !r.m.o.Downgrade || left == 0 || left > r.m.o.MaxSize {
		return false
	}
	for _, mem := range g.members {
		if mem.about.ClassicMemberMetadata == nil && !slices.Contains(leaving, mem) {
			return false
		}
	}
	var members []*member
	for _, id := range sortedKeys(g.members) {
		if mem := g.members[id]; !slices.Contains(leaving, mem) {
			members = append(members, asClassic(r, mem))
		}
	}
	epoch := g.epoch
	r.because(g.id, "the group moves back to the classic protocol")
	g.delete(r)
	c := find[*classic](r.m, g.id)
	if c == nil {
		c = r.m.create(g.id)
	}
	c.generation, c.protocolType = epoch, consumerProtocol
	for _, mem := range members {
		r.m.add(c, mem)
		r.m.keepAlive(mem, r.env.Now)
	}
	chosen := c.vote()
	c.protocol = &chosen
	r.m.setState(c, Stable, r.nowMs())
	c.learnTopics()
	r.store(c)
	r.prepareRebalance(c)
	return true
}

// asClassic returns a member of a consumer group that uses the classic protocol as a
// member of a classic group.
func asClassic(r *run, mem *consumerMember) *member {
	c := &member{
		id: mem.id, instance: mem.about.InstanceId, client: Client{ID: mem.about.ClientId, Host: mem.about.ClientHost},
		rebalanceTimeout: mem.about.RebalanceTimeoutMs, sessionTimeout: mem.about.ClassicMemberMetadata.SessionTimeoutMs,
		assignment: embedAssignment(r, mem.target, embeddedVersion(mem)),
	}
	for _, p := range mem.about.ClassicMemberMetadata.SupportedProtocols {
		c.protocols = append(c.protocols, protocol{p.Name, p.Metadata})
	}
	return c
}

// embeddedVersion returns the version in which a classic member wrote its subscription.
func embeddedVersion(mem *consumerMember) int16 {
	version, err := parseEmbedded(mem.about.ClassicMemberMetadata.SupportedProtocols[0].Metadata, wire.NewConsumerProtocolSubscription())
	if err != nil {
		return 0
	}
	return version
}

// join handles the JoinGroup of a consumer that uses the classic protocol. It is answered
// immediately: the broker has an assignment for the member, or makes one.
func (g *consumerGroup) join(r *run, q *joinRequest) {
	refuse := func(c code.Error) { r.reply(joinError(q.memberID, c)) }
	holder := (*consumerMember)(nil)
	if q.instance != nil {
		holder = g.instances[*q.instance]
	}
	subscription := wire.NewConsumerProtocolSubscription()
	switch known := g.members[q.memberID] != nil || holder != nil; {
	case !r.m.o.Upgrade && !r.m.o.Downgrade, !g.supports(q):
		refuse(code.InconsistentGroupProtocol)
		return
	case !known && len(g.members) >= r.m.o.MaxConsumers:
		refuse(code.GroupMaxSizeReached)
		return
	case q.memberID != "" && q.instance != nil && holder == nil:
		refuse(code.UnknownMemberId)
		return
	case q.memberID != "" && holder != nil && holder.id != q.memberID:
		refuse(code.FencedInstanceId)
		return
	}
	if _, err := parseEmbedded(q.protocols[0].metadata, subscription); err != nil {
		refuse(code.InconsistentGroupProtocol)
		return
	}
	if q.memberID == "" {
		q.memberID = newUUID(r.env.Rand)
		if q.instance == nil && q.version >= joinNeedsMemberID {
			refuse(code.MemberIdRequired)
			return
		}
		if holder != nil {
			g.replace(r, holder, q.memberID)
		}
	}
	mem := g.members[q.memberID]
	about := noAbout()
	if mem != nil {
		*about = mem.about
	}
	about.ClientId, about.ClientHost, about.RebalanceTimeoutMs = q.client.ID, q.client.Host, q.rebalanceTimeout
	if q.instance != nil {
		about.InstanceId = q.instance
	}
	subscribe(about, subscription)
	about.ClassicMemberMetadata = &wire.ConsumerGroupMemberMetadataValueClassicMemberMetadata{SessionTimeoutMs: q.sessionTimeout}
	for _, p := range q.protocols {
		about.ClassicMemberMetadata.SupportedProtocols = append(about.ClassicMemberMetadata.SupportedProtocols, wire.ConsumerGroupMemberMetadataValueClassicProtocol{Name: p.name, Metadata: p.metadata})
	}
	mem, changed := g.update(r, q.memberID, about, nil)
	var has partitions
	for _, t := range subscription.OwnedPartitions {
		if of := r.env.Image.Topic(t.Topic); of != nil {
			has = append(has, topicPartitions{topic: of.ID, index: slices.Clone(t.Partitions)})
		}
	}
	g.reconcile(r, mem, changed, has.sorted(), true)
	if holder != nil && g.downgrade(r, nil) {
		// A static member took the place of the last one with the new protocol, and joins the rebalance that this has begun.
		r.joinExisting(find[*classic](r.m, g.id), q)
		return
	}
	g.keepAlive(r, mem)
	r.m.deadlines.Set(&mem.rebalance, r.env.Now.Add(milliseconds(q.rebalanceTimeout))) // until it has fetched its assignment
	protocolType := consumerProtocol
	r.reply(&wire.JoinGroupResponse{
		GenerationId: mem.epoch, ProtocolType: &protocolType, ProtocolName: &q.protocols[0].name, MemberId: mem.id,
		Members: []wire.JoinGroupResponseJoinGroupResponseMember{},
	})
}

// supports reports whether a consumer with these protocols may join: there has to be one
// that all classic members have in common.
func (g *consumerGroup) supports(q *joinRequest) bool {
	if q.protocolType != consumerProtocol || len(q.protocols) == 0 {
		return false
	}
	return slices.ContainsFunc(q.protocols, func(p protocol) bool {
		for _, mem := range g.members {
			c := mem.about.ClassicMemberMetadata
			if c != nil && !slices.ContainsFunc(c.SupportedProtocols, func(o wire.ConsumerGroupMemberMetadataValueClassicProtocol) bool { return o.Name == p.name }) {
				return false
			}
		}
		return true
	})
}

// classicMember returns the member that a SyncGroup or Heartbeat is from.
func (g *consumerGroup) classicMember(id string, instance *string, generation int32) (*consumerMember, code.Error) {
	mem := g.members[id]
	if instance != nil {
		switch holder := g.instances[*instance]; {
		case holder == nil:
			return nil, code.UnknownMemberId
		case holder != mem:
			return nil, code.FencedInstanceId
		}
	}
	switch {
	case mem == nil || mem.about.ClassicMemberMetadata == nil:
		return nil, code.UnknownMemberId
	case generation != mem.epoch:
		return nil, code.IllegalGeneration
	}
	return mem, code.None
}

// sync handles a SyncGroup.
func (g *consumerGroup) sync(r *run, q *syncRequest) {
	mem, c := g.classicMember(q.memberID, q.instance, q.generation)
	if c != code.None {
		r.reply(syncError(c))
		return
	}
	name := mem.about.ClassicMemberMetadata.SupportedProtocols[0].Name
	switch {
	case q.protocolType != nil && *q.protocolType != consumerProtocol, q.protocolName != nil && *q.protocolName != name:
		r.reply(syncError(code.InconsistentGroupProtocol))
	case g.targetEpoch > mem.epoch && mem.state != unrevoked:
		g.awaitJoin(r, mem)
		r.reply(syncError(code.RebalanceInProgress))
	default:
		r.m.deadlines.Stop(&mem.rebalance)
		g.keepAlive(r, mem)
		protocolType := consumerProtocol
		r.reply(&wire.SyncGroupResponse{ProtocolType: &protocolType, ProtocolName: &name, Assignment: embedAssignment(r, mem.assigned, embeddedVersion(mem))})
	}
}

// heartbeat handles a Heartbeat. It writes no records.
func (g *consumerGroup) heartbeat(r *run, id string, instance *string, generation int32) code.Error {
	mem, c := g.classicMember(id, instance, generation)
	if c != code.None {
		return c
	}
	g.keepAlive(r, mem)
	if g.outdated(r) && !g.reassign.IsSet() {
		r.m.deadlines.Set(&g.reassign, r.env.Now)
	}
	if mem.epoch < g.targetEpoch || mem.state == unrevoked || mem.state == unreleased && !g.waits(mem) {
		g.awaitJoin(r, mem)
		return code.RebalanceInProgress
	}
	return code.None
}

// waits reports whether a member waits for partitions that others still have.
func (g *consumerGroup) waits(mem *consumerMember) bool {
	for at := range mem.target.all() {
		if _, has := mem.assigned.of(at.topic).has(at.index); !has && g.owners[at] != nil {
			return true
		}
	}
	return false
}

// awaitJoin gives a member that was asked to rejoin the time to do so.
func (g *consumerGroup) awaitJoin(r *run, mem *consumerMember) {
	if !mem.rebalance.IsSet() {
		r.m.deadlines.Set(&mem.rebalance, r.env.Now.Add(milliseconds(mem.about.RebalanceTimeoutMs)))
	}
}

// leave handles a LeaveGroup, which can also remove members that use the consumer
// protocol.
func (g *consumerGroup) leave(r *run, members []wire.LeaveGroupResponseMemberResponse) {
	var leaving []*consumerMember
	for i := range members {
		q := &members[i]
		mem := g.members[q.MemberId]
		if q.GroupInstanceId != nil {
			if mem = g.instances[*q.GroupInstanceId]; mem != nil && q.MemberId != "" && q.MemberId != mem.id {
				q.ErrorCode = int16(code.FencedInstanceId)
				continue
			}
		}
		if mem == nil {
			q.ErrorCode = int16(code.UnknownMemberId)
		} else if !slices.Contains(leaving, mem) {
			leaving = append(leaving, mem)
		}
	}
	for _, mem := range leaving {
		r.because(g.id, "%s has left", mem.id)
	}
	g.part(r, leaving...)
}
