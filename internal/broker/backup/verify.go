package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

const (
	// namedObjects is how many objects a loss names.
	namedObjects = 3
	// verifyAttempts limits how often a partition is verified while its cluster goes on uploading.
	verifyAttempts = 3
)

// verify returns what the partitions of a topic have lost, in order. It lists the objects, and reads no records.
func (r *reader) verify(ctx context.Context, text string) ([]tiering.Loss, error) {
	home, err := tiering.ParseHome(text)
	if err != nil || !isElement(home.Cluster()) {
		return nil, fmt.Errorf("%q is not the id of a cluster, a slash and the id of a topic", text)
	}
	manifests, err := listManifests(ctx, r.store, home.AllManifests())
	if err != nil {
		return nil, err
	}

	partitions := slices.Sorted(maps.Keys(manifests))
	losses := make([]tiering.Loss, len(partitions))
	reads, ctx := errgroup.WithContext(ctx)
	reads.SetLimit(parallelReads)
	for i, partition := range partitions {
		reads.Go(func() (err error) {
			v := &verifier{store: r.store, home: home, partition: partition}
			losses[i], err = v.run(ctx, manifests[partition])
			return err
		})
	}
	if err := reads.Wait(); err != nil {
		return nil, err
	}
	return slices.DeleteFunc(losses, func(l tiering.Loss) bool { return l.Objects == 0 }), nil
}

// listManifests returns the keys of one topic's manifests by partition, the oldest first.
func listManifests(ctx context.Context, store objectstore.Store, prefix string) (map[int32][]string, error) {
	keys := map[int32][]string{}
	err := store.List(ctx, prefix, func(o objectstore.Object) error {
		if key, ok := tiering.ParseManifestKey(o.Key); ok {
			keys[key.Partition] = append(keys[key.Partition], o.Key)
		}
		return nil
	})
	return keys, err
}

// verifier compares the manifests of one partition with the objects in the store.
type verifier struct {
	store     objectstore.Store
	home      tiering.Home
	partition int32

	// sizes has the objects by folder. A partition that was restored has some in the folders of other clusters.
	sizes map[string]map[string]int64
}

// finding is what one manifest lacks.
type finding struct {
	tiering.Loss
	manifest *tiering.Manifest
	// incomplete says that a leader may prefer an older manifest that is complete.
	incomplete bool
}

// run repeats predict if a cluster that still runs has written another manifest, and so may have deleted objects.
func (v *verifier) run(ctx context.Context, manifests []string) (tiering.Loss, error) {
	for attempt := 1; ; attempt++ {
		loss, err := v.predict(ctx, manifests)
		if err != nil || loss.Objects == 0 || attempt == verifyAttempts {
			return loss, err
		}

		now, err := listManifests(ctx, v.store, v.home.Manifests(v.partition))
		if err != nil || slices.Equal(now[v.partition], manifests) {
			return loss, err
		}
		manifests = now[v.partition]
	}
}

// predict returns what a restore loses. It chooses a manifest as a leader does: the newest, unless that lacks
// objects and yields to a complete one.
func (v *verifier) predict(ctx context.Context, manifests []string) (tiering.Loss, error) {
	v.sizes = map[string]map[string]int64{}

	var newest *finding
	for _, key := range slices.Backward(manifests) {
		m, _, err := readNewest(ctx, v.store, []string{key}, empty[tiering.Manifest]) // the contents name the damage
		if err != nil {
			return tiering.Loss{}, err
		}
		if m == nil {
			continue
		}

		f := &finding{Loss: tiering.Loss{Partition: v.partition}, manifest: m}
		if err := v.check(ctx, f, m.Start, m.All()); err != nil {
			return tiering.Loss{}, err
		}

		switch {
		case newest == nil && !f.incomplete:
			return f.Loss, nil
		case newest == nil:
			newest = f
		case !newest.manifest.YieldsTo(m):
			return newest.Loss, nil
		case !f.incomplete:
			newest.OlderEnd = &m.End
			newest.Records = f.Records + max(0, newest.manifest.End-m.End)
			return newest.Loss, nil
		}
	}

	if newest == nil {
		return tiering.Loss{}, nil
	}
	return newest.Loss, nil
}

// check adds to f what some extents lack. start is the partition's first offset.
func (v *verifier) check(ctx context.Context, f *finding, start int64, extents []tiering.Extent) error {
	for _, e := range extents {
		before := f.Objects
		if e.IsPage() {
			page, _, err := readNewest(ctx, v.store, []string{e.Object}, empty[tiering.Page])
			if err != nil {
				return err
			}
			if page != nil && !slices.ContainsFunc(page.Extents, tiering.Extent.IsPage) {
				if err := v.check(ctx, f, start, page.Extents); err != nil {
					return err
				}
				continue
			}

			f.add(e.Object)
			f.incomplete = true
		} else if err := errors.Join(v.need(ctx, f, e.Object, e.Position+e.Bytes), v.need(ctx, f, e.Meta, 1)); err != nil {
			return err
		}

		if f.Objects > before {
			f.Records += max(0, e.End-max(e.Base, start))
		}
	}
	return nil
}

// need adds an object to f unless it exists with at least that many bytes.
func (v *verifier) need(ctx context.Context, f *finding, key string, bytes int64) error {
	folder := path.Dir(key) + "/"
	if v.sizes[folder] == nil {
		v.sizes[folder] = map[string]int64{}
		err := v.store.List(ctx, folder, func(o objectstore.Object) error {
			v.sizes[folder][o.Key] = o.Size
			return nil
		})
		if err != nil {
			return err
		}
	}

	size, exists := v.sizes[folder][key]
	if size < bytes {
		f.add(key)
	}
	if !exists && v.home.Has(v.partition, key) {
		f.incomplete = true
	}
	return nil
}

func (f *finding) add(key string) {
	f.Objects++
	if len(f.Keys) < namedObjects {
		f.Keys = append(f.Keys, key)
	}
}
