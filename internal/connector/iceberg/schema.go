package iceberg

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	ice "github.com/apache/iceberg-go"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/iceberg/catalog"
	"github.com/klamm/klamm/internal/connector/iceberg/metadata"
	"github.com/klamm/klamm/internal/connector/iceberg/rows"
)

// begin chooses the mode by the first of some records, and creates the table if it is missing. The buffer stays nil if
// that record only deletes from a table that has no rows.
func (t *table) begin(ctx context.Context, records []connect.Record) error {
	// Another task may have been first, or the user may have created the table meanwhile.
	if err := t.load(ctx); err != nil || t.buffer != nil {
		return err
	}

	upserts, err := t.wantsUpserts(records)
	if err != nil {
		return err
	}

	var first change
	if err := t.reader.read(&records[0], upserts, &first); err != nil {
		return badRecord{err}
	}
	if first.operation != opWrite {
		return nil
	}

	var m mode
	if upserts {
		if m, err = t.upsertMode(&first); err != nil {
			return err
		}
	}

	switch {
	case t.Table == nil:
		err = t.create(ctx, m, records)
	case t.env.Config.Bool(keyEvolve) && !hasOffsets(t.Metadata.Schema()):
		err = t.evolve(ctx, m, records, errors.New("the table has no column for the record's offset"))
	default:
		t.commits.pendingSince = time.Now() // the records so far have left no files
		return t.open(m)
	}

	// After a conflict, the table may be another writer's.
	if err != nil || t.buffer != nil {
		return err
	}
	return t.begin(ctx, records)
}

func hasOffsets(schema *ice.Schema) bool {
	_, found := schema.FindFieldByName(rows.ColumnOffset)
	return found
}

// create creates the table for the first of some records. If another writer is quicker, it loads the table instead.
func (t *table) create(ctx context.Context, m mode, records []connect.Record) error {
	if !t.env.Config.Bool(keyCreate) {
		return fmt.Errorf("it does not exist; create it, or remove %s=false", keyCreate)
	}

	t.mode = m
	if err := t.checkTopics(); err != nil {
		return err
	}

	inputs := t.inputs(m, records)
	schema, err := rows.Evolve(nil, 0, inputs, t.rowOptions(m))
	if err != nil {
		return badRecord{err}
	}

	spec := *ice.UnpartitionedSpec
	if text := partitionByOf(t.env.Config, t.name, m); text != "" {
		schema = withPartitionColumns(schema, text, inputs, t.rowOptions(m))
		if spec, err = rows.ParseSpec(text, schema); err != nil {
			return fmt.Errorf("%s: %w", keyPartitionBy, err)
		}
	}

	began := time.Now()
	created, err := t.catalog.Create(ctx, t.name, schema, spec, t.newProperties())
	if errors.Is(err, catalog.ErrConflict) {
		return t.pauseAndLoad(ctx)
	} else if err != nil {
		return err
	}

	t.env.Logger.Info("created a table", "event", "connect_table_created", "table", t.name.String(), "upserts", m.upserts())
	return t.adopt(created, began)
}

// withPartitionColumns returns a new table's schema, extended by the first record that has the columns of a partitioning. Without
// a schema, a record in which they are null gives them no type.
func withPartitionColumns(schema *ice.Schema, partitionBy string, inputs []rows.Input, o rows.Options) *ice.Schema {
	suffices := func(candidate *ice.Schema) bool {
		_, err := rows.ParseSpec(partitionBy, candidate)
		return err == nil
	}
	if suffices(schema) {
		return schema
	}

	for i := range inputs {
		alone, err := rows.Evolve(schema, 0, inputs[i:i+1], o)
		if err != nil || !suffices(alone) {
			continue
		}

		// The records after it choose between the numeric types.
		if extended, err := rows.Evolve(schema, 0, inputs[i:], o); err == nil {
			return extended
		}
	}
	return schema
}

func (t *table) newProperties() map[string]string {
	properties := map[string]string{}
	if t.env.Config.Bool(keyMaintenance) {
		properties["write.metadata.delete-after-commit.enabled"] = "true" // another catalog would keep a file for each commit
	}

	maps.Copy(properties, t.env.Config.Prefixed(prefixProperties))
	return properties
}

// evolve tries once to commit a schema in which the first of some records fits. reason says why the current one is not enough.
// After a conflict it returns nil too, because the schema that has won may be enough.
//
// The schema is committed before any file has its ids. Two tasks could otherwise give one id to different fields.
func (t *table) evolve(ctx context.Context, m mode, records []connect.Record, reason error) error {
	if t.isStale {
		return t.load(ctx)
	}

	if !t.env.Config.Bool(keyEvolve) {
		// The user may have changed the table for this record.
		before := t.Metadata.Schema().ID
		if err := t.load(ctx); err != nil || t.Metadata.Schema().ID != before {
			return err
		}
		//nolint:errorlint // no ErrEvolve
		return badRecord{fmt.Errorf("%s; change the table, or remove %s=false", reason, keyEvolve)}
	}

	schema, err := rows.Evolve(t.Metadata.Schema(), t.Metadata.LastColumnID, t.inputs(m, records), t.rowOptions(m))
	if err != nil {
		return badRecord{err}
	}
	if schema.Equals(t.Metadata.Schema()) {
		return badRecord{fmt.Errorf("no schema was found for it: %s", reason)} //nolint:errorlint // no ErrEvolve
	}

	return t.recoverFrom(ctx, t.commitChange(ctx, metadata.Change{Schema: schema}))
}

// retire tries once to rename the column that has refused a record, so that one of the declared type can take its
// place. It returns the reason for the refusal if there is no such column.
func (t *table) retire(ctx context.Context, reason error) error {
	if !t.env.Config.Bool(keyEvolve) || !t.env.Config.IsSet(keyTypes) {
		return reason
	}

	schema := rows.Retire(t.Metadata.Schema(), t.Metadata.Spec(), reason, t.rowOptions(t.mode))
	if schema == nil {
		return reason
	}
	return t.recoverFrom(ctx, t.commitChange(ctx, metadata.Change{Schema: schema}))
}

// inputs returns the rows among some records of the table's first topic. The first record is one.
func (t *table) inputs(m mode, records []connect.Record) (inputs []rows.Input) {
	var c change
	for i := range records {
		r := &records[i]
		if r.Origin.Topic == records[0].Origin.Topic && t.reader.read(r, m.upserts(), &c) == nil && c.operation == opWrite {
			inputs = append(inputs, c.Input)
		}
	}
	return inputs
}
