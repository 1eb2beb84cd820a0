package controller

import (
	"slices"
	"testing"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/slowdisk"
	"github.com/klamm/klamm/internal/protocol/wire"
)

func (s *scenario) setAside(ids ...int32) {
	var list slowdisk.List
	for _, id := range ids {
		list = append(list, slowdisk.Disk{Broker: id, Dir: s.img.Broker(id).Directories[0], Aside: true})
	}
	s.env.Sessions.SetAside(list)
}

// wantAfterUpkeep lets the controller come to rest, and compares the partition.
func (s *scenario) wantAfterUpkeep(leader int32, isr ...int32) {
	s.t.Helper()
	for range 5 {
		s.pass(handoverTimeout)
		recs, _ := Upkeep(s.img, s.env)
		s.apply(recs)
	}
	if p := s.partition(); p.Leader != leader || !slices.Equal(p.ISR, isr) || p.Handover {
		s.t.Fatalf("broker %d leads %+v, want broker %d and the ISR %v", p.Leader, p.Placement, leader, isr)
	}
}

func (s *scenario) wantProposal(want code.Error, isr ...int32) {
	s.t.Helper()
	p := s.partition()
	change := wire.AlterPartitionRequestPartitionData{LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch, NewIsr: isr}
	a := s.askAs(Asker{Version: 2}, &wire.AlterPartitionRequest{
		BrokerId: p.Leader, BrokerEpoch: s.img.Broker(p.Leader).Epoch,
		Topics: []wire.AlterPartitionRequestTopicData{
			{TopicId: s.img.Topic("t").ID, Partitions: []wire.AlterPartitionRequestPartitionData{change}},
		},
	}).(*wire.AlterPartitionResponse)
	if got := code.Error(a.Topics[0].Partitions[0].ErrorCode); got != want {
		s.t.Fatalf("the ISR %v gets %v, want %v", isr, got, want)
	}
}

func TestASlowDiskLeavesOnlyPartitionsThatCanSpareIt(t *testing.T) {
	for name, test := range map[string]struct {
		replicas, minISR, slow string
		leader                 int32
		isr                    string
	}{
		"a follower":           {"1,2,3", "2", "3", 1, "1,2"},
		"the leader":           {"1,2,3", "2", "1", 2, "2,3"},
		"all are required":     {"1,2,3", "3", "1", 2, "1,2,3"},
		"one would remain":     {"1,2", "1", "1", 2, "1,2"},
		"the only replica":     {"1", "1", "1", 1, "1"},
		"two of one partition": {"1,2,3,4", "2", "1,2", 3, "1,2,3,4"},
		"all of one partition": {"1,2", "1", "1,2", 1, "1,2"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScenario(t, ids(test.replicas), "min.insync.replicas="+test.minISR)
			s.setAside(ids(test.slow)...)
			s.wantAfterUpkeep(test.leader, ids(test.isr)...)
		})
	}
}

func TestASlowLeaderHandsOverFirst(t *testing.T) {
	s := newScenario(t, ids("1,2,3"))
	s.setAside(1)
	s.apply(avoidSlowDisks(s.img, s.env))
	if p := s.partition(); p.Leader != 1 || !p.Handover {
		t.Errorf("records with acks=1 may be lost: %+v", p)
	}
}

func TestASlowReplicaReturnsWhenAnotherFailsAndLeadsOnlyAsTheLast(t *testing.T) {
	s := newScenario(t, ids("1,2,3"))
	s.setAside(1)
	s.wantAfterUpkeep(2, 2, 3)
	s.wantProposal(code.IneligibleReplica, 1, 2, 3)

	s.fail(3)
	s.wantProposal(0, 1, 2)
	if _, err := electOne(s.img, s.env, "t", 0, ElectPreferred); code.Of(err) != code.PreferredLeaderNotAvailable {
		t.Errorf("a preferred election gives %v", err)
	}
	s.wantAfterUpkeep(2, 1, 2)

	s.fail(2)
	s.wantAfterUpkeep(1, 1)
}

func TestAMoveToASlowDiskEnds(t *testing.T) {
	s := newScenario(t, ids("1,2,3"))
	s.setAside(4)
	s.ask(&wire.AlterPartitionReassignmentsRequest{Topics: []wire.AlterPartitionReassignmentsRequestReassignableTopic{{
		Name: "t", Partitions: []wire.AlterPartitionReassignmentsRequestReassignablePartition{{Replicas: ids("4,2,3")}},
	}}})
	s.wantProposal(0, 4, 2, 3, 1)
	s.wantAfterUpkeep(2, 2, 3)
}
