package group

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/broker/machine"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// TestConsumersOfBothProtocolsShareAGroup lets random consumers join, leave, change their
// subscription and their protocol, lose responses and fall silent, while topics come and
// go and the coordinator restarts. Nobody uses a partition that another one uses, and
// once they are left in peace, everybody has what the group wants.
func TestConsumersOfBothProtocolsShareAGroup(t *testing.T) {
	seeds := uint64(24)
	if testing.Short() {
		seeds = 8
	}
	quick := 0
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := newWorld(t, seed)
			w.run()
			quick += w.quick
		})
	}
	if quick == 0 {
		t.Error("every heartbeat said something new")
	}
}

// world is one group with its consumers.
type world struct {
	*shard
	r       *rand.Rand
	peers   []*peer
	topics  map[string]wire.UUID
	sizes   map[string]int32
	serial  int
	epoch   int32 // the group's, as it was last
	changes int   // of topics
	quick   int   // heartbeats that said nothing new
}

// peer is a consumer.
type peer struct {
	name     string
	modern   bool
	instance *string
	topics   []string
	regex    string
	assignor *string

	id              string
	epoch           int32 // or generation
	holds           map[topicPartition]bool
	wants           map[topicPartition]bool // once it has given up the others; nil if it has what it wants
	full            bool                    // it did not get a response
	joining, synced machine.Ticket          // parked calls of the classic protocol
	joined, leads   bool
	saw             int // how many topics there had been when it joined
	dead            bool
}

func newWorld(t testing.TB, seed uint64) *world {
	o := defaultOptions()
	w := &world{shard: newShard(t, o, seed), r: rand.New(rand.NewPCG(seed, 7)), topics: make(map[string]wire.UUID), sizes: make(map[string]int32)}
	for _, name := range []string{"a1", "a2", "b"} {
		w.create(name)
	}
	return w
}

func (w *world) run() {
	for range 4 {
		for range 250 {
			w.step()
			w.check()
		}
		w.settle()
	}
}

func (w *world) create(name string) {
	w.serial++
	id := wire.UUID{byte(w.serial >> 8), byte(w.serial)}
	w.topics[name], w.sizes[name] = id, 0
	w.observe(&wire.TopicRecord{Name: name, TopicId: id})
	w.grow(name, 1+w.r.Int32N(5))
}

func (w *world) grow(name string, n int32) {
	w.changes++
	for ; n > 0; n-- {
		w.observe(&wire.PartitionRecord{TopicId: w.topics[name], PartitionId: w.sizes[name], Replicas: []int32{1}, Isr: []int32{1}, Leader: 1})
		w.sizes[name]++
	}
}

func (w *world) step() {
	switch n := w.r.IntN(100); {
	case n < 5 && len(w.peers) < 7:
		w.peers = append(w.peers, w.newPeer())
	case n < 7 && len(w.peers) > 0:
		w.leave(w.any())
	case n < 8 && len(w.peers) > 0: // it crashes, and nobody notices
		w.any().dead = true
	case n < 10 && len(w.peers) > 0:
		w.subscribe(w.any())
	case n < 11:
		name := slices.Sorted(maps.Keys(w.topics))[w.r.IntN(len(w.topics))]
		if w.r.IntN(2) == 0 {
			w.grow(name, 1)
		} else {
			id := w.topics[name]
			w.observe(&wire.RemoveTopicRecord{TopicId: id})
			w.tell(TopicsDeleted([]DeletedTopic{{name, id}}))
			w.create(name)
		}
	case n < 13:
		w.restart()
	case n < 30:
		w.advance(time.Duration(w.r.IntN(6000)) * time.Millisecond)
	case len(w.peers) > 0:
		w.act(w.any(), w.r.IntN(8) == 0)
	}
}

// restart loads the group into another broker. Parked calls are lost.
func (w *world) restart() {
	w.reload()
	for _, p := range w.peers {
		p.joined = p.joined && p.synced == 0
		p.joining, p.synced = 0, 0
	}
}

func (w *world) any() *peer { return w.peers[w.r.IntN(len(w.peers))] }

