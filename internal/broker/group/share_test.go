package group

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/broker/machine"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/testing/seeds"
)

// topicOf returns the records that create a topic, or give it more partitions.
func topicOf(name string, id byte, from, to int32) (recs []metadata.Record) {
	if from == 0 {
		recs = append(recs, &wire.TopicRecord{Name: name, TopicId: wire.UUID{id}})
	}
	for i := from; i < to; i++ {
		p := wire.NewPartitionRecord()
		p.TopicId, p.PartitionId, p.Leader, p.Replicas, p.Isr = wire.UUID{id}, i, 1, []int32{1}, []int32{1}
		recs = append(recs, p)
	}
	return recs
}

// shares is a shard with share coordinators that keep, for each partition, at which offset its state began.
type shares struct {
	*shard
	state map[topicPartition]int64
	fails func() bool
}

func newShares(t testing.TB, seed uint64) *shares {
	return &shares{shard: newShard(t, defaultOptions(), seed), state: map[topicPartition]int64{}, fails: func() bool { return false }}
}

// settle answers all requests to the share coordinators.
func (s *shares) settle() {
	for len(s.sends) > 0 {
		s.answer()
	}
}

func (s *shares) answer() {
	send := s.sends[0]
	s.sends = s.sends[1:]
	var response wire.Message
	result := func() int16 {
		if s.fails() {
			return int16(code.CoordinatorNotAvailable)
		}
		return 0
	}
	switch q := send.Request.(type) {
	case *wire.InitializeShareGroupStateRequest:
		a := &wire.InitializeShareGroupStateResponse{}
		for _, t := range q.Topics {
			r := wire.InitializeShareGroupStateResponseInitializeStateResult{TopicId: t.TopicId}
			for _, p := range t.Partitions {
				c := result()
				if c == 0 {
					s.state[topicPartition{t.TopicId, p.Partition}] = p.StartOffset
				}
				r.Partitions = append(r.Partitions, wire.InitializeShareGroupStateResponsePartitionResult{Partition: p.Partition, ErrorCode: c})
			}
			a.Results = append(a.Results, r)
		}
		response = a
	case *wire.DeleteShareGroupStateRequest:
		a := &wire.DeleteShareGroupStateResponse{}
		for _, t := range q.Topics {
			r := wire.DeleteShareGroupStateResponseDeleteStateResult{TopicId: t.TopicId}
			for _, p := range t.Partitions {
				c := result()
				if c == 0 {
					delete(s.state, topicPartition{t.TopicId, p.Partition})
				}
				r.Partitions = append(r.Partitions, wire.DeleteShareGroupStateResponsePartitionResult{Partition: p.Partition, ErrorCode: c})
			}
			a.Results = append(a.Results, r)
		}
		response = a
	}
	s.take(send.Then(s.env(), response, nil))
}

// beat sends a heartbeat and returns the response, or nil if it waits.
func (s *shares) beat(member string, epoch int32, topics ...string) *wire.ShareGroupHeartbeatResponse {
	q := wire.NewShareGroupHeartbeatRequest()
	q.GroupId, q.MemberId, q.MemberEpoch, q.SubscribedTopicNames = "g", member, epoch, topics
	a, _ := s.replies[s.do(ShareHeartbeat(q, Client{ID: "c", Host: "/h"}))].(*wire.ShareGroupHeartbeatResponse)
	return a
}

func assignmentOf(a *wire.ShareGroupHeartbeatResponse) string {
	if a == nil {
		return "waits"
	}
	if a.ErrorCode != 0 {
		return errorName(a.ErrorCode)
	}
	text := fmt.Sprint("epoch ", a.MemberEpoch)
	if a.Assignment != nil {
		for _, t := range a.Assignment.TopicPartitions {
			text += fmt.Sprint(" ", t.TopicId[0], t.Partitions)
		}
	}
	return text
}

