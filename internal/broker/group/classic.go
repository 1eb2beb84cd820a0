package group

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/broker/machine"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// consumerProtocol is the protocol type whose metadata the broker may look into.
const consumerProtocol = "consumer"

// classic is one group under the classic protocol. A group that only keeps offsets
// has no protocol type.
type classic struct {
	base
	stored []byte // durable: the value of its GroupMetadata record, or nil

	state, previous State
	since           int64 // when it entered the state, in ms since 1970; -1 if the log does not say
	generation      int32
	protocolType    string  // "" until a member joins
	protocol        *string // the chosen one; nil in a generation without members
	leader          string  // "" without members

	members     []*member // in the order they joined
	byID        map[string]*member
	static      map[string]*member        // by group.instance.id (KIP-345)
	pending     map[string]*pendingMember // by id
	lastPending time.Time                 // when the last of them got its id
	supported   map[string]int            // how many members support each protocol
	bytes       int                       // what the members take in the group's record, at least
	joining     int                       // members whose JoinGroup is parked
	unsynced    int                       // members that have not sent SyncGroup in this generation

	// topics are what the members of a consumer group subscribe to. known is false if
	// their metadata cannot be read.
	topics map[string]struct{}
	known  bool

	timer deadline // members had their time to join
	sync  deadline // members had their time to ask for their assignment
	// These belong to the first rebalance: whether a member joined during the current
	// delay, that delay, and by how much it may still be extended.
	grew             bool
	delay, remaining time.Duration
}

// member is one member of a group.
type member struct {
	id               string
	instance         *string // group.instance.id; nil for a dynamic member
	client           Client
	rebalanceTimeout int32 // ms
	sessionTimeout   int32 // ms
	protocols        []protocol
	assignment       []byte

	joining  machine.Ticket // of its parked JoinGroup, or 0
	syncing  machine.Ticket // of its parked SyncGroup, or 0
	unsynced bool           // it has not sent SyncGroup in this generation
	isNew    bool           // it does not know its generation yet, so it cannot send heartbeats
	session  deadline
}

// protocol is an assignor that a member supports, with the member's metadata for it.
type protocol struct {
	name     string
	metadata []byte
}

func newClassic(id string) *classic {
	g := &classic{base: base{id: id}, state: Empty, since: -1}
	g.sync.Of = func(r *run) { r.expireSync(g) }
	return g
}

func (g *classic) kind() Type         { return Classic }
func (g *classic) status() State      { return g.state }
func (g *classic) listedType() string { return g.protocolType }
func (g *classic) size() int          { return len(g.members) }

// loaded makes the group what its last record describes. Its members have one session
// timeout to show that they are alive. If there are more than group.max.size, the group
// rebalances.
func (g *classic) loaded(r *run) error {
	if g.stored == nil {
		return nil
	}
	if err := r.m.revive(g, r.env.Now); err != nil {
		return err
	}
	if len(g.members) > r.m.o.MaxSize {
		r.prepareRebalance(g)
	}
	return nil
}

func (g *classic) snapshot(emit func(machine.Record)) {
	if g.stored != nil {
		emit(machine.Record{Key: groupKey(g.id), Value: g.stored})
	}
}

func (g *classic) expired(*run) bool { return g.state == Empty && len(g.pending) == 0 }
func (g *classic) delete(r *run)     { r.record(groupKey(g.id), nil) }

func (g *classic) stop(m *Machine) {
	for _, mem := range g.members {
		m.deadlines.Stop(&mem.session)
	}
	for _, p := range g.pending {
		m.usePending(p)
	}
	m.deadlines.Stop(&g.timer)
	m.deadlines.Stop(&g.sync)
}

