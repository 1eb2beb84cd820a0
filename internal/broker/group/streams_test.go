package group

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/broker/group/streams"
	"github.com/klamm/klamm/internal/broker/machine"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// streamsTestOptions returns options with the defaults of all keys, except for set.
func streamsTestOptions(set map[string]string) Options {
	o := defaultOptions()
	defaults := make(map[string]string)
	for _, k := range ConfigKeys() {
		defaults[k.Name] = k.Default
	}
	o.Value = func(_ *metadata.Image, _, key string) string {
		if v, ok := set[key]; ok {
			return v
		}
		return defaults[key]
	}
	return o
}

// topic creates a topic, or adds partitions to it.
func (s *shard) topic(name string, partitions int32) {
	id, first := wire.UUID{}, int32(0)
	copy(id[:], name)
	if t := s.image.Topic(name); t != nil {
		first = int32(len(t.Partitions))
	} else {
		s.observe(&wire.TopicRecord{Name: name, TopicId: id})
	}
	for p := first; p < partitions; p++ {
		r := &wire.PartitionRecord{}
		r.Default()
		r.TopicId, r.PartitionId, r.Replicas, r.Isr, r.Leader = id, p, []int32{1}, []int32{1}, 1
		s.observe(r)
	}
}

// instance is a thread of a Kafka Streams application, as Java's client behaves.
type instance struct {
	id, process string
	static      *string
	epoch       int32
	has, want   streams.Tasks // what it works on, and what it was last told to
	sent        bool          // the coordinator knows what it has
	empty       bool          // there is no state to restore
	endpoints   int32
	status      []wire.StreamsGroupHeartbeatResponseStatus
}

// wordCount is a topology with a stateless and a stateful subtopology, which has a
// repartition topic.
func wordCount() *wire.StreamsGroupHeartbeatRequestTopology {
	return &wire.StreamsGroupHeartbeatRequestTopology{Subtopologies: []wire.StreamsGroupHeartbeatRequestSubtopology{
		{SubtopologyId: "0", SourceTopics: []string{"lines"}, RepartitionSinkTopics: []string{"words"}},
		{SubtopologyId: "1", RepartitionSourceTopics: []wire.StreamsGroupHeartbeatRequestTopicInfo{{Name: "words", Partitions: 4}},
			StateChangelogTopics: []wire.StreamsGroupHeartbeatRequestTopicInfo{{Name: "counts", TopicConfigs: []wire.StreamsGroupHeartbeatRequestKeyValue{{KeyField: "cleanup.policy", Value: "compact"}}}}},
	}}
}

func (c *instance) request(group string) *wire.StreamsGroupHeartbeatRequest {
	q := wire.NewStreamsGroupHeartbeatRequest()
	q.GroupId, q.MemberId, q.MemberEpoch, q.InstanceId, q.EndpointInformationEpoch = group, c.id, c.epoch, c.static, c.endpoints
	ids := func(r streams.Role) []wire.StreamsGroupHeartbeatRequestTaskIds {
		list := []wire.StreamsGroupHeartbeatRequestTaskIds{}
		for sub, parts := range bySubtopology(c.has[r]) {
			list = append(list, wire.StreamsGroupHeartbeatRequestTaskIds{SubtopologyId: sub, Partitions: parts})
		}
		return list
	}
	if c.epoch == joinEpoch {
		q.RebalanceTimeoutMs, q.Topology, q.ProcessId = 60_000, wordCount(), &c.process
		q.UserEndpoint = &wire.StreamsGroupHeartbeatRequestEndpoint{Host: c.process, Port: 80}
	}
	q.TaskOffsets, q.TaskEndOffsets = []wire.StreamsGroupHeartbeatRequestTaskOffset{}, []wire.StreamsGroupHeartbeatRequestTaskOffset{}
	for t := range c.has[streams.Warmup] { // a small state is restored at once
		q.TaskOffsets = append(q.TaskOffsets, wire.StreamsGroupHeartbeatRequestTaskOffset{SubtopologyId: t.Subtopology, Partition: t.Partition, Offset: 7})
		end := int64(9)
		if c.empty {
			end = math.MaxInt64 // what Kafka's client says then
		}
		q.TaskEndOffsets = append(q.TaskEndOffsets, wire.StreamsGroupHeartbeatRequestTaskOffset{SubtopologyId: t.Subtopology, Partition: t.Partition, Offset: end})
	}
	if !c.sent {
		q.ActiveTasks, q.StandbyTasks, q.WarmupTasks = ids(streams.Active), ids(streams.Standby), ids(streams.Warmup)
	}
	return q
}

