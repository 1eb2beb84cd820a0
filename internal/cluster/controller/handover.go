package controller

import (
	"maps"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// A planned change of the leader takes two steps, so that it loses no records with acks=1. The controller first sets
// Partition.Handover. The leader then refuses such records, and reports wire.ReplicaDrained when its followers have the
// earlier ones. Only then is the successor elected.
//
// The leader of a queue's partition first waits for its running jobs, and reports wire.ReplicaBusy meanwhile. It limits that
// wait itself.

const (
	// handoverTimeout is how long the controller waits for a report. Leaders stop waiting for their followers sooner.
	handoverTimeout = 4 * time.Second
	// declinedFor is how long the preferred leader is not elected automatically after the leader has declined. Each attempt
	// can pause the partition's jobs.
	declinedFor = 5 * time.Minute
)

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

// awaitJobs gives a busy leader more time. If it declines, it stays, unless there is a reason beyond the preference
// to replace it.
func (c *change) awaitJobs(status wire.ReplicaStatus) {
	sessions := c.env.Sessions
	id := handoverID{partitionID{c.topic, c.partition}, c.old.LeaderEpoch}
	c.election = stay

	if status == wire.ReplicaDeclining && !c.mustBeReplaced() {
		c.handover = false
		setTime(&sessions.declined, id, c.env.Now.Add(declinedFor))
		return
	}

	setTime(&sessions.handovers, id, c.env.Now.Add(handoverTimeout))
}

func (c *change) mustBeReplaced() bool {
	_, yields := c.tierSuccessor()
	_, outranked := c.betterThan(c.leader)
	return yields || outranked || slices.Contains(c.Removing, c.leader)
}

func setTime(times *map[handoverID]time.Time, id handoverID, at time.Time) {
	if *times == nil {
		*times = map[handoverID]time.Time{}
	}
	(*times)[id] = at
}

// hasDeclined reports whether the leader has declined a handover a short while ago.
func (c *change) hasDeclined() bool {
	until := c.env.Sessions.declined[handoverID{partitionID{c.topic, c.partition}, c.old.LeaderEpoch}]
	return c.env.Now.Before(until)
}

// leaving reports whether a broker has said that it is about to stop.
func (c *change) leaving(id int32) bool {
	epoch, said := c.env.Sessions.leaving[id]
	b := c.img.Broker(id)
	return said && b != nil && b.Epoch == epoch
}

// leave begins the handovers of a broker that is about to stop. Each ends by itself, so that no partition waits for the jobs of
// another.
func leave(img *metadata.Image, env *Env, b *metadata.Broker) []metadata.Record {
	if env.Sessions.leaving == nil {
		env.Sessions.leaving = map[int32]int64{}
	}
	env.Sessions.leaving[b.ID] = b.Epoch

	leads := func(p metadata.Partition) bool { return p.Leader == b.ID && !p.Handover }
	return everyPartition(img, env, leads, func(c *change) {
		c.election = stay
		_, c.handover = c.betterThan(b.ID)
	})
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
	maps.DeleteFunc(env.Sessions.declined, func(_ handoverID, until time.Time) bool { return !env.Now.Before(until) })
	return append(recs, protectMoved(img, env, recs)...), next
}
