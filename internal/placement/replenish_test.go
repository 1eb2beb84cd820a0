package placement

import (
	"strings"
	"testing"
)

func TestAPartitionGetsTheReplicasThatItWantsAsFarAsThereAreBrokers(t *testing.T) {
	for brokers, want := range map[int]int{1: 1, 2: 2, 3: 3, 5: 3} {
		m := newModel(t, 1, brokers, 1)
		m.add(1, Partition{Topic: "t", Replicas: []int32{0}, Wanted: 3, Bytes: gib})

		round := m.balancer.Plan(m.now, m.policy, m.brokers, m.parts)
		got := 1
		for _, move := range round.Moves {
			got = len(move.To)
		}
		if got != want || mentions(round.Unmet, Rebuild, "") {
			t.Errorf("with %d brokers: %+v", brokers, round)
		}
	}
}

func TestMissingReplicasDoNotOverfillADisk(t *testing.T) {
	m := newModel(t, 1, 2, 1)
	m.add(1, Partition{Topic: "t", Replicas: []int32{0}, Wanted: 3, Bytes: 10 * gib})
	m.brokers[1].Dirs[0] = Dir{Capacity: 100 * gib, Other: 75 * gib}

	m.wantNoMoves(Rebuild, "t/0 cannot get more replicas")
}

func TestTheMovesOfADrainEndWithIt(t *testing.T) {
	m := evenModel(t, 4)
	m.brokers[3].Draining = true

	copies := 0
	for _, move := range m.round().Moves {
		copies += len(move.Adding())
	}

	m.brokers[3].Draining = false
	got := m.round().Cancellations
	if copies == 0 || len(got) != copies || !strings.Contains(got[0].Reason, "node 3 is no longer drained") {
		t.Errorf("of %d moves, it cancels %+v", copies, got)
	}
}