// revive restores the soft state that g.stored describes.
func (m *Machine) revive(g *classic, now time.Time) error {
	v := wire.NewGroupMetadataValue()
	if err := parseValue(g.stored, v, maxGroupValue); err != nil {
		return fmt.Errorf("metadata of group %q: %w", g.id, err)
	}
	g.generation, g.protocolType = v.Generation, v.ProtocolType
	g.protocol = v.Protocol
	name := ""
	if v.Protocol != nil {
		name = *v.Protocol
	}
	for i := range v.Members {
		mm := &v.Members[i]
		if g.byID[mm.MemberId] != nil || mm.GroupInstanceId != nil && g.static[*mm.GroupInstanceId] != nil {
			return fmt.Errorf("metadata of group %q names member %q twice", g.id, mm.MemberId)
		}
		rebalance := mm.RebalanceTimeout
		if rebalance == -1 { // before KIP-62 there was only one timeout
			rebalance = mm.SessionTimeout
		}
		mem := &member{
			id: mm.MemberId, instance: mm.GroupInstanceId,
			client:           Client{ID: mm.ClientId, Host: mm.ClientHost},
			rebalanceTimeout: rebalance, sessionTimeout: mm.SessionTimeout,
			protocols:  []protocol{{name, mm.Subscription}},
			assignment: mm.Assignment,
		}
		m.add(g, mem)
		m.keepAlive(mem, now)
	}
	state := Empty
	if len(g.members) > 0 {
		state = Stable
	}
	m.setState(g, state, v.CurrentStateTimestamp)
	g.leader = ""
	if v.Leader != nil && g.byID[*v.Leader] != nil {
		g.leader = *v.Leader
	} else if len(g.members) > 0 {
		g.leader = g.members[0].id
	}
	g.learnTopics()
	return nil
}

// add makes mem a member.
func (m *Machine) add(g *classic, mem *member) {
	if g.byID == nil {
		g.byID = make(map[string]*member, 1)
		g.supported = make(map[string]int, 1)
	}
	mem.session = deadline{Of: func(r *run) { r.expireSession(g, mem) }}
	g.members = append(g.members, mem)
	g.byID[mem.id] = mem
	if mem.instance != nil {
		if g.static == nil {
			g.static = make(map[string]*member, 1)
		}
		g.static[*mem.instance] = mem
	}
	g.support(mem, 1)
	if g.leader == "" {
		g.leader = mem.id
	}
	if p := g.pending[mem.id]; p != nil {
		m.usePending(p)
	}
}

// remove ends a membership. The member's parked calls must have been answered.
func (m *Machine) remove(g *classic, mem *member) {
	m.deadlines.Stop(&mem.session)
	g.members = slices.Delete(g.members, slices.Index(g.members, mem), slices.Index(g.members, mem)+1)
	delete(g.byID, mem.id)
	if mem.instance != nil && g.static[*mem.instance] == mem {
		delete(g.static, *mem.instance)
	}
	g.support(mem, -1)
	g.synced(mem)
	if g.leader == mem.id {
		g.leader = ""
		if len(g.members) > 0 {
			g.leader = g.members[0].id
		}
	}
}

// keepAlive restarts the member's session timeout.
func (m *Machine) keepAlive(mem *member, now time.Time) {
	m.deadlines.Set(&mem.session, now.Add(milliseconds(mem.sessionTimeout)))
}

func milliseconds(ms int32) time.Duration { return time.Duration(ms) * time.Millisecond }

// support counts mem in, or out if n is -1.
func (g *classic) support(mem *member, n int) {
	g.bytes += n * recordSize(mem.client, mem.protocols)
	for i := range mem.protocols {
		name := mem.protocols[i].name
		if g.supported[name] += n; g.supported[name] == 0 {
			delete(g.supported, name)
		}
	}
}

// recordSize is how many bytes a member takes in its group's record, at least.
func recordSize(c Client, ps []protocol) int {
	const others = 64 // the member id and the timeouts
	most := 0
	for i := range ps {
		most = max(most, len(ps[i].metadata))
	}
	return others + len(c.ID) + len(c.Host) + most
}

// synced notes that mem has sent its SyncGroup.
func (g *classic) synced(mem *member) {
	if mem.unsynced {
		mem.unsynced = false
		g.unsynced--
	}
}

// rebalanceTimeout returns the longest of the members' timeouts.
func (g *classic) rebalanceTimeout() time.Duration {
	var most int32
	for _, mem := range g.members {
		most = max(most, mem.rebalanceTimeout)
	}
	return milliseconds(most)
}

// supports reports whether a member with these protocols may join: all members must
// have one protocol in common.
func (g *classic) supports(protocolType string, ps []protocol) bool {
	if g.state == Empty {
		return protocolType != "" && len(ps) > 0
	}
	return protocolType == g.protocolType && slices.ContainsFunc(ps, func(p protocol) bool {
		return g.supported[p.name] == len(g.members)
	})
}

