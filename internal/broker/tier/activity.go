package tier

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"time"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

// markValidity returns how long a cluster counts as running after a mark: three renewals, and the second to which stores
// round their times.
func markValidity(interval time.Duration) time.Duration { return 3*interval + time.Second }

// Activity looks for signs that another cluster runs. It may have this one's id.
func (e *Engine) Activity(ctx context.Context, cluster string, q tiering.WatchQuery) (*tiering.Activity, error) {
	marks, err := e.store.marks(ctx, cluster)
	if err != nil {
		return nil, err
	}

	var wait time.Duration
	signs := sha256.New()
	note := func(key string, modified time.Time, lasts time.Duration) {
		signs.Write([]byte(key))
		wait = max(wait, lasts-e.marker.age(modified))
	}

	v := e.view.Load()
	var markedUntil time.Time
	for _, mark := range marks {
		if b := v.image.Broker(mark.Broker); b != nil && b.Incarnation.String() == mark.Process {
			continue
		}

		note(mark.String(), mark.modified, markValidity(mark.Interval))
		if until := mark.modified.Add(markValidity(mark.Interval)); until.After(markedUntil) {
			markedUntil = until
		}
	}

	if wait == 0 {
		err = e.noteUnmarkedUploads(ctx, cluster, q, markedUntil, note)
	}
	return &tiering.Activity{Latest: hex.EncodeToString(signs.Sum(nil)), WaitMs: wait.Milliseconds()}, err
}

// visitUploads visits the manifests and snapshots of another cluster.
func (e *Engine) visitUploads(
	ctx context.Context, image *metadata.Image, cluster string, visit func(objectstore.Object),
) error {
	// This cluster writes and deletes in its own homes, and in those that it has inherited.
	own := map[tiering.Home]bool{}
	for topic := range image.Topics() {
		own[image.Home(topic.ID)] = true
	}
	for tier := range image.Tiers() {
		for _, home := range e.homesOf(tier) {
			own[home] = true
		}
	}

	err := e.store.visit(ctx, tiering.ManifestsOf(cluster), func(o objectstore.Object) {
		if key, ok := tiering.ParseManifestKey(o.Key); ok && !own[key.Home] {
			visit(o)
		}
	})
	if err != nil || cluster == image.ClusterID() {
		return err
	}
	return e.store.visit(ctx, tiering.SnapshotsOf(cluster), visit)
}

// watches lets all partitions that take over from one cluster share their looks at the store.
type watches struct {
	turn chan struct{} // has room for one token, which guards all
	all  map[watchKey]*watch
}

type watchKey struct {
	cluster string
	query   tiering.WatchQuery
}

type watch struct {
	tiering.Watch
	lookedAt time.Time
	wait     time.Duration
}

// watchLifetime is for how long a look at a cluster's activity is shared.
const watchLifetime = time.Second

// watch returns how long a cluster has yet to stay silent, and whether it was seen to write.
func (e *Engine) watch(ctx context.Context, key watchKey) (result watch, err error) {
	err = withSlot(ctx, e.watches.turn, func(ctx context.Context) error {
		w := e.watches.all[key]
		if w == nil {
			w = new(watch)
			e.watches.all[key] = w
		}

		if time.Since(w.lookedAt) >= watchLifetime {
			activity, err := e.Activity(ctx, key.cluster, key.query)
			if err != nil {
				return err
			}
			w.lookedAt = time.Now()
			w.wait = w.Observe(*activity, w.lookedAt)
		}

		result = *w
		return nil
	})
	return result, err
}