func (w *world) newPeer() *peer {
	w.serial++
	p := &peer{name: fmt.Sprint("p", w.serial), modern: w.r.IntN(3) > 0, holds: make(map[topicPartition]bool)}
	if w.r.IntN(3) == 0 {
		instance := fmt.Sprint("i", w.r.IntN(3))
		if !slices.ContainsFunc(w.peers, func(o *peer) bool { return orEmpty(o.instance) == instance && !o.dead }) {
			p.instance = &instance
		}
	}
	if p.modern && w.r.IntN(4) == 0 {
		name := []string{"uniform", "range"}[w.r.IntN(2)]
		p.assignor = &name
	}
	w.subscribe(p)
	return p
}

func (w *world) subscribe(p *peer) {
	p.topics, p.regex, p.full = []string{}, "", true
	if p.modern && w.r.IntN(3) == 0 {
		p.regex = []string{"a.", "[ab].*", "c"}[w.r.IntN(3)]
		return
	}
	for _, name := range []string{"a1", "a2", "b", "none"} {
		if w.r.IntN(2) == 0 {
			p.topics = append(p.topics, name)
		}
	}
	if !p.modern {
		p.joined = false
	}
}

func (p *peer) forget() {
	*p = peer{name: p.name, modern: p.modern, instance: p.instance, topics: p.topics, regex: p.regex, assignor: p.assignor, holds: make(map[topicPartition]bool)}
}

func (w *world) remove(p *peer) {
	w.peers = slices.DeleteFunc(w.peers, func(o *peer) bool { return o == p })
}

func (w *world) leave(p *peer) {
	switch {
	case p.id == "":
	case p.modern:
		epoch := int32(leaveEpoch)
		if p.instance != nil && w.r.IntN(2) == 0 {
			epoch = leaveStaticEpoch
		}
		w.do(ConsumerHeartbeat(&wire.ConsumerGroupHeartbeatRequest{GroupId: "g", MemberId: p.id, MemberEpoch: epoch, InstanceId: p.instance, RebalanceTimeoutMs: -1}, 1, Client{}, all))
	case p.instance == nil:
		w.do(Leave(&wire.LeaveGroupRequest{GroupId: "g", Members: []wire.LeaveGroupRequestMemberIdentity{{MemberId: p.id}}}, 5))
	}
	w.remove(p)
}

func all(string) bool { return true }

// act does what the consumer does next. If lost is set, it gets no response.
func (w *world) act(p *peer, lost bool) {
	switch {
	case p.dead:
	case p.modern && p.wants != nil && w.r.IntN(2) == 0: // it has given up the others
		p.holds, p.wants = p.wants, nil
	case p.modern && len(p.holds) > 0 && w.r.IntN(4) == 0:
		w.commit(p)
	case p.modern:
		w.heartbeat(p, lost)
	default:
		w.classic(p)
	}
}