func equalText(t *testing.T, got, want any) {
	t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestMembersOfAShareGroupGetPartitionsOnceTheirStateIsInitialized(t *testing.T) {
	s := newShares(t, 1)
	s.observe(topicOf("t", 1, 0, 2)...)
	equalText(t, assignmentOf(s.beat("a", 0, "t")), "waits")
	s.settle()
	equalText(t, assignmentOf(s.replies[s.ticket].(*wire.ShareGroupHeartbeatResponse)), "epoch 3 1 [0 1]")
	equalText(t, s.state, map[topicPartition]int64{{wire.UUID{1}, 0}: -1, {wire.UUID{1}, 1}: -1})

	b := s.beat("b", 0, "t")
	equalText(t, assignmentOf(b), "epoch 3") // the next assignment has to wait for a second
	s.advance(time.Second)
	equalText(t, assignmentOf(s.beat("b", 3)), "epoch 4 1 [1]")
	equalText(t, assignmentOf(s.beat("a", 3)), "epoch 4 1 [0]")
	equalText(t, assignmentOf(s.beat("a", 4)), "epoch 4")
	equalText(t, assignmentOf(s.beat("a", 3)), "epoch 4") // the last response was lost
	equalText(t, assignmentOf(s.beat("a", 5)), "FENCED_MEMBER_EPOCH")
	equalText(t, assignmentOf(s.beat("x", 4)), "UNKNOWN_MEMBER_ID")
	equalText(t, assignmentOf(s.beat("x", 0)), "INVALID_REQUEST")

	// The topic grows. What is new is read from the start, so that nothing is missed.
	s.observe(topicOf("t", 1, 2, 3)...)
	s.advance(time.Second)
	s.beat("a", 4)
	s.settle()
	equalText(t, s.state[topicPartition{wire.UUID{1}, 2}], 0)
	s.reload()
	s.advance(time.Second)
	s.beat("a", 5)
	equalText(t, s.replies[s.do(DescribeShare("g"))].(*wire.ShareGroupDescribeResponseDescribedGroup).GroupState, "Stable")
	equalText(t, s.beat("a", -1).MemberEpoch, -1)
	s.advance(45 * time.Second) // b is silent
	equalText(t, s.replies[s.do(DescribeShare("g"))].(*wire.ShareGroupDescribeResponseDescribedGroup).GroupState, "Empty")

	s.advance(s.o.Retention * 2)
	for _, want := range []code.Error{code.CoordinatorNotAvailable, code.None, code.GroupIdNotFound} {
		s.fails = func() bool { return want == code.CoordinatorNotAvailable }
		ticket := s.do(Delete("g"))
		s.settle()
		equalText(t, errorName(s.replies[ticket].(*wire.DeleteGroupsResponseDeletableGroupResult).ErrorCode), want)
	}
	if len(s.state) != 0 || len(snapshot(s.m)) != 0 {
		t.Errorf("left: %v, %d records", s.state, len(snapshot(s.m)))
	}
}

func TestOffsetsOfAnEmptyShareGroupCanBeChanged(t *testing.T) {
	s := newShares(t, 1)
	s.observe(topicOf("t", 1, 0, 2)...)
	alter := func(partition int32, offset int64) string {
		q := &wire.AlterShareGroupOffsetsRequest{GroupId: "g", Topics: []wire.AlterShareGroupOffsetsRequestAlterShareGroupOffsetsRequestTopic{
			{TopicName: "t", Partitions: []wire.AlterShareGroupOffsetsRequestAlterShareGroupOffsetsRequestPartition{{PartitionIndex: partition, StartOffset: offset}}}}}
		ticket := s.do(AlterShareOffsets(q))
		s.settle()
		a := s.replies[ticket].(*wire.AlterShareGroupOffsetsResponse)
		if a.ErrorCode != 0 {
			return errorName(a.ErrorCode)
		}
		return errorName(a.Responses[0].Partitions[0].ErrorCode)
	}
	remove := func(topic string) string {
		ticket := s.do(DeleteShareOffsets(&wire.DeleteShareGroupOffsetsRequest{GroupId: "g", Topics: []wire.DeleteShareGroupOffsetsRequestDeleteShareGroupOffsetsRequestTopic{{TopicName: topic}}}))
		s.settle()
		a := s.replies[ticket].(*wire.DeleteShareGroupOffsetsResponse)
		if a.ErrorCode != 0 {
			return errorName(a.ErrorCode)
		}
		return errorName(a.Responses[0].ErrorCode)
	}
	equalText(t, remove("t"), code.GroupIdNotFound)
	equalText(t, alter(1, 7), "NONE") // creates the group
	equalText(t, alter(2, 7), code.UnknownTopicOrPartition)
	equalText(t, s.state[topicPartition{wire.UUID{1}, 1}], 7)
	s.reload()
	s.beat("a", 0, "t")
	s.settle()
	equalText(t, s.state, map[topicPartition]int64{{wire.UUID{1}, 0}: 0, {wire.UUID{1}, 1}: 7})
	equalText(t, alter(1, 8), code.NonEmptyGroup)
	equalText(t, remove("t"), code.NonEmptyGroup)
	s.beat("a", -1)
	equalText(t, remove("u"), code.UnknownTopicOrPartition)
	equalText(t, remove("t"), "NONE")
	equalText(t, remove("t"), code.UnknownTopicOrPartition)
	equalText(t, len(s.state), 0)
}

// Members come, go, are silent and change their minds, topics come and go, and requests to the share coordinators fail or
// are lost. When all of this ends, every partition has its members.
func TestShareGroupsSettle(t *testing.T) {
	seed := seeds.For(t)
	rng := rand.New(rand.NewPCG(seed, 0))
	for round := range 100 {
		s := newShares(t, seed+uint64(round))
		s.fails = func() bool { return rng.IntN(5) == 0 }
		sizes := map[string]int32{}
		epochs, topics := map[string]int32{}, map[string][]string{}
		ids, lastID := map[string]byte{}, byte(0)
		joining, asked := map[string]machine.Ticket{}, map[machine.Ticket]bool{}
		take := func(member string, a *wire.ShareGroupHeartbeatResponse) {
			switch code.Error(a.ErrorCode) {
			case code.None:
				if epochs[member] = a.MemberEpoch; a.Assignment != nil {
					for _, at := range a.Assignment.TopicPartitions {
						for _, p := range at.Partitions {
							if _, ok := s.state[topicPartition{at.TopicId, p}]; !ok && s.image.TopicByID(at.TopicId) != nil {
								t.Errorf("round %d: %s has partition %d of topic %d, which has no state", round, member, p, at.TopicId[0])
							}
						}
					}
				}
			case code.UnknownMemberId, code.FencedMemberEpoch, code.GroupIdNotFound:
				epochs[member] = 0
			default:
				t.Errorf("round %d: %s gets %s", round, member, errorName(a.ErrorCode))
			}
		}
		beat := func(member string, change bool) {
			epoch := epochs[member]
			var names []string
			if epoch == 0 || change {
				for _, name := range []string{"t", "u", "v"} {
					if rng.IntN(2) == 0 {
						names = append(names, name)
					}
				}
				if len(names) == 0 {
					names = []string{"t"}
				}
				topics[member] = names
			}
			if a := s.beat(member, epoch, names...); a != nil {
				take(member, a)
			} else {
				joining[member] = s.ticket
			}
		}
		collect := func() {
			for member, ticket := range joining {
				if a, ok := s.replies[ticket].(*wire.ShareGroupHeartbeatResponse); ok {
					take(member, a)
					delete(joining, member)
				}
			}
		}
		for range 60 {
			member := string(rune('a' + rng.IntN(6)))
			_, waits := joining[member]
			switch op := rng.IntN(20); {
			case op < 9 && !waits:
				beat(member, rng.IntN(5) == 0)
			case op < 11 && !waits && epochs[member] > 0:
				s.beat(member, leaveEpoch)
				delete(epochs, member)
				delete(topics, member)
			case op < 14 && len(s.sends) > 0:
				s.answer()
			case op < 16:
				name := string(rune('t' + rng.IntN(3)))
				more := sizes[name] + 1 + rng.Int32N(3)
				if sizes[name] == 0 {
					lastID++
					ids[name] = lastID
				}
				s.observe(topicOf(name, ids[name], sizes[name], more)...)
				sizes[name] = more
			case op < 17 && rng.IntN(5) == 0:
				s.reload()
				clear(joining) // their clients get an error and try again
				clear(asked)
			case op < 18:
				name := string(rune('t' + rng.IntN(3)))
				switch rng.IntN(5) {
				case 4:
					if sizes[name] > 0 {
						id := wire.UUID{ids[name]}
						delete(sizes, name)
						s.observe(&wire.RemoveTopicRecord{TopicId: id})
						s.tell(TopicsDeleted([]DeletedTopic{{name, id}}))
						maps.DeleteFunc(s.state, func(at topicPartition, _ int64) bool { return at.topic == id })
					}
					continue
				case 0:
					s.do(DeleteShareOffsets(&wire.DeleteShareGroupOffsetsRequest{GroupId: "g", Topics: []wire.DeleteShareGroupOffsetsRequestDeleteShareGroupOffsetsRequestTopic{{TopicName: name}}}))
				case 1:
					s.do(Delete("g"))
				default:
					s.do(AlterShareOffsets(&wire.AlterShareGroupOffsetsRequest{GroupId: "g", Topics: []wire.AlterShareGroupOffsetsRequestAlterShareGroupOffsetsRequestTopic{
						{TopicName: name, Partitions: []wire.AlterShareGroupOffsetsRequestAlterShareGroupOffsetsRequestPartition{{PartitionIndex: rng.Int32N(3), StartOffset: 7}}}}}))
				}
				asked[s.ticket] = true
			default:
				s.advance(time.Duration(rng.IntN(20_000)) * time.Millisecond)
			}
			collect()
		}
		s.fails = func() bool { return false }
		for range 12 { // everybody is well again, and sends heartbeats
			s.settle()
			collect()
			for _, member := range slices.Sorted(maps.Keys(topics)) {
				if _, waits := joining[member]; !waits {
					beat(member, false)
				}
			}
			s.settle()
			collect()
			s.advance(5 * time.Second)
		}
		for ticket := range asked {
			if s.replies[ticket] == nil {
				t.Errorf("round %d: request %d got no answer", round, ticket)
			}
		}
		if g := find[*shareGroup](s.m, "g"); g != nil {
			for at := range g.initialized.partitions().all() {
				if _, ok := s.state[at]; !ok {
					t.Errorf("round %d: partition %d of topic %d has no state", round, at.index, at.topic[0])
				}
			}
		}
		if len(topics) > 0 {
			checkShared(t, round, s, topics, sizes)
		}
		if err := sameRecords(snapshot(s.m), snapshot(replay(t, s.o, s.log))); err != nil {
			t.Errorf("round %d: replay: %v", round, err)
		}
		if t.Failed() {
			return
		}
	}
}

// checkShared checks that partitions are shared evenly by those who subscribe to them.
func checkShared(t *testing.T, round int, s *shares, topics map[string][]string, sizes map[string]int32) {
	t.Helper()
	g := s.replies[s.do(DescribeShare("g"))].(*wire.ShareGroupDescribeResponseDescribedGroup)
	if g.GroupEpoch != g.AssignmentEpoch || len(g.Members) != len(topics) {
		t.Errorf("round %d: epoch %d, assignment %d, %d members, want %d", round, g.GroupEpoch, g.AssignmentEpoch, len(g.Members), len(topics))
	}
	readers := map[string]int{}
	for _, m := range g.Members {
		for _, at := range m.Assignment.TopicPartitions {
			if !slices.Contains(topics[m.MemberId], at.TopicName) {
				t.Errorf("round %d: %s reads %s, which it does not want", round, m.MemberId, at.TopicName)
			}
			for _, p := range at.Partitions {
				readers[fmt.Sprint(at.TopicName, p)]++
			}
		}
	}
	for name, size := range sizes {
		wanted := slices.ContainsFunc(slices.Collect(maps.Values(topics)), func(names []string) bool { return slices.Contains(names, name) })
		for p := range size {
			if n := readers[fmt.Sprint(name, p)]; wanted != (n > 0) {
				t.Errorf("round %d: partition %d of %s has %d readers; wanted: %v", round, p, name, n, wanted)
			}
		}
	}
}

func TestTheSimpleAssignorIsEvenAndSticky(t *testing.T) {
	seed := seeds.For(t)
	rng := rand.New(rand.NewPCG(seed, 0))
	var all partitions
	for id := range byte(3) {
		all = append(all, topicPartitions{topic: wire.UUID{id + 1}})
	}
	old := map[string]partitions{}
	for range 3000 {
		for i := range all {
			all[i].index = all[i].index[:0:0]
			for p := range rng.Int32N(9) {
				all[i].index = append(all[i].index, p)
			}
		}
		topics := map[string][]wire.UUID{}
		for i := range rng.IntN(12) {
			topics[fmt.Sprint("m", i)] = []wire.UUID{{1}, {2}, {3}}
		}
		next := shareOut(topics, all, func(id string) partitions { return old[id] })
		n, total := len(topics), all.count()
		holders := map[topicPartition]int{}
		for id := range topics {
			if each := (n + total - 1) / max(total, 1) * total; total > 0 && (next[id].count() < each/n || next[id].count() > (each+n-1)/n) {
				t.Fatalf("%d members and %d partitions: %s has %d", n, total, id, next[id].count())
			}
			for at := range next[id].all() {
				holders[at]++
			}
		}
		for at := range all.all() {
			if n > 0 && holders[at] != (n+total-1)/total {
				t.Fatalf("%d members and %d partitions: one has %d", n, total, holders[at])
			}
		}
		again := shareOut(topics, all, func(id string) partitions { return next[id] })
		for id := range topics {
			if !again[id].equal(next[id]) {
				t.Fatalf("%s had %v and gets %v, though nothing has changed", id, next[id], again[id])
			}
		}
		old = next
	}
}

// In a group of 1,000 members and 10,000 partitions, a member joins and leaves again, or only sends a heartbeat.
func BenchmarkShareGroup(b *testing.B) {
	s := newShares(b, 1)
	s.m.o.MaxShareSize = 1001
	names := make([]string, 10)
	for i := range names {
		names[i] = fmt.Sprint("t", i)
		s.observe(topicOf(names[i], byte(i+1), 0, 1000)...)
	}
	epoch := int32(0)
	beat := func(id string, at int32) {
		a := s.beat(id, at, names...)
		if a == nil {
			ticket := s.ticket
			s.settle()
			a = s.replies[ticket].(*wire.ShareGroupHeartbeatResponse)
		}
		if a.ErrorCode != 0 {
			b.Fatal(errorName(a.ErrorCode), *a.ErrorMessage)
		}
		epoch = a.MemberEpoch
	}
	for i := range 1000 {
		beat(fmt.Sprint("m", i), 0)
		s.advance(time.Second / 100)
	}
	b.Run("rebalance", func(b *testing.B) {
		for b.Loop() {
			s.advance(time.Second)
			beat("another", 0)
			s.advance(time.Second)
			beat("another", leaveEpoch)
		}
		b.ReportMetric(b.Elapsed().Seconds()*1000/float64(2*b.N), "ms/rebalance")
	})
	beat("m0", 0)
	s.advance(time.Second)
	beat("m0", epoch)
	at := epoch
	b.Run("heartbeat", func(b *testing.B) {
		for b.Loop() {
			beat("m0", at)
		}
	})
}

// A group whose offsets were deleted starts again from the beginning, also in a restored topic: its state under the old id is gone, too.
func TestTheOffsetsOfARestoredTopicAreDeletedUnderAllItsIDs(t *testing.T) {
	s := newShares(t, 1)
	old, now := wire.UUID{1}, wire.UUID{2}
	recs := topicOf("t", now[0], 0, 1)
	recs[0] = metadata.RestoredTopic("t", now, metadata.Origin{ID: old, Epoch: 1})
	s.observe(recs...)
	s.state[topicPartition{old, 0}] = 7
	s.beat("m", 0, "t")
	s.settle()
	s.beat("m", -1)
	s.do(Delete("g"))
	s.settle()
	equalText(t, len(s.state), 0)
}
