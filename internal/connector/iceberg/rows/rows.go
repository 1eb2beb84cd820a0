// Package rows turns Connect's records into rows of an Iceberg table, evolves the table's schema, and writes and reads
// its Parquet files.
//
// An [Encoder] belongs to one schema. It splits a record into cells ([format.Cell]), which a [Writer] collects for one
// file. If a record needs another schema, the encoder returns [ErrEvolve], and [Evolve] computes that schema. A value is
// stored exactly, or its record is refused.
package rows

import (
	"errors"
	"time"

	"github.com/klamm/klamm/connect"
)

// The columns that do not come from the fields of a record's value.
const (
	// ColumnPartition is the record's partition. Spark refuses to read a column named _partition.
	ColumnPartition = "_partition_id"
	// ColumnOffset is the record's offset.
	ColumnOffset = "_offset"
	// ColumnTimestamp is the record's timestamp.
	ColumnTimestamp = "_timestamp"
	// ColumnKey is the record's key in a table of appends, and a key without fields in a table of upserts.
	ColumnKey = "_key"
	// ColumnValue is a value without fields.
	ColumnValue = "value"
)

// The settings that errors name as remedies.
const (
	// KeyTypes is the setting behind [Options.Types].
	KeyTypes = "klamm.iceberg.column.types"
	// KeyVariableScale is the setting behind [Options.VariableScale].
	KeyVariableScale = "klamm.parquet.variable.scale"
	// KeyRounding is the setting behind [Options.Cut].
	KeyRounding = "klamm.rounded.values"
)

// ErrEvolve means that a record fits only after [Evolve].
var ErrEvolve = errors.New("the table's schema must change")

// ErrForeign means that the rows of a file cannot be read without the risk of changing them.
var ErrForeign = errors.New("the file's layout is not supported")

// Input is a record.
type Input struct {
	// Schema describes Value, or is nil.
	Schema *connect.Schema
	// Value is the row. A *connect.Struct or a map[string]any gives its fields, and anything else gives ColumnValue.
	Value any
	// KeySchema describes Key, or is nil.
	KeySchema *connect.Schema
	// Key is the record's key.
	Key any
	// Partition and Offset say where the record is in its topic.
	Partition int32
	Offset    int64
	// Timestamp is zero if the record has none.
	Timestamp time.Time
	// Unavailable names the top-level fields whose values are placeholders. They become gaps.
	Unavailable []string
	// Ignore names a top-level field that is not stored, or is empty.
	Ignore string
}

// Options says how records become rows.
type Options struct {
	// Key names the top-level columns that identify a row. It is empty for appends. Their values come from the record's
	// key. A column that the table lacks is null in every row.
	Key []string
	// KeyFromValue takes those values from the record's value, unless that is nil.
	KeyFromValue bool
	// Types has the Iceberg types of new columns by their dotted names, as [ParseTypes] returns them. A column that it
	// declares a string also takes other values, as JSON.
	Types map[string]string
	// VariableScale is the scale of a new column for Debezium's decimals that each have their own.
	VariableScale int
	// Cut is called for each time whose nanoseconds are cut off. If it is nil, such a record is a bad one.
	Cut func(column string)
	// FixedSchema says that the schema will not evolve. A record then fits if its values do, whatever its schema
	// declares, and an append's key is stored only if the table has ColumnKey.
	FixedSchema bool
	// PartitionNames are the names of the table's partition fields. No new column gets one of them, because Java's
	// library could not load the table.
	PartitionNames []string
}

// Row is an encoded record. An [Encoder] reuses its buffers.
type Row struct {
	// Data has the cells. It refers to no other memory, and is valid for encoders of the same schema.
	Data []byte
	// Key identifies the row in every schema of the table. It is empty for appends.
	Key []byte
	// Partition identifies the row's partition; see [Encoder.PartitionValues].
	Partition string
	// HasGaps says that values are unavailable; see [Encoder.Fill].
	HasGaps bool
}
