package snapshot

import (
	"bytes"
	"context"
	"fmt"

	ice "github.com/apache/iceberg-go"
)

// formatVersion is the version of Iceberg's format that is written.
const formatVersion = 2

// manifestWriter stores entries of one kind, in as many manifests as they need.
type manifestWriter struct {
	draft    *Draft
	kind     manifestKind
	finished []ice.ManifestFile

	open    *ice.ManifestWriter // nil between manifests
	content bytes.Buffer
	entries int
}

// write adds an entry with one of the methods Add, Existing and Delete.
func (w *manifestWriter) write(
	ctx context.Context, add func(*ice.ManifestWriter, ice.ManifestEntry) error, entry ice.ManifestEntry,
) error {
	if w.open == nil {
		if err := w.begin(); err != nil {
			return err
		}
	}

	if err := add(w.open, entry); err != nil {
		return fmt.Errorf("write %s into a manifest: %w", entry.DataFile().FilePath(), err)
	}

	w.entries++
	if w.entries < maxEntries {
		return nil
	}
	return w.finish(ctx)
}

func (w *manifestWriter) begin() (err error) {
	t := w.draft.table.Metadata
	spec, ok := t.SpecByID(int(w.kind.specID))
	if !ok {
		return fmt.Errorf("the table lacks the partition spec %d, which its files have", w.kind.specID)
	}

	w.content.Reset()
	w.entries = 0
	w.open, err = ice.NewManifestWriter(formatVersion, &w.content, spec, w.schemaOf(spec), w.draft.ID,
		ice.WithManifestWriterContent(w.kind.content))
	if err != nil {
		return fmt.Errorf("begin a manifest: %w", err)
	}
	return nil
}

// schemaOf returns the newest schema that has the columns of a spec. An older spec's columns may have been dropped.
func (w *manifestWriter) schemaOf(spec ice.PartitionSpec) *ice.Schema {
	t := w.draft.table.Metadata
	hasColumns := func(schema *ice.Schema) bool {
		for _, field := range spec.Fields() {
			if _, found := schema.FindFieldByID(field.SourceID()); !found {
				return false
			}
		}
		return true
	}

	for id := t.Schema().ID; id >= 0; id-- {
		if schema := t.SchemaByID(id); schema != nil && hasColumns(schema) {
			return schema
		}
	}
	return t.Schema()
}

// finish stores the open manifest, if there is one.
func (w *manifestWriter) finish(ctx context.Context) error {
	if w.open == nil {
		return nil
	}

	if err := w.open.Close(); err != nil {
		return fmt.Errorf("finish a manifest: %w", err)
	}

	location := newManifestLocation(w.draft.table.Metadata)
	manifest, err := w.open.ToManifestFile(location, int64(w.content.Len()))
	if err != nil {
		return fmt.Errorf("finish a manifest: %w", err)
	}

	w.open, w.finished = nil, append(w.finished, manifest)
	return w.draft.put(ctx, location, w.content.Bytes())
}
