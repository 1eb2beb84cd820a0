package controller

import (
	"slices"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// A replica with a damaged log stays in the ISR, because it has every other record, and repairs itself. Meanwhile it leads only
// if no intact replica can, and a move drops no replica until one that stays is known to be intact.

// conditions holds what each broker has last said about its replicas' logs. Brokers repeat it for as long as it holds, so a new
// controller needs nothing from the last one. The zero value is empty.
type conditions map[int32]brokerConditions

type brokerConditions struct {
	brokerEpoch int64
	// damaged has the replicas that are damaged, and with false those that were checked for a move.
	damaged map[partitionID]bool
}

// replace replaces the conditions of a broker.
func (cs *conditions) replace(b *metadata.Broker, list []wire.ReplicaCondition) {
	if len(list) == 0 {
		delete(*cs, b.ID)
		return
	}

	next := brokerConditions{brokerEpoch: b.Epoch, damaged: make(map[partitionID]bool, len(list))}
	for _, c := range list {
		next.damaged[partitionID{c.Topic, c.Partition}] = c.Damaged
	}

	if *cs == nil {
		*cs = conditions{}
	}
	(*cs)[b.ID] = next
}

// condition returns what a broker has said about its replica since it has started.
func (c *change) condition(id int32) (damaged, reported bool) {
	of, b := c.env.Sessions.conditions[id], c.img.Broker(id)
	if b == nil || of.brokerEpoch != b.Epoch {
		return false, false
	}

	damaged, reported = of.damaged[partitionID{c.topic, c.partition}]
	return damaged, reported
}

// damaged reports whether a replica is known to have records that cannot be read.
func (c *change) damaged(id int32) bool {
	damaged, _ := c.condition(id)
	return damaged
}

// keepsIntactReplica reports whether a move can drop its old replicas, given the in-sync replicas that stay. One of those must
// have every batch: a replica that the move has added has just copied them, and any other has to be checked first.
func (c *change) keepsIntactReplica(staying []int32) bool {
	if len(c.Removing) == 0 || !c.img.RepairsReplicas() {
		return true
	}

	return slices.ContainsFunc(staying, func(id int32) bool {
		damaged, reported := c.condition(id)
		return !damaged && (reported || slices.Contains(c.Adding, id))
	})
}

// applyConditions returns the handovers and the ends of moves that follow from a broker's conditions. It leaves out the
// partitions in changed, and adds to it.
func applyConditions(img *metadata.Image, env *Env, list []wire.ReplicaCondition, changed map[partitionID]bool) []metadata.Record {
	var recs []metadata.Record
	for _, condition := range list {
		id, t := partitionID{condition.Topic, condition.Partition}, img.TopicByID(condition.Topic)
		if t == nil || id.index < 0 || int(id.index) >= len(t.Partitions) || changed[id] {
			continue
		}

		p := t.Partitions[id.index]
		if p.Leader == metadata.NoLeader || p.Handover {
			continue
		}

		c := newChange(img, env, t.ID, id.index, p, env.minISR(img, t.Name))
		c.election = stay
		_, c.handover = c.betterThan(c.leader)
		if rec := c.record(); rec != nil {
			recs, changed[id] = append(recs, rec), true
		}
	}
	return recs
}