// learn takes over a response.
func (c *instance) learn(a *wire.StreamsGroupHeartbeatResponse) {
	c.epoch, c.sent, c.endpoints, c.status = a.MemberEpoch, true, a.EndpointInformationEpoch, a.Status
	if a.ActiveTasks == nil {
		return
	}
	c.want = streams.Tasks{}
	for role, ids := range [][]wire.StreamsGroupHeartbeatResponseTaskIds{a.ActiveTasks, a.StandbyTasks, a.WarmupTasks} {
		for i := range ids {
			for _, p := range ids[i].Partitions {
				c.want.Add(streams.Role(role), streams.Task{Subtopology: ids[i].SubtopologyId, Partition: p}, 0)
			}
		}
	}
}

// work closes tasks that the instance should not have, and opens the others.
func (c *instance) work() {
	if !c.has.Same(&c.want) {
		c.has, c.sent = c.want, false
	}
}

// TestRandomStreams runs instances of an application that join, work, crash, come back and
// lose responses at random, while the coordinator moves and topics appear. After each step, no
// task may run twice, and no process may have a task twice. In the end, all tasks run.
func TestRandomStreams(t *testing.T) {
	for seed := range uint64(60) {
		if err := newCrowd(t, seed).run(); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
}

func newCrowd(t testing.TB, seed uint64) *crowd {
	set := map[string]string{"streams.num.standby.replicas": fmt.Sprint(seed % 3), "streams.initial.rebalance.delay.ms": fmt.Sprint(seed % 2 * 3000), "klamm.streams.warmup.replicas": fmt.Sprint(seed / 6 % 3)}
	return &crowd{shard: newShard(t, streamsTestOptions(set), seed), r: rand.New(rand.NewPCG(seed, 5)), create: make(map[string]int32), standbys: int(seed % 3)}
}

func (d *crowd) run() error {
	d.topic("lines", 2)
	for i := range 400 {
		d.step()
		if err := d.check(); err != nil {
			return fmt.Errorf("step %d: %w", i, err)
		}
	}
	return d.settle()
}

// crowd is a group of instances.
type crowd struct {
	*shard
	r         *rand.Rand
	instances []*instance
	started   int
	create    map[string]int32
	standbys  int
}

func (d *crowd) step() {
	switch n := d.r.IntN(100); {
	case len(d.instances) == 0 || n < 5 && len(d.instances) < 8:
		d.started++
		c := &instance{id: fmt.Sprint("m", d.started), process: fmt.Sprint("p", d.r.IntN(4))}
		if d.r.IntN(4) == 0 {
			s := fmt.Sprint("s", d.r.IntN(3))
			c.static, c.process = &s, "of-"+s
		}
		d.instances = append(d.instances, c)
	case n < 9:
		d.advance(time.Duration(d.r.IntN(20)) * time.Second)
	case n < 11:
		d.reload()
	case n < 13 && len(d.image.Topic("lines").Partitions) < 6:
		d.topic("lines", int32(len(d.image.Topic("lines").Partitions)+1))
	case n < 20:
		d.createTopics()
	case n < 23: // it crashes, or leaves
		i := d.r.IntN(len(d.instances))
		c := d.instances[i]
		d.instances = slices.Delete(d.instances, i, i+1)
		if d.r.IntN(2) == 0 && c.epoch > 0 {
			c.epoch = leaveEpoch
			if c.static != nil && d.r.IntN(2) == 0 {
				c.epoch = leaveStaticEpoch
			}
			d.do(HeartbeatStreams(c.request("g"), 1, Client{}))
		}
	case n < 60:
		d.instances[d.r.IntN(len(d.instances))].work()
	default:
		d.beat(d.instances[d.r.IntN(len(d.instances))], d.r.IntN(10) == 0)
	}
}

func (d *crowd) createTopics() {
	for name, n := range d.create {
		d.topic(name, n)
	}
	clear(d.create)
}

func (d *crowd) beat(c *instance, lost bool) {
	as := *c // whom the coordinator takes it for
	if d.bugs.freeEarly {
		as.has = c.want
	}
	if d.bugs.anyProcess {
		as.process = c.id
	}
	switch a := d.replies[d.do(HeartbeatStreams(as.request("g"), int16(d.r.IntN(2)), Client{ID: c.id}))].(type) {
	case *StreamsHeartbeat:
		for _, t := range a.Create {
			d.create[t.Name] = t.Partitions
		}
		if c.sent = false; !lost {
			c.learn(a.Response)
		}
	case error: // it was fenced, or its instance id is in use
		*c = instance{id: c.id, process: c.process, static: c.static}
		if e := code.Of(a); e != code.FencedMemberEpoch && e != code.UnknownMemberId && e != code.UnreleasedInstanceId && e != code.FencedInstanceId && e != code.GroupIdNotFound {
			d.t.Errorf("%s: %v", c.id, a)
		}
	}
}

// check looks at the instances that are members, because the others are fenced when they
// commit.
func (d *crowd) check() error {
	g := find[*streamsGroup](d.m, "g")
	if g == nil {
		return nil
	}
	running, held := make(map[streams.Task]string), make(map[string]string)
	for _, c := range d.instances {
		if mem := g.members[c.id]; mem == nil || c.epoch == joinEpoch {
			continue
		}
		for role, set := range c.has {
			for t := range set {
				if other, twice := running[t]; twice && streams.Role(role) == streams.Active {
					return fmt.Errorf("%v runs on %s and on %s", t, other, c.id)
				}
				if streams.Role(role) == streams.Active {
					running[t] = c.id
				}
				key := fmt.Sprint(c.process, t)
				if other, twice := held[key]; twice {
					return fmt.Errorf("process %s has %v twice, on %s and %s", c.process, t, other, c.id)
				}
				held[key] = c.id
			}
		}
	}
	if d.r.IntN(20) == 0 {
		return sameRecords(snapshot(d.m), snapshot(replay(d.t, d.o, d.log)))
	}
	return nil
}

// settle lets everybody send heartbeats until nothing changes any more.
func (d *crowd) settle() error {
	for range 40 {
		d.createTopics()
		for _, c := range d.instances {
			c.work()
			d.beat(c, false)
		}
		if err := d.check(); err != nil {
			return err
		}
		d.advance(5 * time.Second)
	}
	if len(d.instances) == 0 {
		return nil
	}
	g := find[*streamsGroup](d.m, "g")
	if g.status() != Stable {
		return fmt.Errorf("the group is %v", g.status())
	}
	active, copies, processes := 0, 0, make(map[string]bool)
	for _, c := range d.instances {
		if c.epoch == joinEpoch {
			continue // another one has its instance id
		}
		active, copies, processes[c.process] = active+len(c.has[streams.Active]), copies+len(c.has[streams.Standby]), true
		if len(c.status) > 0 {
			return fmt.Errorf("%s is still told %v", c.id, c.status)
		}
	}
	if want := len(d.image.Topic("lines").Partitions) + 4; active != want {
		return fmt.Errorf("%d of %d tasks run", active, want)
	}
	if want := 4 * min(d.standbys, len(processes)-1); copies != want {
		return fmt.Errorf("there are %d copies instead of %d", copies, want)
	}
	return nil
}

func TestATopologyChangesOnlyWhenNobodyRunsIt(t *testing.T) {
	s := newShard(t, streamsTestOptions(nil), 1)
	s.topic("lines", 2)
	join := func(id string, change func(*wire.StreamsGroupHeartbeatRequestTopology)) error {
		q := (&instance{id: id, process: id}).request("g")
		change(q.Topology)
		err, _ := s.replies[s.do(HeartbeatStreams(q, 1, Client{}))].(error)
		return err
	}
	changed := func(t *wire.StreamsGroupHeartbeatRequestTopology) { t.Subtopologies = t.Subtopologies[:1] }
	if err := errors.Join(join("a", func(*wire.StreamsGroupHeartbeatRequestTopology) {}), join("b", func(t *wire.StreamsGroupHeartbeatRequestTopology) { slices.Reverse(t.Subtopologies) })); err != nil {
		t.Error(err)
	}
	if err := join("c", changed); code.Of(err) != code.InvalidRequest {
		t.Errorf("another topology: %v", err)
	}
	s.advance(time.Minute) // the sessions expire
	if err := join("c", changed); err != nil || len(find[*streamsGroup](s.m, "g").topology.Subtopologies) != 1 {
		t.Errorf("another topology, without members: %v", err)
	}
}

func (s *shard) streams(c *instance) (*StreamsHeartbeat, error) {
	switch a := s.replies[s.do(HeartbeatStreams(c.request("g"), 1, Client{ID: "c", Host: "/h"}))].(type) {
	case *StreamsHeartbeat:
		c.learn(a.Response)
		return a, nil
	case error:
		return nil, a
	}
	return nil, errors.New("no reply")
}

func TestAnApplicationStarts(t *testing.T) {
	s := newShard(t, streamsTestOptions(nil), 1)
	c := &instance{id: "m", process: "p"}
	told := func(want ...streams.Status) {
		t.Helper()
		got := []streams.Status{}
		for _, s := range c.status {
			got = append(got, streams.Status(s.StatusCode))
		}
		if !slices.Equal(got, want) {
			t.Errorf("status %v instead of %v", c.status, want)
		}
	}
	if _, err := s.streams(c); err != nil {
		t.Fatal(err)
	}
	told(streams.AssignmentDelayed, streams.MissingSourceTopics)
	s.topic("lines", 2)
	s.advance(5 * time.Second)
	a, _ := s.streams(c)
	told(streams.MissingInternalTopics)
	if len(a.Create) != 2 || a.Create[0].Name != "counts" || a.Create[0].Partitions != 4 || a.Create[0].Configs[0].Value != "compact" {
		t.Errorf("to create: %+v", a.Create)
	}
	for _, topic := range a.Create {
		s.topic(topic.Name, topic.Partitions)
	}
	if g := find[*streamsGroup](s.m, "g"); g.status() != NotReady {
		t.Errorf("the group is %v without its topics", g.status())
	}
	s.advance(5 * time.Second)
	a, _ = s.streams(c)
	told()
	if len(c.want[streams.Active]) != 6 {
		t.Errorf("the application has %v", c.want)
	}
	if e := a.Response.PartitionsByUserEndpoint; len(e) != 1 || e[0].UserEndpoint.Host != "p" || len(e[0].ActivePartitions) != 2 {
		t.Errorf("endpoints: %+v", e)
	}

	assigned := readersOf(s.m.groups["g"], s.image)
	if assigned.of(partition{"lines", 1}) != 0 || assigned.of(partition{"lines", 2}) != NoMember {
		t.Errorf("the readers are %v", assigned)
	}

	d := s.replies[s.do(DescribeStreams("g", true))].(*wire.StreamsGroupDescribeResponseDescribedGroup)
	if d.GroupState != "Stable" || len(d.Topology.Subtopologies) != 2 || d.Topology.Subtopologies[1].StateChangelogTopics[0].Partitions != 4 || len(d.Members) != 1 || d.TopologyDescriptionStatus != descriptionNotStored {
		t.Errorf("%+v", d)
	}
	u := wire.NewStreamsGroupTopologyDescriptionUpdateRequest()
	u.GroupId, u.MemberId = "g", "m"
	u.TopologyDescription.Subtopologies = []wire.StreamsGroupTopologyDescriptionUpdateRequestTopologyDescriptionSubtopology{{SubtopologyId: "0"}}
	if a, ok := s.replies[s.do(UpdateTopologyDescription(u))].(*wire.StreamsGroupTopologyDescriptionUpdateResponse); !ok || a.ErrorCode != 0 {
		t.Error("the description was refused")
	}
	d = s.replies[s.do(DescribeStreams("g", true))].(*wire.StreamsGroupDescribeResponseDescribedGroup)
	if d.TopologyDescriptionStatus != descriptionAvailable || len(d.TopologyDescription.Subtopologies) != 1 {
		t.Errorf("%+v", d)
	}

	if got := show(s.replies[s.do(Delete("g"))]); !strings.Contains(got, "NON_EMPTY_GROUP") {
		t.Error(got)
	}
	c.epoch = leaveEpoch
	if _, err := s.streams(c); err != nil {
		t.Error(err)
	}
	if got := show(s.replies[s.do(Delete("g"))]); !strings.Contains(got, "NONE") || len(snapshot(s.m)) != 0 {
		t.Error(got, len(snapshot(s.m)))
	}
}

func TestACommitThatRacesAStreamsHeartbeat(t *testing.T) {
	s := newShard(t, streamsTestOptions(nil), 1)
	for name, n := range map[string]int32{"lines": 2, "words": 4, "counts": 4} {
		s.topic(name, n)
	}
	a, b := &instance{id: "a", process: "a"}, &instance{id: "b", process: "b"}
	for range 4 {
		if _, err := s.streams(a); err != nil {
			t.Fatal(err)
		}
		a.work()
		s.advance(5 * time.Second)
	}
	before := a.epoch
	for range 3 { // b joins, and a gives up half of its tasks
		if _, err := s.streams(b); err != nil {
			t.Fatal(err)
		}
		if _, err := s.streams(a); err != nil {
			t.Fatal(err)
		}
		a.work()
		s.advance(5 * time.Second)
	}
	commit := func(epoch int32, p int32) code.Error {
		q := wire.NewOffsetCommitRequest()
		q.GroupId, q.MemberId, q.GenerationIdOrMemberEpoch = "g", "a", epoch
		q.Topics = []wire.OffsetCommitRequestOffsetCommitRequestTopic{{Name: "words", TopicId: s.image.Topic("words").ID, Partitions: []wire.OffsetCommitRequestOffsetCommitRequestPartition{{PartitionIndex: p, CommitTimestamp: -1}}}}
		return code.Error(s.replies[s.do(CommitOffsets(q, 9))].(*wire.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode)
	}
	inTransaction := func(epoch int32, version int16) code.Error {
		q := wire.NewOffsetCommitRequest()
		q.GroupId, q.MemberId, q.GenerationIdOrMemberEpoch = "g", "a", epoch
		q.Topics = []wire.OffsetCommitRequestOffsetCommitRequestTopic{{Name: "words", TopicId: s.image.Topic("words").ID, Partitions: []wire.OffsetCommitRequestOffsetCommitRequestPartition{{CommitTimestamp: -1}, {PartitionIndex: 1, CommitTimestamp: -1}}}}
		codes := s.replies[s.do(CommitInTransaction(machine.Producer{ID: 1}, q, version, s.now))].(*wire.OffsetCommitResponse).Topics[0].Partitions
		if codes[0].ErrorCode != codes[1].ErrorCode {
			t.Errorf("a part of the offsets was committed: %v", codes)
		}
		return code.Error(codes[0].ErrorCode)
	}
	if a.epoch == before {
		t.Fatal("b did not change the group's epoch")
	}
	for _, c := range []struct {
		epoch   int32
		version int16
		want    code.Error
	}{{a.epoch, 0, code.None}, {before, 0, code.IllegalGeneration}, {before, 10, code.StaleMemberEpoch}} {
		if got := inTransaction(c.epoch, c.version); got != c.want {
			t.Errorf("in a transaction, in epoch %d of %d: %v instead of %v", c.epoch, a.epoch, got, c.want)
		}
	}
	for p := range int32(4) {
		want := code.StaleMemberEpoch
		if a.has[streams.Active].Has(streams.Task{Subtopology: "1", Partition: p}) {
			want = code.None
		}
		if got := commit(before, p); got != want {
			t.Errorf("partition %d in the epoch before: %v instead of %v", p, got, want)
		}
		if got := commit(a.epoch+1, p); got != code.StaleMemberEpoch {
			t.Errorf("partition %d in the next epoch: %v", p, got)
		}
	}
}

// A stateful task runs where it is until its next member has the state.
func TestATaskMovesOnceItsStateIsThere(t *testing.T) {
	s := newShard(t, streamsTestOptions(map[string]string{"klamm.streams.warmup.replicas": "1", "streams.initial.rebalance.delay.ms": "0", "streams.assignment.interval.ms": "0"}), 1)
	for name, n := range map[string]int32{"lines": 2, "words": 4, "counts": 4} {
		s.topic(name, n)
	}
	one, two := &instance{id: "1", process: "p1"}, &instance{id: "2", process: "p2"}
	round := func(all ...*instance) {
		t.Helper()
		for _, c := range all {
			if _, err := s.streams(c); err != nil {
				t.Fatal(err)
			}
		}
	}
	count := func(c *instance, r streams.Role) (n int) {
		for task := range c.want[r] {
			if task.Subtopology == "1" { // the stateful one
				n++
			}
		}
		return n
	}
	round(one)
	one.work()
	round(one)
	round(two, one) // two joins
	if a, w := count(one, streams.Active), count(two, streams.Warmup); a != 4 || w != 1 || count(two, streams.Active) != 0 {
		t.Fatalf("at first, %d tasks run where they were, and %d are warmed up", a, w)
	}
	for i := range 20 { // as it catches up, one task moves after the other
		two.empty = i < 8 // at first, there is no state
		s.advance(5 * time.Second)
		one.work()
		two.work()
		round(one, two)
		if n := count(one, streams.Active) + count(two, streams.Active); n < 3 || i < 6 && count(two, streams.Active) > 0 {
			t.Fatalf("round %d: %d of 4 tasks run, %d of them on the second member", i, n, count(two, streams.Active))
		}
	}
	if a, b, w := count(one, streams.Active), count(two, streams.Active), count(two, streams.Warmup); a+b != 4 || b == 0 || w != 0 {
		t.Errorf("in the end, one runs %d, two runs %d and warms up %d", a, b, w)
	}
}
