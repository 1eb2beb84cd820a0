package snapshot

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	ice "github.com/apache/iceberg-go"

	"github.com/klamm/klamm/internal/connector/iceberg/catalog"
	"github.com/klamm/klamm/internal/connector/iceberg/metadata"
	"github.com/klamm/klamm/internal/connector/iceberg/warehouse"
)

// View has the files of a table's current snapshot, and their deleted rows. The zero value is the view of an empty table. It is
// not safe for concurrent use.
type View struct {
	head       *metadata.Snapshot
	complete   bool // the last call of Sync has succeeded
	files      map[string]*File
	manifests  map[string][]*File
	partitions map[string]*Partition
}

// Sync moves the view to the table's current snapshot, and reads only what has changed. A file keeps its address
// for as long as it is in the table, unless the table's history has changed. After an error, the view is
// unusable until a later call succeeds.
func (v *View) Sync(ctx context.Context, t *catalog.Table) error {
	head := t.Metadata.Current()
	if v.complete && Same(head, v.head) {
		return nil
	}

	// Along one line of snapshots, a row that is deleted stays deleted, so only new delete files have to be read.
	if v.files == nil || !descends(t.Metadata, head, v.head) {
		*v = View{files: map[string]*File{}, manifests: map[string][]*File{}, partitions: map[string]*Partition{}}
	}

	v.complete = false
	if err := v.readManifests(ctx, t.Files, head); err != nil {
		return err
	}

	v.head = head
	for _, f := range v.files {
		if f.Content == ice.EntryContentPosDeletes && f.Format == ice.ParquetFile && f.targets == nil {
			if err := v.applyDeletes(ctx, t.Files, f); err != nil {
				return err
			}
		}
	}

	v.complete = true
	return nil
}

// Has reports whether a file is still in the snapshot.
func (v *View) Has(f *File) bool { return v.files[f.Location] == f }

// File returns the file at a location, or nil.
func (v *View) File(location string) *File { return v.files[location] }

// Files returns the files with one kind of content, the oldest first.
func (v *View) Files(content ice.ManifestEntryContent) []*File {
	var found []*File
	for _, f := range v.files {
		if f.Content == content {
			found = append(found, f)
		}
	}

	slices.SortFunc(found, func(a, b *File) int {
		return cmp.Or(cmp.Compare(a.Sequence, b.Sequence), cmp.Compare(a.Location, b.Location))
	})
	return found
}

// Rows returns the number of rows that are not deleted.
func (v *View) Rows() (n int64) {
	for _, f := range v.files {
		if f.Content == ice.EntryContentData {
			n += f.Rows - f.deleted.Count()
		}
	}
	return n
}

// LiveDeletes returns how many positions of a delete file are in files that the snapshot has.
func (v *View) LiveDeletes(f *File) (n int64) {
	for location, count := range f.targets {
		if v.files[location] != nil {
			n += count
		}
	}
	return n
}

// KnowsDeletes is false if the snapshot has deletes that the view lacks: those by equality, or in another format than Parquet.
func (v *View) KnowsDeletes() bool {
	for _, f := range v.files {
		if f.Content != ice.EntryContentData && f.targets == nil {
			return false
		}
	}
	return true
}

// readManifests replaces the view's files. It changes them only once all manifests are read.
func (v *View) readManifests(ctx context.Context, store *warehouse.Files, head *metadata.Snapshot) error {
	list, err := Manifests(ctx, store, head)
	if err != nil {
		return err
	}

	manifests := make(map[string][]*File, len(list))
	for _, m := range list {
		if _, known := v.manifests[m.FilePath()]; !known {
			if err := v.readManifest(ctx, store, m); err != nil {
				return err
			}
		}
		manifests[m.FilePath()] = v.manifests[m.FilePath()]
	}

	files := make(map[string]*File, len(v.files))
	for manifest, listed := range manifests {
		for _, f := range listed {
			if files[f.Location] != nil {
				return fmt.Errorf("snapshot %d lists the file %s twice, so its rows count twice; "+
					"remove one entry with the program that has added it", head.ID, f.Location)
			}
			f.manifest, files[f.Location] = manifest, f
		}
	}

	v.manifests, v.files = manifests, files
	return nil
}

func (v *View) readManifest(ctx context.Context, store *warehouse.Files, m ice.ManifestFile) error {
	var listed []*File
	err := VisitEntries(ctx, store, m, func(entry ice.ManifestEntry) error {
		data := entry.DataFile()

		f := v.files[data.FilePath()]
		if f == nil || f.Sequence != entry.SequenceNum() {
			f = &File{
				Location:  data.FilePath(),
				Content:   data.ContentType(),
				Format:    data.FileFormat(),
				Size:      data.FileSizeBytes(),
				Rows:      data.Count(),
				Partition: v.partitionOf(data),
				Sequence:  entry.SequenceNum(),
			}
		}

		listed = append(listed, f)
		return nil
	})

	if err == nil {
		v.manifests[m.FilePath()] = listed
	}
	return err
}

func (v *View) partitionOf(data ice.DataFile) *Partition {
	p := &Partition{SpecID: int(data.SpecID()), Values: data.Partition()}

	key := fmt.Sprint(p.SpecID)
	for _, id := range slices.Sorted(maps.Keys(p.Values)) {
		key += fmt.Sprintf(" %d=%#v", id, p.Values[id])
	}

	if v.partitions[key] == nil {
		v.partitions[key] = p
	}
	return v.partitions[key]
}

// applyDeletes marks the rows that a delete file names. It may be repeated after an error.
func (v *View) applyDeletes(ctx context.Context, store *warehouse.Files, deletes *File) error {
	targets := map[string]int64{}
	err := deletes.VisitDeletes(ctx, store, v.files, func(f *File, position int64) {
		f.deleted.Add(position)
		targets[f.Location]++
	})

	if err == nil {
		deletes.targets = targets
	}
	return err
}

// descends reports whether a snapshot is another one, or is known to come from it. Every snapshot comes from nil.
func descends(t *metadata.Table, s, from *metadata.Snapshot) bool {
	for ancestor := range Ancestors(t, s) {
		if from == nil || ancestor.ID == from.ID || ancestor.ParentID != nil && *ancestor.ParentID == from.ID {
			return true
		}
	}
	return false
}

// Same reports whether two snapshots of a table are the same. Either may be nil.
func Same(a, b *metadata.Snapshot) bool { return a == b || a != nil && b != nil && a.ID == b.ID }