// commit commits an offset of something that the consumer uses. That works as long as it
// is a member, even if it has not heard about the last epochs.
func (w *world) commit(p *peer) {
	at := sortedPartitions(p.holds)[w.r.IntN(len(p.holds))]
	t := w.image.TopicByID(at.topic)
	if t == nil {
		return
	}
	ticket := w.do(CommitOffsets(&wire.OffsetCommitRequest{
		GroupId: "g", GenerationIdOrMemberEpoch: p.epoch, MemberId: p.id, GroupInstanceId: p.instance, RetentionTimeMs: -1,
		Topics: []wire.OffsetCommitRequestOffsetCommitRequestTopic{{Name: t.Name, TopicId: t.ID, Partitions: []wire.OffsetCommitRequestOffsetCommitRequestPartition{
			{PartitionIndex: at.index, CommittedOffset: 1, CommitTimestamp: -1, CommittedLeaderEpoch: -1},
		}}},
	}, 9))
	g := find[*consumerGroup](w.m, "g")
	if g == nil {
		return
	}
	c := code.Error(w.replies[ticket].(*wire.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode)
	if mem := g.members[p.id]; (c == code.None) != (mem != nil && g.owners[at] == mem) {
		w.t.Fatalf("%s committed an offset of %v: %s\n%s", p.id, at, c, w.dump())
	}
}

func sortedPartitions(set map[topicPartition]bool) []topicPartition {
	return slices.SortedFunc(maps.Keys(set), func(a, b topicPartition) int {
		return cmp.Or(slices.Compare(a.topic[:], b.topic[:]), cmp.Compare(a.index, b.index))
	})
}

// beat returns the response to a heartbeat. If that was a quick one, a full decision must come to the same, and change nothing.
func (w *world) beat(req *wire.ConsumerGroupHeartbeatRequest, c Client) *wire.ConsumerGroupHeartbeatResponse {
	var b ConsumerBeat
	resp := w.replies[w.do(b.Decision(req, 1, c, all))].(*wire.ConsumerGroupHeartbeatResponse)
	if b.copied == nil {
		w.quick++
		var full ConsumerBeat
		d, env := full.Decision(req, 1, c, all), w.env()
		d.Keep()
		env.Ticket = 1
		if out := d.Decide(w.m, env); len(out.Records) > 0 || !reflect.DeepEqual(out.Replies[0].Body, resp) {
			w.t.Fatalf("%s was answered %s at once, and with the full decision %s, which writes %d records\n%s", req.MemberId, show(resp), show(out.Replies[0].Body), len(out.Records), w.dump())
		}
	}
	return resp
}

func (w *world) heartbeat(p *peer, lost bool) {
	req := &wire.ConsumerGroupHeartbeatRequest{GroupId: "g", MemberId: p.id, MemberEpoch: p.epoch, InstanceId: p.instance, RebalanceTimeoutMs: -1}
	if p.id == "" {
		w.serial++
		p.id = fmt.Sprint(p.name, "-", w.serial)
		req.MemberId = p.id
	}
	if p.epoch == 0 || p.full {
		req.RebalanceTimeoutMs, req.SubscribedTopicNames, req.SubscribedTopicRegex, req.ServerAssignor = 30_000, p.topics, &p.regex, p.assignor
	}
	if p.epoch == 0 || p.full || w.r.IntN(2) == 0 {
		req.TopicPartitions = []wire.ConsumerGroupHeartbeatRequestTopicPartitions{}
		holds := p.holds
		if w.bugs.freeEarly && p.wants != nil {
			holds = p.wants
		}
		for _, at := range sortedPartitions(holds) {
			req.TopicPartitions = append(req.TopicPartitions, wire.ConsumerGroupHeartbeatRequestTopicPartitions{TopicId: at.topic, Partitions: []int32{at.index}})
		}
	}
	resp := w.beat(req, Client{ID: p.name, Host: "/h"})
	if lost {
		p.full = true
		return
	}
	switch c := code.Error(resp.ErrorCode); c {
	case code.None:
		if p.epoch != 0 && resp.MemberEpoch < p.epoch {
			w.t.Fatalf("%s went back from epoch %d to %d", p.id, p.epoch, resp.MemberEpoch)
		}
		p.epoch, p.full = resp.MemberEpoch, false
		if resp.Assignment == nil {
			return
		}
		next := make(map[topicPartition]bool)
		for _, t := range resp.Assignment.TopicPartitions {
			for _, index := range t.Partitions {
				next[topicPartition{t.TopicId, index}] = true
			}
		}
		for at := range p.holds {
			if !next[at] {
				p.wants = next
				return
			}
		}
		p.holds, p.wants = next, nil
	case code.FencedMemberEpoch, code.UnknownMemberId:
		id := p.id
		p.forget()
		p.id = id
	case code.GroupIdNotFound, code.FencedInstanceId:
		p.forget()
	case code.UnreleasedInstanceId: // the one before has to expire first
	default:
		w.t.Fatalf("%s: %s %s", p.id, c, orEmpty(resp.ErrorMessage))
	}
}

func (w *world) classic(p *peer) {
	switch {
	case p.joining != 0:
		body, ok := w.replies[p.joining].(*wire.JoinGroupResponse)
		if !ok {
			return
		}
		p.joining = 0
		switch c := code.Error(body.ErrorCode); c {
		case code.None:
			p.id, p.epoch, p.joined, p.leads, p.saw = body.MemberId, body.GenerationId, true, len(body.Members) > 0, w.changes
			w.sync(p, body)
		case code.MemberIdRequired:
			p.id = body.MemberId
		case code.RebalanceInProgress:
		case code.UnknownMemberId, code.FencedInstanceId, code.IllegalGeneration:
			p.forget()
		default:
			w.t.Fatalf("%s joined with %s", p.name, c)
		}
	case p.synced != 0:
		body, ok := w.replies[p.synced].(*wire.SyncGroupResponse)
		if !ok {
			return
		}
		p.synced = 0
		switch c := code.Error(body.ErrorCode); c {
		case code.None:
			v := wire.NewConsumerProtocolAssignment()
			if _, err := parseEmbedded(body.Assignment, v); err != nil {
				w.t.Fatal(err)
			}
			for _, t := range v.AssignedPartitions {
				for _, index := range t.Partitions {
					p.holds[topicPartition{w.topics[t.Topic], index}] = true
				}
			}
		case code.RebalanceInProgress:
			p.joined = false
		case code.UnknownMemberId, code.FencedInstanceId, code.IllegalGeneration:
			p.forget()
		default:
			w.t.Fatalf("%s synced with %s", p.name, c)
		}
	case !p.joined || p.leads && p.saw != w.changes:
		clear(p.holds) // as with an eager assignor
		metadata := wire.NewConsumerProtocolSubscription()
		metadata.Topics = p.topics
		p.joining = w.do(Join(&wire.JoinGroupRequest{
			GroupId: "g", MemberId: p.id, GroupInstanceId: p.instance, SessionTimeoutMs: 45_000, RebalanceTimeoutMs: 30_000, ProtocolType: "consumer",
			Protocols: []wire.JoinGroupRequestJoinGroupRequestProtocol{{Name: "range", Metadata: metadata.Append(binary.BigEndian.AppendUint16(nil, 3), 3)}},
		}, 9, Client{ID: p.name, Host: "/h"}))
	default:
		ticket := w.do(Heartbeat(&wire.HeartbeatRequest{GroupId: "g", GenerationId: p.epoch, MemberId: p.id, GroupInstanceId: p.instance}))
		switch c := code.Error(w.replies[ticket].(*wire.HeartbeatResponse).ErrorCode); c {
		case code.None:
		case code.RebalanceInProgress:
			p.joined = false
		default:
			p.forget()
		}
	}
}

// sync asks for the assignment. The leader of a classic group makes it.
func (w *world) sync(p *peer, joined *wire.JoinGroupResponse) {
	req := &wire.SyncGroupRequest{GroupId: "g", GenerationId: p.epoch, MemberId: p.id, GroupInstanceId: p.instance, ProtocolType: joined.ProtocolType, ProtocolName: joined.ProtocolName}
	subscribers := make(map[string][]int)
	parts := make([]*wire.ConsumerProtocolAssignment, len(joined.Members))
	for i, m := range joined.Members {
		parts[i] = wire.NewConsumerProtocolAssignment()
		v := wire.NewConsumerProtocolSubscription()
		if _, err := parseEmbedded(m.Metadata, v); err != nil {
			w.t.Fatal(err)
		}
		for _, name := range v.Topics {
			subscribers[name] = append(subscribers[name], i)
		}
	}
	for name, who := range subscribers {
		for index := range w.sizes[name] {
			to := parts[who[int(index)%len(who)]]
			to.AssignedPartitions = append(to.AssignedPartitions, wire.ConsumerProtocolAssignmentTopicPartition{Topic: name, Partitions: []int32{index}})
		}
	}
	for i, m := range joined.Members {
		req.Assignments = append(req.Assignments, wire.SyncGroupRequestSyncGroupRequestAssignment{MemberId: m.MemberId, Assignment: parts[i].Append(binary.BigEndian.AppendUint16(nil, 3), 3)})
	}
	p.synced = w.do(Sync(req))
}

// check compares what consumers use with each other, and with what the group knows.
func (w *world) check() {
	w.t.Helper()
	var members func(id string) bool
	switch g := w.m.groups["g"].(type) {
	case nil:
		return
	case *classic:
		members = func(id string) bool { return g.byID[id] != nil }
	case *consumerGroup:
		w.checkConsumers(g)
		members = func(id string) bool { return g.members[id] != nil }
	}
	user := make(map[topicPartition]*peer)
	for _, p := range w.peers {
		if !members(p.id) || !p.modern && p.saw != w.changes {
			continue // it was removed and is about to find out, or its topics are others of the same name
		}
		for at := range p.holds {
			if other := user[at]; other != nil && w.exists(at) {
				w.t.Fatalf("%s and %s both use %v\n%s", other.id, p.id, at, w.dump())
			}
			user[at] = p
		}
	}
	if w.r.IntN(100) == 0 {
		for _, log := range [][]machine.Record{w.log, snapshot(w.m)} {
			if err := sameRecords(snapshot(w.m), snapshot(replay(w.t, w.o, log))); err != nil {
				w.t.Fatalf("the live machine and a replay: %v", err)
			}
		}
	}
}

// dump shows what everybody knows.
func (w *world) dump() string {
	var b strings.Builder
	for _, p := range w.peers {
		fmt.Fprintf(&b, "%s modern=%v epoch=%d instance=%s topics=%v regex=%q joined=%v holds %v, wants %v\n", p.id, p.modern, p.epoch, orEmpty(p.instance), p.topics, p.regex, p.joined, p.holds, p.wants)
	}
	if g := find[*consumerGroup](w.m, "g"); g != nil {
		fmt.Fprintf(&b, "epoch %d, target of %d, %s, topics %v\n", g.epoch, g.targetEpoch, g.status(), g.topicNames())
		for id, mem := range g.members {
			fmt.Fprintf(&b, "  %s epoch=%d previous=%d state=%d target %v assigned %v revoking %v\n", id, mem.epoch, mem.previous, mem.state, mem.target, mem.assigned, mem.revoking)
		}
	}
	return b.String()
}

func (w *world) exists(at topicPartition) bool { return w.image.TopicByID(at.topic) != nil }

func (w *world) checkConsumers(g *consumerGroup) {
	w.t.Helper()
	if g.epoch < g.targetEpoch || g.epoch < w.epoch && len(w.log) > 0 && g.epoch != 1 {
		w.t.Fatalf("group epoch %d, before %d, target assignment of epoch %d", g.epoch, w.epoch, g.targetEpoch)
	}
	owners := make(map[topicPartition]string)
	targets := make(map[topicPartition]string)
	for id, mem := range g.members {
		for _, held := range []partitions{mem.assigned, mem.revoking} {
			for at := range held.all() {
				if other, twice := owners[at]; twice {
					w.t.Fatalf("%s and %s both have %v", other, id, at)
				}
				owners[at] = id
				if g.owners[at] != mem {
					w.t.Fatalf("%v belongs to %s, but not in the index", at, id)
				}
			}
		}
		for at := range mem.target.all() {
			if other, twice := targets[at]; twice {
				w.t.Fatalf("%s and %s are both to get %v", other, id, at)
			}
			targets[at] = id
		}
		if !mem.session.IsSet() {
			w.t.Fatalf("%s has no session", id)
		}
		if mem.has != hasAbout|hasTarget|hasCurrent && mem.has != hasAbout|hasCurrent {
			w.t.Fatalf("%s has records %b", id, mem.has)
		}
	}
	if len(owners) != len(g.owners) {
		w.t.Fatalf("%d partitions have an owner, %d in the index", len(owners), len(g.owners))
	}
	if g.epoch > g.targetEpoch && len(g.members) > 0 && !g.reassign.IsSet() {
		w.t.Fatal("no target assignment is planned")
	}
}

// settle leaves everybody in peace: the dead are noticed, and the others get what the
// group wants.
func (w *world) settle() {
	for _, p := range slices.Clone(w.peers) {
		if p.dead {
			w.remove(p)
		}
	}
	for range 60 {
		for _, p := range w.peers {
			w.act(p, false)
			w.act(p, false)
			w.act(p, false)
			w.check()
		}
		w.advance(1500 * time.Millisecond)
	}
	g := w.m.groups["g"]
	if len(w.peers) == 0 {
		if g != nil && g.size() > 0 {
			w.t.Fatalf("%d members are left of nobody", g.size())
		}
		return
	}
	if g == nil || g.status() != Stable || g.size() != len(w.peers) {
		w.t.Fatalf("%d consumers, and the group is %+v", len(w.peers), g)
	}
	modern, used := false, 0
	for _, p := range w.peers {
		modern = modern || p.modern
		used += len(p.holds)
	}
	if modern != (g.kind() == Consumer) {
		w.t.Fatalf("it is a %s group; some members use the new protocol: %v", g.kind(), modern)
	}
	total := 0
	for name, size := range w.sizes {
		if g.subscribes(name) {
			total += int(size)
		}
	}
	if used != total {
		w.t.Fatalf("%d of %d partitions are used\n%s", used, total, w.dump())
	}
}
