package controller

import (
	"slices"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

func (c *cluster) tellConditions(id int32, conditions ...wire.ReplicaCondition) {
	q := wire.NewReplicaReports(id, c.img.Broker(id).Epoch, nil)
	q.AddReplicaConditions(conditions)
	c.ask(q)
}

func (s *scenario) damage(id int32) {
	s.tellConditions(id, wire.ReplicaCondition{Topic: s.img.Topic("t").ID, Damaged: true})
}

func (s *scenario) checked(id int32) {
	s.tellConditions(id, wire.ReplicaCondition{Topic: s.img.Topic("t").ID})
}

func (s *scenario) wantReplicas(want ...int32) {
	s.t.Helper()
	if p := s.partition(); !slices.Equal(p.Replicas, want) {
		s.t.Fatalf("the partition is %s; want the replicas %v", show(p), want)
	}
}

func TestADamagedLeaderHandsOverAndReturnsAfterItsRepair(t *testing.T) {
	s := newScenario(t, []int32{1, 2, 3})
	s.env.Defaults.AutoRebalance = true
	s.damage(2)
	s.wantHandover(false)

	s.damage(1)
	s.wantHandover(true)

	p, topic := s.partition(), s.img.Topic("t").ID
	drained := wire.ReplicaReport{Topic: topic, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch, Status: wire.ReplicaDrained}
	q := wire.NewReplicaReports(1, s.img.Broker(1).Epoch, []wire.ReplicaReport{drained})
	q.AddReplicaConditions([]wire.ReplicaCondition{{Topic: topic, Damaged: true}})
	s.ask(q)
	s.wantLeader(3)
	if p := s.partition(); len(p.ISR) != 3 {
		t.Fatalf("the partition is %s", show(p))
	}

	s.upkeep(10 * time.Minute)
	s.wantHandover(false)
	if err := s.elect(ElectPreferred); err != code.PreferredLeaderNotAvailable {
		t.Fatalf("a preferred election answers %v", err)
	}

	s.tellConditions(1)
	s.upkeep(time.Second)
	s.wantHandover(true)
	s.report(3, wire.ReplicaDrained, 0)
	s.wantLeader(1)
}

func TestAnElectionPrefersAnIntactReplica(t *testing.T) {
	s := newScenario(t, []int32{1, 2, 3})
	s.damage(2)
	s.fail(1)
	s.wantLeader(3)

	s.fail(3)
	s.wantLeader(2)
}

func TestALeaderStaysIfAllReplicasAreDamaged(t *testing.T) {
	s := newScenario(t, []int32{1, 2})
	s.damage(2)
	s.damage(1)
	s.wantHandover(false)
	s.wantLeader(1)
}

func TestAMoveDropsReplicasOnlyAfterACheck(t *testing.T) {
	s := newScenario(t, []int32{1, 2, 3})
	s.move(1)
	s.checked(2) // it does not stay
	s.wantReplicas(1, 2, 3)

	s.checked(1)
	s.wantReplicas(1)
}

func TestAMoveWaitsForTheRepairOfTheReplicaThatStays(t *testing.T) {
	s := newScenario(t, []int32{1, 2})
	s.move(3)
	s.damage(3)
	s.setISR(1, 2, 3)
	s.wantHandover(false)
	s.wantReplicas(3, 1, 2)

	s.checked(3)
	s.wantHandover(true)
	s.report(1, wire.ReplicaDrained, 0)
	s.wantReplicas(3)
}
