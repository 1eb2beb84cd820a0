package controller

import (
	"math/rand/v2"
	"slices"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
)

// placer chooses the brokers of new partitions. The leaders of a topic are spread evenly, and so are its replicas, each in
// another rack as far as possible. Among equals, the broker with the least in the whole cluster wins. Fenced brokers get
// replicas only if there are too few others. A broker without memory for more is chosen last, and capacity then refuses it.
type placer struct {
	takers   []taker // in random order
	brokers  int
	unfenced int
}

// taker is a broker that takes new replicas. The counts are of the topic at hand, and of all topics.
type taker struct {
	id                 int32
	rack               int
	fenced             bool
	leads, holds       int
	allLeads, allHolds int
	maxHolds           int  // by its memory
	near               int  // replicas of the partition at hand that are in the same rack
	taken              bool // has one of them
	heir               int  // where the search for the second replica of the next partition that it leads begins
}

func newPlacer(img *metadata.Image, r *rand.Rand) *placer {
	p := new(placer)
	racks := map[string]int{}
	at := map[int32]int{}
	for _, b := range img.Brokers() {
		if !takesReplicas(img, b) {
			continue
		}
		rack, ok := racks[rackOf(b)]
		if !ok {
			rack = len(racks)
			racks[rackOf(b)] = rack
		}
		p.takers = append(p.takers, taker{id: b.ID, rack: rack, fenced: !b.Active(), maxHolds: fitting(img, b.ID, bytesPerReplica)})
		if b.Active() {
			p.unfenced++
		}
	}
	p.brokers = len(p.takers)
	r.Shuffle(len(p.takers), func(i, j int) { p.takers[i], p.takers[j] = p.takers[j], p.takers[i] })
	if p.brokers < 2 {
		return p
	}
	for i, t := range p.takers {
		at[t.id] = i
	}
	for t := range img.Topics() {
		for n := range t.Partitions {
			for i, id := range t.Partitions[n].Replicas {
				k, ok := at[id]
				if !ok {
					continue
				}
				if p.takers[k].allHolds++; i == 0 {
					p.takers[k].allLeads++
				}
			}
		}
	}
	return p
}

// begin starts with the partitions of a topic, which may have some already.
func (p *placer) begin(t *metadata.Topic) {
	for i := range p.takers {
		p.takers[i].leads, p.takers[i].holds = 0, 0
	}
	if t == nil {
		return
	}
	for n := range t.Partitions {
		for i, id := range t.Partitions[n].Replicas {
			if k := slices.IndexFunc(p.takers, func(t taker) bool { return t.id == id }); k >= 0 {
				if p.takers[k].holds++; i == 0 {
					p.takers[k].leads++
				}
			}
		}
	}
}

// check returns an error if a partition cannot have that many replicas.
func (p *placer) check(factor int16) error {
	switch {
	case factor <= 0:
		return code.Errorf(code.InvalidReplicationFactor, "Replication factor %d is not positive; give at least 1, or -1 for the default.", factor)
	case p.unfenced == 0:
		return code.Errorf(code.InvalidReplicationFactor, "Unable to replicate the partition %d time(s): all brokers are fenced or shutting down; start one first.", factor)
	case int(factor) > p.brokers:
		return code.Errorf(code.InvalidReplicationFactor,
			"Unable to replicate the partition %d time(s): only %d broker(s) are registered that take new replicas; lower the replication factor or add brokers.", factor, p.brokers)
	}
	return nil
}

// place appends the replicas of one partition, the preferred leader first. Call check before. The second replica leads if the
// first one fails, so it is another one each time, and the others share what a dead broker has led.
func (p *placer) place(to []int32, factor int16) []int32 {
	var leader *taker
	for i := range p.takers {
		p.takers[i].near, p.takers[i].taken = 0, false
	}
	for n := range int(factor) {
		best, from := -1, 0
		if n == 1 {
			from = leader.heir
		}
		for k := range p.takers {
			i := from + k
			if i >= len(p.takers) {
				i -= len(p.takers)
			}
			t := &p.takers[i]
			if t.taken || n == 0 && t.fenced {
				continue
			}
			if best < 0 || t.before(&p.takers[best], n == 0) {
				best = i
			}
		}
		t := &p.takers[best]
		t.taken = true
		t.holds++
		t.allHolds++
		switch n {
		case 0:
			leader = t
			t.leads++
			t.allLeads++
		case 1:
			leader.heir = best + 1
		}
		to = append(to, t.id)
		for i := range p.takers {
			if p.takers[i].rack == t.rack {
				p.takers[i].near++
			}
		}
	}
	return to
}

// before reports whether t should get a replica rather than o.
func (t *taker) before(o *taker, leader bool) bool {
	switch {
	case t.full() != o.full():
		return o.full()
	case t.fenced != o.fenced:
		return o.fenced
	case !leader && t.near != o.near:
		return t.near < o.near
	case leader && t.leads != o.leads:
		return t.leads < o.leads
	case leader && t.allLeads != o.allLeads:
		return t.allLeads < o.allLeads
	case t.holds != o.holds:
		return t.holds < o.holds
	}
	return t.allHolds < o.allHolds
}

func (t *taker) full() bool { return t.allHolds >= t.maxHolds }
