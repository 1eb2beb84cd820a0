package catalog

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"
	"uuid"

	ice "github.com/apache/iceberg-go"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/iceberg/metadata"
	"github.com/klamm/klamm/internal/connector/iceberg/warehouse"
)

var errHadoop = errors.New("it belongs to Java's Hadoop catalog, whose readers would not see Klamm's commits; " +
	"use another table or warehouse, or register it in a REST catalog")

// inWarehouse is the default catalog. The table a.b.c is in the directory a/b/c of the warehouse:
//
//	metadata/00007-<uuid>.metadata.json   one file for each commit, which never changes
//	metadata/version-hint.text            "00007-<uuid>", which names the current one
//
// A commit writes a new metadata file, and then replaces the hint on the condition that it still names the base. No stem is used
// twice, so a delayed replacement either is that commit or fails. PyIceberg and DuckDB read the hint, so they need no catalog.
type inWarehouse struct {
	files    *warehouse.Files
	location string

	// isStoreTested says that the store has honored the conditions of writes.
	isStoreTested atomic.Bool
	// latest saves reading a metadata file again while the hint names it.
	latest latest
}

// InWarehouse returns the default catalog for the warehouse at a location. Closing it closes files.
func InWarehouse(files *warehouse.Files, location string) Catalog {
	return &inWarehouse{files: files, location: strings.TrimRight(location, "/")}
}

func (c *inWarehouse) Check(ctx context.Context, name connect.TableName) error {
	return failure("check", name, c.check(ctx, name))
}

func (c *inWarehouse) Load(ctx context.Context, name connect.TableName) (*Table, error) {
	t, err := c.load(ctx, name)
	return t, failure("load", name, err)
}

func (c *inWarehouse) Create(
	ctx context.Context, name connect.TableName, schema *ice.Schema, spec ice.PartitionSpec, properties map[string]string,
) (*Table, error) {
	t, err := c.create(ctx, name, schema, spec, properties)
	return t, failure("create", name, err)
}

func (c *inWarehouse) Commit(ctx context.Context, base *Table, change metadata.Change) (*Table, error) {
	t, err := c.commit(ctx, base, change)
	return t, failure("commit to", base.Name, err)
}

func (c *inWarehouse) Drop(ctx context.Context, name connect.TableName) error {
	return failure("drop", name, c.drop(ctx, name))
}

func (c *inWarehouse) Close() { c.files.Close() }

func (c *inWarehouse) check(ctx context.Context, name connect.TableName) error {
	dir, err := dirOf(c.location, name)
	if err != nil {
		return err
	}

	t, err := c.load(ctx, name)
	if err != nil && !errors.Is(err, ErrNoTable) {
		return err
	}
	if t != nil && hadoopStem().MatchString(dir.stemOf(t.MetadataLocation)) {
		return errHadoop
	}

	// A store checks the right to write before the condition, which fails because the file does not exist.
	scratch := dir.scratch()
	err = c.files.Replace(ctx, scratch, "1", []byte("check"))
	if errors.Is(err, warehouse.ErrConflict) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("test a conditional write: %w", err)
	}

	// Some stores ignore the condition only for a missing file, which does no harm.
	if err := c.files.Delete(ctx, scratch); err != nil {
		return err
	}
	return c.testStore(ctx, dir)
}

func (c *inWarehouse) create(
	ctx context.Context, name connect.TableName, schema *ice.Schema, spec ice.PartitionSpec, properties map[string]string,
) (*Table, error) {
	dir, err := dirOf(c.location, name)
	if err != nil {
		return nil, err
	}

	first, err := metadata.New(uuid.NewV4().String(), string(dir), schema, spec, properties, time.Now())
	if err != nil {
		return nil, err
	}

	// The condition alone would not protect a table that has lost its hint, or one of another catalog.
	_, err = c.load(ctx, name)
	if err == nil {
		return nil, ErrConflict
	}
	if !errors.Is(err, ErrNoTable) {
		return nil, err
	}

	return c.publish(ctx, name, dir, hint{}, first)
}

