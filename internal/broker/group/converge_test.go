package group

import (
	"fmt"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/testing/race"
)

// largeGroup is a consumer group whose members send a heartbeat every five seconds of virtual time, and another one as soon as
// they have applied an assignment, like Kafka's consumers.
type largeGroup struct {
	*shard
	topics []string
	list   []*largeMember
}

type largeMember struct {
	id    string
	epoch int32
	owned []wire.ConsumerGroupHeartbeatResponseTopicPartitions
	next  time.Time // when the next heartbeat is due
}

const beatEvery = 5 * time.Second

// beat sends heartbeats until the member has nothing to confirm.
func (g *largeGroup) beat(m *largeMember) {
	q := &wire.ConsumerGroupHeartbeatRequest{GroupId: "g", MemberId: m.id, MemberEpoch: m.epoch, RebalanceTimeoutMs: -1}
	if m.epoch == joinEpoch {
		q.RebalanceTimeoutMs, q.SubscribedTopicNames, q.TopicPartitions = 60_000, g.topics, []wire.ConsumerGroupHeartbeatRequestTopicPartitions{}
	}
	for {
		a := g.replies[g.do(ConsumerHeartbeat(q, 1, Client{ID: "c", Host: "/h"}, all))].(*wire.ConsumerGroupHeartbeatResponse)
		if a.ErrorCode != 0 {
			g.t.Fatalf("heartbeat of %s: %s", m.id, *a.ErrorMessage)
		}
		if m.epoch = a.MemberEpoch; a.Assignment == nil {
			return
		}
		m.owned = a.Assignment.TopicPartitions
		q = &wire.ConsumerGroupHeartbeatRequest{GroupId: "g", MemberId: m.id, MemberEpoch: m.epoch, RebalanceTimeoutMs: -1, TopicPartitions: []wire.ConsumerGroupHeartbeatRequestTopicPartitions{}}
		for _, t := range m.owned {
			q.TopicPartitions = append(q.TopicPartitions, wire.ConsumerGroupHeartbeatRequestTopicPartitions{TopicId: t.TopicId, Partitions: t.Partitions})
		}
	}
}

// join adds members, whose heartbeats are spread over the time between two of the same.
func (g *largeGroup) join(n int) {
	for i := range n {
		m := &largeMember{id: fmt.Sprint("m", len(g.list)), next: g.now.Add(beatEvery * time.Duration(i+1) / time.Duration(n))}
		g.list = append(g.list, m)
		g.beat(m)
	}
}

// leave ends the membership of the first n members.
func (g *largeGroup) leave(n int) {
	for _, m := range g.list[:n] {
		g.do(ConsumerHeartbeat(&wire.ConsumerGroupHeartbeatRequest{GroupId: "g", MemberId: m.id, MemberEpoch: leaveEpoch, RebalanceTimeoutMs: -1}, 1, Client{ID: "c", Host: "/h"}, all))
	}
	g.list = g.list[n:]
}

// pass lets time pass until end.
func (g *largeGroup) pass(end time.Time) {
	for {
		var first *largeMember
		for _, m := range g.list {
			if first == nil || m.next.Before(first.next) {
				first = m
			}
		}
		if first.next.After(end) {
			g.advance(end.Sub(g.now))
			return
		}
		g.advance(first.next.Sub(g.now))
		g.beat(first)
		first.next = first.next.Add(beatEvery)
	}
}

func TestAThousandMembersConvergeWithinTwoHeartbeats(t *testing.T) {
	if testing.Short() && race.Enabled {
		t.Skip("too slow under the race detector: it has a large group, and no goroutines")
	}
	for _, c := range []struct {
		name   string
		change func(*largeGroup)
	}{
		{"one joins", func(g *largeGroup) { g.join(1) }},
		{"one leaves", func(g *largeGroup) { g.leave(1) }},
		{"a quarter joins", func(g *largeGroup) { g.join(250) }},
		{"a quarter leaves", func(g *largeGroup) { g.leave(250) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			g := &largeGroup{shard: newShard(t, streamsTestOptions(nil), 1)}
			for i := range 10 {
				id := wire.UUID{byte(i + 1)}
				g.topics = append(g.topics, fmt.Sprint("t", i))
				records := []metadata.Record{&wire.TopicRecord{Name: g.topics[i], TopicId: id}}
				for p := range int32(1000) {
					records = append(records, &wire.PartitionRecord{TopicId: id, PartitionId: p, Replicas: []int32{1}, Isr: []int32{1}, Leader: 1})
				}
				g.observe(records...)
			}
			g.join(1000)
			g.pass(g.now.Add(20 * time.Second))
			state := find[*consumerGroup](g.m, "g")
			c.change(g)
			if g.pass(g.now.Add(time.Second)); state.targetEpoch != state.epoch {
				t.Fatal("nothing was assigned within group.consumer.assignment.interval.ms")
			}
			g.pass(time.UnixMilli(state.assignedAt).Add(2 * beatEvery))

			if state.status() != Stable {
				t.Errorf("the group is %v", state.status())
			}
			owners := make(map[topicPartition]string)
			for _, m := range g.list {
				for _, p := range m.owned {
					for _, index := range p.Partitions {
						at := topicPartition{p.TopicId, index}
						if owners[at] != "" {
							t.Errorf("%v belongs to %s and %s", at, owners[at], m.id)
						}
						owners[at] = m.id
					}
				}
			}
			if len(owners) != 10_000 {
				t.Errorf("%d of 10,000 partitions have an owner", len(owners))
			}
		})
	}
}
