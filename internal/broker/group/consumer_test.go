package group

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/broker/machine"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// A consumer group as Kafka writes it: the member, the epoch, its assignment.
func consumerRecords(group string) []machine.Record {
	one := []wire.ConsumerGroupCurrentMemberAssignmentValueTopicPartitions{{TopicId: wire.UUID{1}, Partitions: []int32{0, 1}, AssignmentEpochs: []int32{2, 3}}}
	instance := "i"
	return []machine.Record{
		{Key: memberKeyOf(keyConsumerMember, group, "m"), Value: versioned(0, &wire.ConsumerGroupMemberMetadataValue{InstanceId: &instance, SubscribedTopicNames: []string{"t"}, RebalanceTimeoutMs: 1000})},
		{Key: groupKeyOf(keyConsumerGroup, group), Value: versioned(0, &wire.ConsumerGroupMetadataValue{Epoch: 3, MetadataHash: 7})},
		{Key: memberKeyOf(keyConsumerTarget, group, "m"), Value: versioned(0, &wire.ConsumerGroupTargetAssignmentMemberValue{
			TopicPartitions: []wire.ConsumerGroupTargetAssignmentMemberValueTopicPartition{{TopicId: wire.UUID{1}, Partitions: []int32{0, 1}}}})},
		{Key: groupKeyOf(keyConsumerTargetEpoch, group), Value: versioned(0, &wire.ConsumerGroupTargetAssignmentMetadataValue{AssignmentEpoch: 3, AssignmentTimestamp: 9})},
		{Key: memberKeyOf(keyConsumerCurrent, group, "m"), Value: versioned(0, &wire.ConsumerGroupCurrentMemberAssignmentValue{MemberEpoch: 3, PreviousMemberEpoch: 2, AssignedPartitions: one})},
	}
}

func TestAHistoryTellsWhyAGroupRebalanced(t *testing.T) {
	w := newWorld(t, 1)
	beat := func(id string, epoch int32) *wire.ConsumerGroupHeartbeatResponse {
		req := &wire.ConsumerGroupHeartbeatRequest{GroupId: "g", MemberId: id, MemberEpoch: epoch, RebalanceTimeoutMs: -1}
		if epoch >= 0 {
			req.RebalanceTimeoutMs, req.SubscribedTopicNames, req.TopicPartitions = 1000, []string{"a1"}, []wire.ConsumerGroupHeartbeatRequestTopicPartitions{}
		}
		return w.replies[w.do(ConsumerHeartbeat(req, 1, Client{ID: "app", Host: "/h"}, all))].(*wire.ConsumerGroupHeartbeatResponse)
	}
	one := beat("one", 0)
	w.advance(2 * time.Second)
	beat("two", 0)
	w.advance(700 * time.Millisecond)
	one = beat("one", one.MemberEpoch) // it has given up what the other one is to get
	beat("two", one.MemberEpoch)
	beat("one", leaveEpoch)
	list := w.replies[w.do(History("g"))].([]Rebalance)
	if len(list) != 3 {
		t.Fatalf("%+v", list)
	}
	for i, want := range []struct {
		cause         string
		took          int64
		before, after int
	}{{"one has joined", 0, 0, 1}, {"two has joined", 700, 1, 2}, {"one has left", -1, 2, 0}} {
		got := list[i]
		if !slices.Equal(got.Causes, []string{want.cause}) || got.Took != want.took || len(got.Before) != want.before || len(got.After) != want.after {
			t.Errorf("%d: %+v, want %+v", i, got, want)
		}
	}
	if s := list[1].After[0]; s.Member != "one" || s.Client != "app" || s.Partitions == 0 {
		t.Errorf("%+v", s)
	}
}

func TestGroupsOfSeveralTypesShareTheirIDsAndOffsets(t *testing.T) {
	s := newShard(t, defaultOptions(), 1)
	commit := machine.Record{Key: offsetKey("g", "old", 0), Value: (&offset{offset: 1, expires: -1, leaderEpoch: -1}).value()}
	s.take(machine.Output{Records: append([]machine.Record{commit}, consumerRecords("g")...)})
	s.reload()
	g := find[*consumerGroup](s.m, "g")
	if g == nil || g.status() != Stable || g.epoch != 3 || g.instances["i"] != g.members["m"] || len(g.owners) != 2 {
		t.Fatalf("a group that only kept offsets did not become a consumer group: %+v", s.m.groups["g"])
	}
	if err := sameRecords(snapshot(s.m), snapshot(replay(t, s.o, snapshot(s.m)))); err != nil || len(snapshot(s.m)) != 6 {
		t.Error(err, len(snapshot(s.m)))
	}
	for _, d := range []Decision{List(&wire.ListGroupsRequest{TypesFilter: []string{"Consumer"}}), Delete("g"), Describe("g", 6)} {
		t.Log(show(s.replies[s.do(d)]))
	}
	if st := s.m.Stats(); st.Groups[Consumer][Stable] != 1 || st.Groups[Classic][Empty] != 0 || st.Offsets != 1 {
		t.Errorf("%+v", st)
	}
	if err := s.m.Apply(machine.Record{Key: groupKey("g"), Value: versioned(3, &wire.GroupMetadataValue{})}); err == nil {
		t.Error("a classic group took the id of a consumer group")
	}

	s.advance(s.m.o.Retention * 2) // the member is silent, and the offset expires
	if len(s.m.groups) != 0 || len(snapshot(s.m)) != 0 || s.m.Stats().Groups != (Stats{}).Groups {
		t.Errorf("%d groups and %d records are left: %+v", len(s.m.groups), len(snapshot(s.m)), s.m.Stats())
	}
}

