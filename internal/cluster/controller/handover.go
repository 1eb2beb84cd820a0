package controller

import (
	"slices"
	"time"

	"github.com/klamm/klamm/internal/protocol/metadata"
)

// A planned change of the leader takes two steps, so that it loses no records with acks=1. The controller first sets
// Partition.Handover. The leader then refuses such records, and reports wire.ReplicaDrained when its followers have the
// earlier ones. Only then is the successor elected.

// handoverTimeout is how long the controller waits for that report. Leaders stop waiting for their followers sooner.
const handoverTimeout = 4 * time.Second

// handoverID identifies a handover. A leadership rarely has more than one.
type handoverID struct {
	partitionID
	leaderEpoch int32
}

// mustDrain reports whether the leader is able to go on, and so has to hand over before it is replaced.
func (c *change) mustDrain() bool {
	id := c.old.Leader
	return !c.drained && c.leader == id && slices.Contains(c.ISR, id) && c.alive(id)
}

// preferredCanLead reports whether the first replica is in sync, can be written to, and need not leave it to a better one.
func (c *change) preferredCanLead() bool {
	id := c.Replicas[0]
	_, outranked := c.betterThan(id)
	return c.fit(id) && !c.full(id) && !c.yields(id) && !outranked
}

// finishHandover takes the second step. The leader stays if its successor has failed in the meantime.
func (c *change) finishHandover() {
	c.drained, c.handover, c.election = true, false, stay
	if successor, ok := c.tierSuccessor(); ok {
		c.leader = successor
	} else if c.preferredCanLead() {
		c.election = preferred
	} else if successor, ok := c.betterThan(c.leader); ok {
		c.leader = successor
	}
}

// overdueHandovers finishes the handovers whose leaders have not reported in time. next is when the next one is overdue, or zero.
func overdueHandovers(img *metadata.Image, env *Env) (recs []metadata.Record, next time.Time) {
	pending := map[handoverID]time.Time{}
	for t := range img.Topics() {
		for n, p := range t.Partitions {
			if !p.Handover {
				continue
			}
			id := handoverID{partitionID{t.ID, int32(n)}, p.LeaderEpoch}
			deadline, known := env.Sessions.handovers[id]
			if !known {
				deadline = env.Now.Add(handoverTimeout)
			}
			if env.Now.Before(deadline) {
				pending[id], next = deadline, sooner(next, deadline)
				continue
			}
			c := newChange(img, env, t.ID, int32(n), p, env.minISR(img, t.Name))
			c.finishHandover()
			recs = append(recs, c.record())
		}
	}
	env.Sessions.handovers = pending
	return append(recs, protectMoved(img, env, recs)...), next
}
