package controller

import (
	"cmp"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/protocol/metadata"
)

const (
	// settled is how long a broker must have been active before anything is moved to it.
	settled = 3 * time.Second
	// UpkeepInterval is how often Upkeep is due.
	UpkeepInterval = time.Second
	// returnedAtOnce is how many leaderships return to their preferred replicas in one step, so that clients and brokers
	// have time for each.
	returnedAtOnce = 1000
)

// growing are the internal topics that get more replicas when brokers join, and the broker configs that fix the number.
var growing = [...]struct{ topic, factor string }{
	{"__consumer_offsets", "offsets.topic.replication.factor"},
	{"__transaction_state", "transaction.state.log.replication.factor"},
	{"__share_group_state", "share.coordinator.state.topic.replication.factor"},
}

// Upkeep returns what the controller changes by itself while nothing fails: leaderships return to the preferred replicas
// (auto.leader.rebalance.enable), internal topics get up to three replicas, and expired tokens and old deleted topics are
// removed. Erasures end, and partitions leave the disks that are set aside. It has to be called again after each change of the
// image, and at the time next, unless that is zero.
func Upkeep(img *metadata.Image, env *Env) (recs []metadata.Record, next time.Time) {
	recs, next = expiredTokens(img, env.Now)
	forgotten, over := unrestorable(img, env)
	if recs, next = append(recs, forgotten...), sooner(next, over); len(recs) > 0 {
		return recs, env.Now
	}
	recs, kept := finishErasures(img, env)
	next = sooner(next, kept)
	if len(recs) > 0 {
		return recs, env.Now
	}
	recs, overdue := overdueHandovers(img, env)
	if next = sooner(next, overdue); len(recs) > 0 {
		return recs, env.Now
	}
	if recs = avoidSlowDisks(img, env); len(recs) > 0 {
		return recs, env.Now
	}
	if len(env.Sessions.aside) > 0 { // a successor's disk recovers without a change of the image
		next = sooner(next, env.Now.Add(UpkeepInterval))
	}
	brokers := img.Brokers()
	if len(brokers) < 2 {
		return nil, next
	}
	ready := map[int32]bool{}
	for _, b := range brokers {
		switch since, ok := env.Sessions.since[b.ID]; {
		case !b.Active() || !ok:
		case env.Now.Sub(since) >= settled:
			ready[b.ID] = true
		default:
			next = sooner(next, env.Now.Add(UpkeepInterval))
		}
	}
	if len(ready) < 2 {
		return nil, next
	}
	for _, g := range growing {
		if t := img.Topic(g.topic); t != nil && env.Static[g.factor] == "" {
			recs = append(recs, grow(img, env, t, ready)...)
		}
	}
	if len(recs) > 0 || !env.Defaults.AutoRebalance {
		return recs, next
	}
	for id := range ready {
		since := env.Sessions.since[id]
		if at := since.Add(env.Sessions.backoff(id, since)); env.Now.Before(at) {
			delete(ready, id)
			next = sooner(next, at)
		}
	}
	recs, postponed := returnLeaders(img, env, ready)
	if postponed { // a disk recovers without a change of the image
		next = sooner(next, env.Now.Add(UpkeepInterval))
	}
	return recs, next
}

// sooner returns the earlier one of two times. Zero stands for never.
func sooner(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// returnLeaders elects preferred leaders that are ready and in sync. postponed says that some have to wait for their disks, for
// a repair, or for long jobs.
func returnLeaders(img *metadata.Image, env *Env, ready map[int32]bool) (recs []metadata.Record, postponed bool) {
	for t := range img.Topics() {
		minISR := 0
		for n, p := range t.Partitions {
			if p.Leader == p.Replicas[0] || p.Leader == metadata.NoLeader || !ready[p.Replicas[0]] || !slices.Contains(p.ISR, p.Replicas[0]) {
				continue
			}
			if p.Handover || lacksStore(img, t.Name, p.Replicas[0]) {
				continue
			}
			if minISR == 0 {
				minISR = env.minISR(img, t.Name)
			}
			c := newChange(img, env, t.ID, int32(n), p, minISR)
			_, outranked := c.betterThan(p.Replicas[0])
			slower := c.alive(p.Leader) && c.diskHealth(p.Replicas[0]) > c.diskHealth(p.Leader)
			if outranked || slower || c.full(p.Replicas[0]) || c.hasDeclined() {
				postponed = true
				continue
			}
			c.election = preferred
			if r := c.record(); r != nil {
				recs = append(recs, r)
			}
			if len(recs) == returnedAtOnce {
				return recs, postponed
			}
		}
	}
	return recs, postponed
}

// grow gives the partitions of an internal topic as many replicas as there are ready brokers, up to three. The new ones
// are in other racks if possible, and spread evenly.
func grow(img *metadata.Image, env *Env, t *metadata.Topic, ready map[int32]bool) (recs []metadata.Record) {
	var takers []*metadata.Broker
	for _, b := range img.Brokers() {
		if ready[b.ID] && takesReplicas(img, b) {
			takers = append(takers, b)
		}
	}
	load, leads := map[int32]int{}, map[int32]int{}
	for _, p := range t.Partitions {
		for _, id := range p.Replicas {
			load[id]++
		}
		leads[p.Replicas[0]]++
	}
	room := newCapacity(img)
	for n, p := range t.Partitions {
		if len(p.Replicas) >= min(safeReplicas, len(takers)) || len(p.Adding)+len(p.Removing) > 0 || p.Leader == metadata.NoLeader {
			continue
		}
		target := slices.Clone(p.Replicas)
		for len(target) < min(safeReplicas, len(takers)) {
			free := slices.DeleteFunc(slices.Clone(takers), func(b *metadata.Broker) bool { return slices.Contains(target, b.ID) })
			if len(free) == 0 {
				break
			}
			best := slices.MinFunc(free, func(a, b *metadata.Broker) int {
				return cmp.Or(cmp.Compare(sameRack(img, target, a), sameRack(img, target, b)), cmp.Compare(load[a.ID], load[b.ID]), cmp.Compare(a.ID, b.ID))
			})
			load[best.ID]++
			target = append(target, best.ID)
		}
		// The first replica is the preferred leader. Until now all may have been on the only broker.
		first := slices.Index(target, slices.MinFunc(target, func(a, b int32) int { return cmp.Compare(leads[a], leads[b]) }))
		if leads[target[first]]+1 < leads[target[0]] {
			leads[target[0]]--
			leads[target[first]]++
			target[0], target[first] = target[first], target[0]
		}
		if r, err := reassign(img, env, room, t, int32(n), target, true); err == nil && r != nil {
			recs = append(recs, r)
		}
	}
	return recs
}

// sameRack returns how many of the replicas are in the broker's rack.
func sameRack(img *metadata.Image, replicas []int32, b *metadata.Broker) (n int) {
	for _, id := range replicas {
		if o := img.Broker(id); o != nil && rackOf(o) == rackOf(b) {
			n++
		}
	}
	return n
}

func rackOf(b *metadata.Broker) string {
	if b.Rack == nil {
		return ""
	}
	return *b.Rack
}
