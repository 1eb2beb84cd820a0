package tier

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

const (
	// trashKeys is how many objects one list of the trash has at most.
	trashKeys = 1000
	// trashWorkers is how many lists are worked off at a time.
	trashWorkers = 8
)

// discard is the only way by which a partition's objects leave the store. A restore point that was begun earlier may
// need them, so they go to the trash while there are any. Points have their own copies of manifests.
func (e *Engine) discard(ctx context.Context, tier *metadata.Tier, keys []string) error {
	image := e.view.Load().image
	state := image.Backup()

	needed := state.Kept && !state.IsPurged(tier.TopicId)
	if state.Kept && !needed { // first, or the points would seem damaged
		if err := e.MarkPurged(ctx, image); err != nil {
			return err
		}
	}

	var later []string
	for _, key := range keys {
		if needed && !strings.HasSuffix(key, tiering.ManifestExtension) {
			later = append(later, key)
		} else if err := e.store.delete(ctx, key); err != nil {
			return err
		}
	}

	for part := range slices.Chunk(later, trashKeys) {
		list := &points.Trash{Version: points.Version, Homes: e.homesOf(tier), Partition: tier.PartitionIndex, Keys: part}
		data, err := points.EncodeChecked(list)
		if err != nil {
			return err
		}

		key := image.PointsFolder().Trash() + string(points.NewObject(state.Latest, points.TrashExtension))
		if err := e.store.put(ctx, key, data); err != nil {
			return err
		}
	}
	return nil
}

// purges remembers which of the purged topics this broker has marked in the store.
type purges struct {
	turn   chan struct{} // has room for one token, which guards what follows
	marked map[points.UUID]bool
	done   *points.State // the last state whose topics were all marked
}

// MarkPurged tells every reader of the restore points which topics they no longer have.
func (e *Engine) MarkPurged(ctx context.Context, image *metadata.Image) error {
	state := image.Backup()
	return withSlot(ctx, e.purges.turn, func(ctx context.Context) error {
		if e.purges.done == state { // each partition of each purged topic asks
			return nil
		}

		listed := points.SetOf(state.Purged)
		maps.DeleteFunc(e.purges.marked, func(id points.UUID, _ bool) bool { return !listed[id] })

		for _, id := range state.Purged {
			if e.purges.marked[id] {
				continue
			}
			if err := e.store.put(ctx, image.PointsFolder().Purged()+string(points.NewLog(state.Latest, id)), nil); err != nil {
				return err
			}
			e.purges.marked[id] = true
		}

		e.purges.done = state
		return nil
	})
}

// Exemptions keep objects in the trash for restore points that are older than the others.
type Exemptions struct {
	// Needed returns the keys of those objects. It is called only if there is a list to check.
	Needed func(context.Context) (map[string]bool, error)
	// Checked has the keys of the lists that have only such objects. EmptyTrash skips those, and adds the ones that it leaves.
	Checked map[string]bool
}

// EmptyTrash deletes the objects that were discarded before the oldest restore point was begun, unless they are exempt. It
// returns the latest point that the later lists wait for, or 0.
func (e *Engine) EmptyTrash(
	ctx context.Context, folder points.Folder, oldest points.ID, exempt Exemptions,
) (latest points.ID, err error) {
	var due []string
	err = e.store.visit(ctx, folder.Trash(), func(o objectstore.Object) {
		switch id := points.Object(path.Base(o.Key)).Point(); {
		case id >= oldest:
			latest = max(latest, id)
		case id != 0 && !exempt.Checked[o.Key]:
			due = append(due, o.Key)
		}
	})
	if err != nil || len(due) == 0 {
		return latest, err
	}

	needed, err := exempt.Needed(ctx)
	if err != nil {
		return 0, err
	}

	left := make([]string, len(due))
	workers, ctx := errgroup.WithContext(ctx)
	workers.SetLimit(trashWorkers)
	for i, key := range due {
		workers.Go(func() (err error) {
			left[i], err = e.emptyList(ctx, key, needed)
			return err
		})
	}
	err = workers.Wait()

	for _, key := range left {
		if key != "" {
			exempt.Checked[key] = true
		}
	}
	return latest, err
}

// emptyList deletes the objects of a list that are not needed. It returns the key of the list with the others, or "".
func (e *Engine) emptyList(ctx context.Context, key string, needed map[string]bool) (left string, err error) {
	var list points.Trash
	data, err := e.store.get(ctx, key)
	if errors.Is(err, objectstore.ErrNotFound) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	if err := points.Decode(data, &list); err != nil {
		return "", fmt.Errorf("read %s: %w; delete it, which leaves the objects in it to the next sweep", key, err)
	}

	_, err = e.owners.checkHomes(ctx, list.Homes, list.Partition)
	if _, taken := errors.AsType[*otherOwnerError](err); taken {
		return "", nil // the new owner may need them
	}
	if err != nil {
		return "", err
	}

	var kept []string
	for _, object := range list.Keys {
		if needed[object] {
			kept = append(kept, object)
		} else if err := e.store.delete(ctx, object); err != nil {
			return "", err
		}
	}
	if len(kept) == len(list.Keys) && len(kept) > 0 {
		return key, nil
	}

	// The shorter list is written before this one is deleted, so that a crash cannot leave objects that no list has.
	if len(kept) > 0 {
		list.Keys = kept
		id := points.Object(path.Base(key)).Point()
		left = path.Dir(key) + "/" + string(points.NewObject(id, points.TrashExtension))
		if err := e.store.put(ctx, left, points.Encode(&list)); err != nil {
			return "", err
		}
	}
	return left, e.store.delete(ctx, key)
}

// PaceUpload waits until another upload fits into the broker's rate.
func (e *Engine) PaceUpload(ctx context.Context, size int) error {
	return e.store.uploads.wait(ctx, int64(size), e.options().copyRate)
}
