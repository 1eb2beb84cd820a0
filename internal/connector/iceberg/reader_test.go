package iceberg

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	ice "github.com/apache/iceberg-go"
	"github.com/parquet-go/parquet-go"

	"github.com/klamm/klamm/internal/connector/iceberg/catalog"
	"github.com/klamm/klamm/internal/connector/iceberg/metadata"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

// This reader follows Iceberg's specification, and shares no code with the sink. It knows flat tables.

// row has the values of a row that are not null, by column.
type row map[string]string

// String shows the values that have come from the record's key and value.
func (r row) String() string {
	var fields []string
	for _, name := range slices.Sorted(maps.Keys(r)) {
		if name == "_key" || !strings.HasPrefix(name, "_") {
			fields = append(fields, name+"="+r[name])
		}
	}
	return strings.Join(fields, " ")
}

func (f *fixture) entries(t *catalog.Table, s *metadata.Snapshot) (all []ice.ManifestEntry) {
	f.Helper()
	list, err := ice.ReadManifestList(bytes.NewReader(f.get(t, s.ManifestList)))
	f.must(err)

	for _, m := range list {
		data := f.get(t, m.FilePath())
		if f.manifests[m.FilePath()] == nil {
			f.manifests[m.FilePath()], err = ice.ReadManifest(m, bytes.NewReader(data), true)
			f.must(err)
		}
		all = append(all, f.manifests[m.FilePath()]...)
	}
	return all
}

func (f *fixture) get(t *catalog.Table, location string) []byte {
	f.Helper()
	data, err := t.Files.Get(f.Context(), location)
	f.must(err)
	return data
}

// scan returns the rows of a snapshot, which may be nil.
func (f *fixture) scan(t *catalog.Table, s *metadata.Snapshot) (all []row) {
	f.Helper()
	if s == nil {
		return nil
	}

	entries := f.entries(t, s)
	listed := map[string]ice.ManifestEntry{}
	for _, e := range entries {
		if listed[e.DataFile().FilePath()] != nil {
			f.Fatalf("snapshot %d lists %s twice", s.ID, e.DataFile().FilePath())
		}
		listed[e.DataFile().FilePath()] = e
	}

	deleted := map[string]bool{}
	for _, e := range entries {
		if e.DataFile().ContentType() != ice.EntryContentPosDeletes {
			continue
		}

		for _, d := range f.readFile(t, e.DataFile(), ice.PositionalDeleteSchema) {
			target := listed[d["file_path"]]
			if target != nil && target.SequenceNum() <= e.SequenceNum() &&
				maps.Equal(target.DataFile().Partition(), e.DataFile().Partition()) {
				deleted[d["file_path"]+" "+d["pos"]] = true
			}
		}
	}

	for _, e := range entries {
		if e.DataFile().ContentType() != ice.EntryContentData {
			continue
		}

		for position, r := range f.readFile(t, e.DataFile(), t.Metadata.Schema()) {
			if !deleted[fmt.Sprint(e.DataFile().FilePath(), " ", position)] {
				all = append(all, r)
			}
		}
	}
	return all
}

// readFile also checks that no number is outside the file's bounds, which readers use to skip the file.
func (f *fixture) readFile(t *catalog.Table, file ice.DataFile, schema *ice.Schema) (all []row) {
	f.Helper()
	data := f.get(t, file.FilePath())
	if known := f.files[file.FilePath()]; known != nil {
		return known
	}

	opened, err := parquet.OpenFile(bytes.NewReader(data), file.FileSizeBytes())
	f.must(err)

	fields := opened.Schema().Fields()
	lower, upper := file.LowerBoundValues(), file.UpperBoundValues()

	reader := parquet.NewReader(opened)
	defer reader.Close()

	for buffer := make([]parquet.Row, 1); ; {
		n, err := reader.ReadRows(buffer)
		if n == 0 && errors.Is(err, io.EOF) {
			break
		} else if n == 0 {
			f.Fatal(err)
		}

		r := row{}
		for _, v := range buffer[0] {
			id := fields[v.Column()].ID()
			name, found := schema.FindColumnName(id)
			if !found || v.IsNull() {
				continue
			}
			r[name] = strings.Clone(v.String())

			if v.Kind() == parquet.Int64 && len(lower[id]) == 8 &&
				(v.Int64() < int64(binary.LittleEndian.Uint64(lower[id])) ||
					v.Int64() > int64(binary.LittleEndian.Uint64(upper[id]))) {
				f.Fatalf("%s=%s is outside of the bounds of %s", name, r[name], file.FilePath())
			}
		}
		all = append(all, r)
	}

	if int64(len(all)) != file.Count() {
		f.Fatalf("%s has %d rows, and its entry says %d", file.FilePath(), len(all), file.Count())
	}

	f.files[file.FilePath()] = all
	return all
}

// wantRows compares the table's current rows, in any order.
func (f *fixture) wantRows(want ...string) {
	f.Helper()

	var got []string
	if t := f.load(); t != nil {
		for _, r := range f.scan(t, t.Metadata.Current()) {
			got = append(got, r.String())
		}
	}

	slices.Sort(got)
	if !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		f.Fatalf("the table has %q, and should have %q", got, want)
	}
}

// objects returns the sizes of all objects, by key.
func (f *fixture) objects() map[string]int64 {
	sizes := map[string]int64{}
	f.must(f.memory.List(f.Context(), "", func(o objectstore.Object) error {
		sizes[o.Key] = o.Size
		return nil
	}))
	return sizes
}
