package placement

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestNoGoalGivesATieredPartitionToABrokerWithoutAStore(t *testing.T) {
	for seed := range seeds(30) {
		m := randomModel(t, seed)
		storeless := int32(len(m.brokers) - 1)
		m.brokers[storeless].NoStore = true
		for i := range m.parts {
			m.parts[i].Tiered = m.parts[i].Topic != "t1"
		}

		plan := New(m.brokers, m.parts)
		plan.Rebalance(0.1)
		plan.Demote(0)
		plan.Empty(0, all)
		plan.Replicate(3, all)
		plan.LeadMoved()
		moves := plan.Moves()
		for range 20 {
			m.disturb()
			moves = append(moves, m.round().Moves...)
			m.pass(restAfterMove, 0.5)
		}

		for _, move := range moves {
			promoted := move.To[0] == storeless && move.From[0] != storeless
			if move.Topic != "t1" && (promoted || slices.Contains(move.Adding(), storeless)) {
				m.fail("%+v", move)
			}
		}
	}
}

// afterLoss plans a round for one partition on five brokers, of which some are lost. Broker 4 has no store.
func afterLoss(t *testing.T, p Partition, lost []int32) Round {
	m := newModel(t, 1, 5, 1)
	m.brokers[4].NoStore = true
	m.fence(lost...)

	p.Topic = "t"
	p.OutOfSync = slices.Concat(p.OutOfSync, lost)
	return m.balancer.Plan(m.now.Add(time.Hour), m.policy, m.brokers, []Partition{p})
}

func TestARebuildThatNeedsTheOperatorStallsAndNamesTheCommand(t *testing.T) {
	type ids = []int32
	moving := func(replicas, adding, removing ids, minISR int) Partition {
		return Partition{
			Replicas: replicas, Adding: adding, Removing: removing, MinISR: minISR, ByClient: true, Tiered: true,
		}
	}
	const elect, cancel = "klamm partition elect t:0 --unclean --confirm t/0", "klamm partition cancel t:0"

	for name, c := range map[string]struct {
		part Partition
		lost ids
		want string
	}{
		"the only replica": {Partition{Replicas: ids{0}, Tiered: true}, ids{0},
			"not uploaded: klamm partition move t:0 --to 1 && " + elect},
		"the source of a move": {
			Partition{Replicas: ids{1}, Adding: ids{1}, Removing: ids{0}, OutOfSync: ids{1}, ByClient: true}, ids{0},
			"only they have: " + elect},
		"the last replica with a store": {Partition{Replicas: ids{0, 4}, OutOfSync: ids{4}, Tiered: true}, ids{0},
			"restart node 4"},
		"no target with a store":      {Partition{Replicas: ids{0, 1, 2, 3}, Tiered: true}, ids{1}, "restart node 4"},
		"the target of a move":        {moving(ids{0, 2}, ids{2}, ids{1}, 1), ids{1, 2}, cancel},
		"a replica that a move needs": {moving(ids{1, 2}, ids{2}, ids{0}, 2), ids{1}, cancel},
		"the store of a target":       {moving(ids{4}, ids{4}, ids{0}, 1), nil, "node 4 has no store, so cancel"},
		"all but one target":          {moving(ids{0, 1}, ids{0, 1}, ids{2}, 1), ids{1, 2}, "klamm partition move t:0 --to 0,3"},
	} {
		round := afterLoss(t, c.part, c.lost)
		stalls := func(u Unmet) bool { return u.Goal == Rebuild && !u.Paused && strings.Contains(u.Reason, c.want) }
		if !slices.ContainsFunc(round.Unmet, stalls) || len(round.Moves)+len(round.Cancellations) > 0 {
			t.Errorf("%s: %+v, want a stall with %q", name, round, c.want)
		}
	}
}

func TestAnOwnMoveThatCanNeitherEndNorBeCanceledGetsAnotherTarget(t *testing.T) {
	part := Partition{Replicas: []int32{0, 1}, Adding: []int32{0, 1}, Removing: []int32{2}, Tiered: true}
	round := afterLoss(t, part, []int32{1, 2})
	if len(round.Cancellations) > 0 || len(round.Moves) != 1 || !slices.Equal(round.Moves[0].To, []int32{0, 3}) {
		t.Errorf("%+v", round)
	}
}
