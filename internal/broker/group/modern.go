package group

import (
	"bytes"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/broker/machine"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// modern is what consumer, share and streams groups have in common: the broker computes
// a target assignment for an epoch of the group, and every member moves to it on its own,
// one heartbeat after another. M is what a member says about itself, and A an assignment.
//
// What the records contain is durable, and changes only in Apply: to change a member, write
// a changed copy of it. DESIGN.md explains how to add a type.
type modern[M any, A assignment[A]] struct {
	base
	self modernType[M, A] // the group that embeds this

	// These are durable.
	epoch       int32 // one more when members, subscriptions or topics have changed
	hash        int64 // of the metadata of the subscribed topics in that epoch
	targetEpoch int32 // the epoch that the target assignment was made for
	assignedAt  int64 // when it was made, in ms since 1970; 0 if the next one need not wait
	members     map[string]*modernMember[M, A]
	instances   map[string]*modernMember[M, A] // static members by group.instance.id

	names     map[string]struct{} // of the subscribed topics; nil if they have changed
	topicsAt  int64               // offset of the metadata that topicHash is for
	topicHash int64
	emptiedAt int64 // when its last member left, in ms since 1970; 0 if that was before the shard was loaded
}

// modernMember is a member of such a group.
type modernMember[M any, A assignment[A]] struct {
	id string

	// These are durable. Each part has its own record, and has says which ones exist.
	has                memberRecords
	about              M
	target             A
	epoch, previous    int32 // the epoch that the member has reached, and the one before
	state              memberState
	assigned, revoking A // what it may use, and what it has yet to give up

	session, rebalance deadline
}

type assignment[A any] interface {
	equal(A) bool
	count() int // of partitions or tasks
}

var (
	_ modernType[wire.ConsumerGroupMemberMetadataValue, partitions] = (*consumerGroup)(nil)
	_ modernType[wire.ShareGroupMemberMetadataValue, partitions]    = (*shareGroup)(nil)
	_ modernType[wire.StreamsGroupMemberMetadataValue, tasks]       = (*streamsGroup)(nil)
)

// modernType is what a type of group adds to modern.
type modernType[M any, A assignment[A]] interface {
	anyGroup
	records() recordTypes
	// The values of the records. Nil is not allowed: tombstones are written by modern.
	groupValue(epoch int32, hash int64) wire.Message
	aboutValue(*modernMember[M, A]) wire.Message
	targetValue(*modernMember[M, A]) wire.Message
	currentValue(*modernMember[M, A]) wire.Message
	// instance is the member's group.instance.id, or nil.
	instance(*M) *string
	client(*M) Client
	// topics are the names of the topics that the group's assignment depends on. The result
	// is used until a member says something else about itself; reset names when others change it.
	topics() map[string]struct{}
	// stale is the error for a wrong epoch of the member.
	stale(*modernMember[M, A]) code.Error
	// sessionTimeout is how long the member may be silent.
	sessionTimeout(*run, *modernMember[M, A]) time.Duration
	// expire removes a member that was silent for too long, or that did not give up its
	// partitions in time.
	expire(r *run, mem *modernMember[M, A], why string)
}

// recordTypes are the types of the records that these groups have in common.
type recordTypes struct{ group, member, targetEpoch, target, current uint16 }

// memberRecords is a set of records.
type memberRecords uint8

const (
	hasAbout memberRecords = 1 << iota
	hasTarget
	hasCurrent
)

// memberState says how far a member has got with its target assignment. The values are
// those in the records.
type memberState int8

const (
	settled    memberState = 0 // it has all of the target assignment
	unrevoked  memberState = 1 // it has to give up partitions first
	unreleased memberState = 2 // it waits for partitions that others have to give up
)

// The special member epochs in heartbeats and records.
const (
	joinEpoch        = 0
	leaveEpoch       = -1
	leaveStaticEpoch = -2 // a static member leaves, and is about to come back
)

// init prepares the group that self embeds. Groups begin with epoch 1, as in Kafka 4.4.
func (g *modern[M, A]) init(id string, self modernType[M, A]) {
	g.id, g.self, g.epoch, g.targetEpoch = id, self, 1, 1
	g.members, g.instances = make(map[string]*modernMember[M, A]), make(map[string]*modernMember[M, A])
}

func (g *modern[M, A]) size() int { return len(g.members) }

// status is the state of consumer groups. A type with other states has its own method.
func (g *modern[M, A]) status() State {
	switch {
	case len(g.members) == 0:
		return Empty
	case g.epoch > g.targetEpoch:
		return Assigning
	}
	for _, mem := range g.members {
		if mem.state != settled || mem.epoch != g.targetEpoch {
			return Reconciling
		}
	}
	return Stable
}

func (g *modern[M, A]) loaded(r *run) error {
	for _, id := range sortedKeys(g.members) {
		g.keepAlive(r, g.members[id])
	}
	return nil
}

// keepAlive restarts the member's session timeout.
func (g *modern[M, A]) keepAlive(r *run, mem *modernMember[M, A]) {
	r.m.deadlines.Set(&mem.session, r.env.Now.Add(g.self.sessionTimeout(r, mem)))
}

func (g *modern[M, A]) stop(m *Machine) {
	for _, mem := range g.members {
		m.deadlines.Stop(&mem.session)
		m.deadlines.Stop(&mem.rebalance)
	}
}

// checkEpoch returns an error unless a heartbeat comes from the member as it is now. A
// member may be one epoch behind if it missed the last response. keeps says that it owns
// nothing that was taken away since.
func (g *modern[M, A]) checkEpoch(mem *modernMember[M, A], epoch int32, keeps bool) error {
	if epoch == joinEpoch || epoch == mem.epoch || epoch == mem.previous && epoch < mem.epoch && keeps {
		return nil
	}
	return code.Errorf(code.FencedMemberEpoch, "member %s is in epoch %d, but its heartbeat has epoch %d; the member has to give up all its partitions and rejoin", mem.id, mem.epoch, epoch)
}

// assignmentDue reports whether it is time for another target assignment: the group has
// changed, and the last assignment is at least interval old (KIP-1263). One that is dated in the future
// comes from a clock that was ahead, and would hold up the group until that time.
func (g *modern[M, A]) assignmentDue(r *run, interval time.Duration) bool {
	age := r.nowMs() - g.assignedAt
	return g.epoch > g.targetEpoch && (g.assignedAt == 0 || age < 0 || age >= interval.Milliseconds())
}

// bump starts the next epoch of the group, for which a new target assignment is made.
func (g *modern[M, A]) bump(r *run) {
	hash := g.topicsHash(r)
	r.write(groupKeyOf(g.self.records().group, g.id), g.self.groupValue(g.epoch+1, hash))
}

// outdated reports whether topics have changed since the current epoch began.
func (g *modern[M, A]) outdated(r *run) bool { return g.topicsHash(r) != g.hash }

// topicsHash is the hash of what assignments depend on in the group's topics.
func (g *modern[M, A]) topicsHash(r *run) int64 {
	if offset, _ := r.env.Image.Offset(); g.names == nil || g.topicsAt != offset {
		g.topicsAt, g.topicHash = offset, r.m.hashes.of(r.env.Image, g.topicNames())
	}
	return g.topicHash
}

func (g *modern[M, A]) topicNames() map[string]struct{} {
	if g.names == nil {
		g.names = g.self.topics()
	}
	return g.names
}

// subscribes implements anyGroup.
func (g *modern[M, A]) subscribes(topic string) bool {
	_, ok := g.topicNames()[topic]
	return ok
}

// writeAbout, writeTarget and writeCurrent write a part of next, which is a changed copy
// of a member or a new one.

func (g *modern[M, A]) writeAbout(r *run, next *modernMember[M, A]) {
	r.write(memberKeyOf(g.self.records().member, g.id, next.id), g.self.aboutValue(next))
}

func (g *modern[M, A]) writeTarget(r *run, next *modernMember[M, A]) {
	r.write(memberKeyOf(g.self.records().target, g.id, next.id), g.self.targetValue(next))
}

func (g *modern[M, A]) writeCurrent(r *run, next *modernMember[M, A]) {
	r.write(memberKeyOf(g.self.records().current, g.id, next.id), g.self.currentValue(next))
}

// retarget makes targets the target assignment of the current epoch. Members that are
// missing there get the zero assignment.
func (g *modern[M, A]) retarget(r *run, targets map[string]A) {
	for _, id := range sortedKeys(g.members) {
		next := *g.members[id]
		next.target = targets[id]
		if next.has&hasTarget == 0 || !next.target.equal(g.members[id].target) {
			g.writeTarget(r, &next)
		}
	}
	g.writeTargetEpoch(r, r.nowMs())
}

// writeTargetEpoch says that the target assignment belongs to the current epoch. at is
// when it was made.
func (g *modern[M, A]) writeTargetEpoch(r *run, at int64) {
	r.write(groupKeyOf(g.self.records().targetEpoch, g.id), targetEpochValue(g.epoch, at))
}

// expel writes the tombstones of a member. The caller then calls bump, and settle.
func (g *modern[M, A]) expel(r *run, id string) {
	t := g.self.records()
	for _, kind := range []uint16{t.current, t.target, t.member} { // in the order that Kafka insists on
		r.write(memberKeyOf(kind, g.id, id), nil)
	}
}

// settle is called after the last member has left: nothing has to be assigned, and the
// next member gets its assignment immediately.
func (g *modern[M, A]) settle(r *run) {
	if len(g.members) == 0 {
		g.writeTargetEpoch(r, 0)
		g.emptiedAt = r.nowMs()
	}
}

func (g *modern[M, A]) expired(*run) bool { return len(g.members) == 0 }

// delete implements anyGroup.
func (g *modern[M, A]) delete(r *run) {
	t := g.self.records()
	for _, id := range sortedKeys(g.members) {
		g.expel(r, id)
	}
	r.write(groupKeyOf(t.targetEpoch, g.id), nil)
	r.write(groupKeyOf(t.group, g.id), nil)
}

// snapshot implements anyGroup.
func (g *modern[M, A]) snapshot(emit func(machine.Record)) {
	t := g.self.records()
	put := func(key []byte, v wire.Message) { emit(machine.Record{Key: key, Value: modernValue(v)}) }
	put(groupKeyOf(t.group, g.id), g.self.groupValue(g.epoch, g.hash))
	for _, id := range sortedKeys(g.members) {
		mem := g.members[id]
		if mem.has&hasAbout != 0 {
			put(memberKeyOf(t.member, g.id, id), g.self.aboutValue(mem))
		}
		if mem.has&hasTarget != 0 {
			put(memberKeyOf(t.target, g.id, id), g.self.targetValue(mem))
		}
		if mem.has&hasCurrent != 0 {
			put(memberKeyOf(t.current, g.id, id), g.self.currentValue(mem))
		}
	}
	put(groupKeyOf(t.targetEpoch, g.id), targetEpochValue(g.targetEpoch, g.assignedAt))
}

// The rest is called by Apply.

// applyTargetEpoch takes over a record of type targetEpoch. Its format is the same for
// all types of groups.
func (g *modern[M, A]) applyTargetEpoch(value []byte) error {
	v := &wire.ConsumerGroupTargetAssignmentMetadataValue{}
	if err := parseModern(value, v); err != nil {
		return err
	}
	g.targetEpoch, g.assignedAt = v.AssignmentEpoch, v.AssignmentTimestamp
	return nil
}

// change returns the member whose record which has been read. It is created if necessary.
func (g *modern[M, A]) change(id string, which memberRecords) *modernMember[M, A] {
	mem := g.members[id]
	if mem == nil {
		mem = &modernMember[M, A]{id: strings.Clone(id), previous: leaveEpoch}
		expire := func(why string) func(*run) {
			return func(r *run) {
				r.because(g.id, "%s was removed: %s", mem.id, why)
				g.self.expire(r, mem, why)
			}
		}
		mem.session.Of, mem.rebalance.Of = expire("its session has expired"), expire("it did not give up its partitions in time")
		g.members[mem.id] = mem
	}
	mem.has |= which
	return mem
}

// describe takes over what a member says about itself.
func (g *modern[M, A]) describe(id string, about M) {
	mem := g.change(id, hasAbout)
	if old := g.self.instance(&mem.about); old != nil && g.instances[*old] == mem {
		delete(g.instances, *old)
	}
	mem.about, g.names = about, nil
	if instance := g.self.instance(&mem.about); instance != nil {
		g.instances[*instance] = mem
	}
}

// erase takes over the tombstone of a member's record. A member without records is gone.
func (g *modern[M, A]) erase(m *Machine, id string, which memberRecords) {
	mem := g.members[id]
	if mem == nil {
		return
	}
	var none modernMember[M, A]
	mem.has &^= which
	switch which {
	case hasAbout:
		if instance := g.self.instance(&mem.about); instance != nil && g.instances[*instance] == mem {
			delete(g.instances, *instance)
		}
		mem.about, g.names = none.about, nil
	case hasTarget:
		mem.target = none.target
	case hasCurrent:
		mem.epoch, mem.previous, mem.state, mem.assigned, mem.revoking = leaveEpoch, leaveEpoch, settled, none.assigned, none.revoking
	}
	if mem.has == 0 {
		m.deadlines.Stop(&mem.session)
		m.deadlines.Stop(&mem.rebalance)
		delete(g.members, id)
	}
}

// write is record for the value of a modern group. Nil deletes the key.
func (r *run) write(key []byte, v wire.Message) { r.record(key, modernValue(v)) }

// modernValue encodes the value of a record. The newest version of all is 0.
func modernValue(v wire.Message) []byte {
	if v == nil {
		return nil
	}
	return machine.Value(v, 0)
}

// parseModern decodes the value of such a record into v, which does not alias b. A
// tombstone leaves v as it is.
func parseModern(b []byte, v wire.Message) error {
	if b == nil {
		return nil
	}
	return parseValue(bytes.Clone(b), v, 0)
}

func targetEpochValue(epoch int32, at int64) wire.Message {
	return &wire.ConsumerGroupTargetAssignmentMetadataValue{AssignmentEpoch: epoch, AssignmentTimestamp: at}
}

// groupKeyOf and memberKeyOf return the keys of records of modern groups. All types have
// the same.

func groupKeyOf(kind uint16, group string) []byte {
	return appendKey(kind, &wire.ConsumerGroupMetadataKey{GroupId: group})
}

func memberKeyOf(kind uint16, group, member string) []byte {
	return appendKey(kind, &wire.ConsumerGroupMemberMetadataKey{GroupId: group, MemberId: member})
}

// parseModernKey is the reverse. member is empty if the key has none. The strings alias
// key.
func parseModernKey(key []byte) (group, member string, err error) {
	d := wire.NewDecoder(key[versionPrefixLength:])
	if group = d.Str(); len(d.Rest()) > 0 {
		member = d.Str()
	}
	return group, member, d.Done()
}

// stale implements modernType.
func (g *modern[M, A]) stale(*modernMember[M, A]) code.Error { return code.StaleMemberEpoch }

// committer checks who commits offsets. It returns the member only if that has moved to another epoch while its commit was
// under way: then it may commit what it has had since before the commit's epoch, and has now (KIP-1251).
func (g *modern[M, A]) committer(q *wire.OffsetCommitRequest, version int16, transaction bool) (late *modernMember[M, A], _ code.Error) {
	epoch := q.GenerationIdOrMemberEpoch
	if epoch < 0 && (len(g.members) == 0 || transaction && q.MemberId == "" && q.GroupInstanceId == nil) {
		return nil, code.None
	}
	mem := g.members[q.MemberId]
	if mem == nil {
		return nil, code.UnknownMemberId
	}
	switch stale := g.self.stale(mem); {
	case stale == code.StaleMemberEpoch && version < commitGroupIDNotFound && !transaction:
		return nil, code.UnsupportedVersion // the client could not understand the errors
	case epoch == mem.epoch:
		return nil, code.None
	case epoch > mem.epoch:
		return nil, stale
	}
	return mem, code.None
}

// mayFetch implements anyGroup.
func (g *modern[M, A]) mayFetch(memberID *string, epoch int32) code.Error {
	if memberID == nil && epoch < 0 {
		return code.None
	}
	switch mem := g.members[orEmpty(memberID)]; {
	case mem == nil:
		return code.UnknownMemberId
	case epoch != mem.epoch:
		return g.self.stale(mem)
	}
	return code.None
}
