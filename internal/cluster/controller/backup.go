package controller

import (
	"encoding/json"
	"slices"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// alterBackup changes the state of restore points. The response is a *wire.AlterBackupResponse.
func alterBackup(req *wire.AlterBackupRequest) Decision {
	return func(img *metadata.Image, env *Env) ([]metadata.Record, wire.Message, error) {
		if err := checkEpoch(img, req.BrokerId, req.BrokerEpoch); err != nil {
			return nil, nil, err
		}

		var asked points.Change
		if err := json.Unmarshal(req.Change, &asked); err != nil {
			return nil, nil, code.Errorf(code.InvalidRequest, "The change of restore points cannot be read: %v.", err)
		}

		if asked.Sync {
			return []metadata.Record{&wire.NoOpRecord{}}, &wire.AlterBackupResponse{}, nil
		}

		b := &backupChange{img: img, env: env, next: *img.Backup()}
		if err := b.decide(&asked, req.BrokerId, req.BrokerEpoch); err != nil {
			return nil, nil, err
		}
		if !b.same {
			b.recs = append(b.recs, img.ChangeBackup(&b.next)...)
		}
		return b.recs, &wire.AlterBackupResponse{Point: int64(b.next.Latest)}, nil
	}
}

// backupChange is the state of one AlterBackup decision.
type backupChange struct {
	img *metadata.Image
	env *Env
	// next shares its lists and its job with the image, so they are replaced and never changed.
	next points.State
	same bool // next needs no record
	recs []metadata.Record
}

func (b *backupChange) decide(asked *points.Change, broker int32, epoch int64) error {
	switch {
	case asked.Begin != nil:
		return b.beginPoint(*asked.Begin)
	case asked.Confirm != 0:
		return b.checkLatest(asked.Confirm)
	case asked.Emptied != 0:
		b.next.Kept, b.next.Purged = false, nil
		return b.checkLatest(asked.Emptied)
	case asked.Scrubbed != nil:
		b.forgetPurged(asked.Scrubbed)
	case asked.Restore != nil:
		return b.beginJob(asked.Restore, broker, epoch)
	case asked.Cancel != points.UUID{}:
		b.cancelJob(asked.Cancel)
	case asked.Loaded != points.UUID{}:
		b.noteLoaded(asked.Loaded, broker, epoch)
	default:
		return code.Errorf(code.InvalidRequest, "This controller does not know that change of restore points.")
	}
	return nil
}

func (b *backupChange) beginPoint(after points.ID) error {
	if err := b.checkLatest(after); err != nil {
		return err
	}
	if b.next.Series == (points.UUID{}) {
		b.next.Series = points.UUID(b.env.newID())
	}

	b.next.Latest = max(b.next.Latest+1, points.ID(b.env.Now.UnixMilli()))
	b.next.Kept = true
	return nil
}

func (b *backupChange) checkLatest(id points.ID) error {
	if id != b.next.Latest || b.next.Restoring() {
		return code.Errorf(code.InvalidUpdateVersion, "Another broker has begun a point, or a restore has begun.")
	}
	return nil
}

// forgetPurged keeps the topics that still have tiered objects, since the list says that no point needs those.
func (b *backupChange) forgetPurged(scrubbed []points.UUID) {
	tiered := map[points.UUID]bool{}
	for t := range b.img.Tiers() {
		tiered[points.UUID(t.TopicId)] = true
	}

	before, done := len(b.next.Purged), points.SetOf(scrubbed)
	b.next.Purged = slices.DeleteFunc(slices.Clone(b.next.Purged), func(id points.UUID) bool {
		return done[id] && !tiered[id]
	})
	b.same = len(b.next.Purged) == before
}

// purgeFromPoints returns the records by which restore points lose topics, or none if there are no points.
func purgeFromPoints(img *metadata.Image, topics []*metadata.Topic) []metadata.Record {
	next := *img.Backup()
	if !next.Kept || len(topics) == 0 {
		return nil
	}

	next.Purged = slices.Clone(next.Purged)
	for _, t := range topics {
		for _, id := range append(t.Origin.IDs(), t.ID) {
			next.Purged = append(next.Purged, points.UUID(id))
		}
	}
	return img.ChangeBackup(&next)
}
