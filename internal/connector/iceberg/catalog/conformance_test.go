package catalog_test

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"strings"
	"sync"
	"testing"

	ice "github.com/apache/iceberg-go"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/iceberg/catalog"
	"github.com/klamm/klamm/internal/connector/iceberg/metadata"
	"github.com/klamm/klamm/internal/connector/iceberg/warehouse"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

var orders = connect.TableName{Namespace: []string{"shop", "eu west"}, Name: "orders"}

// kinds return a function that opens another client of the same empty catalog.
var kinds = map[string]func(t *testing.T) func() catalog.Catalog{
	"memory": func(*testing.T) func() catalog.Catalog {
		store := objectstore.NewMemory()
		return func() catalog.Catalog { return catalog.InWarehouse(warehouse.Over(store), "s3://lake/tables/") }
	},
	"directory": func(t *testing.T) func() catalog.Catalog {
		properties := map[string]string{"warehouse": "file://" + t.TempDir()}
		return func() catalog.Catalog { return open(t, properties) }
	},
	"rest": func(t *testing.T) func() catalog.Catalog {
		uri := serve(t, newServer(t))
		return func() catalog.Catalog { return openREST(t, uri) }
	},
}

func forEachCatalog(t *testing.T, test func(t *testing.T, newClient func() catalog.Catalog)) {
	for name, prepare := range kinds {
		t.Run(name, func(t *testing.T) { test(t, prepare(t)) })
	}
}

func open(t *testing.T, properties map[string]string) catalog.Catalog {
	t.Helper()

	c, err := catalog.Open(connect.Env{CheckPath: func(string) error { return nil }}, properties)
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(c.Close)
	return c
}

func schemaWith(more ...ice.NestedField) *ice.Schema {
	fields := []ice.NestedField{
		{ID: 1, Name: "id", Type: ice.PrimitiveTypes.Int64, Required: true},
		{ID: 2, Name: "at", Type: ice.PrimitiveTypes.TimestampTz},
	}
	return ice.NewSchemaWithIdentifiers(0, []int{1}, append(fields, more...)...)
}

func byDay() ice.PartitionSpec {
	return ice.NewPartitionSpec(ice.PartitionField{
		SourceIDs: []int{2}, FieldID: 1000, Name: "at_day", Transform: ice.DayTransform{},
	})
}

func create(t *testing.T, c catalog.Catalog, name connect.TableName) *catalog.Table {
	t.Helper()

	table, err := c.Create(t.Context(), name, schemaWith(), byDay(), map[string]string{"owner": "me"})
	if err != nil {
		t.Fatal(err)
	}
	return table
}

func load(t *testing.T, c catalog.Catalog) *catalog.Table {
	t.Helper()

	table, err := c.Load(t.Context(), orders)
	if err != nil {
		t.Fatal(err)
	}
	return table
}

func commit(t *testing.T, c catalog.Catalog, base *catalog.Table, change metadata.Change) *catalog.Table {
	t.Helper()

	table, err := c.Commit(t.Context(), base, change)
	if err != nil {
		t.Fatal(err)
	}
	return table
}

// appendTo returns a change that adds the snapshot with an id.
func appendTo(base *catalog.Table, id int64) metadata.Change {
	snapshot := &metadata.Snapshot{
		ID:             id,
		SequenceNumber: base.Metadata.LastSequenceNumber + 1,
		TimestampMs:    base.Metadata.LastUpdatedMs,
		ManifestList:   fmt.Sprintf("%s/metadata/snap-%d.avro", base.Metadata.Location, id),
		Summary:        map[string]string{"operation": "append"},
	}
	if parent := base.Metadata.Current(); parent != nil {
		snapshot.ParentID = &parent.ID
	}

	return metadata.Change{Snapshot: snapshot, Properties: map[string]string{"last": fmt.Sprint(id)}}
}

func put(t *testing.T, files *warehouse.Files, location, content string) {
	t.Helper()

	if err := files.Put(t.Context(), location, strings.NewReader(content), int64(len(content))); err != nil {
		t.Fatal(err)
	}
}