// vote chooses the protocol of the next generation. Each member votes for the first
// protocol on its list that all members support.
func (g *classic) vote() string {
	votes := make(map[string]int, 1)
	best := ""
	for _, mem := range g.members {
		for i := range mem.protocols {
			if name := mem.protocols[i].name; g.supported[name] == len(g.members) {
				votes[name]++
				if best == "" && votes[best] == 0 || votes[name] > votes[best] {
					best = name
				}
				break
			}
		}
	}
	return best
}

// metadata returns the member's metadata for the chosen protocol.
func (g *classic) metadata(mem *member) []byte {
	if g.protocol != nil {
		for i := range mem.protocols {
			if mem.protocols[i].name == *g.protocol {
				return mem.protocols[i].metadata
			}
		}
	}
	return nil
}

// check returns an error unless the request comes from a member, and from the current
// one of its group.instance.id (KIP-345).
func (g *classic) check(id string, instance *string) code.Error {
	if instance != nil {
		switch mem := g.static[*instance]; {
		case mem == nil:
			return code.UnknownMemberId
		case mem.id != id:
			return code.FencedInstanceId
		}
	}
	if g.byID[id] == nil {
		return code.UnknownMemberId
	}
	return code.None
}

// subscribes reports whether the group reads topic, so that its offsets there are in
// use. If the subscription of a consumer group cannot be read, it may read anything.
func (g *classic) subscribes(topic string) bool {
	if !g.known {
		return g.protocolType == consumerProtocol
	}
	_, ok := g.topics[topic]
	return ok
}

// unused reports whether offsets that the group does not subscribe to can expire. since
// is when they came out of use, in ms since 1970; -1 means when they were committed.
func (g *classic) unused() (since int64, ok bool) {
	switch {
	case g.protocolType == "": // it only keeps offsets
		return -1, true
	case g.state == Empty:
		return g.since, true
	case g.state == Stable && g.protocolType == consumerProtocol && g.known:
		return -1, true
	}
	return 0, false
}

// learnTopics reads what the members subscribe to.
func (g *classic) learnTopics() {
	g.topics, g.known = nil, false
	if g.protocolType != consumerProtocol || g.protocol == nil && len(g.members) > 0 {
		return
	}
	topics := make(map[string]struct{})
	for _, mem := range g.members {
		if !subscription(g.metadata(mem), topics) {
			return
		}
	}
	g.topics, g.known = topics, true
}

// subscription adds the topics in a consumer's metadata to topics, and reports whether
// it could read them. All versions of the metadata start like version 0: a version and
// a list of topics.
func subscription(b []byte, topics map[string]struct{}) bool {
	if len(b) < 6 || int16(binary.BigEndian.Uint16(b)) < 0 {
		return false
	}
	n := int32(binary.BigEndian.Uint32(b[2:]))
	b = b[6:]
	for ; n > 0; n-- {
		if len(b) < 2 {
			return false
		}
		size := int(int16(binary.BigEndian.Uint16(b)))
		if size < 0 || 2+size > len(b) {
			return false
		}
		topics[string(b[2:2+size])] = struct{}{}
		b = b[2+size:]
	}
	return true
}

// store writes the group's record.
func (r *run) store(g *classic) {
	r.record(groupKey(g.id), g.value())
}

func (g *classic) value() []byte {
	v := wire.GroupMetadataValue{
		ProtocolType: g.protocolType, Generation: g.generation, Protocol: g.protocol,
		CurrentStateTimestamp: g.since, Members: make([]wire.GroupMetadataValueMemberMetadata, len(g.members)),
	}
	if g.leader != "" {
		v.Leader = &g.leader
	}
	for i, mem := range g.members {
		v.Members[i] = wire.GroupMetadataValueMemberMetadata{
			MemberId: mem.id, GroupInstanceId: mem.instance, ClientId: mem.client.ID, ClientHost: mem.client.Host,
			RebalanceTimeout: mem.rebalanceTimeout, SessionTimeout: mem.sessionTimeout,
			Subscription: g.metadata(mem), Assignment: mem.assignment,
		}
	}
	return v.Append(binary.BigEndian.AppendUint16(nil, groupValueVersion), groupValueVersion)
}

func sameProtocols(a, b []protocol) bool {
	return slices.EqualFunc(a, b, func(x, y protocol) bool { return x.name == y.name && bytes.Equal(x.metadata, y.metadata) })
}

// owned copies a string out of a request's buffer, which is about to be reused.
func owned(s string) string { return strings.Clone(s) }

func ownedPtr(s *string) *string {
	if s == nil {
		return nil
	}
	c := strings.Clone(*s)
	return &c
}
