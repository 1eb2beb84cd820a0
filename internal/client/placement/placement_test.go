package placement

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// brokers returns n brokers with ids from 1 on, spread over some racks; 0 racks means none.
func brokers(n, racks int) (all []Broker) {
	for i := range n {
		b := Broker{ID: int32(i + 1)}
		if racks > 0 {
			b.Rack = fmt.Sprint("r", i%racks)
		}
		all = append(all, b)
	}
	return all
}

// random returns partitions on random ones of the brokers 1 to n.
func random(r *rand.Rand, n int) (parts []Partition) {
	for t := range 1 + r.IntN(4) {
		factor := 1 + r.IntN(min(n, 3))
		for id := range 1 + r.IntN(12) {
			p := Partition{Topic: fmt.Sprint("t", t), ID: int32(id), Bytes: r.Int64N(100)}
			for _, b := range r.Perm(n)[:factor] {
				p.Replicas = append(p.Replicas, int32(b+1))
			}
			parts = append(parts, p)
		}
	}
	return parts
}

// spread returns the smallest and largest count of the brokers.
func spread(all []Broker, count map[int32]int) (least, most int) {
	least = 1 << 30
	for _, b := range all {
		least, most = min(least, count[b.ID]), max(most, count[b.ID])
	}
	return least, most
}

// check fails if a partition has a replica twice, or another number of them than it should.
func check(t *testing.T, p *Plan, factor func(i int) int) {
	t.Helper()
	for i, part := range p.parts {
		ids := slices.Clone(part.Replicas)
		slices.Sort(ids)
		if len(slices.Compact(ids)) != factor(i) || len(part.Replicas) != factor(i) {
			t.Fatalf("%s has replicas %v, want %d of them", part, part.Replicas, factor(i))
		}
	}
}

func TestBalanceIsEvenWithTheFewestMoves(t *testing.T) {
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 1))
		n := 1 + r.IntN(6)
		all := brokers(n+r.IntN(3), 0) // some are new and empty
		parts := random(r, n)
		p := New(all, parts)
		total, excess := 0, 0
		for _, c := range p.held {
			total += c
		}
		low := total / len(all)
		above, below := 0, 0
		for _, b := range all {
			above += max(0, p.held[b.ID]-low-1)
			below += max(0, low-p.held[b.ID])
		}
		excess = max(above, below)
		p.Balance()
		check(t, p, func(i int) int { return len(parts[i].Replicas) })
		if least, most := spread(all, p.held); most-least > 1 {
			t.Fatalf("seed %d: brokers hold %v", seed, p.held)
		}
		copied := 0
		for _, m := range p.Moves() {
			copied += len(m.Adding())
		}
		if copied != excess {
			t.Fatalf("seed %d: %d replicas are copied, and %d would do", seed, copied, excess)
		}
		if again := p.Step(); len(again.Moves()) != 0 {
			t.Fatalf("seed %d: a plan that continues has moves at once", seed)
		} else if again.Balance(); len(again.Moves()) != 0 {
			t.Fatalf("seed %d: balancing twice moves %v", seed, again.Moves())
		}
	}
}

func TestBalanceNeverPutsMoreReplicasIntoARackAndUsesAllRacks(t *testing.T) {
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 2))
		n := 3 + r.IntN(6)
		racks := 2 + r.IntN(2)
		p := New(brokers(n, racks), random(r, n))
		p.Balance()
		for _, part := range p.parts {
			used := map[string]bool{}
			for _, id := range part.Replicas {
				used[p.rack[id]] = true
			}
			if len(used) != min(racks, len(part.Replicas)) {
				t.Fatalf("seed %d: %s is on %v, in %d of %d racks", seed, part, part.Replicas, len(used), racks)
			}
		}
	}
}

func TestLeadersAreSpreadWithoutCopying(t *testing.T) {
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 3))
		parts := random(r, 5)
		for i := range parts {
			parts[i].Replicas = []int32{1, 2, 3} // broker 1 leads everything
			if i%3 == 0 {
				parts[i].Replicas = []int32{1, 2}
			}
		}
		all := brokers(3, 0)
		p := New(all, parts)
		p.Lead()
		for _, m := range p.Moves() {
			if len(m.Adding())+len(m.Removing()) > 0 {
				t.Fatalf("seed %d: %+v copies data", seed, m)
			}
		}
		if least, most := spread(all, p.led); most-least > 1 {
			t.Fatalf("seed %d: brokers lead %v", seed, p.led)
		}
	}
}

