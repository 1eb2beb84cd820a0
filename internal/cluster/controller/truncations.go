package controller

import (
	"slices"

	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// truncate decides the truncations whose replicas were inspected, and says of the other targets what the metadata knows.
func truncate(img *metadata.Image, env *Env, q *mirroring.Query) (recs []metadata.Record, results []mirroring.Result) {
	seen := map[metadata.PartitionID]bool{}
	for _, target := range q.Truncate {
		t := img.Topic(target.Topic)
		if t == nil || target.Partition < 0 || int(target.Partition) >= len(t.Partitions) {
			results = append(results, mirroring.Refused.Because("the partition does not exist"))
			continue
		}

		id := metadata.PartitionID{Topic: t.ID, Index: target.Partition}
		if seen[id] {
			results = append(results, mirroring.Refused.Because("the partition comes more than once"))
			continue
		}
		seen[id] = true

		p := t.Partitions[target.Partition]
		result := judgeTruncation(img, env, q, t, target)
		result.Leader, result.LeaderEpoch, result.ISR = p.Leader, p.LeaderEpoch, p.ISR

		if result.Outcome == mirroring.Possible && target.Inspection != nil {
			result.Outcome, result.LeaderEpoch = mirroring.Truncated, p.LeaderEpoch+1
			recs = append(recs, t.WithTruncation(target.Partition, metadata.Truncation{
				ID: metadata.StepID(q.ID), LeaderEpoch: result.LeaderEpoch, From: target.Inspection.From, End: target.End,
			}))
		}
		results = append(results, result)
	}
	if len(recs) == 0 {
		return nil, results
	}

	// Other records will get the removed offsets, so a client that was away could not tell that its copy of a partition is wrong.
	// The change is in the same transaction as the truncations, so that no client finds those without it.
	next := *img.Backup()
	next.Truncation = points.UUID(env.newID())
	return append(recs, img.ChangeBackup(&next)...), results
}

// judgeTruncation returns what the metadata says about a target whose partition exists.
func judgeTruncation(
	img *metadata.Image, env *Env, q *mirroring.Query, t *metadata.Topic, target mirroring.Target,
) mirroring.Result {
	p := t.Partitions[target.Partition]

	// This comes first, because the topic may have been promoted since.
	if done, ok := p.Truncations.Find(metadata.StepID(q.ID)); ok {
		if done.End != target.End {
			return mirroring.Refused.Because("truncation %q has ended the partition at offset %d; use another id", q.ID, done.End)
		}
		return mirroring.Result{Outcome: mirroring.Truncated}
	}

	configs := img.Config(metadata.TopicResource, t.Name)
	switch {
	case target.End < 0:
		return mirroring.Refused.Because("the offset is negative")
	case mirroring.Name(configs) != q.Mirror:
		return mirroring.Refused.Because("the topic does not have %s=%s", mirroring.KeyName, q.Mirror)
	case needsFloor(img, env, t.Name, configs) && !tiering.IsTrue(configs[mirroring.KeyStandby]):
		return mirroring.Refused.Because("the topic is compacted or tiered, which could pass the offset at any time; set %s=true",
			mirroring.KeyStandby)
	case img.Backup().Loading(t.ID):
		return mirroring.NotYet.Because("the topic is being restored")
	case p.Leader == metadata.NoLeader:
		return mirroring.NotYet.Because("the partition has no leader")
	}

	stable := target.End
	if seen := target.Inspection; seen != nil {
		uninspected := func(id int32) bool { return !slices.Contains(seen.Replicas, id) }
		switch {
		case q.ID == "" || seen.Stable < 0 || seen.Stable > seen.From || seen.From > target.End:
			return mirroring.Refused.Because("the truncation has no id, or its inspection is impossible")
		case target.LeaderEpoch != p.LeaderEpoch || slices.ContainsFunc(p.ISR, uninspected):
			return mirroring.NotYet.Because("the leader or the in-sync replicas have changed")
		}
		stable = seen.Stable
	}

	// The replicas know nothing of a transaction whose first records are only in the store. It would not be open again, so
	// readers would take those records for committed, whichever marker follows.
	if target.Open != nil {
		stable = min(stable, *target.Open)
	}

	// An upload that began before the topic became a standby may have been committed since the inspection. A later one is
	// refused because of the new leader epoch. An entry without records has no outcomes of transactions.
	tier := img.Tier(metadata.PartitionID{Topic: t.ID, Index: target.Partition})
	if tier != nil && (tier.End > target.End || tier.End > max(stable, tier.Start)) {
		return mirroring.Passed.Because("the store has the records up to offset %d", tier.End)
	}
	return mirroring.Result{Outcome: mirroring.Possible}
}

// needsFloor reports whether a mirror topic changes its committed records without being asked to.
func needsFloor(img *metadata.Image, env *Env, topic string, configs map[string]string) bool {
	policy := env.Keys.List(config.Topic, "cleanup.policy", env.layers(img, configs))
	return slices.Contains(policy, "compact") || img.NeedsStore(topic)
}
