package group

import (
	"encoding/binary"
	"testing"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

func TestTheLastStaticMemberReturnsToTheClassicProtocolWithoutAnError(t *testing.T) {
	w := newWorld(t, 1)
	w.create("t")
	instance := "one"
	beat := wire.NewConsumerGroupHeartbeatRequest()
	beat.GroupId, beat.MemberId, beat.InstanceId, beat.RebalanceTimeoutMs = "g", "m", &instance, 30_000
	beat.SubscribedTopicNames, beat.TopicPartitions = []string{"t"}, []wire.ConsumerGroupHeartbeatRequestTopicPartitions{}
	if a := w.beat(beat, Client{ID: "c"}); a.ErrorCode != 0 {
		t.Fatal(code.Error(a.ErrorCode))
	}
	subscription := wire.NewConsumerProtocolSubscription()
	subscription.Topics = []string{"t"}
	ticket := w.do(Join(&wire.JoinGroupRequest{
		GroupId: "g", GroupInstanceId: &instance, SessionTimeoutMs: 45_000, RebalanceTimeoutMs: 30_000, ProtocolType: "consumer",
		Protocols: []wire.JoinGroupRequestJoinGroupRequestProtocol{
			{Name: "range", Metadata: subscription.Append(binary.BigEndian.AppendUint16(nil, 3), 3)},
		},
	}, 9, Client{ID: "c"}))
	if a, ok := w.replies[ticket].(*wire.JoinGroupResponse); !ok || a.ErrorCode != 0 || len(a.Members) != 1 {
		t.Errorf("it joined with %+v", w.replies[ticket])
	}
	if kind := w.m.groups["g"].kind(); kind != Classic {
		t.Errorf("the group is of type %v", kind)
	}
}