func TestADrainedBrokerLeadsNothingAndThenHoldsNothing(t *testing.T) {
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 4))
		n := 2 + r.IntN(5)
		parts := random(r, n)
		all := brokers(n, r.IntN(3))
		all[0].Closed = true
		p := New(all, parts)
		p.Demote(1)
		for _, part := range p.parts {
			if part.Replicas[0] == 1 && len(part.Replicas) > 1 {
				t.Fatalf("seed %d: %s still prefers broker 1", seed, part)
			}
		}
		p = p.Step()
		stuck := p.Empty(1)
		check(t, p, func(i int) int { return len(parts[i].Replicas) })
		for _, part := range p.parts {
			holds := slices.Contains(part.Replicas, 1)
			if everywhere := len(part.Replicas) == n; holds != everywhere || holds != slices.ContainsFunc(stuck, func(s Partition) bool { return s.String() == part.String() }) {
				t.Fatalf("seed %d: %s is on %v of %d brokers; stuck: %v", seed, part, part.Replicas, n, stuck)
			}
		}
		for _, m := range p.Moves() {
			if len(m.Adding()) != 1 || !slices.Equal(m.Removing(), []int32{1}) {
				t.Fatalf("seed %d: %+v moves more than it has to", seed, m)
			}
		}
	}
}

func TestReplicateAppendsAndTakesFromTheEnd(t *testing.T) {
	p := New(brokers(3, 3), []Partition{{Topic: "a", Replicas: []int32{2}}, {Topic: "b", Replicas: []int32{3, 1, 2}}, {Topic: "c", Replicas: []int32{1}}})
	ab := func(p Partition) bool { return p.Topic != "c" }
	if stuck := p.Replicate(2, ab); len(stuck) != 0 {
		t.Error(stuck)
	}
	got := p.Moves()
	if len(got) != 2 || got[0].To[0] != 2 || len(got[0].Adding()) != 1 || !slices.Equal(got[1].To, []int32{3, 1}) {
		t.Errorf("%+v", got)
	}
	if stuck := p.Replicate(4, ab); len(stuck) != 2 {
		t.Error(stuck)
	}
}

func TestOnlyNewBrokersGetReplicasWhenANodeIsAdded(t *testing.T) {
	var parts []Partition
	for i := range 12 {
		parts = append(parts, Partition{Topic: "t", ID: int32(i), Replicas: []int32{int32(i%2 + 1), 3}})
	}
	p := New(brokers(4, 0), parts)
	p.Balance(4)
	for _, m := range p.Moves() {
		if a := m.Adding(); len(a) > 0 && !slices.Equal(a, []int32{4}) {
			t.Errorf("%+v", m)
		}
	}
	if p.held[4] != 6 {
		t.Errorf("brokers hold %v", p.held)
	}
}

// What moves anyway is used to spread leaders; everything else stays as it is.
func TestLeadersOfMovedPartitionsAreSpread(t *testing.T) {
	parts := []Partition{{Topic: "stays", Replicas: []int32{1, 3}}}
	for i := range int32(9) {
		parts = append(parts, Partition{Topic: "t", ID: i, Replicas: []int32{1, 2, 3}})
	}
	all := brokers(4, 0) // the last one is new
	all[1].Closed = true
	p := New(all, parts)
	p.Demote(2)
	p = p.Step()
	if stuck := p.Empty(2); len(stuck) > 0 {
		t.Fatal(stuck)
	}
	p.LeadMoved()
	if p.led[2] != 0 || p.led[1] < 3 || p.led[3] < 3 || p.led[4] < 3 {
		t.Errorf("brokers lead %v", p.led)
	}
	for _, m := range p.Moves() {
		if m.Topic == "stays" {
			t.Errorf("%+v", m)
		}
	}
}
