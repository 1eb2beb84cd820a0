package controller

import (
	"slices"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

func (s *scenario) upkeep(after time.Duration) {
	s.pass(after)
	s.step()
	recs, _ := Upkeep(s.img, s.env)
	s.apply(recs)
}

func (s *scenario) wantHandover(want bool) {
	s.t.Helper()
	if p := s.partition(); p.Handover != want {
		s.t.Fatalf("the partition is %s; want a handover: %t", show(p), want)
	}
}

// disk sends a heartbeat that describes the broker's log directory.
func (s *scenario) disk(id int32, slow, unwritable bool) {
	b := s.img.Broker(id)
	q := &wire.BrokerHeartbeatRequest{BrokerId: id, BrokerEpoch: b.Epoch, CurrentMetadataOffset: b.Epoch}
	dirs := map[bool][]wire.UUID{true: b.Directories}
	Unwritable(q, dirs[unwritable])
	Slow(q, dirs[slow])
	s.ask(q)
}

func TestPlannedElectionsWaitForTheLeader(t *testing.T) {
	for name, begin := range map[string]func(*scenario){
		"preferred":    func(s *scenario) { s.move(2, 1); s.elect(ElectPreferred) },
		"rebalance":    func(s *scenario) { s.move(2, 1); s.upkeep(settled) },
		"reassignment": func(s *scenario) { s.move(2, 3); s.setISR(1, 2, 3) },
	} {
		t.Run(name, func(t *testing.T) {
			for _, reports := range []bool{true, false} {
				s := newScenario(t, []int32{1, 2})
				begin(s)
				s.newController(false)
				s.upkeep(0)
				s.report(2, wire.ReplicaDrained, 0) // not the leader
				s.wantLeader(1)
				s.wantHandover(true)
				if reports {
					s.report(1, wire.ReplicaDrained, 0)
				} else {
					s.upkeep(handoverTimeout)
				}
				s.wantLeader(2)
				s.wantHandover(false)
			}
		})
	}
}

func TestHandoverEndsWhenTheSuccessorFails(t *testing.T) {
	s := newScenario(t, []int32{1, 2, 3})
	s.move(2, 3, 1)
	s.elect(ElectPreferred)
	s.fail(2)
	s.report(1, wire.ReplicaDrained, 0)
	s.wantLeader(1)
	s.wantHandover(false)
}

func TestLeadershipReturnsLaterAfterEachFailure(t *testing.T) {
	s := newScenario(t, []int32{1, 2})
	returnsAfter := func(wait time.Duration) {
		t.Helper()
		s.setISR(1, 2)
		s.upkeep(wait - time.Millisecond)
		s.wantHandover(false)
		s.upkeep(time.Millisecond)
		s.report(2, wire.ReplicaDrained, 0)
		s.wantLeader(1)
	}
	for i, wait := range []time.Duration{settled, firstBackoff, 2 * firstBackoff, 4 * firstBackoff, 8 * firstBackoff, maxBackoff, maxBackoff} {
		if i%2 == 0 { // otherwise it is back before anybody notices
			s.fail(1)
		}
		s.restart(false, 1)
		returnsAfter(wait)
	}
	s.pass(failureMemory)
	s.restart(false, 1)
	returnsAfter(settled)
	for range 3 { // clean stops do not count
		s.heartbeat(1, false, true)
		s.restart(true, 1)
		returnsAfter(settled)
	}
}

func TestLeaderMovesOnlyToABetterDisk(t *testing.T) {
	s := newScenario(t, []int32{1, 2, 3})
	s.disk(2, true, false)
	s.disk(3, true, false)
	s.disk(1, true, true)
	s.disk(2, true, true)
	s.wantLeader(1)
	if isr := s.partition().ISR; len(isr) != 3 {
		t.Fatalf("all disks are busy, and the ISR is %v", isr)
	}
	s.pass(stallTimeout)
	s.disk(1, true, true)
	s.wantLeader(3)

	s = newScenario(t, []int32{1, 2, 3})
	s.disk(2, true, false)
	s.disk(1, true, true)
	s.wantLeader(3)

	s = newScenario(t, []int32{1, 2})
	s.disk(2, true, false)
	s.disk(1, false, true) // full
	s.wantLeader(2)
	s.disk(2, false, false)
	s.disk(1, true, false)
	s.setISR(1, 2)
	s.upkeep(time.Minute)
	s.wantHandover(false)
}

func TestMovesSayWhy(t *testing.T) {
	for reason, c := range map[string]struct {
		do func(*scenario)
		to int32
	}{
		"the broker has failed or cannot be reached":   {func(s *scenario) { s.fail(1, 2) }, metadata.NoLeader},
		"the broker has restarted":                     {func(s *scenario) { s.restart(false, 1) }, 2},
		"the broker is stopping":                       {func(s *scenario) { s.heartbeat(1, false, true) }, 2},
		"the log directory does not answer":            {func(s *scenario) { s.disk(1, true, true) }, 2},
		"the log directory is full or does not answer": {func(s *scenario) { s.disk(1, false, true) }, 2},
		"reassignment": {func(s *scenario) {
			s.move(2)
			s.checked(2)
			s.report(1, wire.ReplicaDrained, 0)
		}, 2},
		"the log is damaged": {func(s *scenario) {
			s.damage(1)
			p, topic := s.partition(), s.img.Topic("t").ID
			drained := wire.ReplicaReport{Topic: topic, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch}
			drained.Status = wire.ReplicaDrained
			q := wire.NewReplicaReports(1, s.img.Broker(1).Epoch, []wire.ReplicaReport{drained})
			q.AddReplicaConditions([]wire.ReplicaCondition{{Topic: topic, Damaged: true}})
			s.ask(q)
		}, 2},
		"preferred leader election": {func(s *scenario) {
			s.move(2, 1)
			s.elect(ElectPreferred)
			s.report(1, wire.ReplicaDrained, 0)
		}, 2},
	} {
		s := newScenario(t, []int32{1, 2})
		c.do(s)
		want := []LeaderMove{{From: 1, To: c.to, Reason: reason, Partitions: 1, Topic: s.img.Topic("t").ID}}
		if !slices.Equal(s.env.Moves, want) {
			t.Errorf("moves %+v; want %+v", s.env.Moves, want)
		}
	}
}

func TestABusyLeaderGetsTimeForAsLongAsItReports(t *testing.T) {
	s := newScenario(t, []int32{1, 2})
	s.move(2, 1)
	s.elect(ElectPreferred)

	for range 10 {
		s.report(1, wire.ReplicaBusy, 0)
		s.upkeep(handoverTimeout / 2)
		s.wantLeader(1)
	}

	s.upkeep(handoverTimeout)
	s.wantLeader(2)
}

func TestALeaderCanDeclineOnlyAPreferredElection(t *testing.T) {
	s := newScenario(t, []int32{1, 2})
	s.env.Defaults.AutoRebalance = true
	s.move(2, 1)
	s.upkeep(10 * time.Minute)
	s.wantHandover(true)

	s.report(1, wire.ReplicaDeclining, 0)
	s.upkeep(declinedFor / 2)
	s.wantHandover(false)
	s.upkeep(declinedFor)
	s.wantHandover(true)

	s.move(2)
	s.checked(2)
	s.report(1, wire.ReplicaDeclining, 0)
	s.wantHandover(true)
}

func TestALeavingBrokerHandsOverAndLeadsOnlyAfterItsRestart(t *testing.T) {
	s := newScenario(t, []int32{1, 2, 3})
	s.env.Defaults.AutoRebalance = true
	for _, id := range []int32{2, 1} {
		q := wire.NewReplicaReports(id, s.img.Broker(id).Epoch, nil)
		q.SetLeaving()
		s.ask(q)
	}

	s.report(1, wire.ReplicaDeclining, 0)
	s.wantHandover(true)
	s.report(1, wire.ReplicaDrained, 0)
	s.wantLeader(3)
	s.upkeep(10 * time.Minute)
	s.wantHandover(false)

	s.restart(true, 1)
	s.setISR(1, 2, 3)
	s.upkeep(10 * time.Minute)
	s.wantHandover(true)
}
