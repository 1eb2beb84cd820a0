package controller

import (
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/releases"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// This file notes how many replicas a partition should have where the cluster is too small for them. The balancer adds the rest
// once it can.

// wantedByRequest returns how many replicas a new topic should have in the end, or 0 if it keeps those that it gets.
func (e *Env) wantedByRequest(t *wire.CreateTopicsRequestCreatableTopic) int {
	if wanted, ok := metadata.WantedIn(t.Tags); ok {
		return wanted
	}

	_, hasDefault := e.Static[defaultReplicationFactor]
	if t.ReplicationFactor == -1 && len(t.Assignments) == 0 && !hasDefault {
		return safeReplicas
	}
	return 0
}

// noteWanted adds the wanted number of replicas to the record of a new partition that has fewer.
func noteWanted(img *metadata.Image, p *wire.PartitionRecord, wanted int) {
	if len(p.Replicas) < wanted && img.Feature(releases.Feature) >= releases.Level08 {
		p.Tags = metadata.WithWanted(p.Tags, wanted)
	}
}

// wantedAfterMove returns the tagged fields of a record in which a client moves a partition. A client that changes the number of
// replicas has chosen it, unless it says how many it really wants, as a drain does.
func wantedAfterMove(
	img *metadata.Image, p *metadata.Partition,
	asked *wire.AlterPartitionReassignmentsRequestReassignablePartition, tags *wire.Tags,
) *wire.Tags {
	wanted, isStated := metadata.WantedIn(asked.Tags)
	switch {
	case asked.Replicas == nil || img.Feature(releases.Feature) < releases.Level08:
		return tags
	case isStated:
		return metadata.WithWanted(tags, max(wanted, int(p.Wanted)))
	case p.Wanted != 0 && len(asked.Replicas) != len(p.Replicas)-len(p.Removing):
		return metadata.WithWanted(tags, 0)
	}
	return tags
}
