package snapshot

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"

	ice "github.com/apache/iceberg-go"

	"github.com/klamm/klamm/internal/connector/iceberg/metadata"
	"github.com/klamm/klamm/internal/connector/iceberg/warehouse"
)

// Manifests returns the manifests of a snapshot, which may be nil.
func Manifests(ctx context.Context, files *warehouse.Files, s *metadata.Snapshot) ([]ice.ManifestFile, error) {
	if s == nil {
		return nil, nil
	}

	data, err := files.Get(ctx, s.ManifestList)
	if err != nil {
		return nil, fmt.Errorf("read the manifest list of snapshot %d: %w", s.ID, err)
	}

	manifests, err := ice.ReadManifestList(bytes.NewReader(data))
	if err != nil {
		return nil, fmt.Errorf("read the manifest list %s: %w", s.ManifestList, err)
	}
	return manifests, nil
}

// VisitEntries calls visit for each file in a manifest that is not marked as removed.
func VisitEntries(ctx context.Context, files *warehouse.Files, m ice.ManifestFile, visit func(ice.ManifestEntry) error) error {
	data, err := files.Get(ctx, m.FilePath())
	if err != nil {
		return fmt.Errorf("read a manifest: %w", err)
	}

	reader, err := ice.NewManifestReader(m, bytes.NewReader(data))
	if err != nil {
		return fmt.Errorf("read the manifest %s: %w", m.FilePath(), err)
	}
	defer reader.Close()

	for {
		entry, err := reader.ReadEntry()
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return fmt.Errorf("read the manifest %s: %w", m.FilePath(), err)
		case entry.Status() == ice.EntryStatusDELETED:
			continue
		}

		if err := visit(entry); err != nil {
			return err
		}
	}
}

// Ancestors returns a snapshot and then its parents, as far as the table still has them. s may be nil.
func Ancestors(t *metadata.Table, s *metadata.Snapshot) iter.Seq[*metadata.Snapshot] {
	return func(yield func(*metadata.Snapshot) bool) {
		// The count ends the loop if damaged metadata has a cycle.
		for next, n := s, 0; next != nil && n < len(t.Snapshots); n++ {
			if !yield(next) || next.ParentID == nil {
				return
			}
			next = t.SnapshotByID(*next.ParentID)
		}
	}
}
