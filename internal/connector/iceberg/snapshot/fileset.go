package snapshot

import (
	"context"
	"path"

	ice "github.com/apache/iceberg-go"

	"github.com/klamm/klamm/internal/connector/iceberg/metadata"
	"github.com/klamm/klamm/internal/connector/iceberg/warehouse"
)

// fileSet is the files that some snapshots need.
type fileSet struct {
	store *warehouse.Files
	// names has the last element of each location, because programs spell the same location in different ways, such as s3 and
	// s3a. A name that two files share can only keep one too many.
	names map[string]bool
	read  map[string]bool // manifests
}

func newFileSet(store *warehouse.Files) *fileSet {
	return &fileSet{store: store, names: map[string]bool{}, read: map[string]bool{}}
}

func (f *fileSet) has(location string) bool { return f.names[path.Base(location)] }

func (f *fileSet) add(ctx context.Context, s *metadata.Snapshot) error {
	_, err := f.addNew(ctx, s)
	return err
}

// addNew adds the files of a snapshot, and returns those that the set lacked, each manifest after its files.
func (f *fileSet) addNew(ctx context.Context, s *metadata.Snapshot) (added []string, _ error) {
	add := func(location string) {
		if !f.has(location) {
			f.names[path.Base(location)] = true
			added = append(added, location)
		}
	}

	manifests, err := Manifests(ctx, f.store, s)
	if err != nil {
		return nil, err
	}

	for _, m := range manifests {
		if f.read[m.FilePath()] {
			continue
		}

		err := VisitEntries(ctx, f.store, m, func(entry ice.ManifestEntry) error {
			add(entry.DataFile().FilePath())
			return nil
		})
		if err != nil {
			return added, err
		}

		f.read[m.FilePath()] = true
		add(m.FilePath())
	}

	add(s.ManifestList)
	return added, nil
}
