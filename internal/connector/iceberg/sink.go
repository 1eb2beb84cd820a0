// Package iceberg has the sink that keeps a topic as an Apache Iceberg table: exactly once, with updates and deletes,
// and with the table's maintenance. DESIGN.md has the invariants.
//
// # Packages
//
//   - warehouse: files by their URLs, in a directory or an object store
//   - metadata: a table's JSON, and the changes that a commit makes to it
//   - catalog: where the current metadata is: an object beside the table, or a REST catalog
//   - rows: records as rows of Parquet files, and the evolution of schemas
//   - snapshot: manifests, the files and deleted rows of a snapshot, and expiry
package iceberg

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connecttls"
	"github.com/klamm/klamm/internal/connector/iceberg/catalog"
	"github.com/klamm/klamm/internal/data/unavailable"
)

// Sink writes topics into Iceberg tables, with the class and the keys of Apache's sink.
type Sink struct {
	// Tests replace these.
	openCatalog func(connect.Env) (catalog.Catalog, error)
	limits      *limits
}

// Definition implements connect.Connector.
func (Sink) Definition() connect.Definition {
	return connect.Definition{
		Class:          "org.apache.iceberg.connect.IcebergSinkConnector",
		Keys:           slices.Concat(keys(), catalog.Keys(), unavailable.Keys()),
		CheckUndefined: checkUndefined,
		Validate: func(config connect.Config) error {
			return errors.Join(validate(config), catalog.Validate(config))
		},
	}
}

// checkUndefined refuses the keys of Apache's sink that this one does not carry out.
func checkUndefined(name, value string) (used bool, err error) {
	if isOwnTableKey(name) {
		return true, checkTableKey(name, value)
	}
	if strings.HasPrefix(name, "iceberg.") {
		return false, errors.New("the built-in sink does not know this key; correct its name, or remove it")
	}

	return connecttls.RefuseDemands(name, value)
}

// ExactlyOnce implements connect.Deduplicator.
func (Sink) ExactlyOnce(connect.Config) bool { return true }

// Check implements connect.Checker.
func (s Sink) Check(ctx context.Context, env connect.Env) error {
	tables, err := s.open(env)
	if err != nil {
		return err
	}
	defer tables.Close()

	topic := "check"
	if topics := env.Config.List("topics"); len(topics) > 0 {
		topic = topics[0]
	}

	name := s.TableOf(env.Config, topic)
	if err := tables.Check(ctx, name); err != nil {
		return err
	}

	// The tasks report any other error than a missing table.
	if existing, err := tables.Load(ctx, name); err == nil {
		p, _ := parseProgress(existing.Metadata.Properties[keyProgress])
		if err := checkSameTopics(env.Config, p); err != nil {
			return fmt.Errorf("table %s: %w", name, err)
		}

		warnOfOtherTypes(env, name, existing.Metadata)
	}
	return nil
}

// OpenSink implements connect.Sink.
func (s Sink) OpenSink(ctx context.Context, env connect.SinkEnv) (connect.SinkTask, error) {
	tables, err := s.open(env.Env)
	if err != nil {
		return nil, err
	}

	l := defaultLimits()
	if s.limits != nil {
		l = *s.limits
	}
	return newTask(ctx, env, tables, l), nil
}

func (s Sink) open(env connect.Env) (catalog.Catalog, error) {
	if s.openCatalog != nil {
		return s.openCatalog(env)
	}
	return catalog.Open(env, env.Config.Prefixed(prefixCatalog))
}

// limits are the sizes that a task works with.
type limits struct {
	// bufferBytes is the most that a task keeps of the rows that it has not written.
	bufferBytes int64
	// fileBytes is the size that files grow to.
	fileBytes int64
	// tinyBytes is the size up to which rewriting a file costs less than reading it separately.
	tinyBytes int64
	// openFiles is the most files that a table has open between two batches.
	openFiles int
}

func defaultLimits() limits {
	return limits{bufferBytes: 32 << 20, fileBytes: 128 << 20, tinyBytes: 256 << 10, openFiles: 128}
}
