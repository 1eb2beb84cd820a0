package controller

import (
	"slices"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// The replicas of a tiered partition begin at different offsets, and followers of any other partition delete what their
// leader lacks. So when tiering is turned off, each entry goes through two phases before it is abandoned.

func isReplicated(p metadata.Partition) bool { return len(p.Replicas) > 1 }

// switchTiering returns the records that follow a change of a config, if it turns a topic's tiering off, or on again before
// that is complete.
func switchTiering(img *metadata.Image, c *wire.ConfigRecord) (recs []metadata.Record) {
	if c.ResourceType != metadata.TopicResource || c.Name != tiering.KeyEnable {
		return nil
	}
	on := c.Value != nil && tiering.IsTrue(*c.Value)
	if on == tiering.Enabled(img.Config(c.ResourceType, c.ResourceName)) {
		return nil
	}

	topic := img.Topic(c.ResourceName)
	for n, p := range topic.Partitions {
		old := img.Tier(metadata.PartitionID{Topic: topic.ID, Index: int32(n)})
		if old == nil || !on && !isReplicated(p) {
			continue
		}

		next := *old
		next.Phase, next.Successors = metadata.TierStopping, nil
		if on {
			next.Phase = 0
		}
		recs = append(recs, next.Record())

		// A follower that fetches in a later epoch has seen the phase.
		if p.Leader != metadata.NoLeader {
			recs = append(recs, topic.WithLeaderEpoch(int32(n), p.LeaderEpoch+1))
		}
	}
	return recs
}

// continueDisabling returns the records of TierFixStart, TierYield or TierRelease. old may be nil.
func continueDisabling(
	img *metadata.Image, env *Env, action TierAction, asked, old *metadata.Tier,
) ([]metadata.Record, error) {
	phase := metadata.TierCopying
	if action == TierFixStart {
		phase = metadata.TierStopping
	}
	if old == nil || old.Phase != phase || action == TierRelease && asked.Start != old.Start {
		return nil, code.Errorf(code.NotLeaderOrFollower, "The partition's phase or start has changed.")
	}

	next := nextTier(env, TierTrim, asked, old)
	next.Phase = metadata.TierCopying
	next.Successors = asked.Successors
	if action == TierRelease {
		next.Phase = 0
	}
	recs := []metadata.Record{next.Record()}

	// The same change also finishes a move that has waited for the start.
	after, _, err := img.Apply(recs, env.NextOffset, 0)
	if err != nil {
		return nil, err
	}
	topic, n := after.TopicByID(old.TopicId), old.PartitionIndex
	c := newChange(after, env, topic.ID, n, topic.Partitions[n], env.minISR(after, topic.Name))
	c.handover = c.handover || action == TierYield
	if r := c.record(); r != nil {
		recs = append(recs, r)
	}
	return append(recs, protectMoved(img, env, recs)...), nil
}

func (c *change) tier() *metadata.Tier {
	return c.img.Tier(metadata.PartitionID{Topic: c.topic, Index: c.partition})
}

// choosesStart reports whether the leader is about to choose the start. No replica may leave before its log has counted.
func (c *change) choosesStart() bool {
	tier := c.tier()
	return tier != nil && tier.Phase == metadata.TierStopping && len(c.ISR) == len(c.Replicas)
}

// yields reports whether a replica lacked records at the last TierYield, so that it would only hand over again.
func (c *change) yields(id int32) bool {
	tier := c.tier()
	return tier.Disabling() && len(tier.Successors) > 0 && !slices.Contains(tier.Successors, id)
}

// tierSuccessor returns the replica that leads after TierYield.
func (c *change) tierSuccessor() (id int32, ok bool) {
	if !c.yields(c.leader) {
		return 0, false
	}

	for _, id := range c.tier().Successors {
		if c.fit(id) && !c.full(id) {
			return id, true
		}
	}
	return 0, false
}
