package controller

import (
	"cmp"
	"slices"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// TierAction is what an AlterTier request does to the entry of a partition.
type TierAction = int8

// The actions of AlterTier.
const (
	// TierTrim moves the start, and creates the entry if there is none. It needs no manifest, so it works without the store.
	TierTrim TierAction = iota
	// TierCommit replaces the manifest by its successor.
	TierCommit
	// TierAdopt takes a manifest that the metadata does not know, and starts a new leader epoch.
	TierAdopt
	// TierRemove removes an abandoned entry whose objects are deleted. Any broker may ask for that.
	TierRemove
	// TierFixStart is TierTrim, and ends the phase metadata.TierStopping.
	TierFixStart
	// TierYield has the leader hand over to one of the entry's successors.
	TierYield
	// TierRelease abandons the entry, because every replica has the records from its start on.
	TierRelease
)

// alterTier changes the entry of a tiered partition. Only the current leader may, and only if it knows the current
// manifest. That fences former leaders, although the store has no conditional writes. The response is a
// *wire.AlterTierResponse.
func alterTier(req *wire.AlterTierRequest) Decision {
	return func(img *metadata.Image, env *Env) ([]metadata.Record, wire.Message, error) {
		asked, err := metadata.ParseTier(req.Entry)
		if err != nil {
			return nil, nil, err
		}

		old := img.Tier(asked.Partition())
		if err := checkTierChange(img, req, asked, old); err != nil {
			return nil, nil, err
		}
		switch req.Action {
		case TierRemove:
			return []metadata.Record{old.Removal()}, &wire.AlterTierResponse{}, nil
		case TierFixStart, TierYield, TierRelease:
			recs, err := continueDisabling(img, env, req.Action, asked, old)
			return recs, &wire.AlterTierResponse{}, err
		}

		recs := []metadata.Record{nextTier(env, req.Action, asked, old).Record()}
		if req.Action == TierAdopt {
			recs = append(recs, continueAbove(img, req, asked.Partition())...)
		}
		return recs, &wire.AlterTierResponse{}, nil
	}
}

func checkTierChange(img *metadata.Image, req *wire.AlterTierRequest, asked, old *metadata.Tier) error {
	if err := checkEpoch(img, req.BrokerId, req.BrokerEpoch); err != nil {
		return err
	}

	previous := int64(-1)
	if old != nil {
		previous = old.Sequence
	}
	topic, index := img.TopicByID(asked.TopicId), int(asked.PartitionIndex)

	switch {
	case req.Action < TierTrim || req.Action > TierRelease:
		return code.Errorf(code.InvalidRequest, "This controller does not know the action %d of AlterTier.", req.Action)
	case req.Action != TierTrim && req.Previous != previous:
		return code.Errorf(code.InvalidUpdateVersion, "The change follows manifest %d, and the partition is at %d.",
			req.Previous, previous)
	case req.Action == TierRemove && (old == nil || !img.Abandoned(old)):
		return code.Errorf(code.InvalidRequest, "The partition's objects are still needed.")
	case req.Action == TierRemove:
		return nil
	case topic == nil || index < 0 || index >= len(topic.Partitions) || img.Abandoned(cmp.Or(old, asked)):
		return code.Errorf(code.NotLeaderOrFollower, "The topic is deleted, or no longer tiered.")
	case topic.Partitions[index].Leader != req.BrokerId || topic.Partitions[index].LeaderEpoch != req.LeaderEpoch:
		return code.Errorf(code.NotLeaderOrFollower, "The partition has another leader epoch.")
	case (req.Action == TierCommit || req.Action == TierAdopt) && asked.Sequence <= previous:
		return code.Errorf(code.InvalidRequest, "Manifest %d cannot follow manifest %d.", asked.Sequence, previous)
	case req.Action == TierCommit && old != nil && max(asked.End, old.Start) < old.End:
		return code.Errorf(code.InvalidRequest, "The manifest ends at offset %d, and replicas rely on %d.",
			asked.End, old.End)
	}
	return nil
}

// nextTier returns the entry after a change. old may be nil.
func nextTier(env *Env, action TierAction, asked, old *metadata.Tier) *metadata.Tier {
	if old == nil {
		// The topic may have been tiered before. Each of its manifests took a record, so this sequence is above theirs.
		old = &metadata.Tier{
			TopicId:        asked.TopicId,
			PartitionIndex: asked.PartitionIndex,
			MaxTimestamp:   -1,
			UploadedAt:     env.Now.UnixMilli(),
			Sequence:       env.NextOffset,
		}
	}

	next := *asked
	if action == TierTrim {
		next = *old
	}
	next.Start = max(asked.Start, old.Start)
	next.Phase, next.Successors = old.Phase, old.Successors

	next.UploadedAt = old.UploadedAt
	if next.End > old.End {
		next.UploadedAt = env.Now.UnixMilli()
	}

	if next.End <= next.Start {
		next.End = next.Start
		next.EndEpoch = -1
		next.Bytes = 0
		next.MaxTimestamp = -1
	}
	return &next
}

// continueAbove returns the records after which leader epochs and producer ids are above those in an adopted manifest.
func continueAbove(img *metadata.Image, req *wire.AlterTierRequest, id metadata.PartitionID) []metadata.Record {
	epoch := max(req.LeaderEpoch, req.AboveEpoch) + 1
	recs := []metadata.Record{img.TopicByID(id.Topic).WithLeaderEpoch(id.Index, epoch)}

	if req.NextProducerId > img.NextProducerID() {
		recs = append(recs, &wire.ProducerIdsRecord{
			BrokerId:       req.BrokerId,
			BrokerEpoch:    req.BrokerEpoch,
			NextProducerId: req.NextProducerId,
		})
	}
	return recs
}

// inheritTiers returns the records that give a restored topic, with the id heir, the objects of the deleted one.
func inheritTiers(img *metadata.Image, deleted *metadata.DeletedTopic, heir wire.UUID) (recs []metadata.Record) {
	home := string(img.Home(deleted.ID))
	for n := range deleted.Partitions {
		old := img.Tier(metadata.PartitionID{Topic: deleted.ID, Index: int32(n)})
		if old == nil {
			continue
		}

		next := *old
		next.TopicId = heir
		next.Inherited = append(slices.Clip(old.Inherited), home)
		recs = append(recs, old.Removal(), next.Record())
	}
	return recs
}
