package eraser

import (
	"context"
	"fmt"

	"github.com/klamm/klamm/internal/broker/backup"
	"github.com/klamm/klamm/internal/protocol/erasing"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// storeLists is a round of the store. Two brokers may both believe that it is their turn, and then write the same objects.
func (e *Engine) storeLists(ctx context.Context) problems {
	image := e.latest()
	if backup.Writer(image, e.cfg.NodeID) != e.cfg.NodeID {
		return nil
	}

	var due []*erasing.Erasure
	for entry := range image.Erasures() {
		if !entry.Done() && !entry.Stored {
			due = append(due, entry)
		}
	}

	failed, stored := problems{}, 0
	for ; stored < len(due); stored++ {
		if err := e.storeList(ctx, image, due[stored]); err != nil {
			failed.add(due[stored:], fmt.Errorf("write its list to the store: %w", err))
			break
		}
	}
	failed.add(due[:stored], e.cfg.Report(ctx, due[:stored], erasing.Progress{Stored: true}))

	// A failure only leaves some small objects until the next erasure is forgotten.
	if len(failed) == 0 && image.ForgottenErasure() > e.expired && e.expireLists(ctx, image) == nil {
		e.expired = image.ForgottenErasure()
	}
	return failed
}

// storeList writes an erasure into each home that its topic has had, since points know it by the id of their time.
func (e *Engine) storeList(ctx context.Context, image *metadata.Image, entry *erasing.Erasure) error {
	for _, id := range entry.TopicIDs {
		if err := ListsIn(e.cfg.Store).add(ctx, image.Home(wire.UUID(id)), entry); err != nil {
			return err
		}
	}
	return nil
}

// expireLists deletes the lists that no restore needs any more.
func (e *Engine) expireLists(ctx context.Context, image *metadata.Image) error {
	last, err := e.cfg.OutOfPoints(ctx)
	if err != nil {
		return err
	}

	last = min(last, image.ForgottenErasure(), image.ErasureIndex().OutOfTiers())
	return ListsIn(e.cfg.Store).expire(ctx, image.ClusterID(), last)
}
