package backup

import (
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

// restores keeps the steps that this cluster has done of restores from others. They are in the store, since a cluster may
// have a hundred thousand ACLs and groups.
type restores struct {
	store objectstore.Store
	image *metadata.Image
}

// prefix returns where the records of a restore from a generation are. The generation may be empty.
func (r restores) prefix(cluster, generation string) string {
	return fmt.Sprintf("%s/restores/%s@%s/", r.image.ClusterID(), cluster, generation)
}

// witnesses returns random ids that only this cluster has. A cluster outlives any one of them.
func (r restores) witnesses() map[string]bool {
	ids := map[string]bool{}
	for t := range r.image.Topics() {
		ids[storeID(r.image, t.ID)] = true
	}
	for _, id := range deletedIDs(r.image) {
		ids[id] = true
	}
	for _, b := range r.image.Brokers() {
		for _, id := range b.Directories {
			ids[id.String()] = true
		}
	}
	return ids
}

// add records steps of a restore from source, which is ID/GENERATION.
func (r restores) add(ctx context.Context, source string, steps []string) error {
	cluster, generation, _ := strings.Cut(source, "/")
	if !isElement(cluster) || strings.Contains(generation, "/") {
		return fmt.Errorf("%q is not the id of a cluster, a slash and its generation", source)
	}

	record := &tiering.RestoreRecord{
		Version:   tiering.Version,
		Witnesses: slices.Sorted(maps.Keys(r.witnesses())),
		Steps:     steps,
	}
	content, err := tiering.EncodeChecked(record)
	if err != nil {
		return fmt.Errorf("record the steps of a restore: %w", err)
	}
	return put(ctx, r.store, r.prefix(cluster, generation)+rand.Text(), content)
}

// read returns the recorded steps of the restore from a cluster.
func (r restores) read(ctx context.Context, source tiering.StoredCluster) ([]string, error) {
	var records []*tiering.RestoreRecord
	err := r.store.List(ctx, r.prefix(source.ID, source.Generation), func(o objectstore.Object) error {
		record, damage, err := readNewest(ctx, r.store, []string{o.Key}, empty[tiering.RestoreRecord])
		if damage != nil {
			return fmt.Errorf("%s; put it back, or delete it to let a restore repeat the steps in it", damage[0])
		}
		records = append(records, record)
		return err
	})
	if err != nil {
		return nil, err
	}

	// The first record is older than the topics, and the disks may have been replaced since. Later records vouch for it.
	var steps []string
	own := r.witnesses()
	isOwn := func(record *tiering.RestoreRecord) bool {
		return slices.ContainsFunc(record.Witnesses, func(id string) bool { return own[id] })
	}
	for i := slices.IndexFunc(records, isOwn); i >= 0; i = slices.IndexFunc(records, isOwn) {
		for _, id := range records[i].Witnesses {
			own[id] = true
		}
		steps = append(steps, records[i].Steps...)
		records = slices.Delete(records, i, i+1)
	}
	return steps, nil
}
