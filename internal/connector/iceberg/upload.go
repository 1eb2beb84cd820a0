package iceberg

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"

	ice "github.com/apache/iceberg-go"

	"github.com/klamm/klamm/internal/connector/iceberg/catalog"
	"github.com/klamm/klamm/internal/connector/iceberg/rows"
	"github.com/klamm/klamm/internal/connector/iceberg/snapshot"
)

// upload stores a file under a new name, and returns its entry for a manifest.
func upload(
	ctx context.Context, t *catalog.Table, f *rows.File, spec ice.PartitionSpec, partition map[int]any,
) (ice.DataFile, error) {
	location := snapshot.NewDataLocation(t.Metadata)
	if err := t.Files.Put(ctx, location, f, f.Size()); err != nil {
		return nil, err
	}
	return f.DataFile(location, spec, partition)
}

// fileWriter is a writer of rows or of deletes.
type fileWriter interface {
	Finish() (*rows.File, error)
}

// finishAndUpload stores the file of a writer, in the partition of other files.
func finishAndUpload(ctx context.Context, t *catalog.Table, w fileWriter, p *snapshot.Partition) (ice.DataFile, error) {
	spec, ok := t.Metadata.SpecByID(p.SpecID)
	if !ok {
		return nil, fmt.Errorf("it lacks the partition spec %d, which its files have", p.SpecID)
	}

	f, err := w.Finish()
	if err != nil {
		return nil, err
	}
	defer f.Close()

	return upload(ctx, t, f, spec, p.Values)
}

// deletions has rows to delete, by the partition and the location of their data file.
type deletions map[*snapshot.Partition]map[string]*snapshot.Positions

func (d deletions) add(partition *snapshot.Partition, location string, position int64) {
	if d[partition] == nil {
		d[partition] = map[string]*snapshot.Positions{}
	}
	if d[partition][location] == nil {
		d[partition][location] = new(snapshot.Positions)
	}

	d[partition][location].Add(position)
}

// upload stores a file of position deletes for each partition, because readers apply one only within its own.
func (d deletions) upload(ctx context.Context, t *catalog.Table) (stored []ice.DataFile, _ error) {
	for partition, files := range d {
		f, err := uploadDeletes(ctx, t, partition, files)
		if err != nil {
			return nil, err
		}
		stored = append(stored, f)
	}
	return stored, nil
}

func uploadDeletes(
	ctx context.Context, t *catalog.Table, p *snapshot.Partition, files map[string]*snapshot.Positions,
) (ice.DataFile, error) {
	w := rows.NewDeleteWriter(os.TempDir())
	defer w.Discard()

	for _, location := range slices.Sorted(maps.Keys(files)) {
		for position := range files[location].All() {
			if err := w.Add(location, position); err != nil {
				return nil, err
			}
		}
	}
	return finishAndUpload(ctx, t, w, p)
}

// groupBytes is how much of its rows a file keeps in memory. They then become a row group.
const groupBytes = 16 << 20

func spillIfLarge(w *rows.Writer) error {
	if w.Buffered() < groupBytes {
		return nil
	}
	return w.Spill()
}