func (c *inWarehouse) commit(ctx context.Context, base *Table, change metadata.Change) (*Table, error) {
	dir, err := dirOf(c.location, base.Name)
	if err != nil {
		return nil, err
	}
	if hadoopStem().MatchString(dir.stemOf(base.MetadataLocation)) {
		return nil, errHadoop
	}

	current, err := c.readHint(ctx, dir)
	switch {
	case err != nil:
		return nil, err
	case !current.exists() || current.text == droppedHint:
		return nil, ErrNoTable
	case dir.file(current.text) != base.MetadataLocation:
		return nil, ErrConflict
	}

	next, err := base.Metadata.Apply(change, base.MetadataLocation, time.Now())
	if err != nil {
		return nil, err
	}

	t, err := c.publish(ctx, base.Name, dir, current, next)
	if err != nil {
		return nil, err
	}

	c.deleteUnlogged(ctx, dir, base.Metadata, next)
	return t, nil
}

// publish writes a metadata file, and makes it the successor of the one that previous names.
func (c *inWarehouse) publish(
	ctx context.Context, name connect.TableName, dir tableDir, previous hint, next *metadata.Table,
) (*Table, error) {
	data, err := next.MarshalJSON()
	if err != nil {
		return nil, err
	}
	if len(data) > metadata.MaxBytes {
		return nil, metadata.ErrTooLarge
	}

	if err := c.testStore(ctx, dir); err != nil {
		return nil, err
	}

	stem := newStem(numberOf(ownStem(), previous.text) + 1)
	t := &Table{Name: name, MetadataLocation: dir.file(stem), Metadata: next, Files: c.files}
	if err := c.files.Put(ctx, t.MetadataLocation, bytes.NewReader(data), int64(len(data))); err != nil {
		return nil, err
	}

	err = c.files.Replace(ctx, dir.hint(), previous.version, []byte(stem))
	if errors.Is(err, warehouse.ErrConflict) {
		err = c.resolveConflict(ctx, dir, t)
	}
	if err != nil {
		return nil, err
	}

	c.latest.set(name, t)
	return t, nil
}

// resolveConflict returns nil if the hint's condition has failed only because an earlier attempt at the same request had
// succeeded. It deletes the metadata file of a commit that has certainly lost.
func (c *inWarehouse) resolveConflict(ctx context.Context, dir tableDir, ours *Table) error {
	current, err := c.load(ctx, ours.Name)
	if err != nil {
		return ErrConflict // the caller's next load gets that error
	}

	history := append(current.Metadata.PreviousFiles(), current.MetadataLocation)
	if slices.Contains(history, ours.MetadataLocation) {
		return nil
	}

	number := numberOf(ownStem(), dir.stemOf(ours.MetadataLocation))
	isRival := func(location string) bool { return numberOf(ownStem(), dir.stemOf(location)) == number }
	if slices.ContainsFunc(history, isRival) {
		_ = c.files.Delete(ctx, ours.MetadataLocation) // or maintenance does
	}
	return ErrConflict
}

// deleteUnlogged deletes the metadata files that a commit has pushed out of the log. It gives up at the first failure, because
// maintenance deletes what is left.
func (c *inWarehouse) deleteUnlogged(ctx context.Context, dir tableDir, base, next *metadata.Table) {
	if isFalse(next.Properties["write.metadata.delete-after-commit.enabled"]) {
		return
	}

	kept := next.PreviousFiles()
	for _, location := range base.PreviousFiles() {
		if slices.Contains(kept, location) {
			return
		}

		if ownStem().MatchString(dir.stemOf(location)) && c.files.Delete(ctx, location) != nil {
			return
		}
	}
}

// testStore refuses a store in which two commits could both succeed.
func (c *inWarehouse) testStore(ctx context.Context, dir tableDir) error {
	if c.isStoreTested.Load() {
		return nil
	}

	if err := c.files.CheckConditions(ctx, dir.scratch()); err != nil {
		return fmt.Errorf("test the store's conditional writes: %w", err)
	}

	c.isStoreTested.Store(true)
	return nil
}

func isFalse(value string) bool { return strings.EqualFold(value, "false") }
