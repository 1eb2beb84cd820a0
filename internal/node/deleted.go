package node

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/node/membership"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

const (
	// roomInterval is how often the node looks whether deleted topics have to go.
	roomInterval = cadence.Idle
	// roomPause is how long it waits then for their space.
	roomPause = 5 * time.Second
)

// spaceReclaimer frees the space of deleted topics.
type spaceReclaimer struct {
	dirs    []*commitlog.Dir
	cluster *membership.Cluster
	log     *slog.Logger
}

// run has deleted topics forgotten earlier than promised while a log directory is short of space: the oldest first, and no more than
// necessary. Whether they can be restored is for the controller to say, as other brokers have them too.
func (r spaceReclaimer) run(ctx context.Context) error {
	pause := time.NewTimer(cadence.Until(roomInterval))
	defer pause.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-pause.C:
		}
		next := cadence.Until(roomInterval)
		for _, d := range r.dirs {
			if !r.anyDeleted() {
				break
			}
			short := d.Short()
			if short == 0 {
				continue
			}
			gone := oldest(r.cluster.Image(), d.Kept(), short)
			if len(gone) == 0 {
				continue
			}
			next = roomPause
			if _, err := r.cluster.Ask(ctx, controller.Forget(gone)); err != nil {
				r.log.Warn("the disk is nearly full, and deleted topics cannot be removed; trying again", "event", "deleted_topics_stay", "directory", d.Path(), "error", err)
				continue
			}
			r.log.Warn("the disk is nearly full, so deleted topics can no longer be restored", "event", "deleted_topics_removed", "directory", d.Path(), "topics", len(gone), "missing_bytes", short)
		}
		pause.Reset(next)
	}
}

// anyDeleted reports whether there is a deleted topic. That costs less than a look at a disk.
func (r spaceReclaimer) anyDeleted() bool {
	for range r.cluster.Image().DeletedTopics() {
		return true
	}
	return false
}

// oldest returns the deleted topics that were deleted first and together have at least so many bytes here, or all that have any.
func oldest(image *metadata.Image, kept map[[16]byte]int64, bytes int64) (ids []wire.UUID) {
	var list []*metadata.DeletedTopic
	for d := range image.DeletedTopics() {
		if kept[d.ID] > 0 {
			list = append(list, d)
		}
	}
	slices.SortFunc(list, func(a, b *metadata.DeletedTopic) int { return cmp.Compare(a.Offset, b.Offset) })
	for _, d := range list {
		if bytes <= 0 {
			break
		}
		ids, bytes = append(ids, d.ID), bytes-kept[d.ID]
	}
	return ids
}
