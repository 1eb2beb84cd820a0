package snapshot

import (
	"context"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/connector/iceberg/catalog"
	"github.com/klamm/klamm/internal/connector/iceberg/warehouse"
)

const (
	// MaxUncommitted is the age at which a file must no longer be committed, because [Sweep] may then be about to delete it.
	MaxUncommitted = 24 * time.Hour
	// orphanAge leaves room for a commit that is slow to land, and for the difference between two clocks.
	orphanAge = 3 * MaxUncommitted
)

// Sweep deletes the files with our names that are days old and in no snapshot, such as a killed task's uploads. loaded
// is when the table was read from its catalog. ownsCatalog says that this is the default one, whose files are ours too.
func Sweep(ctx context.Context, t *catalog.Table, loaded time.Time, ownsCatalog bool) error {
	if !collectsGarbage(t.Metadata) {
		return nil
	}

	var old []string
	for _, directory := range slices.Compact([]string{dataDirectory(t.Metadata), metadataDirectory(t.Metadata)}) {
		err := t.Files.List(ctx, directory, func(o warehouse.Object) error {
			isOurs := isOwn(t.Metadata, o.Location) || ownsCatalog && isCatalogFile(t, o.Location)
			if isOurs && loaded.Sub(o.Modified) > orphanAge {
				old = append(old, o.Location)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	if len(old) == 0 {
		return nil
	}

	needed := newFileSet(t.Files)
	for _, location := range append(t.Metadata.OwnFiles(), t.MetadataLocation) {
		needed.names[path.Base(location)] = true
	}
	for _, s := range t.Metadata.Snapshots {
		if err := needed.add(ctx, s); err != nil {
			return err
		}
	}

	for _, location := range slices.DeleteFunc(old, needed.has) {
		if err := t.Files.Delete(ctx, location); err != nil {
			return err
		}
	}
	return nil
}

// isCatalogFile is true for the metadata files of the default catalog, and for the files it uses to test a store.
func isCatalogFile(t *catalog.Table, location string) bool {
	return path.Dir(location) == path.Dir(t.MetadataLocation) &&
		(strings.HasSuffix(location, ".metadata.json") || strings.HasSuffix(location, ".check"))
}
