package node_test

import (
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/testing/race"
)

func joinRequest(group, member string) *wire.JoinGroupRequest {
	req := wire.NewJoinGroupRequest()
	req.GroupId, req.MemberId, req.SessionTimeoutMs, req.RebalanceTimeoutMs, req.ProtocolType = group, member, 30*60_000, 300_000, "consumer"
	req.Protocols = []wire.JoinGroupRequestJoinGroupRequestProtocol{{Name: "range"}}
	return req
}

func TestMemberIDsThatNobodyUsesLockNobodyOut(t *testing.T) {
	if testing.Short() && race.Enabled {
		t.Skip("too slow under the race detector: ten thousand requests, one after another")
	}
	n := boot(t, plan{dir: t.TempDir(), overrides: []string{"group.initial.rebalance.delay.ms=0"}})
	c := dialRaw(t, n.addr)
	c.coordinator("g")
	const version = 9
	for range 10_100 {
		if a := ask[*wire.JoinGroupResponse](c, joinRequest("g", ""), version); code.Error(a.ErrorCode) != code.MemberIdRequired {
			t.Fatalf("a join without an id got %v", code.Error(a.ErrorCode))
		}
	}
	honest := dialRaw(t, n.addr)
	a := ask[*wire.JoinGroupResponse](honest, joinRequest("g", ""), version)
	if a = ask[*wire.JoinGroupResponse](honest, joinRequest("g", a.MemberId), version); a.ErrorCode != 0 || a.GenerationId != 1 || len(a.Members) != 1 {
		t.Errorf("a member got %v, generation %d with %d members", code.Error(a.ErrorCode), a.GenerationId, len(a.Members))
	}
}

func TestWhyGroupsHaveNoCoordinatorIsLoggedOnce(t *testing.T) {
	n := boot(t, plan{dir: t.TempDir(), overrides: []string{"offsets.topic.replication.factor=3"}})
	c := dialRaw(t, n.addr)
	req := wire.NewFindCoordinatorRequest()
	req.CoordinatorKeys = []string{"a", "b", "c"}
	for range 20 {
		for _, a := range ask[*wire.FindCoordinatorResponse](c, req, 4).Coordinators {
			if code.Error(a.ErrorCode) != code.CoordinatorNotAvailable || a.ErrorMessage == nil || !strings.Contains(*a.ErrorMessage, "offsets.topic.replication.factor") {
				t.Fatalf("%v %s", code.Error(a.ErrorCode), text(a.ErrorMessage))
			}
		}
	}
	if lines := strings.Count(n.said.String(), "offsets_topic_not_created"); lines != 1 {
		t.Errorf("%d lines in the log:\n%s", lines, n.said)
	}
}
