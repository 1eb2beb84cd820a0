package tier

import (
	"context"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

// noteUnmarkedUploads passes on the objects that a cluster has uploaded after its marks have expired, and how long each counts as
// a sign that it runs. Release 0.5 writes no marks.
func (e *Engine) noteUnmarkedUploads(
	ctx context.Context, cluster string, q tiering.WatchQuery, markedUntil time.Time,
	note func(key string, modified time.Time, lasts time.Duration),
) error {
	v := e.view.Load()
	interval := v.options.uploadInterval
	if q.UploadIntervalMs > 0 {
		interval = millis(q.UploadIntervalMs)
	}

	return e.visitUploads(ctx, v.image, cluster, func(o objectstore.Object) {
		if o.Modified.After(markedUntil) {
			note(o.Key, o.Modified, interval+markValidity(e.cfg.MarkInterval))
		}
	})
}

// hasLastExtent reports whether a manifest lists the last extent of its source, or a copy. That is all that tells what
// release 0.5 has adopted.
func (l *leader) hasLastExtent(ctx context.Context, own, source *tiering.Manifest) (bool, error) {
	if source.Start == source.End {
		return true, nil
	}

	all := own.All()
	i := tiering.Search(all, source.End-1)
	if i == len(all) {
		return false, nil
	}

	last := source.Summary()
	extents, err := l.engine.store.unfold(ctx, all[i])
	isLast := func(e tiering.Extent) bool { return e.End == last.End && e.LastUpload == last.LastUpload }
	return slices.ContainsFunc(extents, isLast), err
}

// writesMarks reports whether a broker has a store, and marks it. A registration from release 0.5 stays until its broker returns.
func writesMarks(b *metadata.Broker) bool { return b.StoreLevel() >= tiering.StoreLevel }