// list returns the names of the files below a directory.
func list(t *testing.T, files *warehouse.Files, directory string) (names []string) {
	t.Helper()

	err := files.List(t.Context(), directory, func(o warehouse.Object) error {
		names = append(names, strings.TrimPrefix(o.Location, directory+"/"))
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return names
}

func TestATableExistsFromItsCreationUntilItIsDropped(t *testing.T) {
	forEachCatalog(t, func(t *testing.T, newClient func() catalog.Catalog) {
		c := newClient()
		if err := c.Check(t.Context(), orders); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Load(t.Context(), orders); !errors.Is(err, catalog.ErrNoTable) || !errors.Is(err, fs.ErrNotExist) {
			t.Fatalf("before the creation: %v", err)
		}

		created := create(t, c, orders)
		got := load(t, newClient()).Metadata
		if got.UUID != created.Metadata.UUID || !got.Schema().Equals(schemaWith()) || !got.Spec().Equals(byDay()) ||
			got.Properties["owner"] != "me" || got.Current() != nil {
			t.Errorf("loaded %+v", got)
		}
		if _, err := newClient().Create(t.Context(), orders, schemaWith(), byDay(), nil); !errors.Is(err, catalog.ErrConflict) {
			t.Errorf("the second creation: %v", err)
		}
		if err := c.Check(t.Context(), orders); err != nil {
			t.Error(err)
		}

		for range 2 {
			if err := newClient().Drop(t.Context(), orders); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := c.Load(t.Context(), orders); !errors.Is(err, catalog.ErrNoTable) {
			t.Errorf("after the drop: %v", err)
		}
		if _, err := c.Commit(t.Context(), created, appendTo(created, 1)); !errors.Is(err, catalog.ErrNoTable) {
			t.Errorf("a commit after the drop: %v", err)
		}
	})
}

func TestEachPartOfAChangeIsCommitted(t *testing.T) {
	forEachCatalog(t, func(t *testing.T, newClient func() catalog.Catalog) {
		c := newClient()
		table := create(t, c, orders)
		for id := range int64(3) {
			table = commit(t, c, table, appendTo(table, 1<<60+id))
		}

		wider := schemaWith(ice.NestedField{ID: 3, Name: "note", Type: ice.PrimitiveTypes.String})
		table = commit(t, c, table, metadata.Change{Schema: wider})
		table = commit(t, c, table, metadata.Change{RemoveSnapshots: []int64{1 << 60, 1<<60 + 1}})

		loaded := load(t, newClient())
		got := loaded.Metadata
		if loaded.MetadataLocation != table.MetadataLocation || !maps.Equal(got.Properties, table.Metadata.Properties) {
			t.Errorf("loaded %s, and committed %s", loaded.MetadataLocation, table.MetadataLocation)
		}
		if !got.Schema().Equals(wider) || got.LastColumnID != 3 || !got.SchemaByID(0).Equals(schemaWith()) {
			t.Errorf("the schema is %s, and the last column %d", got.Schema(), got.LastColumnID)
		}
		if len(got.Snapshots) != 1 || got.Current().ID != 1<<60+2 || got.LastSequenceNumber != 3 ||
			got.Properties["last"] != fmt.Sprint(int64(1<<60+2)) {
			t.Errorf("got %+v", got)
		}
	})
}

func TestACommitOnAStaleBaseIsAConflict(t *testing.T) {
	forEachCatalog(t, func(t *testing.T, newClient func() catalog.Catalog) {
		c, rival := newClient(), newClient()
		lose := func(why string, base *catalog.Table, change metadata.Change) {
			t.Helper()

			before := load(t, rival).MetadataLocation
			if _, err := c.Commit(t.Context(), base, change); !errors.Is(err, catalog.ErrConflict) || connect.IsRetriable(err) {
				t.Errorf("%s: %v", why, err)
			}
			if load(t, rival).MetadataLocation != before {
				t.Errorf("%s: the table has changed", why)
			}
		}

		empty := create(t, c, orders)
		first := commit(t, rival, empty, appendTo(empty, 1))
		lose("main was created", empty, appendTo(empty, 2))

		second := commit(t, rival, first, appendTo(first, 3))
		lose("main has moved", first, appendTo(first, 4))
		lose("main has moved under a property", first, metadata.Change{Properties: map[string]string{"a": "b"}})

		commit(t, rival, second, metadata.Change{
			Schema: schemaWith(ice.NestedField{ID: 3, Name: "a", Type: ice.PrimitiveTypes.Bool}),
		})
		lose("the field id is taken", second,
			metadata.Change{Schema: schemaWith(ice.NestedField{ID: 3, Name: "b", Type: ice.PrimitiveTypes.String})})

		if err := rival.Drop(t.Context(), orders); err != nil {
			t.Fatal(err)
		}
		create(t, rival, orders)
		lose("the table was created again", empty, appendTo(empty, 5))
	})
}

func TestConcurrentWritersLoseNoCommit(t *testing.T) {
	const writers, commits = 4, 8

	forEachCatalog(t, func(t *testing.T, newClient func() catalog.Catalog) {
		var wg sync.WaitGroup
		for writer := range int64(writers) {
			c := newClient()
			wg.Go(func() {
				for done := int64(0); done < commits; {
					base, err := c.Load(t.Context(), orders)
					if errors.Is(err, catalog.ErrNoTable) {
						base, err = c.Create(t.Context(), orders, schemaWith(), byDay(), nil)
					}
					if err == nil {
						_, err = c.Commit(t.Context(), base, appendTo(base, 1+writer*commits+done))
					}

					switch {
					case err == nil:
						done++
					case !errors.Is(err, catalog.ErrConflict):
						t.Error(err)
						return
					}
				}
			})
		}
		wg.Wait()

		got := load(t, newClient()).Metadata
		ancestors := 1
		for s := got.Current(); s.ParentID != nil; s = got.SnapshotByID(*s.ParentID) {
			ancestors++
		}
		if ancestors != writers*commits || len(got.Snapshots) != ancestors {
			t.Errorf("main has %d of %d snapshots", ancestors, len(got.Snapshots))
		}
	})
}

func TestATablesFilesCanBeWrittenAndAreDroppedWithIt(t *testing.T) {
	forEachCatalog(t, func(t *testing.T, newClient func() catalog.Catalog) {
		c := newClient()
		table := create(t, c, orders)
		put(t, table.Files, table.Metadata.Location+"/data/a.parquet", "rows")
		put(t, table.Files, table.Metadata.Location+"/data/at_day=2026-01-01/b.parquet", "rows")

		if err := c.Drop(t.Context(), orders); err != nil {
			t.Fatal(err)
		}
		if left := list(t, table.Files, table.Metadata.Location); left != nil {
			t.Errorf("left %v", left)
		}
	})
}
