package controller

import (
	"slices"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/protocol/wire"
)

func newTieredScenario(t *testing.T, replicas ...int32) *scenario {
	s := newScenario(t, replicas)
	s.apply([]metadata.Record{&wire.ConfigRecord{
		ResourceType: metadata.TopicResource, ResourceName: "t", Name: tiering.KeyEnable, Value: new("true"),
	}})
	return s
}

func (s *scenario) restartWithoutStore(ids ...int32) {
	s.storeless = true
	s.restart(true, ids...)
	s.storeless = false
}

func TestABrokerWithoutAStoreGetsNoTieredReplica(t *testing.T) {
	s := newTieredScenario(t, 1, 2)
	s.restartWithoutStore(4)
	add := func(count int32, assignments ...wire.CreatePartitionsRequestCreatePartitionsAssignment) code.Error {
		topics := []wire.CreatePartitionsRequestCreatePartitionsTopic{{Name: "t", Count: count, Assignments: assignments}}
		a := s.ask(&wire.CreatePartitionsRequest{Topics: topics}).(*wire.CreatePartitionsResponse)
		return code.Error(a.Results[0].ErrorCode)
	}

	if err := s.move(1, 4); err != code.InvalidReplicaAssignment {
		t.Errorf("a move: %v", err)
	}
	if add(2, wire.CreatePartitionsRequestCreatePartitionsAssignment{BrokerIds: []int32{1, 4}}) == code.None {
		t.Error("a manual assignment is accepted")
	}
	if err := add(20); err != code.None {
		t.Fatal(err)
	}
	for n, p := range s.img.Topic("t").Partitions {
		if slices.Contains(p.Replicas, 4) {
			t.Errorf("partition %d is on %v", n, p.Replicas)
		}
	}

	s.restartWithoutStore(2, 3)
	if err := add(21); err != code.InvalidReplicationFactor {
		t.Errorf("two replicas with one store: %v", err)
	}
	if s.move(2) == code.None {
		t.Error("a move leaves only a replica without a store")
	}
}

func TestAReplicaWithoutAStoreFollowsAndNeverLeads(t *testing.T) {
	for _, returning := range []int32{1, 2} {
		s := newTieredScenario(t, 1, 2)
		s.restartWithoutStore(1)
		s.setISR(1, 2)

		s.upkeep(time.Hour)
		s.elect(ElectPreferred)
		s.wantHandover(false)
		s.disk(2, false, true)
		s.wantLeader(2)

		s.fail(2)
		s.report(1, wire.ReplicaIntact, 10)
		s.elect(ElectUnclean)
		s.wantLeader(metadata.NoLeader)

		s.restart(true, returning)
		s.report(returning, wire.ReplicaIntact, 10)
		s.wantLeader(returning)
		s.wantLossy(false)
	}
}

func TestASoleReplicaWaitsForItsStore(t *testing.T) {
	s := newTieredScenario(t, 1)
	s.storeless = true
	s.register(1, 99, s.img.Broker(1).Epoch, true, "")
	s.wantLeader(metadata.NoLeader)

	s.storeless = false
	s.register(1, 100, s.img.Broker(1).Epoch, true, "")
	s.wantLeader(1)
	s.wantLossy(false)
}

func TestAMoveDoesNotEndOnABrokerThatHasLostItsStore(t *testing.T) {
	s := newTieredScenario(t, 1, 2)
	s.move(1, 3)
	s.restartWithoutStore(3)
	s.setISR(1, 2, 3)
	if err := s.move(); err != code.None || !slices.Equal(s.partition().Replicas, []int32{1, 2}) {
		t.Errorf("canceling leaves %v: %v", s.partition().Replicas, err)
	}
}