// A member joins a group of 1,000 members and 10,000 partitions and leaves it again, so that the group is rebalanced twice.
func BenchmarkRebalance(b *testing.B) {
	for _, alike := range []bool{true, false} {
		b.Run(fmt.Sprintf("alike=%t", alike), func(b *testing.B) {
			set := map[string]string{"consumer.assignment.interval.ms": "1000"}
			o := streamsTestOptions(set)
			s := newShard(b, o, 1)
			names := make([]string, 10)
			for i := range names {
				id := wire.UUID{byte(i + 1)}
				names[i] = fmt.Sprint("t", i)
				records := []metadata.Record{&wire.TopicRecord{Name: names[i], TopicId: id}}
				for p := range int32(1000) {
					records = append(records, &wire.PartitionRecord{TopicId: id, PartitionId: p, Replicas: []int32{1}, Isr: []int32{1}, Leader: 1})
				}
				s.observe(records...)
			}
			heartbeat := func(id string, epoch int32) {
				req := &wire.ConsumerGroupHeartbeatRequest{GroupId: "g", MemberId: id, MemberEpoch: epoch, RebalanceTimeoutMs: 30_000, SubscribedTopicNames: names}
				if !alike {
					req.SubscribedTopicNames = names[len(id)%3:]
				}
				if epoch == 0 {
					req.TopicPartitions = []wire.ConsumerGroupHeartbeatRequestTopicPartitions{}
				}
				ticket := s.do(ConsumerHeartbeat(req, 1, Client{ID: "c", Host: "/h"}, all))
				if resp := s.replies[ticket].(*wire.ConsumerGroupHeartbeatResponse); resp.ErrorCode != 0 {
					b.Fatal(*resp.ErrorMessage)
				}
			}
			for i := range 1000 {
				heartbeat(fmt.Sprint("m", i), 0)
			}
			s.advance(time.Second)
			set["consumer.assignment.interval.ms"] = "0"
			s.reload()
			for b.Loop() {
				heartbeat("another", 0)
				heartbeat("another", -1)
			}
			b.ReportMetric(b.Elapsed().Seconds()*1000/float64(2*b.N), "ms/rebalance")
		})
	}
}

// KIP-1263: changes that follow each other quickly lead to one assignment.
func TestAssignmentsAreAnIntervalApart(t *testing.T) {
	s := newShard(t, streamsTestOptions(map[string]string{"consumer.assignment.interval.ms": "5000"}), 1)
	s.topic("t", 3)
	join := func(id string) {
		t.Helper()
		q := &wire.ConsumerGroupHeartbeatRequest{GroupId: "g", MemberId: id, RebalanceTimeoutMs: 30_000, SubscribedTopicNames: []string{"t"}, TopicPartitions: []wire.ConsumerGroupHeartbeatRequestTopicPartitions{}}
		if a := s.replies[s.do(ConsumerHeartbeat(q, 1, Client{}, all))].(*wire.ConsumerGroupHeartbeatResponse); a.ErrorCode != 0 {
			t.Fatal(*a.ErrorMessage)
		}
	}
	join("a")
	g := find[*consumerGroup](s.m, "g")
	first := g.targetEpoch
	join("b")
	s.advance(2 * time.Second)
	join("c")
	if g.targetEpoch != first || g.epoch != first+2 || g.status() != Assigning {
		t.Errorf("within the interval, epoch %d was assigned, and the group is %v in epoch %d", g.targetEpoch, g.status(), g.epoch)
	}
	s.advance(3 * time.Second) // nobody sends a heartbeat
	if g.targetEpoch != first+2 || g.members["c"].target.count() != 1 {
		t.Errorf("after the interval, epoch %d is assigned, and c gets %v", g.targetEpoch, g.members["c"].target)
	}
}

func TestARegularExpressionCannotStopTheCoordinator(t *testing.T) {
	w := newWorld(t, 1)
	for _, regex := range []string{strings.Repeat("(", 999) + "a" + strings.Repeat(")", 999), strings.Repeat(`\pL`, 10_000)} {
		req := &wire.ConsumerGroupHeartbeatRequest{GroupId: "g", MemberId: "m", RebalanceTimeoutMs: 1000, SubscribedTopicRegex: &regex,
			TopicPartitions: []wire.ConsumerGroupHeartbeatRequestTopicPartitions{}}
		if a := w.replies[w.do(ConsumerHeartbeat(req, 1, Client{ID: "app", Host: "/h"}, all))].(*wire.ConsumerGroupHeartbeatResponse); code.Error(a.ErrorCode) != code.InvalidRegularExpression {
			t.Errorf("%.20q: %+v", regex, a)
		}
	}
}
