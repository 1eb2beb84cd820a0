package group

import (
	"testing"
	"time"

	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/testing/skew"
)

func TestAssignmentsGoOnWhenTheClockIsSetBack(t *testing.T) {
	s := newShard(t, streamsTestOptions(map[string]string{"consumer.assignment.interval.ms": "5000"}), 1)
	s.now = skew.Shift(s.now, 0)
	s.topic("t", 3)
	join := func(id string) {
		t.Helper()
		q := &wire.ConsumerGroupHeartbeatRequest{
			GroupId:              "g",
			MemberId:             id,
			RebalanceTimeoutMs:   30_000,
			SubscribedTopicNames: []string{"t"},
			TopicPartitions:      []wire.ConsumerGroupHeartbeatRequestTopicPartitions{},
		}
		if a := s.replies[s.do(ConsumerHeartbeat(q, 1, Client{}, all))].(*wire.ConsumerGroupHeartbeatResponse); a.ErrorCode != 0 {
			t.Fatal(*a.ErrorMessage)
		}
	}
	join("a")

	s.now = skew.Shift(s.now, -time.Hour)
	join("b")
	s.advance(5 * time.Second)
	if g := find[*consumerGroup](s.m, "g"); g.targetEpoch != g.epoch {
		t.Errorf("after the interval, epoch %d is assigned, and the group is in epoch %d", g.targetEpoch, g.epoch)
	}
}
