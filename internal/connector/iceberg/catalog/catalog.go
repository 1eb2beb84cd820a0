// Package catalog finds Iceberg tables by name, and commits to them atomically. The default catalog keeps everything in the
// warehouse, so it needs no database; start reading at inwarehouse.go. The other one is a client of Iceberg's REST protocol.
package catalog

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"sync"

	ice "github.com/apache/iceberg-go"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/iceberg/metadata"
	"github.com/klamm/klamm/internal/connector/iceberg/warehouse"
)

var (
	// ErrNoTable means that the catalog has no table of that name.
	// It matches fs.ErrNotExist, and no other error of a catalog does.
	ErrNoTable error = noTableError{}
	// ErrConflict means that another writer came first. The change will not land later, but it may have landed in an
	// attempt whose answer was lost, so the caller loads the table and looks.
	ErrConflict = errors.New("another writer has changed the table")
)

// Table is the state of a table at one time.
type Table struct {
	Name connect.TableName
	// MetadataLocation is the file that has Metadata.
	MetadataLocation string
	Metadata         *metadata.Table
	// Files reaches the table's files until the catalog is closed.
	Files *warehouse.Files
}

// Catalog has tables by name. Its methods may run concurrently. An outage is [connect.Retriable].
type Catalog interface {
	// Check verifies that the catalog can be reached, and the rights that can be tested without changing
	// anything. The table need not exist.
	Check(ctx context.Context, name connect.TableName) error
	// Load returns the current state of a table, or fails with [ErrNoTable].
	Load(ctx context.Context, name connect.TableName) (*Table, error)
	// Create creates a table and its namespace, or fails with [ErrConflict] if the table exists. The catalog may assign
	// other field ids, so use the ids in the result.
	Create(
		ctx context.Context, name connect.TableName, schema *ice.Schema, spec ice.PartitionSpec, properties map[string]string,
	) (*Table, error)
	// Commit applies a change, or fails with [ErrConflict] or [ErrNoTable]. After any other error the change may have landed, and
	// after an outage it may still land.
	Commit(ctx context.Context, base *Table, change metadata.Change) (*Table, error)
	// Drop deletes a table with its files. A missing table is no error. If it is interrupted, it can be repeated.
	Drop(ctx context.Context, name connect.TableName) error
	// Close closes the connections.
	Close()
}

// Open returns the catalog that properties describe, which are a connector's keys after [warehouse.Prefix]. It contacts nothing.
func Open(env connect.Env, properties map[string]string) (Catalog, error) {
	files, err := warehouse.Open(env, properties)
	if err != nil {
		return nil, err
	}

	switch strings.ToLower(properties[keyType]) {
	case "", typeDefault:
		if err := checkWarehouse(properties[warehouse.KeyWarehouse]); err != nil {
			return nil, err
		}
		return InWarehouse(files, properties[warehouse.KeyWarehouse]), nil

	case typeREST:
		return openREST(env, files, properties)

	default:
		return nil, &connect.KeyError{Key: warehouse.Prefix + keyType, Reason: "expected klamm or rest"}
	}
}

type noTableError struct{}

func (noTableError) Error() string { return "the table does not exist" }

func (noTableError) Is(target error) bool { return target == fs.ErrNotExist }

// failure names the operation and the table in an error. It returns nil for nil.
func failure(operation string, name connect.TableName, err error) error {
	if err == nil {
		return nil
	}

	// A missing file must not pass for a missing table, which callers create.
	if errors.Is(err, fs.ErrNotExist) && !errors.Is(err, ErrNoTable) {
		plain := errors.New(err.Error())
		if connect.IsRetriable(err) {
			plain = connect.Retriable(plain)
		}
		err = plain
	}
	return fmt.Errorf("%s the table %s: %w", operation, name, err)
}

// checkPurge refuses to delete the files of a table that may share them, such as a snapshot of another table.
func checkPurge(t *metadata.Table) error {
	if isFalse(t.Properties["gc.enabled"]) {
		return errors.New("its property gc.enabled is false, so other tables may use its files; " +
			"drop it with the program that made it")
	}
	return nil
}

// latest remembers the last state of each table that a catalog has seen. It is safe for concurrent use.
type latest struct {
	mu     sync.Mutex // guards tables
	tables map[string]*Table
}

func (l *latest) get(name connect.TableName) *Table {
	l.mu.Lock()
	defer l.mu.Unlock()

	return l.tables[fmt.Sprintf("%q", name.Namespace)+name.Name]
}

// set remembers a table, or forgets it for nil.
func (l *latest) set(name connect.TableName, t *Table) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.tables == nil {
		l.tables = map[string]*Table{}
	}
	l.tables[fmt.Sprintf("%q", name.Namespace)+name.Name] = t
}
