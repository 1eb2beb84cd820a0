package placement

import (
	"slices"
	"strings"
	"testing"
)

func all(Partition) bool { return true }

func TestANewBrokerGetsItsShareOfAFewLargePartitionsAmongManySmallOnes(t *testing.T) {
	for name, plan := range map[string]func(*Plan) []Unmet{
		"rebalance": func(p *Plan) []Unmet { return p.Rebalance(0.1) },
		"fill":      func(p *Plan) []Unmet { return p.Fill(3, 0.1) },
	} {
		for _, small := range []int{0, 90, 3000} {
			m := newModel(t, 1, 4, 1)
			for id := range int32(3) {
				replicas := []int32{id, (id + 1) % 3, (id + 2) % 3}
				m.add(10, Partition{Topic: "t", Replicas: replicas, Bytes: 10 * gib})
				m.add(small/3, Partition{Topic: "t", Replicas: replicas, Bytes: mib})
			}

			p := New(m.brokers, m.parts)
			unmet := plan(p)
			m.apply(p.Moves())
			if len(unmet) > 0 || m.deviation() > 0.1 || m.copied != p.Holdings()[3].Bytes {
				t.Errorf("%s with %d small ones copies %d GiB for %+v; %+v", name, small, m.copied/gib, p.Holdings(), unmet)
			}
		}
	}
}

func TestBytesAreSharedByTheSizeOfTheDisks(t *testing.T) {
	m := newModel(t, 1, 6, 1)
	m.addSkewed(600, 6)
	capacity := int64(4 * m.means()[diskBytes])
	for i := range m.brokers {
		m.brokers[i].Dirs[0].Capacity = capacity * int64(2+i%2)
	}

	p := New(m.brokers, m.parts)
	p.Rebalance(0.1)
	if held := p.Holdings(); float64(held[1].Bytes) < 1.2*float64(held[0].Bytes) {
		t.Errorf("%+v", held)
	}
}

func TestRebalanceKeepsRacksAndDisksAndASecondOneMovesNothing(t *testing.T) {
	for seed := range seeds(100) {
		m := randomModel(t, seed)
		before := m.totals()
		p := New(m.brokers, m.parts)
		p.Rebalance(0.1)
		for _, move := range p.Moves() {
			distinct := len(slices.Compact(slices.Sorted(slices.Values(move.To))))
			if move.Reason == "" || distinct != len(move.From) || m.racks(move.To) < m.racks(move.From) {
				m.fail("%+v", move)
			}
			for _, id := range move.Adding() {
				before[id][diskBytes] += float64(move.Bytes)
			}
		}
		for _, move := range p.Moves() {
			for _, id := range move.Adding() {
				if capacity := float64(m.brokers[id].Dirs[0].Capacity); capacity > 0 && before[id][diskBytes] > 0.8*capacity+1 {
					m.fail("%+v overfills broker %d", move, id)
				}
			}
		}

		// Where disks are tight, the space that the first plan frees allows more moves.
		m.apply(p.Moves())
		again := New(m.brokers, m.parts)
		if again.Rebalance(0.1); len(again.Moves()) > 0 && m.brokers[0].Dirs[0].Capacity == 0 {
			m.fail("a second plan moves %+v", again.Moves())
		}
	}
}

func TestAReplicaOfAFailedDirectoryLeavesItsBrokerEvenForAWorseRack(t *testing.T) {
	m := newModel(t, 1, 4, 3)
	m.add(1, Partition{Topic: "t", Replicas: []int32{0, 1, 2}, OutOfSync: []int32{2}, Failed: []int32{2}})

	p := New(m.brokers, m.parts)
	p.Rebalance(0.1)
	if moves := p.Moves(); len(moves) != 1 || moves[0].Goal != Rebuild || !slices.Equal(moves[0].To, []int32{0, 1, 3}) {
		t.Errorf("%+v", moves)
	}
}

func TestWithoutSizesOrToleranceTheCountsEndWithinOne(t *testing.T) {
	m := newModel(t, 1, 7, 1)
	m.add(100, Partition{Topic: "a", Replicas: []int32{0, 1, 2}})
	m.add(100, Partition{Topic: "b", Replicas: []int32{0, 1}})

	p := New(m.brokers, m.parts)
	p.Rebalance(0)
	for id, held := range p.Holdings() {
		if held.Replicas < 71 || held.Replicas > 72 || held.Leaders < 28 || held.Leaders > 29 {
			t.Errorf("broker %d has %+v", id, held)
		}
	}
}

