package catalog_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"uuid"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/iceberg/catalog"
	"github.com/klamm/klamm/internal/connector/iceberg/metadata"
	"github.com/klamm/klamm/internal/connector/iceberg/warehouse"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

const (
	lake      = "s3://lake"
	ordersDir = lake + "/shop/eu west/orders"
	hintFile  = ordersDir + "/metadata/version-hint.text"
)

// faultyStore lets a test take over the replacements of hints, and fail deletions.
type faultyStore struct {
	*objectstore.Memory
	// replace gets a function that sends the request. It is used once, and may be nil.
	replace func(send func() error) error
	// deletesLeft is how many deletions succeed.
	deletesLeft atomic.Int64
}

func newFaultyStore() *faultyStore {
	s := &faultyStore{Memory: objectstore.NewMemory()}
	s.deletesLeft.Store(1 << 30)

	return s
}

func (s *faultyStore) files() *warehouse.Files { return warehouse.Over(s) }

func (s *faultyStore) open() catalog.Catalog { return catalog.InWarehouse(s.files(), lake) }

func (s *faultyStore) Replace(ctx context.Context, key, version string, data []byte) error {
	send := func() error { return s.Memory.Replace(context.WithoutCancel(ctx), key, version, data) }

	replace := s.replace
	if replace == nil || path.Base(key) != "version-hint.text" {
		return send()
	}

	s.replace = nil
	return replace(send)
}

func (s *faultyStore) Delete(ctx context.Context, key string) error {
	if s.deletesLeft.Add(-1) < 0 {
		return context.DeadlineExceeded
	}

	return s.Memory.Delete(ctx, key)
}