func TestADrainedBrokerLeadsNothingAndThenHoldsNothing(t *testing.T) {
	for seed := range seeds(100) {
		m := randomModel(t, seed)
		m.brokers[0].Draining = true
		p := New(m.brokers, m.parts)
		p.Demote(0)
		for _, part := range p.parts {
			if part.preferred().ID == 0 && len(part.current) > 1 {
				m.fail("%s still prefers broker 0", part)
			}
		}

		stuck := p.Empty(0, all)
		p.LeadMoved()
		if len(stuck) > 0 || p.Holdings()[0] != (Holding{}) {
			m.fail("broker 0 has %+v; stuck: %v", p.Holdings()[0], stuck)
		}
		for _, move := range p.Moves() {
			if len(move.Adding()) != 1 || !slices.Equal(move.Removing(), []int32{0}) {
				m.fail("%+v moves more than it has to", move)
			}
		}
	}
}

func TestEmptyPrefersDisksWithRoomAndCheckRoomFindsAnOverflow(t *testing.T) {
	m := newModel(t, 1, 3, 1)
	m.add(4, Partition{Topic: "t", Replicas: []int32{0}, Bytes: 10 * gib})
	m.brokers[1].Dirs[0] = Dir{Path: "/data", Capacity: 100 * gib, Other: 75 * gib}
	m.brokers[2].Dirs[0].Capacity = 100 * gib
	p := New(m.brokers, m.parts)
	if p.Empty(0, all); p.Holdings()[2].Replicas != 4 || p.CheckRoom() != nil {
		t.Errorf("%+v, %v", p.Holdings(), p.CheckRoom())
	}

	m.brokers[2].Cordoned = true
	p = New(m.brokers, m.parts)
	p.Empty(0, all)
	if err := p.CheckRoom(); err == nil || !strings.Contains(err.Error(), "/data on node 1 would be 115% full") {
		t.Error(err)
	}
}

func TestReplicateAppendsAndTakesFromTheEnd(t *testing.T) {
	m := newModel(t, 1, 3, 3)
	m.add(1, Partition{Topic: "a", Replicas: []int32{1}})
	m.add(1, Partition{Topic: "b", Replicas: []int32{2, 0, 1}})
	m.add(1, Partition{Topic: "c", Replicas: []int32{0}})
	p := New(m.brokers, m.parts)
	ab := func(p Partition) bool { return p.Topic != "c" }

	stuck := p.Replicate(2, ab)
	got := p.Moves()
	if len(stuck) > 0 || len(got) != 2 || got[0].To[0] != 1 || len(got[0].Adding()) != 1 || !slices.Equal(got[1].To, []int32{2, 0}) {
		t.Errorf("%+v; stuck: %v", got, stuck)
	}
	if stuck := p.Replicate(4, ab); len(stuck) != 2 {
		t.Error(stuck)
	}
}

func TestReplicateGivesUpTheReplicasThatAreDownOrBehind(t *testing.T) {
	for factor, want := range map[int][]int32{3: {0, 2, 3}, 2: {2, 3}, 1: {2}} {
		m := newModel(t, 1, 4, 1)
		m.add(1, Partition{Topic: "t", Replicas: []int32{0, 1, 2, 3}, OutOfSync: []int32{0}})
		m.brokers[1].Fenced = true

		p := New(m.brokers, m.parts)
		p.Replicate(factor, func(Partition) bool { return true })
		if got := p.Moves(); len(got) != 1 || !slices.Equal(got[0].To, want) {
			t.Errorf("for %d replicas: %+v", factor, got)
		}
	}
}

func TestOnlyTheLeadersOfMovedPartitionsAreSpread(t *testing.T) {
	m := newModel(t, 1, 4, 1)
	m.add(1, Partition{Topic: "stays", Replicas: []int32{0, 2}})
	m.add(9, Partition{Topic: "t", Replicas: []int32{0, 1, 2}})
	m.brokers[1].Draining = true

	p := New(m.brokers, m.parts)
	p.Empty(1, all)
	p.LeadMoved()
	if held := p.Holdings(); held[0].Leaders < 3 || held[2].Leaders < 3 || held[3].Leaders < 3 || len(p.Moves()) != 9 {
		t.Errorf("%+v after %+v", held, p.Moves())
	}
}