func get(t *testing.T, files *warehouse.Files, location string) string {
	t.Helper()

	data, err := files.Get(t.Context(), location)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

// edit commits a replacement in a table's JSON, as another program would.
func edit(t *testing.T, table *catalog.Table, from, to string) {
	t.Helper()

	text := get(t, table.Files, table.MetadataLocation)
	if !strings.Contains(text, from) {
		t.Fatalf("%s is not in %s", from, text)
	}

	stem := "00050-" + uuid.NewV4().String()
	put(t, table.Files, table.Metadata.Location+"/metadata/"+stem+".metadata.json", strings.Replace(text, from, to, 1))
	put(t, table.Files, table.Metadata.Location+"/metadata/version-hint.text", stem)
}

// createWithData returns a table with a snapshot and a data file.
func createWithData(t *testing.T, c catalog.Catalog) *catalog.Table {
	t.Helper()

	table := create(t, c, orders)
	put(t, table.Files, ordersDir+"/data/a.parquet", "rows")
	return commit(t, c, table, appendTo(table, 1))
}

// wantRefusal checks that the table can be neither loaded, nor created, nor dropped, and that its files stay.
func wantRefusal(t *testing.T, store *faultyStore, want string) {
	t.Helper()
	before := list(t, store.files(), lake)

	_, loaded := store.open().Load(t.Context(), orders)
	_, created := store.open().Create(t.Context(), orders, schemaWith(), byDay(), nil)
	for _, err := range []error{
		loaded, created, store.open().Check(t.Context(), orders), store.open().Drop(t.Context(), orders),
	} {
		if !strings.Contains(fmt.Sprint(err), want) || errors.Is(err, fs.ErrNotExist) || connect.IsRetriable(err) {
			t.Errorf("got %v, want %q", err, want)
		}
	}

	if after := list(t, store.files(), lake); !slices.Equal(after, before) {
		t.Errorf("the files %v became %v", before, after)
	}
}

func TestTheHintNamesTheCurrentFileAndOldFilesAreDeleted(t *testing.T) {
	store := newFaultyStore()
	c := store.open()

	table := commit(t, c, create(t, c, orders),
		metadata.Change{Properties: propertiesOf("write.metadata.previous-versions-max=3")})
	for id := range int64(10) {
		table = commit(t, c, table, appendTo(table, id+1))
	}

	hint := get(t, table.Files, hintFile)
	if !strings.HasPrefix(hint, "00011-") || table.MetadataLocation != ordersDir+"/metadata/"+hint+".metadata.json" {
		t.Errorf("the hint is %q, and the file %s", hint, table.MetadataLocation)
	}

	var want []string
	for _, location := range append(table.Metadata.OwnFiles(), table.MetadataLocation, hintFile) {
		want = append(want, path.Base(location))
	}
	if got := list(t, table.Files, ordersDir+"/metadata"); len(got) != 5 || !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestARepeatedReplacementIsASuccessEvenIfAnotherCommitFollowed(t *testing.T) {
	store := newFaultyStore()
	c := store.open()
	base := create(t, c, orders)

	store.replace = func(send func() error) error {
		if err := send(); err != nil {
			t.Error(err)
		}

		rival := store.open()
		commit(t, rival, load(t, rival), appendTo(load(t, rival), 2))
		return send()
	}

	ours := commit(t, c, base, appendTo(base, 1))
	get(t, ours.Files, ours.MetadataLocation)
	if got := load(t, c).Metadata; len(got.Snapshots) != 2 {
		t.Errorf("got %+v", got)
	}
}

func TestTheLoserOfARaceLeavesNoFile(t *testing.T) {
	store := newFaultyStore()
	c := store.open()
	base := create(t, c, orders)

	store.replace = func(send func() error) error {
		commit(t, store.open(), base, appendTo(base, 2))
		return send()
	}

	if _, err := c.Commit(t.Context(), base, appendTo(base, 1)); !errors.Is(err, catalog.ErrConflict) {
		t.Errorf("got %v", err)
	}
	if got := list(t, base.Files, ordersDir); len(got) != 3 || load(t, c).Metadata.Current().ID != 2 {
		t.Errorf("the files are %v", got)
	}
}

func TestADelayedCommitLandsWholeOrNotAtAll(t *testing.T) {
	store := newFaultyStore()
	c := store.open()
	delay := func(base *catalog.Table, id int64) (deliver func() error) {
		store.replace = func(send func() error) error {
			deliver = send
			return context.DeadlineExceeded
		}

		if _, err := c.Commit(t.Context(), base, appendTo(base, id)); !connect.IsRetriable(err) {
			t.Fatalf("got %v", err)
		}
		return deliver
	}

	if err := delay(create(t, c, orders), 1)(); err != nil || load(t, c).Metadata.Current().ID != 1 {
		t.Errorf("without a rival: %v", err)
	}

	base := load(t, c)
	deliver := delay(base, 2)
	commit(t, c, base, appendTo(base, 3))
	if err := deliver(); err == nil || load(t, c).Metadata.Current().ID != 3 {
		t.Errorf("after another commit: %v", err)
	}
}

// carelessStore ignores the conditions that ignores picks.
type carelessStore struct {
	*objectstore.Memory
	ignores func(version string) bool
}

func (s carelessStore) Replace(ctx context.Context, key, version string, data []byte) error {
	if s.ignores(version) {
		return s.Put(ctx, key, strings.NewReader(string(data)), int64(len(data)))
	}

	return s.Memory.Replace(ctx, key, version, data)
}

func TestAStoreThatIgnoresAConditionGetsNoTable(t *testing.T) {
	for name, ignores := range map[string]func(string) bool{
		"both":          func(string) bool { return true },
		"If-Match":      func(version string) bool { return version != "" },
		"If-None-Match": func(version string) bool { return version == "" },
	} {
		files := warehouse.Over(carelessStore{objectstore.NewMemory(), ignores})
		c := catalog.InWarehouse(files, lake)

		_, err := c.Create(t.Context(), orders, schemaWith(), byDay(), nil)
		if !errors.Is(err, objectstore.ErrUnconditional) || connect.IsRetriable(err) {
			t.Errorf("%s: %v", name, err)
		}
		if err := c.Check(t.Context(), orders); ignores("1") && !errors.Is(err, objectstore.ErrUnconditional) {
			t.Errorf("%s: the check returned %v", name, err)
		}
		if left := list(t, files, lake); left != nil {
			t.Errorf("%s: left %v", name, left)
		}
	}
}

func TestATableWithoutItsHintIsNeitherReplacedNorDropped(t *testing.T) {
	store := newFaultyStore()
	table := createWithData(t, store.open())
	stem := get(t, table.Files, hintFile)

	if err := table.Files.Delete(t.Context(), hintFile); err != nil {
		t.Fatal(err)
	}
	wantRefusal(t, store, stem)

	put(t, table.Files, hintFile, "../../other")
	wantRefusal(t, store, "names no metadata file")

	put(t, table.Files, hintFile, stem+"\n")
	if load(t, store.open()).Metadata.UUID != table.Metadata.UUID {
		t.Error("the restored hint leads to another table")
	}
}

func TestAMissingMetadataFileIsNoMissingTable(t *testing.T) {
	store := newFaultyStore()
	table := createWithData(t, store.open())

	if err := table.Files.Delete(t.Context(), table.MetadataLocation); err != nil {
		t.Fatal(err)
	}
	wantRefusal(t, store, path.Base(table.MetadataLocation))
}

func TestAnInterruptedCreationCanBeRepeated(t *testing.T) {
	store := newFaultyStore()
	store.replace = func(func() error) error { return context.DeadlineExceeded }

	if _, err := store.open().Create(t.Context(), orders, schemaWith(), byDay(), nil); !connect.IsRetriable(err) {
		t.Fatalf("got %v", err)
	}
	if created := create(t, store.open(), orders); load(t, store.open()).Metadata.UUID != created.Metadata.UUID {
		t.Error("loaded another table")
	}
}

func TestACopiedTableIsRefusedButAnotherSpellingIsNot(t *testing.T) {
	store := newFaultyStore()
	table := createWithData(t, store.open())
	load(t, catalog.InWarehouse(store.files(), "s3a://lake/"))

	edit(t, table, `"location":"s3://lake/`, `"location":"s3://original/`)
	wantRefusal(t, store, "copied or moved")
}

func TestATableOfHadoopsCatalogIsOnlyRead(t *testing.T) {
	source := newFaultyStore()
	first := create(t, source.open(), orders)
	second := commit(t, source.open(), first, appendTo(first, 1))

	for _, hint := range []string{"", "9"} {
		store := newFaultyStore()
		put(t, store.files(), ordersDir+"/metadata/v9.metadata.json", get(t, first.Files, first.MetadataLocation))
		put(t, store.files(), ordersDir+"/metadata/v10.metadata.json", get(t, second.Files, second.MetadataLocation))
		if hint != "" {
			put(t, store.files(), hintFile, hint)
		}

		c := store.open()
		table := load(t, c)
		if table.Metadata.Current() == nil {
			t.Errorf("loaded %s", table.MetadataLocation)
		}

		_, err := c.Commit(t.Context(), table, appendTo(table, 2))
		for _, err := range []error{err, c.Check(t.Context(), orders), c.Drop(t.Context(), orders)} {
			if !strings.Contains(fmt.Sprint(err), "Hadoop catalog") {
				t.Errorf("with the hint %q: %v", hint, err)
			}
		}
	}
}

func TestADropCanBeInterruptedAnywhereAndLeavesOtherTables(t *testing.T) {
	for deletes := int64(0); ; deletes++ {
		store := newFaultyStore()
		c := store.open()

		create(t, c, connect.TableName{Namespace: []string{"shop", "eu west", "orders"}, Name: "lines"})
		create(t, c, connect.TableName{Namespace: orders.Namespace, Name: "orders2"})
		create(t, catalog.InWarehouse(store.files(), ordersDir+"/data"), orders)
		others := list(t, store.files(), lake)
		createWithData(t, c)

		store.deletesLeft.Store(deletes)
		interrupted := c.Drop(t.Context(), orders)
		store.deletesLeft.Store(1 << 30)

		if _, err := c.Load(t.Context(), orders); interrupted != nil && !strings.Contains(fmt.Sprint(err), "delete it again") {
			t.Errorf("after %d deletions: %v", deletes, err)
		}
		if err := store.open().Drop(t.Context(), orders); err != nil {
			t.Fatal(err)
		}
		if left := list(t, store.files(), lake); !slices.Equal(left, others) {
			t.Errorf("after %d deletions: left %v, want %v", deletes, left, others)
		}

		if interrupted == nil {
			return
		}
	}
}

func TestADropLeavesFilesThatNoTableOwnsAlone(t *testing.T) {
	store := newFaultyStore()
	c := store.open()

	put(t, store.files(), ordersDir+"/data/export.csv", "rows")
	if err := c.Drop(t.Context(), orders); err != nil {
		t.Fatal(err)
	}

	commit(t, c, create(t, c, orders), metadata.Change{Properties: propertiesOf("gc.enabled=false")})
	if err := c.Drop(t.Context(), orders); !strings.Contains(fmt.Sprint(err), "gc.enabled") {
		t.Errorf("got %v", err)
	}
	get(t, store.files(), ordersDir+"/data/export.csv")
}

func TestNoNameLeavesItsPlaceInTheWarehouse(t *testing.T) {
	store := newFaultyStore()

	for _, elements := range [][]string{
		{"t"}, {"", "t"}, {"a", ""}, {"..", "t"}, {"a", ".."}, {"a/../..", "t"}, {"a", `..\b`}, {"a", ".hidden"}, {"a", "b\x00"},
		{"C:", "t"}, {"a", "b?c"}, {"a", strings.Repeat("b", 256)}, {"a", "b", "data"}, {"a", "b", "Metadata", "t"},
	} {
		last := len(elements) - 1
		name := connect.TableName{Namespace: elements[:last], Name: elements[last]}
		if _, err := store.open().Create(t.Context(), name, schemaWith(), byDay(), nil); err == nil {
			t.Errorf("%q was accepted", elements)
		}
	}
	if left := list(t, store.files(), lake); left != nil {
		t.Errorf("wrote %v", left)
	}

	create(t, store.open(), connect.TableName{Namespace: []string{"metadata"}, Name: "data"})
}

func TestAWarehouseDirectoryMustExistAndACheckLeavesItEmpty(t *testing.T) {
	root := filepath.Join(t.TempDir(), "mount")
	c := open(t, map[string]string{"warehouse": root})

	_, err := c.Create(t.Context(), orders, schemaWith(), byDay(), nil)
	for _, err := range []error{err, c.Check(t.Context(), orders)} {
		if !strings.Contains(fmt.Sprint(err), "correct iceberg.catalog.warehouse") || errors.Is(err, fs.ErrNotExist) {
			t.Errorf("got %v", err)
		}
	}

	if err := errors.Join(os.Mkdir(root, 0o700), c.Check(t.Context(), orders)); err != nil {
		t.Fatal(err)
	}
	if entries, _ := os.ReadDir(root); len(entries) != 0 {
		t.Errorf("the check left %v", entries)
	}
}
